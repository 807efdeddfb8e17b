"""The example counters of docs/from-a-simple-counter.md. Each one has a flaw that the next one fixes."""

import tools  # noqa: F401 - imported first, because it installs the handler for uncaught exceptions
