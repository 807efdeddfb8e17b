"""A single-node Garage, an S3-compatible server. It provides the bucket for tests, `make chaos` and `make bench`."""

import secrets
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from obstore.store import S3Store

from local import conda_forge
from tools.commands import run
from tools.ports import LOCALHOST
from tools.waiting import wait_for

REGION = "garage"
BUCKET = "numbers"

# https://garagehq.deuxfleurs.fr/documentation/reference-manual/configuration/
_CONFIG = """\
metadata_dir = "{folder}/metadata"
data_dir = "{folder}/data"
db_engine = "sqlite"
replication_factor = 1
compression_level = "none"
rpc_bind_addr = "{rpc_address}"
rpc_public_addr = "{rpc_address}"
rpc_secret = "{rpc_secret}"

[s3_api]
s3_region = "{region}"
api_bind_addr = "{address}"
root_domain = ".s3.test"  # BUCKET.s3.test is a virtual host
"""


def install() -> Path:
    """Return the path of the program. Downloads it if it is not in the cache. Raises CommandError."""
    return conda_forge.install(["garage"], lambda _: None) / "garage"


class Garage:
    """A server that keeps its data in a folder. All methods raise CommandError.

    Attributes:
        endpoint: The URL of its S3 API.
        access_key_id: The ID of the key that may read and write BUCKET.
        secret_access_key: The secret of this key.
    """

    def __init__(self, folder: Path, host: str) -> None:
        """`host` is the IP address on which the S3 API listens."""
        self._program = install()
        self._folder = folder
        self._process: subprocess.Popen[bytes] | None = None
        with socket.create_server((host, 0)) as api, socket.create_server((LOCALHOST, 0)) as rpc:
            address, rpc_address = f"{host}:{api.getsockname()[1]}", f"{LOCALHOST}:{rpc.getsockname()[1]}"
        self.endpoint = f"http://{address}"
        self.access_key_id, self.secret_access_key = f"GK{secrets.token_hex(12)}", secrets.token_hex(32)
        folder.mkdir(parents=True, exist_ok=True)
        self._config = folder / "garage.toml"
        self._config.write_text(
            _CONFIG.format(
                folder=folder, address=address, rpc_address=rpc_address, rpc_secret=secrets.token_hex(32), region=REGION
            ),
            encoding="utf-8",
        )

    def start(self) -> None:
        """Start the server if it is not running. After a restart, it has the same address and data as before."""
        if self._process is None:
            with (self._folder / "garage.log").open("ab") as log:
                self._process = subprocess.Popen(
                    [self._program, f"--config={self._config}", "server"],
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=log,
                )
        wait_for("Garage answers", lambda: self.run("status"), timeout=60)

    def stop(self) -> None:
        if self._process is not None:
            self._process.terminate()
            with suppress(subprocess.TimeoutExpired):
                self._process.wait(1)  # only briefly, because Garage waits for idle connections to close
            self._process.kill()
            self._process.wait()
            self._process = None

    def run(self, *arguments: str) -> str:
        """Run a `garage` subcommand, and return its output."""
        return run([self._program, f"--config={self._config}", *arguments])

    def client(self, prefix: str | None = None) -> S3Store:
        """Return a client of BUCKET, or of the objects with this prefix."""
        return S3Store(
            BUCKET,
            prefix=prefix,
            endpoint=self.endpoint,
            region=REGION,
            access_key_id=self.access_key_id,
            secret_access_key=self.secret_access_key,
            client_options={"allow_http": True},
        )

    def backup_variables(self) -> dict[str, str]:
        """Return the environment variables that point the backup service at BUCKET."""
        return {
            "OFFSITE_URL": f"s3://{BUCKET}",
            "OFFSITE_ENDPOINT": self.endpoint,
            "OFFSITE_REGION": REGION,
            "OFFSITE_ACCESS_KEY_ID": self.access_key_id,
            "OFFSITE_SECRET_ACCESS_KEY": self.secret_access_key,
            "OFFSITE_OWNER": "ha-counter/dev",
        }


@contextmanager
def running_garage(folder: Path, host: str = LOCALHOST) -> Iterator[Garage]:
    """Run a new server with an empty BUCKET during the block. Raises CommandError."""
    garage = Garage(folder, host)
    try:
        garage.start()
        node = garage.run("node", "id", "--quiet").partition("@")[0]
        garage.run("layout", "assign", "--zone=here", "--capacity=10G", node)
        garage.run("layout", "apply", "--version=1")
        garage.run("key", "import", "--yes", garage.access_key_id, garage.secret_access_key)
        garage.run("bucket", "create", BUCKET)
        garage.run("bucket", "allow", "--read", "--write", BUCKET, "--key", garage.access_key_id)
        yield garage
    finally:
        garage.stop()
