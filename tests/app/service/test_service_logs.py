import json
import os
import subprocess
import sys
from datetime import datetime, timedelta


def logged_lines(program, level="info"):
    """Run a program with this log level, and return the parsed JSON lines from its stdout."""
    setup = f"import logging; from service import logs; logs.set_up({level!r}, 'pod-1'); log = logging.getLogger('a.b')"
    result = subprocess.run(
        [sys.executable, "-c", f"{setup}\n{program}"],
        env={"PATH": os.environ["PATH"]},
        capture_output=True,
        text=True,
        check=True,
    )
    assert result.stderr == ""
    return [json.loads(line) for line in result.stdout.splitlines()]


def test_line_has_time_level_logger_and_message():
    [line] = logged_lines("log.warning('%s is %d', 'it', 3)")
    timestamp = datetime.fromisoformat(line.pop("timestamp"))
    assert timestamp.utcoffset() == timedelta(0)
    assert line == {"level": "warning", "logger": "a.b", "message": "it is 3", "pod": "pod-1"}


def test_multiline_message_is_logged_as_one_line():
    [line] = logged_lines("""log.warning('one\\ntwo "three" \\x00 \\ud800 ü')""")
    assert line["message"] == 'one\ntwo "three" \x00 \ud800 ü'


def test_exception_is_logged_in_its_own_field():
    [line] = logged_lines("""
try:
    raise RuntimeError("for a reason")
except RuntimeError:
    log.exception("it failed")
""")
    assert line["message"] == "it failed"
    assert line["exception"].startswith("Traceback (most recent call last):\n")
    assert line["exception"].endswith("RuntimeError: for a reason")


def test_messages_below_log_level_are_dropped():
    lines = logged_lines("for each in [log.debug, log.info, log.warning, log.error]: each('x')", level="warning")
    assert [line["level"] for line in lines] == ["warning", "error"]
