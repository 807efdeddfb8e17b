from dataclasses import replace

import pytest

from ha_counter.errors import CommandError
from tools import go_compiler
from tools.commands import find_installed, run
from tools.folders import cache_root
from tools.go_module import GoModule, build, programs_folder

GO_MOD = "module example\n\nrequire example.org/thing v1.34.4\n"


@pytest.fixture
def module(tmp_path):
    """Return a Go module with one program."""
    source = tmp_path / "source"
    (source / "pause").mkdir(parents=True)
    (source / "go.mod").write_text(GO_MOD)
    (source / "go.sum").write_text("sums")
    (source / "pause" / "main.go").write_text("package main")
    return GoModule("programs", source, ("./pause",))


@pytest.mark.parametrize("file", ["pause/main.go", "more.go", "go.mod", "go.sum"])
def test_folder_depends_on_sources_and_programs(module, file):
    before = programs_folder(module)

    (module.source / "README.md").write_text("notes")
    assert programs_folder(module) == before
    assert programs_folder(replace(module, programs=("./other",))) != before

    (module.source / file).write_text("changed")
    assert programs_folder(module) != before


@pytest.fixture
def go(install):
    """Put a program on PATH that stands in for `go`, and builds one program."""
    install(
        "go",
        """
        case $1 in
        version) echo go1.27 ;;
        env) echo linux amd64 ;;
        build) for word; do case $word in -o=*) touch "${word#-o=}pause" ;; esac; done; eval "$THEN" ;;
        esac
        """,
        accepts=[
            "version",
            "env GOHOSTOS GOHOSTARCH",
            "list -deps ./pause",
            r"build -v -trimpath -buildvcs=false -gcflags=all=-dwarf=false -ldflags=-s -w -o=\S+ ./pause",
        ],
    )


def names_in(folder):
    return {file.name for file in folder.iterdir()}


@pytest.mark.usefixtures("go")
def test_programs_are_built_once_with_links(module, monkeypatch):
    linked = replace(module, links={"break": "pause"})

    built = build(linked, lambda _: None)
    assert built == programs_folder(linked)
    assert names_in(built) == {"pause", "break"}

    monkeypatch.setenv("THEN", "exit 1")
    assert build(linked, lambda _: None) == built


@pytest.mark.usefixtures("go")
def test_failed_build_leaves_no_folder(module, monkeypatch):
    monkeypatch.setenv("THEN", "exit 1")

    with pytest.raises(CommandError, match=r"failed with exit code 1; its log: .*programs\.log"):
        build(module, lambda _: None)

    assert list(cache_root().glob("programs-*")) == []


@pytest.mark.skipif(
    find_installed("go", "version", go_compiler.MIN_VERSION) is None, reason="there is no Go on PATH; install one"
)
@pytest.mark.slow
def test_settings_of_other_projects_are_ignored(module, monkeypatch, tmp_path):
    (module.source / "go.mod").write_text("module example\n")
    (module.source / "go.sum").write_text("")
    (module.source / "pause/main.go").write_text("package main\nfunc main() {}\n")
    (tmp_path / "go.work").write_text("go 1.21\n")
    (tmp_path / "go.env").write_text("GOOS=windows\n")
    for name, value in {"GOARCH": "wasm", "GOEXPERIMENT": "unknown", "GOENV": str(tmp_path / "go.env")}.items():
        monkeypatch.setenv(name, value)

    run([build(module, lambda _: None) / "pause"])


def test_binary_for_other_architecture_is_ignored(install):
    install("etcd").write_bytes(b"\x7fELF")

    assert find_installed("etcd", "--version", (3, 6)) is None
