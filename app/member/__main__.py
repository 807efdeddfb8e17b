"""The entry point of the etcd container. It asks the controller how to start etcd, then replaces itself with etcd."""

import os
import signal
import sys
from subprocess import CalledProcessError

from member.launcher import Launcher
from member.settings import MemberSettings
from service import files
from service.environment import SettingsError, new_parser, parse_environment

# Some platforms inject HTTPS_PROXY into every pod, and etcd would send its peer traffic there. The pod's own spec can't
# prevent that, because the injected variables may come later and win.
_NO_PROXY = {"NO_PROXY": "*", "no_proxy": "*"}

# A voting member that has been down for long gets the leader's data, too, and runs the busy loop that `joining.py`
# describes. If that loop shared a single thread with all other work, a full member would never catch up under load.
_MIN_THREADS = 2


def main() -> int:
    """Replace this process with etcd. Returns only on failure, with the exit code, which is 2 for invalid settings."""
    new_parser("member", __doc__, MemberSettings).parse_args()
    # The first process of a container ignores SIGTERM unless it has a handler.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    os.environ.update(_NO_PROXY)
    if os.environ.get("GOMAXPROCS") == "1":
        os.environ["GOMAXPROCS"] = str(_MIN_THREADS)
    try:
        launcher = Launcher(parse_environment(MemberSettings, os.environ))
        command = launcher.wait_for_etcd_command()
        launcher.log(f"starting {' '.join(command)}")
        launcher.finish_join(command)
        os.execvp(command[0], command)  # so that signals reach etcd itself
    except SettingsError as error:
        print(error, file=sys.stderr)
        return 2
    except CalledProcessError as error:
        # The controller tells a killed etcd from a failed one by the container's exit code.
        return error.returncode if error.returncode >= 0 else 128 - error.returncode
    except OSError as error:
        print(f"etcd can't be started: {files.explain_error(error)}", file=sys.stderr)
        return 1


if __name__ == "__main__":
    sys.exit(main())
