"""The targets and variables that the Makefile offers."""

import re

from tests.docs.pages import ROOT

MAKEFILE = (ROOT / "Makefile").read_text()

TARGETS = set(re.findall(r"^([a-z0-9-]+):.* ## ", MAKEFILE, re.MULTILINE))

INTERNAL_VARIABLES = {"MAKE", "MAKECMDGOALS", "MAKELEVEL", *re.findall(r"^([A-Z]+) [:+]?= ", MAKEFILE, re.MULTILINE)}

VARIABLES = set(re.findall(r"\$[({]([A-Z]+)\b", MAKEFILE)) - INTERNAL_VARIABLES
