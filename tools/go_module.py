"""Programs of a Go module, built once into the cache."""

import hashlib
import subprocess
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from ha_counter.errors import CommandError
from tools import files, go_compiler, locks
from tools.commands import run
from tools.folders import cache_root

# The linker strips debug information, so the compiler need not generate any.
FLAGS = ("-trimpath", "-buildvcs=false", "-gcflags=all=-dwarf=false", "-ldflags=-s -w")

Progress = Callable[[str], None]


@dataclass(frozen=True)
class GoModule:
    """A Go module, and the programs to build from it.

    Attributes:
        name: The prefix of the output folder's name in the cache.
        source: The folder with go.mod.
        programs: The packages to build, as passed to `go build`.
        links: Symlinks to create in the output folder, mapping each link's name to a program.
        flags: Flags for `go build`, in addition to FLAGS.
    """

    name: str
    source: Path
    programs: tuple[str, ...]
    links: Mapping[str, str] = field(default_factory=dict)
    flags: tuple[str, ...] = ()


def programs_folder(module: GoModule) -> Path:
    """Return the folder of the built programs. Its name has a hash of their sources."""
    digest = hashlib.sha256(" ".join(module.programs).encode())
    for file in sorted([*module.source.rglob("*.go"), module.source / "go.mod", module.source / "go.sum"]):
        digest.update(f"{file.relative_to(module.source)}\0".encode() + file.read_bytes())
    return cache_root() / f"{module.name}-{digest.hexdigest()[:12]}"


def build(module: GoModule, progress: Progress) -> Path:
    """Return the folder with the module's programs. Builds them first if they are not cached.

    Raises CommandError with the path of the log.
    """
    target = programs_folder(module)
    with locks.held(cache_root() / f"{module.name}.lock"):
        if not target.is_dir():
            with files.staging_folder(target) as staging:
                _compile(module, staging, progress)
                for name, program in module.links.items():
                    (staging / name).symlink_to(program)
                staging.rename(target)
    return target


def _compile(module: GoModule, target: Path, progress: Progress) -> None:
    go = go_compiler.find(progress)
    log = cache_root() / "logs" / f"{module.name}.log"
    environment = go_compiler.environment(go) | {"GOFLAGS": "-mod=readonly"}
    progress("downloading modules")
    total = len(run([go, "list", "-deps", *module.programs], env=environment, cwd=module.source).splitlines())
    log.parent.mkdir(parents=True, exist_ok=True)
    with (
        log.open("w", encoding="utf-8") as log_file,
        subprocess.Popen(
            [go, "build", "-v", *FLAGS, *module.flags, f"-o={target}/", *module.programs],
            cwd=module.source,
            env=environment,
            stderr=subprocess.PIPE,
            stdin=subprocess.DEVNULL,
            encoding="utf-8",
        ) as compiler,
    ):
        assert compiler.stderr is not None
        for count, line in enumerate(compiler.stderr, start=1):
            log_file.write(line)
            if count % 50 == 0:
                progress(f"package {count} of at most {total} compiled")
    if compiler.returncode != 0:
        raise CommandError(f"the Go build failed with exit code {compiler.returncode}; its log: {log}")
