"""The entry point of the etcd container. It asks the controller how to start etcd, then replaces itself with etcd."""

import os
import signal
import sys

from member.launcher import Launcher
from member.settings import MemberSettings
from service import files
from service.environment import SettingsError, new_parser, parse_environment

# Some platforms inject HTTPS_PROXY into every pod, and etcd would send its peer traffic there. The pod's own spec can't
# prevent that, because the injected variables may come later and win.
_NO_PROXY = {"NO_PROXY": "*", "no_proxy": "*"}

# While a new member indexes the leader's data, etcd retries `publishV3` (etcdserver/server.go) in a busy loop. If that
# loop shared a single thread with all other work, a member with millions of keys would never catch up under load.
_MIN_THREADS = 2


def main() -> int:
    """Replace this process with etcd. Returns only on failure: 2 if the environment is invalid, otherwise 1."""
    new_parser("member", __doc__, MemberSettings).parse_args()
    # The first process of a container ignores SIGTERM unless it has a handler.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    if os.environ.get("GOMAXPROCS") == "1":
        os.environ["GOMAXPROCS"] = str(_MIN_THREADS)
    try:
        launcher = Launcher(parse_environment(MemberSettings, os.environ))
        command = launcher.wait_for_etcd_command()
        launcher.log(f"starting {' '.join(command)}")
        os.execvpe(command[0], command, {**os.environ, **_NO_PROXY})  # so that signals reach etcd itself
    except SettingsError as error:
        print(error, file=sys.stderr)
        return 2
    except OSError as error:
        print(f"etcd can't be started: {files.explain_error(error)}", file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(main())
