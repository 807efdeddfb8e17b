"""The status page in a real browser, with `make run` behind a proxy. tests/e2e/test_page.py has the other tests."""

import json
import os
import re
import signal
import subprocess
import threading
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
import requests
from selenium.webdriver.common.by import By

from counter.http.access import token_hash
from counter.http.handlers.counters import PAGE_SIZE
from tests.e2e import browser
from tests.members.local_run import running
from tests.members.misbehaving_proxy import response
from tests.ports import unused_port
from tools import waiting

pytestmark = pytest.mark.slow

TOTALS = {"a~b": 5, "invoices": 7001, "orders": 43}

CLIENTS = {
    "admin": {"tokens": [token_hash("admin-token")], "count": ["*"], "read": []},
    "shop": {"tokens": [token_hash("shop-token")], "count": ["orders"], "read": []},
}

# A script that clicks the button at the given times, in ms, each after the previous click has got its value.
CLICK_AT = """
const [times, done] = arguments;
for (const timeStamp of times) {
  const event = Object.defineProperty(new Event("submit", { cancelable: true }), "timeStamp", { value: timeStamp });
  document.querySelector("form").dispatchEvent(event);
  while (document.getElementById("button").ariaDisabled === "true") await new Promise(setTimeout);
}
done();
"""

# A script that returns the texts of the elements that have a filled dot.
HEALTHY_DOTS = """
return [...document.querySelectorAll("body *")].filter((element) => {
  const { content, display, visibility, backgroundColor } = getComputedStyle(element, "::before");
  return content !== "none" && display !== "none" && visibility === "visible" && backgroundColor !== "rgba(0, 0, 0, 0)";
}).map((element) => element.innerText);
"""


@dataclass
class Gateway:
    """A proxy in front of the replicas, whose behavior a test may change at any time.

    Attributes:
        token: The token for requests that have none, so that most tests need not enter one.
        failing: The paths that get 502.
        stalled: The paths whose requests wait until the test removes the path.
        changes: For each path, the fields to replace in its JSON response.
        requests: The path and the response's status of each request so far.
    """

    url: str = ""
    token: str | None = "admin-token"
    failing: set[str] = field(default_factory=set)
    stalled: set[str] = field(default_factory=set)
    changes: dict[str, dict] = field(default_factory=dict)
    requests: list[tuple[str, int]] = field(default_factory=list)

    def forward(self, port, method, target, headers):
        path = target.partition("?")[0]
        wait_for("the end of the stall", lambda: path not in self.stalled)
        if path in self.failing:
            self.requests.append((path, 502))
            return response(502, b"Bad Gateway")
        headers = {"Authorization": self.token and f"Bearer {self.token}", **headers}
        answer = requests.request(method, f"http://127.0.0.1:{port}{target}", headers=headers, timeout=60)
        self.requests.append((path, answer.status_code))
        body = json.dumps(answer.json() | self.changes[path]).encode() if path in self.changes else answer.content
        kept = (f"{name}: {value}" for name, value in answer.headers.items() if name != "Content-Length")
        return response(answer.status_code, body, *kept)

    def calls_to(self, path):
        return sum(each == path for each, _ in self.requests)

    def wait_for_polls(self, path, count):
        expected = self.calls_to(path) + count
        wait_for(f"{count} requests for {path}", lambda: self.calls_to(path) >= expected)


def wait_for(description, poll):
    return waiting.wait_for(description, poll, timeout=60)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("run")


@pytest.fixture(scope="module")
def run(programs, folder):
    browser.install()
    with running(folder, programs, unused_port(), COUNTER_CLIENTS=json.dumps(CLIENTS)) as run:
        for name, total in TOTALS.items():
            increment(run, f"{name}?by={total}")
        yield run


@pytest.fixture(scope="module")
def shared_page(run, tmp_path_factory):
    with browser.opened("about:blank", tmp_path_factory.mktemp("browser")) as page:
        yield page


@pytest.fixture
def gateway(run):
    gateway = Gateway()

    class Handler(BaseHTTPRequestHandler):
        def forward(self):
            with suppress(OSError):  # the browser has given up, or the test has stopped the replica
                self.wfile.write(gateway.forward(run.port, self.command, self.path, self.headers))

        do_GET = do_POST = forward  # noqa: N815  # the base class looks for these

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        gateway.url = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield gateway
        gateway.stalled.clear()
        server.shutdown()


@pytest.fixture
def page(shared_page, gateway):
    """Yield an empty tab. Afterwards, check that the page had no uncaught error."""
    shared_page.emulate_screen()
    yield shared_page
    errors = script_errors(shared_page)
    shared_page.driver.get("about:blank")
    assert errors == []


def increment(run, target):
    """Increment a counter. Retries while the counter recovers from the previous test's fault."""
    headers = {"Authorization": "Bearer admin-token", "Idempotency-Key": os.urandom(8).hex()}
    url = f"http://127.0.0.1:{run.port}/increment/{target}"
    wait_for("an increment", lambda: requests.post(url, headers=headers, timeout=60).ok)


def open_counter(page, gateway, name):
    page.driver.get(f"{gateway.url}/#{name}")
    wait_for(f"the total of {name}", lambda: page.count() == TOTALS[name])


def texts(page, selector):
    return page.driver.execute_script(
        "return [...document.querySelectorAll(arguments[0])].map((each) => each.innerText)", selector
    )


def script_errors(page):
    return [error for error in page.errors() if "Failed to load resource" not in error]


def is_marked_old(page):
    return "Not up to date" in texts(page, "main")[0]


def healthy_dots(page):
    return page.driver.execute_script(HEALTHY_DOTS)


def etcdctl(programs, folder, *arguments):
    endpoint = f"127.0.0.1:{int((folder / 'first-port').read_text())}"
    subprocess.run([programs / "etcdctl", f"--endpoints={endpoint}", *arguments], check=True)


@contextmanager
def hanging(run, *names):
    processes = [int(run.process_of(name)) for name in names]
    for process in processes:
        os.kill(process, signal.SIGSTOP)
    try:
        yield
    finally:
        for process in processes:
            os.kill(process, signal.SIGCONT)


@contextmanager
def on_hold(programs, folder, count_epoch):
    """Put counting on hold during the block. Use etcdctl, because `ha-counter hold` needs Kubernetes."""

    def decide(value):
        etcdctl(programs, folder, "put", "resumed", value)
        etcdctl(programs, folder, "del", "--prefix", "w/")

    decide(f"1700000000 {count_epoch} manual")
    try:
        yield
    finally:
        decide(f"1700000001 {count_epoch}")


def test_first_counters_are_listed_as_links(run, page, gateway):
    page.driver.get(gateway.url)
    wait_for("the list", lambda: texts(page, "nav li")[:3] == ["a~b 5", "invoices 7,001", "orders 43"])
    link = page.driver.find_element(By.LINK_TEXT, "orders")
    increment(run, "parcels")
    wait_for("the new counter", lambda: "parcels 1" in texts(page, "nav li"))
    link.click()  # this fails if the page has replaced the link
    wait_for("its total", lambda: page.count() == 43)
    assert page.violations() == []


def test_list_has_only_what_token_may_read(page, gateway):
    gateway.token = None
    page.driver.get(f"{gateway.url}/#orders")
    wait_for("the prompt", lambda: page.is_shown("login"))
    page.enter("token", "shop-token")
    wait_for("the list", lambda: texts(page, "nav li") == ["orders 43"])
    page.enter("token", "wrong")
    wait_for("the refusal", lambda: page["refusal"].startswith("No client has this token."))
    assert texts(page, "nav li") == []
    assert [each for each in gateway.requests if each[1] != 200] == [("/status", status) for status in (401, 403, 401)]


def test_long_list_is_read_rarely(page, gateway):
    gateway.changes["/counters"] = {"counters": [{"name": f"<i>{number}", "value": 1} for number in range(PAGE_SIZE)]}
    page.driver.get(gateway.url)
    wait_for("the list's age", lambda: re.search(r"Counters, \d+ s ago", texts(page, "main")[0]))
    assert texts(page, "nav li") == [f"<i>{number} 1" for number in range(5)]
    assert (page["more"], gateway.calls_to("/counters")) == ("and many more", 1)


def test_total_never_shows_under_another_name(page, gateway):
    open_counter(page, gateway, "invoices")
    open_counter(page, gateway, "orders")
    gateway.failing.add("/fetch/invoices")
    page.driver.back()
    gateway.wait_for_polls("/fetch/invoices", 1)
    assert page.count() == -1


def test_message_names_its_counter_after_switch(page, gateway):
    page.driver.get(f"{gateway.url}/#switched")
    page.button().click()
    wait_for("the value", lambda: page["message"] == "Yours is 1.")
    open_counter(page, gateway, "orders")
    assert page["message"] == "For switched: Yours is 1."


def test_unreadable_total_is_marked_as_old(page, gateway):
    open_counter(page, gateway, "orders")
    gateway.failing.add("/fetch/orders")
    wait_for("the mark", lambda: is_marked_old(page))
    wait_for("the problem", lambda: page["state"] == "The total of orders can't be read.")
    assert page.count() == 43
    gateway.failing.clear()
    wait_for("a live total", lambda: not is_marked_old(page) and page["state"] == browser.HEALTHY)


@pytest.mark.parametrize("node", ["ha-counter-control-plane", "ip-192-168-123-234.ap-southeast-2.compute.internal"])
def test_long_names_fit_a_phone(page, gateway, node):
    replica = {"pod": "counter-deployment-7c4b8bd785-4mln8", "node": node, "share": 1}
    gateway.changes["/status"] = {"replicas": [replica]}
    gateway.changes["/counters"] = {"counters": [{"name": "n" * 100, "value": 2**53 - 1}]}
    page.emulate_screen(size=(390, 844))
    page.driver.get(f"{gateway.url}/#{'n' * 100}")
    wait_for("the node", lambda: node in page["replicas"] and page.count() == 0)
    gateway.wait_for_polls("/status", 1)
    assert page.driver.execute_script("return document.documentElement.scrollWidth") == 390


@pytest.mark.parametrize("revision", [12_345_678, 123_000_456_789])
def test_members_fit_a_small_phone(page, gateway, revision):
    leader = {"name": "etcd-0", "leads": True, "votes": True, "revision": revision, "bytes": 1234.5 * 2**20}
    lost = {"name": "etcd-1", "leads": None, "votes": None, "revision": None, "bytes": None}
    gateway.changes["/status"] = {"members": [leader, lost]}
    page.emulate_screen(size=(360, 740))
    page.driver.get(gateway.url)
    wait_for("the revision", lambda: f"{revision:,}" in page["members"])
    assert page.driver.execute_script("return document.documentElement.scrollWidth") == 360


def test_encoded_name_is_decoded(page, gateway):
    page.driver.get(f"{gateway.url}/#a%7Eb")
    wait_for("the total", lambda: page.count() == TOTALS["a~b"])


@pytest.mark.parametrize("name", ["café", "100%", ".."])
def test_invalid_name_shows_the_rule(page, gateway, name):
    page.driver.get(f"{gateway.url}/#{name}")
    wait_for("the rule", lambda: "1 to 100 ASCII letters" in texts(page, "main")[0])
    assert (page["count-name"], page.count()) == (name, -1)


@pytest.mark.parametrize("name", ["a%0Ab", "%0D"])
def test_name_with_line_break_is_not_counted(page, gateway, name):
    """Both the name field and the request's URL would drop the line break."""
    page.driver.get(f"{gateway.url}/#{name}")
    page.button().click()
    assert wait_for("the message", lambda: page["message"]) == "Not counted: the name is invalid."
    assert "1 to 100 ASCII letters" in page["note"]


def test_name_of_element_does_not_scroll_page(page, gateway):
    def total_is_in_view():
        return page.driver.execute_script("return document.getElementById('count').getBoundingClientRect().top > 0")

    page.emulate_screen(size=(375, 400))
    page.driver.get(f"{gateway.url}/#journal")
    wait_for("the total", lambda: page.count() == 0)
    assert total_is_in_view()
    for name in page.driver.execute_script("return [...document.querySelectorAll('[id]')].map(({ id }) => id)"):
        page.driver.get(f"{gateway.url}/#{name}")
        assert total_is_in_view(), name


def test_title_has_the_name(page, gateway):
    open_counter(page, gateway, "orders")
    assert page.driver.title == "orders · ha-counter"


def test_typed_name_survives_reload(page, gateway):
    page.driver.get(gateway.url)
    page.driver.find_element(By.ID, "name").send_keys("orders")
    page.driver.refresh()
    wait_for("its total", lambda: page.count() == 43)
    page.driver.back()
    wait_for("one step back for all keystrokes", lambda: page["count-name"] == "Count")


def test_ignored_click_does_not_delay_the_next(page, gateway):
    page.driver.get(f"{gateway.url}/#steady")
    page.driver.execute_async_script(f"(async () => {{ {CLICK_AT} }})()", [0, 300, 500, 999])
    assert page["message"] == "Yours is 2."


def test_button_is_busy_until_click_is_answered(page, gateway):
    def button():
        return page.button().text, page.button().get_attribute("aria-disabled")

    gateway.stalled.add("/increment/waiting")
    page.driver.get(f"{gateway.url}/#waiting")
    page.button().click()
    open_counter(page, gateway, "orders")
    assert button() == ("Counting…", "true")
    assert page.violations() == []
    gateway.stalled.clear()
    wait_for("the value", lambda: page["message"] == "For waiting: Yours is 1.")
    assert button() == ("Count one", "false")


def test_next_click_clears_the_last_number(page, gateway):
    page.driver.get(f"{gateway.url}/#cleared")
    page.button().click()
    wait_for("the value", lambda: page["message"] == "Yours is 1.")
    gateway.stalled.add("/increment/cleared")
    page.click_once()
    assert (page.button().text, "Yours" in page["message"]) == ("Counting…", False)


def test_pressed_enter_key_counts_once(page, gateway):
    def press_enter(*, is_repeat):
        event = {"type": "keyDown", "key": "Enter", "text": "\r", "windowsVirtualKeyCode": 13, "autoRepeat": is_repeat}
        page.driver.execute_cdp_cmd("Input.dispatchKeyEvent", event)

    page.driver.get(f"{gateway.url}/#pressed")
    page.driver.execute_script("arguments[0].focus()", page.button())
    press_enter(is_repeat=False)
    wait_for("the value", lambda: page["message"] == "Yours is 1.")
    gateway.wait_for_polls("/status", 2)  # longer than a double click
    gateway.stalled.add("/increment/pressed")

    press_enter(is_repeat=True)

    assert page.button().text == "Count one"


def test_click_without_quorum_gets_one_sentence(run, page, gateway):
    page.driver.get(f"{gateway.url}/#unconfirmed")
    with hanging(run, "etcd1", "etcd2"):
        page.button().click()
        expected = "Retrying this click, which counts only once, because etcd has not confirmed it."
        wait_for("the message", lambda: page["message"] == expected)
    wait_for("the value", lambda: page["message"] == "Yours is 1.")


def test_click_on_invalid_total_shows_the_repair(programs, folder, page, gateway):
    etcdctl(programs, folder, "put", "n/typo", "12x")
    try:
        page.driver.get(f"{gateway.url}/#typo")
        page.button().click()
        wait_for("the reason", lambda: re.search(r"was refused: .*etcdctl --endpoints=\S+ put n/typo", page["message"]))
        assert page.button().text == "Count one"
    finally:
        etcdctl(programs, folder, "put", "n/typo", "12")


def test_retried_click_shows_last_response(page, gateway):
    gateway.failing.add("/increment/retried")
    page.driver.get(f"{gateway.url}/#retried")
    page.button().click()
    assert re.fullmatch("Retrying.*error 502.", wait_for("the message", lambda: page["message"]))


def test_state_gets_old_together_with_total(page, gateway):
    page.driver.get(gateway.url)
    wait_for("a live state", lambda: page["state"] == browser.HEALTHY and page.count() == 0)
    gateway.stalled.add("/status")
    wait_for("the total's mark", lambda: page["note"])
    assert page["state"] != browser.HEALTHY
    assert "Not up to date" in texts(page, "figure")[0]
    assert healthy_dots(page) == []
    gateway.stalled.clear()
    wait_for("a live state", lambda: page["state"] == browser.HEALTHY and not is_marked_old(page))


def test_slow_total_does_not_delay_the_state(page, gateway):
    gateway.stalled.add("/fetch/orders")
    page.driver.get(f"{gateway.url}/#orders")
    wait_for("the timeout", lambda: page["note"] == "The total can't be read.")
    assert gateway.calls_to("/status") > 1


def test_unread_state_has_no_healthy_dot(page, gateway):
    gateway.stalled.add("/status")
    page.driver.get(gateway.url)
    assert healthy_dots(page) == []
    gateway.stalled.clear()
    wait_for("the dots", lambda: healthy_dots(page) == [browser.HEALTHY, "etcd-0", "etcd-1", "etcd-2"])


def test_last_known_state_stays_readable(page, gateway):
    open_counter(page, gateway, "orders")
    gateway.failing.add("/status")
    wait_for("the outage", lambda: page["state"].startswith("The counter does not answer.") and page["note"])
    for dark in (False, True):
        page.emulate_screen(dark=dark)
        assert page.violations() == []


def test_typing_during_outage_throws_no_error(page, gateway):
    page.driver.get(gateway.url)
    gateway.failing |= {"/status", "/counters"}
    page.driver.find_element(By.ID, "name").send_keys("or")
    wait_for("the outage", lambda: page["state"].startswith("The counter does not answer."))
    assert ("/counters", 502) in gateway.requests
    assert script_errors(page) == []


def test_each_problem_has_its_own_line(page, gateway):
    gateway.changes["/status"] = {"troubles": ["<b>One</b>. See `a <b>`.", "Two."]}
    page.driver.get(gateway.url)
    wait_for("the problems", lambda: "Two." in page["state"])
    assert re.split("\n+", page["state"]) == ["<b>One</b>. See a <b>.", "Two."]
    assert texts(page, "#state code") == ["a <b>"]


def test_hold_is_shown_with_limited_token(programs, folder, run, page, gateway):
    page.driver.get(f"{gateway.url}/#orders")
    count_epoch = wait_for("the count epoch", lambda: re.fullmatch(r"\d+", page["epoch"]))[0]
    gateway.token = None
    wait_for("the prompt", lambda: page.is_shown("login"))
    page.enter("token", "shop-token")
    with on_hold(programs, folder, count_epoch):
        wait_for("the hold", lambda: page["state"].startswith("Counting is on hold since"))
    wait_for("the end of the hold", lambda: page["state"] == "Limited view")


def test_hold_is_shown_and_refuses_click(programs, folder, run, page, gateway):
    reason = "Counting is on hold since 2023-11-14 22:13:20 UTC, because an operator has stopped it."
    page.driver.get(f"{gateway.url}/#stopped")
    count_epoch = wait_for("the count epoch", lambda: re.fullmatch(r"\d+", page["epoch"]))[0]
    with on_hold(programs, folder, count_epoch):
        wait_for("the hold", lambda: "on hold" in page["state"])
        assert texts(page, "#state.trouble p")[0].startswith(f"{reason} To continue, run ha-counter resume")
        page.button().click()
        wait_for("the refusal", lambda: page["message"].endswith("was refused: counting was on hold."))
        assert page.violations() == []
    wait_for("the end of the hold", lambda: page["state"] == browser.HEALTHY)
    increment(run, "stopped")
    gateway.wait_for_polls("/fetch/stopped", 3)  # a retry would be as frequent as the polls
    assert page.count() == 1


def test_advice_fits_a_run_without_kubernetes(run, page, gateway):
    page.driver.get(gateway.url)
    with hanging(run, "etcd2"):
        state = wait_for("the problem", lambda: re.search(r"(?m)^etcd-2 did not answer.*", page["state"]))[0]
    assert "kubectl" not in state
    assert Path(re.search(r"tail (\S+/etcd2\.log)", state)[1]).exists()


def test_lost_quorum_marks_total_and_lists_problems(run, page, gateway):
    open_counter(page, gateway, "invoices")
    open_counter(page, gateway, "orders")
    with hanging(run, "etcd1", "etcd2"):
        wait_for("the mark", lambda: is_marked_old(page))
        state = wait_for("both problems", lambda: re.fullmatch(r"(?s)This replica can't.*etcd-2 did.*", page["state"]))
        assert (len(re.split("\n+", state[0])), re.findall("`|kubectl", state[0])) == (2, [])
        wait_for("no healthy dot", lambda: healthy_dots(page) == [])
        assert page.violations() == []
        page.driver.back()
        wait_for("the other name", lambda: page["count-name"] == "invoices")
        assert page.count() == -1
    wait_for("the total", lambda: page.count() == 7001 and not is_marked_old(page))


def test_page_claims_nothing_about_hanging_replicas(run, page, gateway):
    """A scale-down looks the same to the remaining replica, so the page must not report a problem either."""
    page.driver.get(gateway.url)
    with hanging(run, "counter-1", "counter-2"):
        wait_for("the end of their leases", lambda: len(texts(page, "#replicas tr")) == 1)
        wait_for("only what was checked", lambda: page["state"] == browser.HEALTHY)
        assert "can't tell whether any are missing" in texts(page, "main")[0]
