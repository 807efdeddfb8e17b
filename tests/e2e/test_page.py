"""The page in a real browser. `make pictures` uses this file to take the pictures for the documentation."""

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
from tests.e2e.browser import DESKTOP, PHONE, opened
from tools.waiting import wait_for

# The folder for the pictures.
PICTURES = os.environ.get("PICTURES")

# Until `looked` is set, the page loses all answers to its increments, although they were counted.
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


def test_page_counts_clicks_and_follows_total(system, tmp_path):
    count = system.fetch_total()
    with opened(system.address, tmp_path / "browser") as page:
        wait_for("the count on the page", lambda: page.count() == count)
        wait_for("that all is well", lambda: page["state"] == "All is well")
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
        wait_for("that it asks again", lambda: "Asking again" in page["message"])
        page.driver.execute_script("window.looked = true")
        wait_for("that it counted once", lambda: page["message"] == f"Yours is {count + 4:,}.")
        assert system.fetch_total() == count + 4

        for size in (DESKTOP, PHONE):
            for dark in (False, True):
                page.emulate_screen(dark=dark, size=size)
                assert page.violations() == []
                assert page.driver.execute_script("return document.documentElement.scrollWidth") <= size[0]
        assert page.errors() == []


def test_button_counts_what_the_field_shows(system, tmp_path):
    def totals():
        return [system.fetch_total(f"/fetch{name}") for name in ("", "/invoices", "/typed")]

    unnamed, invoices, typed = totals()
    with opened(f"{system.address}/#invoices/2026", tmp_path / "browser") as page:
        page.button().click()
        wait_for("the refusal of the name", lambda: page["message"].startswith("Not counted: a counter's name has"))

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


@pytest.mark.skipif(not PICTURES, reason="`make pictures` takes them")
def test_page_shows_lost_leader(system, tmp_path):
    pictures = Path(PICTURES or tmp_path)
    with opened(system.address, tmp_path / "browser") as page, counting(system, seconds=300):
        wait_for("that all is well", lambda: page["state"] == "All is well")
        page.driver.save_screenshot(str(pictures / "page.png"))
        page.emulate_screen(dark=True)
        page.driver.save_screenshot(str(pictures / "page-dark.png"))
        # ends below the members, because the controller's message would be cut off
        page.emulate_screen(size=(DESKTOP[0], 830))
        lost = leader(system)["metadata"]["name"]
        system.kubectl("delete", "pod", lost, "--wait=false")
        wait_for("that it is down", lambda: f"{lost} is down: 2 of 3 members vote." in page["state"])
        wait_for("another leader", lambda: "leads" in page["members"])
        page.driver.save_screenshot(str(pictures / "page-degraded.png"))
        wait_for("that all is well", lambda: page["state"] == "All is well")


@contextmanager
def counting(system, seconds):
    """Have clients increment at a changing rate, from `seconds` before the block until its end."""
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
