"""Downloads of files whose hash is known, with the standard library only."""

import hashlib
import http.client
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

from ha_counter.errors import CommandError

TIMEOUT = 60.0  # seconds without a byte from the server
CHUNK_BYTES = 10_000_000  # progress is reported after each chunk


def download(url: str, sha256: str, folder: Path, progress: Callable[[str], None]) -> Path:
    """Download a file into the folder, and return its path. Raises CommandError if that fails, or the hash differs."""
    file, digest = folder / url.rpartition("/")[2], hashlib.sha256()
    progress(f"downloading {file.name}")
    with file.open("wb") as sink:
        for chunk in chunks(url):
            sink.write(chunk)
            digest.update(chunk)
            progress(f"downloading {file.name}: {sink.tell() / 1e6:.0f} MB")
    if digest.hexdigest() != sha256:
        raise CommandError(
            f"the download of {url} is incomplete or was changed: its SHA-256 is {digest.hexdigest()}, and must be "
            f"{sha256}. Nothing was installed. Run the command again"
        )
    return file


def chunks(url: str) -> Iterator[bytes]:
    """Yield the content of a URL. Raises CommandError if the download fails."""
    try:
        with urllib.request.urlopen(url, timeout=TIMEOUT) as answer:
            while chunk := answer.read(CHUNK_BYTES):
                yield chunk
    except (OSError, http.client.HTTPException) as error:
        raise CommandError(
            f"can't download {url}: {error}. Check the network and the variables HTTPS_PROXY and SSL_CERT_FILE, and "
            "run the command again"
        ) from error
