"""The page at `/`."""

import hashlib
from base64 import b64encode
from pathlib import Path

import falcon

_FOLDER = Path(__file__).parent

# The Content Security Policy (https://www.w3.org/TR/CSP3/). The browser accepts only the style and the script with
# these hashes, and loads nothing from other servers.
_POLICY = (
    "default-src 'none'; style-src 'sha256-{}'; script-src 'sha256-{}'; connect-src 'self'; img-src data:; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
)


class Page:
    """The live page, served as one document with its style and script inlined.

    With separate files, a browser could get the script of another release during a rolling update.
    """

    def __init__(self) -> None:
        document, style, script = (
            _FOLDER.joinpath(f"page.{kind}").read_text(encoding="utf-8") for kind in ("html", "css", "js")
        )
        self._document = document.replace("/* page.css */", style).replace("/* page.js */", script).encode()
        hashes = (b64encode(hashlib.sha256(text.encode()).digest()).decode() for text in (style, script))
        self._headers = {"Content-Security-Policy": _POLICY.format(*hashes), "X-Content-Type-Options": "nosniff"}

    def on_get(self, _request: falcon.Request, response: falcon.Response) -> None:
        response.content_type = falcon.MEDIA_HTML
        response.set_headers(self._headers)
        response.data = self._document

    on_head = on_get
