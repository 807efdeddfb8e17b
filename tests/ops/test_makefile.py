"""The arguments and the environment that `make` passes to programs."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.docs.makefile import TARGETS, VARIABLES

MAKEFILE = Path(__file__).parents[2] / "Makefile"

# Each word contains a §, so that the test can find every piece if a shell or make splits this text.
SPECIAL_CHARACTERS = """§ §"old" '§' §$HOME §$o§ `§` §\\ #§ §;§ *§ (§\n§"""

# Variables that are not passed as arguments: make reads them itself, or a test reads them from the environment.
NOT_FOR_PROGRAMS = {"ALL", "YES", "EMPTY", "ONLY", "CONNECTIONS"}


def test_make_variable_reaches_programs_as_one_word(tmp_path):
    values = {name: f"{name} {SPECIAL_CHARACTERS}" for name in VARIABLES - NOT_FOR_PROGRAMS}
    words = program_arguments(tmp_path, TARGETS - {"help", "lint", "test"}, values)

    special_words = {word for word in words if "§" in word}
    assert {word.partition("=")[2] or word for word in special_words if word.startswith(("--", *values))} == {
        *values.values()
    }


def test_checkout_with_linked_venv_imports_own_code(tmp_path):
    """The upgrade tests run earlier releases from a checkout whose .venv is a symlink."""
    (tmp_path / ".venv").symlink_to(MAKEFILE.with_name(".venv"))
    files = [tmp_path / name for name in ("app/counter.py", "infra/ha_counter.py", "tools.py")]
    for file in files:
        file.parent.mkdir(exist_ok=True)
        file.write_text("print(__file__)")

    output = subprocess.check_output([tmp_path / ".venv/bin/python", "-I", "-c", "import counter, ha_counter, tools"])

    assert output.decode().splitlines() == [*map(str, files)]


def test_import_paths_of_another_release_are_replaced(tmp_path):
    link_makefile(tmp_path)
    subprocess.run(["python3", "-m", "venv", "--without-pip", ".venv"], cwd=tmp_path, check=True)
    [packages] = tmp_path.glob(".venv/lib/*/site-packages")
    (packages / "checkout.pth").write_text("../../../../elsewhere\n")
    (tmp_path / ".venv/importable").touch()

    subprocess.run(["make", ".venv/importable"], cwd=tmp_path, check=True)

    finds_checkout = "from importlib.util import find_spec; assert find_spec('maintenance')"
    subprocess.run([tmp_path / ".venv/bin/python", "-I", "-c", finds_checkout], check=True)
    subprocess.run(["make", "--question", ".venv/importable"], cwd=tmp_path, check=True)


def test_only_package_index_variables_are_inherited(tmp_path):
    foreign = "PIP_USER PIP_TARGET PYTHONHOME PYTHONPATH PYTHONSAFEPATH PYTHONDONTWRITEBYTECODE UV_PYTHON"
    index = (
        "PIP_INDEX_URL PIP_NO_INDEX PIP_CERT PIP_CONFIG_FILE UV_INDEX UV_INDEX_OURS_PASSWORD HTTPS_PROXY SSL_CERT_FILE"
    )
    python = tmp_path / ".venv/bin/python"
    python.parent.mkdir(parents=True)
    (tmp_path / ".venv/lib/python3.15/site-packages").mkdir(parents=True)
    python.write_text('#!/bin/sh\n[ "$*" = "-m tools.etcd_programs" ] && env\n')
    python.chmod(0o755)

    environment = {"PATH": os.environ["PATH"], **dict.fromkeys(f"{foreign} {index}".split(), "x")}
    link_makefile(tmp_path)
    command = ["make", "etcd"]
    output = subprocess.run(
        command, cwd=tmp_path, env=environment, stdout=subprocess.PIPE, text=True, check=True
    ).stdout

    assert {line.removesuffix("=x") for line in output.splitlines() if line.endswith("=x")} == set(index.split())


def test_incomplete_virtual_environment_is_deleted(tmp_path, install):
    script = 'case "$2" in *venv.main*) mkdir -p .venv/bin; touch .venv/bin/python; exit 1 ;; esac'
    install("python3", script, accepts=[r"-c import sys; sys\.version_info .*", r"-c .*; venv\.main\(.*\)"])

    link_makefile(tmp_path)
    command = ["make", ".venv/bin/python"]
    failed = subprocess.run(command, cwd=tmp_path, env={"PATH": os.environ["PATH"]}, check=False)

    assert failed.returncode == 2
    assert not (tmp_path / ".venv/bin/python").exists()


@pytest.mark.slow
def test_virtual_environment_without_python_is_recreated(tmp_path):
    """`brew upgrade` deletes the previous Python."""
    python = tmp_path / ".venv/bin/python"
    python.parent.mkdir(parents=True)
    python.symlink_to("/opt/gone/python")

    link_makefile(tmp_path)
    subprocess.run(["make", ".venv/bin/python"], cwd=tmp_path, check=True)
    subprocess.run([python, "-m", "pip", "--version"], check=True)


@pytest.mark.parametrize("change", ["moved", "upgraded"])
@pytest.mark.slow
def test_outdated_virtual_environment_is_recreated(tmp_path, change):
    def is_current(folder):
        return subprocess.run(["make", "--question", ".venv/bin/python"], cwd=folder).returncode == 0

    checkout = tmp_path / "it's here"
    checkout.mkdir()
    link_makefile(checkout)
    subprocess.run(["python3", "-m", "venv", "--without-pip", ".venv"], cwd=checkout, check=True)
    assert is_current(checkout)

    if change == "moved":
        checkout = checkout.rename(tmp_path / "there")
    else:
        [packages] = checkout.glob(".venv/lib/python3.*")
        packages.rename(packages.with_name("python3.1"))

    assert not is_current(checkout)
    subprocess.run(["make", ".venv/bin/python"], cwd=checkout, check=True)
    assert is_current(checkout)


@pytest.mark.parametrize(
    ("command", "mistake"),
    [
        ("make destroy stack=kind YES=1", "stack: did you mean STACK?"),
        ("make up CONTXT=prod", "CONTXT: did you mean CONTEXT?"),
        ("make destroy Yes=1", "Yes: did you mean YES?"),
        ("make destroy kind", "kind: no such target"),
        ("make destroy tools", "tools: no such target"),
        ("make destroy STACK=", "STACK is empty"),
        ("CONTEXT=' ' make restore EMPTY=yes", "CONTEXT is empty"),
        ("MAKELEVEL=1 make down STAKC=kind", "STAKC: did you mean STACK?"),
    ],
)
def test_mistyped_command_runs_nothing(tmp_path, command, mistake):
    done = run_with_fake_python(tmp_path, ["sh", "-c", command])

    assert (done.returncode, mistake in done.stderr) == (2, True)
    assert not (tmp_path / "words").exists()


@pytest.mark.parametrize(
    "command",
    [
        "make destroy KUBECONFIG=a PULUMI_BACKEND_URL=b KUBE_CONTEXT=c STAGE=d V=1",
        "make destroy stack=mine STACK=kind",
        "MAKELEVEL=1 make destroy dir=a PORTS=b",
        "make status render STACK=",
    ],
)
def test_other_variables_pass_and_stdout_stays_empty(tmp_path, command):
    done = run_with_fake_python(tmp_path, ["sh", "-c", f"{command} --no-print-directory"])

    assert (done.returncode, done.stdout) == (0, "")
    assert "installing Python packages" in done.stderr
    assert "ops." in (tmp_path / "words").read_text()


@pytest.mark.slow
def test_pip_config_for_user_installs_is_overridden(tmp_path):
    link_makefile(tmp_path)
    (tmp_path / "app").mkdir()
    (tmp_path / "app/requirements.txt").write_text("pip\n")
    (tmp_path / "pip.conf").write_text("[install]\nuser = true\nno-index = true\n")

    subprocess.run(["make", ".venv/app", "PIP_CONFIG_FILE=pip.conf"], cwd=tmp_path, check=True)


def link_makefile(folder):
    for name in ("Makefile", "dev", "tools"):
        (folder / name).symlink_to(MAKEFILE.with_name(name))


def program_arguments(folder, targets, values):
    """Run these targets, and return all arguments that their recipes pass to Python."""
    done = run_with_fake_python(folder, ["make", *targets, *(f"{name}={value}" for name, value in values.items())])
    assert done.returncode == 0, done.stderr
    return (folder / "words").read_text().split("\0")


def run_with_fake_python(folder, command):
    """Run a command in a checkout whose Python only writes its arguments into the file `words`."""
    for name in ("requirements.txt", "app/requirements.txt", ".venv/bin/python"):
        file = folder / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text("""#!/bin/sh\nprintf '%s\\0' "$@" >> words\n""")
        file.chmod(0o755)
    (folder / ".venv/lib/python3.15/site-packages").mkdir(parents=True)
    link_makefile(folder)
    return subprocess.run(command, cwd=folder, env={"PATH": os.environ["PATH"]}, capture_output=True, text=True)
