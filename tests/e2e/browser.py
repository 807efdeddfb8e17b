"""A real headless browser: Debian's Chromium."""

import os
import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from axe_core_python.selenium import Axe  # type: ignore[import-untyped]  # it ships no types
from selenium.webdriver import Chrome, ChromeOptions, ChromeService, Keys
from selenium.webdriver.common.by import By
from selenium.webdriver.remote.webelement import WebElement

from local.machine import packages
from tools import locks
from tools.folders import cache_root

# The font is needed for the screenshots in the documentation.
_PACKAGES = ["chromium", "chromium-driver", "fonts-inter"]

# Run headless, and without background network traffic.
_FLAGS = ["--headless=new", "--hide-scrollbars", "--no-first-run"]
_FLAGS += ["--disable-background-networking", "--disable-component-update", "--disable-sync"]

DESKTOP = (1280, 960)
PHONE = (375, 1180)

# The page's state if it has found no problem.
HEALTHY = "etcd is healthy, and this replica can count"


def install() -> None:
    """Install the missing packages, or skip the test if that is not possible. Raises CommandError."""
    with locks.held(cache_root() / "browser.lock"):  # pytest has several workers
        if shutil.which("chromedriver") is None:
            if os.geteuid() != 0 or shutil.which("apt-get") is None:
                pytest.skip("install Debian's chromium and chromium-driver, or run `make slow` as root")
            packages.install(_PACKAGES)


@dataclass(frozen=True)
class Page:
    """The counter's page in the browser."""

    driver: Chrome

    def __getitem__(self, name: str) -> str:
        """Return the text of the element with this ID. One script reads it, because its children may be replaced."""
        return str(self.driver.execute_script("return document.getElementById(arguments[0]).innerText", name))

    def count(self) -> int:
        """Return the count that the page shows, or -1 before there is one."""
        shown = self["count"].replace(",", "")
        return int(shown) if shown.isdigit() else -1

    def button(self) -> WebElement:
        return self.driver.find_element(By.TAG_NAME, "button")

    def click_once(self) -> None:
        """Click the button, late enough that the page does not take it for the second half of a double click."""
        time.sleep(0.5)
        self.button().click()

    def is_shown(self, name: str) -> bool:
        """Return whether the element with this ID is visible."""
        return self.driver.find_element(By.ID, name).is_displayed()

    def enter(self, name: str, text: str) -> None:
        """Paste a text over the content of the field with this ID, and press Enter."""
        field = self.driver.find_element(By.ID, name)
        field.send_keys(Keys.CONTROL, "a")
        self.driver.execute_cdp_cmd("Input.insertText", {"text": text})
        field.send_keys(Keys.ENTER)

    def emulate_screen(self, *, dark: bool = False, size: tuple[int, int] = DESKTOP) -> None:
        """Show the page on a screen of this size, in dark or light mode."""
        color_scheme = {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [color_scheme]})
        screen = {"width": size[0], "height": size[1], "deviceScaleFactor": 1, "mobile": False}
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", screen)

    def violations(self) -> list[dict[str, Any]]:
        """Return the accessibility violations that axe-core finds."""
        violations: list[dict[str, Any]] = Axe().run(self.driver)["violations"]
        return violations

    def errors(self) -> list[str]:
        """Return the browser's errors: script errors, and violations of the page's Content Security Policy.

        Network errors are left out, because a test may have deleted a replica.
        """
        logged = [entry["message"] for entry in self.driver.get_log("browser")]  # type: ignore[no-untyped-call]
        return [message for message in logged if "net::ERR_" not in message]


@contextmanager
def opened(address: str, folder: Path) -> Iterator[Page]:
    """Open a URL in a browser that keeps its profile in `folder`."""
    options = ChromeOptions()
    for flag in [*_FLAGS, f"--user-data-dir={folder}", *(["--no-sandbox"] if os.geteuid() == 0 else [])]:
        options.add_argument(flag)
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    driver = Chrome(options, ChromeService(shutil.which("chromedriver")))
    try:
        page = Page(driver)
        page.emulate_screen()
        driver.get(address)
        yield page
    finally:
        driver.quit()
