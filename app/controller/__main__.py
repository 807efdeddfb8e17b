"""Decide how etcd members start, and replace lost members: `python -m controller`."""

import os
import sys
import threading
from functools import partial

from controller import backup_client
from controller.api import create_app
from controller.controller import Controller
from controller.facts import BackupFacts
from controller.kubernetes_api import KubernetesApi, UnavailableError
from controller.members import Members
from controller.metrics import Metrics
from controller.settings import Settings
from controller.waiting_members import WaitingMembers
from service import logs, program
from service.environment import SettingsError, new_parser, parse_environment
from service.tls import MEMBER_ROLE

# A member that waits for an order, or for permission to stop, occupies one thread until it gets an answer.
_THREADS = 16


def main() -> int:
    """Serve until the process receives a stop signal.

    Returns the exit code: 2 if an environment variable is invalid, 1 if the pod has no service account.
    """
    new_parser("controller", __doc__, Settings).parse_args()
    try:
        config = parse_environment(Settings, os.environ)
        kubernetes = KubernetesApi(config.namespace, config.first_record_uid)
    except (SettingsError, UnavailableError) as error:
        print(error, file=sys.stderr)
        return 2 if isinstance(error, SettingsError) else 1
    logs.set_up(config.log_level, config.pod)
    waiting_members, metrics = WaitingMembers(), Metrics()
    observe_backup = (
        partial(backup_client.observe, config.backup_url, config.identity)
        if config.backup_url
        else lambda _: BackupFacts()
    )
    controller = Controller(config.pod, kubernetes, Members(config.identity), observe_backup, waiting_members, metrics)
    threading.Thread(target=controller.run, args=(threading.Event(),), name="controller", daemon=True).start()
    program.serve(
        create_app(waiting_members),
        config,
        (MEMBER_ROLE,),
        metrics.registry,
        lambda: controller.status,
        threads=_THREADS,
    )
    return 0


if __name__ == "__main__":
    sys.exit(main())
