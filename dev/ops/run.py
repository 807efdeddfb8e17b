"""`make run`: start the counter on this machine. Unlike `ha-counter run`, it needs only the app's packages."""

import sys
from pathlib import Path

from cli.run import FOLDER, PORT
from cli.run.supervisor import run
from tools.arguments import Parser

if __name__ == "__main__":
    parser = Parser(prog="python -m ops.run", description=__doc__)
    parser.add_argument("--port", default=PORT, help="the port to listen on (default: %(default)s)")
    parser.add_argument("--data", type=Path, default=FOLDER, help="the data folder (default: %(default)s)")
    sys.exit(parser.run(lambda arguments: run(arguments.port, arguments.data)))
