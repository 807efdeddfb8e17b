import pytest
from docker.errors import APIError, BuildError

from ha_counter.errors import CommandError
from local import docker_images
from tests.ops.engine.small_programs import CLUSTER, IMAGE, error_of

NAME = "registry.example.com/web:test"

# A fake Docker CLI with buildx, in the context `colima`. It handles only the build that `build_args` describes.
DOCKER = """
case "$*" in
  "context show") echo colima ;;
  "buildx version") [ ! -e "$0.lacks-buildx" ] ;;
  "buildx build --builder=colima --provenance=false --load --progress=plain --tag=registry.example.com/web:test \
--file=$FOLDER/Dockerfile --target=web --platform=linux/arm64 $FOLDER")
    if [ -e "$0.error" ]; then cat "$0.error" >&2; exit 1; fi
    touch "$0.built" ;;
  *) echo "unknown arguments: $*" >&2; exit 2 ;;
esac
"""


@pytest.fixture
def build_args(tmp_path):
    (tmp_path / "Dockerfile").write_text("FROM scratch")
    return {"context": tmp_path, "dockerfile": tmp_path / "Dockerfile", "target": "web", "platform": "linux/arm64"}


@pytest.fixture
def cli(engine, install, tmp_path, monkeypatch):
    """Install the fake Docker CLI and return its path. The engine acts as Docker 29 with the containerd store."""
    engine.api_version, engine.has_containerd_store = "1.52", True
    monkeypatch.setenv("FOLDER", str(tmp_path.resolve()))
    return install("docker", DOCKER)


def test_image_is_built_and_pushed_with_options(write, up, engine):
    config = write(
        CLUSTER,
        IMAGE.replace('target="web"', 'target="web", platform="linux/arm64"').replace(
            '"image",', '"image", registry={"username": "me", "password": pulumi.Output.secret("secret")},'
        ),
    )
    engine.account = {"username": "me", "password": "secret"}

    up(config)

    [built] = engine.built
    folder = config.program_folder.parent
    assert (built["path"], built["dockerfile"]) == (str(folder), str(folder / "Dockerfile"))
    assert (built["target"], built["platform"]) == ("web", "linux/arm64")
    assert list(engine.registry) == [f"registry.example.com/web@{engine.stored[0].id}"]


def test_docker_hub_image_has_no_registry_name(write, up, engine, capsys):
    config = write(CLUSTER, IMAGE.replace("registry.example.com", "docker.io/me"))

    up(config)
    up(config)

    assert list(engine.registry) == [f"me/web@{engine.stored[0].id}"]
    assert "image docker.io/me/web:test: unchanged" in capsys.readouterr().out


def test_unpushed_image_is_tagged_by_id(write, up, engine, capsys):
    tag = """
docker.Tag("tag", source_image=image.repo_digest, target_image=image.repo_digest.apply(lambda id: f"web:{id[7:23]}"))
"""

    up(write(CLUSTER, IMAGE.replace('"image",', '"image", skip_push=True,'), tag))

    [image] = engine.stored
    assert image.tags == ["registry.example.com/web:test", f"web:{image.id[7:23]}"]
    assert engine.registry == {}
    assert "image registry.example.com/web:test: building ...\n" in capsys.readouterr().out


def test_failed_build_raises_with_last_lines(write, up, engine):
    log = [{"stream": f"line {number}\n"} for number in range(20)]
    engine.build_error = BuildError("exit code 1", iter([*log, {"error": "no space left"}]))

    error = error_of(up, write(CLUSTER, IMAGE))

    assert error.startswith("image registry.example.com/web:test: the build failed:\nline 9\n")
    assert error.endswith("\nno space left")


def test_errors_of_docker_and_registry_are_raised(write, up, engine):
    config = write(CLUSTER, IMAGE)
    engine.push_events = [{"error": "denied"}]
    assert error_of(up, config) == "image registry.example.com/web:test: the push failed: denied"

    engine.build_error = APIError("400", explanation="no stage web")
    assert error_of(up, config) == "image registry.example.com/web:test: the build failed: no stage web"

    engine.reachable = False
    with pytest.raises(CommandError, match="the Docker engine at the default socket does not answer"):
        up(config)


def test_buildx_builds_for_another_platform(engine, cli, build_args):
    engine.pull(NAME, b"the same as buildx builds")

    built = docker_images.build(NAME, build_args)

    assert cli.with_suffix(".built").exists()
    assert (built.image, built.has_changed, engine.built) == (engine.get(NAME), False, [])


def test_failed_buildx_raises_with_its_output(cli, build_args):
    cli.with_suffix(".error").write_text("exec format error")

    with pytest.raises(CommandError, match=f"(?s)^image {NAME}: the build failed: .*\nexec format error$"):
        docker_images.build(NAME, build_args)


@pytest.mark.parametrize("missing", ["buildx", "docker"])
def test_another_platform_without_buildx_is_refused(engine, cli, build_args, missing, monkeypatch):
    if missing == "docker":
        monkeypatch.setenv("PATH", "/nowhere")
    cli.with_suffix(".lacks-buildx").touch()

    with pytest.raises(CommandError, match=r"for linux/arm64.* is for linux/amd64.* Install .*docker-buildx"):
        docker_images.build(NAME, build_args)
    assert engine.stored == []


@pytest.mark.parametrize(
    ("has_containerd_store", "platform"), [(True, "linux/amd64"), (True, None), (False, "linux/arm64")]
)
def test_classic_builder_builds_what_it_can(engine, cli, build_args, has_containerd_store, platform):
    engine.has_containerd_store = has_containerd_store
    cli.with_suffix(".lacks-buildx").touch()

    assert docker_images.build(NAME, {**build_args, "platform": platform}).has_changed
    assert len(engine.built) == 1


def test_old_engine_builds_without_buildx(engine, cli, build_args):
    engine.api_version, engine.has_containerd_store = "1.41", False

    docker_images.build(NAME, build_args)

    assert (len(engine.built), cli.with_suffix(".built").exists()) == (1, False)
