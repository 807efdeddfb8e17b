"""The program's log on stdout, with one JSON object per line."""

import json
import logging
import os
import sys
import threading
from contextvars import ContextVar
from datetime import UTC, datetime

# The ID of the request being handled, if any. It is added to every line that is logged during the request.
current_request_id: ContextVar[str | None] = ContextVar("current_request_id", default=None)


def set_up(level: str, pod: str) -> None:
    """Configure JSON logging at `level` ("debug", "info", "warning" or "error"). Each line includes the pod name.

    An uncaught exception in any thread is logged and exits the process. Otherwise the process would look healthy while
    part of it is dead.
    """
    handler = logging.StreamHandler(sys.stdout)
    handler.setFormatter(JsonFormatter(pod))
    logging.basicConfig(level=level.upper(), handlers=[handler])
    threading.excepthook = _end_process


def _end_process(failure: threading.ExceptHookArgs) -> None:
    thread_name = failure.thread.name if failure.thread else "unknown"
    logging.critical("the thread %r failed, so the process is exiting", thread_name, exc_info=failure.exc_value)
    os._exit(1)


class JsonFormatter(logging.Formatter):
    """Formats a log record as one JSON line. `request_id`, `exception` and extra `fields` are included if present."""

    def __init__(self, pod: str) -> None:
        super().__init__()
        self._pod = pod

    def format(self, record: logging.LogRecord) -> str:
        fields = {
            "timestamp": datetime.fromtimestamp(record.created, UTC).isoformat(timespec="microseconds"),
            "level": record.levelname.lower(),
            "logger": record.name,
            "message": record.getMessage(),
            "pod": self._pod,
            **getattr(record, "fields", {}),
        }
        request_id = current_request_id.get()
        if request_id is not None:
            fields["request_id"] = request_id
        if record.exc_info:
            fields["exception"] = self.formatException(record.exc_info)
        return json.dumps(fields)
