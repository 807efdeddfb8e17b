name: ha-counter
version: 1.0.0
description: Rules for every workload of the counter
runtime:
  name: python
  options:
    toolchain: pip
    virtualenv: .venv # relative to this file; created by `pulumi install` in this folder
