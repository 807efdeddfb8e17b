"""The fixtures that all command tests share."""

from tests.command_fixtures import *  # noqa: F403
