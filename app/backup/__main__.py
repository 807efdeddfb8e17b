"""Take snapshots of etcd, and keep a journal of all changes between them: `python -m backup`.

Without a command, this starts the server. The commands call the server in the same pod.
"""

import os
import sys
import tempfile

from backup import commands
from backup.api import create_app
from backup.metrics import Metrics
from backup.offsite.credentials import bucket_credentials
from backup.service import Backup
from backup.settings import MAX_DATABASE_BYTES, Settings
from etcd.endpoints import read_settings
from service import logs, program
from service.environment import SettingsError, new_parser
from service.tls import CONTROLLER_ROLE, MEMBER_ROLE

# Most requests return immediately. If the NFS server is lost, requests that use the volume end within ten seconds.
_THREADS = 24

# A file that is too large gets an explanation, but only once it is in the scratch folder. That has space for twelve of
# the largest files, and Kubernetes would evict the pod if it overflowed.
_MAX_BODY_FACTOR = 8


def main() -> int:
    """Serve until the process receives a stop signal, or run a command.

    Returns the exit code: 2 if the environment is invalid, 1 if a command failed, else 0.
    """
    parser = new_parser("backup", __doc__, Settings)
    commands.add_commands(parser)
    arguments = parser.parse_args()
    try:
        settings = read_settings(Settings, os.environ)
        if settings.offsite_url:
            bucket_credentials(settings)  # report missing credentials like any other missing variable
    except SettingsError as error:
        print(error, file=sys.stderr)
        return 2
    if arguments.command is not None:
        return commands.run(arguments, settings.port)

    logs.set_up(settings.log_level, settings.pod)
    os.umask(0o077)  # other users may mount the volume, too
    # waitress buffers large request bodies in temporary files, which the container can write only to this folder.
    tempfile.tempdir = str(settings.scratch_dir)
    metrics = Metrics()
    backup = Backup(settings, metrics)
    program.serve(
        create_app(backup),
        settings,
        (MEMBER_ROLE, CONTROLLER_ROLE),
        metrics.registry,
        backup.summary.status,
        threads=_THREADS,
        max_request_body_size=min(_MAX_BODY_FACTOR * settings.max_upload_bytes, MAX_DATABASE_BYTES),
    )
    return 0


if __name__ == "__main__":
    sys.exit(main())
