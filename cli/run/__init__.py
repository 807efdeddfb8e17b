"""`ha-counter run`: the counter as local processes, without Kubernetes. They listen only on the loopback interface."""

# Defaults for `--port` and `--data`.
PORT = "30180"
FOLDER = ".run"
