"""Lists in the pages are complete."""

import re
from pathlib import Path

import falcon
import waitress.utilities
import yaml

from controller.decision import Rule
from counter.http import api
from counter.replica import CLIENT_TIMEOUT
from tests.docs.pages import ROOT


def page(name):
    return (ROOT / "docs" / name).read_text()


def test_clients_page_lists_every_path():
    paths = re.findall(r"^\| `(/.*?)`", page("clients.md"), re.MULTILINE)

    served = re.findall(r'^        "(/[^"{]*)":', Path(api.__file__).read_text(), re.MULTILINE)
    assert served
    assert sorted(paths) == sorted(served)


def test_clients_page_lists_every_error_status():
    first_cells = re.findall(r"(?m)^\| (\d.*?) \|", page("clients.md").partition("## Errors")[2])

    assert {int(status) for status in re.findall(r"\d{3}", " ".join(first_cells))} == raised_statuses()


def raised_statuses():
    """Return the status of each Falcon error that the handlers name, and of each error of waitress's parser."""
    files = [*(ROOT / "app/counter/http").rglob("*.py"), ROOT / "app/service/falcon_app.py"]
    names = {name for file in files for name in re.findall(r"falcon\.(HTTP\w+)", file.read_text())} - {"HTTPError"}
    errors = [falcon.HTTPMethodNotAllowed([]) if "Method" in name else _falcon_error(name) for name in names]
    waitress_errors = [each for each in vars(waitress.utilities).values() if hasattr(each, "code")]
    return {error.status_code for error in errors} | {error.code for error in waitress_errors}


def _falcon_error(name):
    status_or_class = getattr(falcon, name)
    return status_or_class() if callable(status_or_class) else falcon.HTTPError(status_or_class)


def test_clients_page_states_the_replica_timeout():
    assert f"a replica waits {CLIENT_TIMEOUT:.0f} seconds" in page("clients.md")


def test_configuration_page_has_every_default():
    """The keys for CPU and memory are in a separate table, with rows like `counter...` and columns `...CpuLimit`."""
    documented = {}
    for line in page("configuration.md").splitlines():
        cells = [cell.strip() for cell in line.strip("|").split(" | ")]
        names = re.findall(r"`([\w.]+)`", cells[0])
        if "`...CpuRequest`" in line:
            columns = re.findall(r"`\.\.\.(\w+)`", line)
        elif names and names[0].endswith("..."):
            documented |= {
                names[0][:-3] + column: cell.strip("` ") for column, cell in zip(columns, cells[1:], strict=True)
            }
        elif len(cells) == 3:
            documented |= dict.fromkeys(names, cells[2].strip("` |"))

    keys = yaml.safe_load((ROOT / "Pulumi.yaml").read_text())["config"]
    assert documented.keys() - {"key"} == keys.keys()
    assert [key for key, entry in keys.items() if entry["default"] and documented[key] != entry["default"]] == []


def test_internals_page_explains_every_rule():
    assert [row for row in Rule if f"`{row}`" not in page("internals.md")] == []
