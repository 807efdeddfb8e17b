"""The status page in a real browser. `make pictures` uses this file to take the screenshots for the documentation."""

import json
import math
import os
import threading
import time
from contextlib import contextmanager
from pathlib import Path

import pytest
import requests
from selenium.webdriver import ActionChains, Keys
from selenium.webdriver.common.by import By

from chaos.faults import leader
from counter.http.access import token_hash
from tests.e2e.browser import DESKTOP, HEALTHY, PHONE, opened
from tests.members.local_run import running
from tests.ports import unused_port
from tools import etcd_programs
from tools.waiting import wait_for

# The folder for the screenshots.
PICTURES = os.environ.get("PICTURES")

# A script that drops the responses to the page's increments after they were counted, until `window.looked` is set.
LOSE_AN_ANSWER = """
const send = window.fetch;
window.fetch = async (address, options) => {
  const answer = await send(address, options);
  if (!address.endsWith("/increment") || window.looked) return answer;
  throw new TypeError("lost");
};
"""

SEND_INVALID_INCREMENTS = """
const send = window.fetch;
window.fetch = (address, options) => send(options.method === "POST" ? `${address}?by=0` : address, options);
"""

# A script that makes the page send an unknown token, as if its token had been removed from the config.
REMOVE_THE_TOKEN = """
const send = window.fetch;
window.fetch = (address, options) =>
  send(address, { ...options, headers: { ...options.headers, Authorization: "Bearer removed" } });
"""

CLIENTS = {
    "shop": {"tokens": [token_hash("shop-token")], "count": ["orders"], "read": []},
    "reports": {"tokens": [token_hash("reports-token")], "count": [], "read": ["*"]},
    "clerk": {"tokens": [token_hash("clerk-token")], "count": [""], "read": []},
}


@pytest.fixture(scope="module")
def address_with_clients(tmp_path_factory):
    """Return the URL of a counter that requires tokens and keys. It runs as with `make run`, not in the cluster."""
    folder, programs = tmp_path_factory.mktemp("run"), etcd_programs.build()
    variables = {"COUNTER_CLIENTS": json.dumps(CLIENTS), "REQUIRE_IDEMPOTENCY_KEY": "true"}
    with running(folder, programs, unused_port(), **variables) as run:
        yield f"http://127.0.0.1:{run.port}"


def test_page_counts_clicks_and_follows_total(system, tmp_path):
    count = system.fetch_total()
    with opened(system.address, tmp_path / "browser") as page:
        wait_for("the count on the page", lambda: page.count() == count)
        wait_for("no problem", lambda: page["state"] == HEALTHY)
        system.get("/increment").raise_for_status()
        wait_for("one more, without a reload", lambda: page.count() == count + 1)

        ActionChains(page.driver).double_click(page.button()).perform()
        wait_for("its own value: a double click counts once", lambda: page["message"] == f"Yours is {count + 2:,}.")
        time.sleep(1)  # clicks within half a second count as one
        ActionChains(page.driver).send_keys(Keys.ENTER).perform()
        wait_for("that the keyboard is enough", lambda: page["message"] == f"Yours is {count + 3:,}.")

        page.driver.execute_script(LOSE_AN_ANSWER)
        time.sleep(1)
        page.button().click()
        wait_for("that it asks again", lambda: "Retrying" in page["message"])
        page.driver.execute_script("window.looked = true")
        wait_for("that it counted once", lambda: page["message"] == f"Yours is {count + 4:,}.")
        assert system.fetch_total() == count + 4

        assert not page.is_shown("login")
        assert_accessible(page)
        assert page.errors() == []


def test_button_counts_what_the_field_shows(system, tmp_path):
    def totals():
        return [system.fetch_total(f"/fetch{name}") for name in ("", "/invoices", "/typed")]

    unnamed, invoices, typed = totals()
    with opened(f"{system.address}/#invoices/2026", tmp_path / "browser") as page:
        page.button().click()
        wait_for("the refusal of the name", lambda: page["message"] == "Not counted: the name is invalid.")

        page.driver.get(f"{system.address}/#invoices")
        page.driver.set_network_conditions(latency=150, throughput=1 << 20)
        field = page.driver.find_element(By.ID, "name")
        wait_for("the name of the address", lambda: field.get_property("value") == "invoices")
        field.send_keys(Keys.CONTROL, "a", Keys.NULL, "typed")
        time.sleep(1)  # clicks within half a second count as one
        page.button().click()
        wait_for("its value", lambda: page["message"] == f"Yours is {typed + 1:,}.")
        wait_for("its total", lambda: page.count() == typed + 1)

        page.driver.execute_script(SEND_INVALID_INCREMENTS)
        time.sleep(1)
        page.button().click()
        wait_for("the reason", lambda: page["message"].startswith("This click was refused: `by` is '0'"))
    assert totals() == [unnamed, invoices, typed + 1]


def test_page_shows_what_the_token_allows(address_with_clients, tmp_path):
    with opened(f"{address_with_clients}/#orders", tmp_path / "browser") as page:
        wait_for("the question", lambda: page["refusal"] == "This counter needs a token.")
        assert_accessible(page)
        page.enter("token", "shop-tok…")
        assert "ASCII" in page.driver.find_element(By.ID, "token").get_property("validationMessage")
        page.button().click()
        wait_for("the refusal", lambda: page["message"] == "This click was refused: This counter needs a token.")
        page.enter("token", "wrong")
        wait_for("the second question", lambda: page["refusal"].startswith("No client has this token."))

        page.enter("token", " Authorization: Bearer “shop-token”\u200b ")
        wait_for("the total", lambda: page.count() == 0)
        assert page["refusal"].startswith("Rates, replicas and members are only shown with")
        assert not page.is_shown("chart")
        page.click_once()
        wait_for("its value and total", lambda: (page["message"], page.count()) == ("Yours is 1.", 1))

        page.enter("name", "invoices")
        wait_for("the reason", lambda: "'shop' may not read the counter 'invoices'" in page["refusal"])
        assert page.count() == -1
        assert_accessible(page)
        page.click_once()
        wait_for("the refusal", lambda: "'shop' may not increment the counter 'invoices'" in page["message"])
        page.enter("name", "orders")
        wait_for("the total again", lambda: page.count() == 1)

        page.enter("token", "reports-token")
        wait_for("everything", lambda: page.is_shown("chart") and "leads" in page["members"] and page.count() == 1)
        assert not page.is_shown("login")
        assert_accessible(page)

        # The browser logs each rejected request. The page kept refreshing, but never retried a rejected read with the
        # same token.
        assert [error.split()[0].removeprefix(address_with_clients) for error in page.errors()] == [
            *("/status", "/increment/orders"),  # no token
            "/status",  # the wrong token
            *("/status", "/fetch/invoices", "/increment/invoices"),  # the shop's token
        ]

        page.driver.execute_script(REMOVE_THE_TOKEN)
        wait_for("the third question", lambda: page.is_shown("login") and page["state"] == "Token needed")
        assert (page.count(), page.is_shown("chart")) == (-1, False)

        assert page.driver.current_url == f"{address_with_clients}/#orders"
        assert page.driver.execute_script("return localStorage.length + sessionStorage.length") == 0


def test_refused_retry_may_have_been_counted(address_with_clients, tmp_path):
    with opened(address_with_clients, tmp_path / "browser") as page:
        wait_for("the question", lambda: page.is_shown("login"))
        page.enter("token", "clerk-token")
        wait_for("the total", lambda: page.count() == 0)
        page.driver.execute_script(LOSE_AN_ANSWER)
        page.button().click()
        wait_for("that it asks again", lambda: "Retrying" in page["message"] and page.count() == 1)
        page.driver.execute_script(f"{REMOVE_THE_TOKEN} window.looked = true")
        wait_for("the doubt", lambda: page["message"].startswith("This click may have been counted, but its retry"))


@pytest.mark.skipif(not PICTURES, reason="`make pictures` takes them")
def test_page_shows_lost_leader(system, tmp_path):
    pictures = Path(PICTURES or tmp_path)
    for name, total in {"invoices": 7001, "orders": 43, "tickets": 1250}.items():
        system.get(f"/increment/{name}?by={total}").raise_for_status()
    # Count for longer than the chart shows, because the peak of the increments above would flatten it.
    with opened(system.address, tmp_path / "browser") as page, counting(system, seconds=315):
        page.emulate_screen(size=(DESKTOP[0], 1040))
        wait_for("no problem", lambda: page["state"] == HEALTHY)
        page.driver.save_screenshot(str(pictures / "page.png"))
        page.emulate_screen(dark=True, size=(DESKTOP[0], 1040))
        page.driver.save_screenshot(str(pictures / "page-dark.png"))
        # End the screenshot below the members, because the controller's message would be cut off.
        page.emulate_screen(size=(DESKTOP[0], 920))
        lost = leader(system)["metadata"]["name"]
        system.kubectl("delete", "pod", lost, "--wait=false")
        wait_for("that it is down", lambda: f"{lost} did not answer in time." in page["state"])
        wait_for("another leader", lambda: "leads" in page["members"])
        page.driver.save_screenshot(str(pictures / "page-degraded.png"))
        wait_for("no problem", lambda: page["state"] == HEALTHY)


def assert_accessible(page):
    """Check that the page has no accessibility violations and fits the screen, in each size and color scheme."""
    for size in (DESKTOP, PHONE):
        for dark in (False, True):
            page.emulate_screen(dark=dark, size=size)
            assert page.violations() == []
            assert page.driver.execute_script("return document.documentElement.scrollWidth") <= size[0]


@contextmanager
def counting(system, seconds):
    """Have clients increment at a varying rate. They start `seconds` before the block, and stop when it ends."""
    finished = threading.Event()

    def count():
        with requests.Session() as session:
            session.trust_env = False
            while not finished.wait(0.01 * (1.5 + math.sin(time.monotonic() / 20))):
                session.post(f"{system.address}/increment", timeout=10)

    threads = [threading.Thread(target=count) for _ in range(6)]
    for thread in threads:
        thread.start()
    try:
        finished.wait(seconds)
        yield
    finally:
        finished.set()
        for thread in threads:
            thread.join()
