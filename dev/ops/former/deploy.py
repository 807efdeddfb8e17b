"""`python -m local.deploy up --dry-run`: the former name of `make preview ENGINE=local`."""

import sys

from ops.stack import main

if __name__ == "__main__":
    if sys.argv[1:3] == ["up", "--dry-run"]:
        sys.argv[1:3] = ["preview", "--engine=local"]
    elif sys.argv[1:] != ["--help"]:
        sys.exit("usage: python -m local.deploy up --dry-run. To deploy, run `make up ENGINE=local`")
    sys.exit(main())
