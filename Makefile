# The commands for a checkout. docs/make.md explains the variables STACK, CONTEXT, CLUSTER and ENGINE.
PYTHON := .venv/bin/python

include dev/maintenance/arguments.mk

help: ## show this list
	@grep -E '^[a-z0-9-]+:.*## ' Makefile | awk -F ':.*## ' '{printf "  make %-14s %s\n", $$1, $$2}'

run: .venv/importable ## start the counter on this machine, without Kubernetes (PORT=30180)
	@# Run both in parallel: installing packages waits for the network, while building etcd needs the CPU.
	@$(MAKE) --no-print-directory --jobs=2 .venv/app etcd
	@$(PYTHON) -m ops.run $${PORT:+--port="$$PORT"}

up: .venv/installed ## deploy the counter to Kubernetes, or update it, and wait until it answers
preview: .venv/installed ## show what `make up` would change, and change nothing
output: .venv/installed ## print the counter's node port, or 0 if it has none
rotate: .venv/installed ## replace the CA and all private keys and certificates, without downtime
up preview output rotate:
	@$(PYTHON) -m ops.stack $@ $(WHERE) $(ENGINES)

token: .venv/importable ## print a new token for a client, and its hash for the config
	@$(PYTHON) -m cli.token

status: .venv/installed ## show the count, any problems, and the state of each component (FORMAT=json prints JSON)
	@$(HA_COUNTER) status $(OUTPUT)

tour: .venv/installed ## watch the counter survive faults, in a minute (YES=1 skips the confirmation prompt; RECORD=... saves a picture)
	@$(PYTHON) -m tour $(WHERE) $(AGREED) $${RECORD:+--record="$$RECORD"}

down: .venv/installed ## stop the counter, but keep the count (asks for confirmation if etcd does not answer; YES=1 skips the prompt)
destroy: .venv/installed ## delete the counter, the count and all snapshots (YES=1 skips the confirmation prompt)
down destroy:
	@$(PYTHON) -m ops.stack $@ $(WHERE) $(ENGINES) $(AGREED)

hold: .venv/installed ## put counting on hold, so that increments get 503
	@$(HA_COUNTER) hold

resume: .venv/installed ## resume counting after a hold (YES=1 skips the confirmation prompt, and ends only an operator's hold, or those in REASON=loss,manual)
	@$(HA_COUNTER) resume $(AGREED) $${REASON:+--reason="$$REASON"}

snapshot: .venv/installed ## take a snapshot of the data now
	@$(HA_COUNTER) snapshot

snapshots: .venv/installed ## list the snapshots that you can restore (FORMAT=json prints JSON)
	@$(HA_COUNTER) snapshots $(OUTPUT)

export: .venv/installed ## export the data to FILE=..., for a later restore in any deployment (SNAPSHOT=latest or NAME; YES=1 overwrites the file)
	@$(HA_COUNTER) export $${SNAPSHOT:+--snapshot="$$SNAPSHOT"} $(AGREED) -- "$${FILE:?specify the output file with FILE=...}"

restore: .venv/installed ## restore the data from SNAPSHOT=latest or NAME, from FILE=..., or start empty with EMPTY=yes (YES=1 skips the confirmation prompt; COUNT=back or continue)
	@$(HA_COUNTER) restore $${FILE:+--file="$$FILE"} $(AGREED) $(if $(filter yes,$(EMPTY)),--empty) $${COUNT:+--count="$$COUNT"} $${SNAPSHOT:+-- "$$SNAPSHOT"}

replace-member: .venv/installed ## replace member N=..., which is permanently lost, or needs another volume (YES=1 skips the confirmation prompt)
	@$(HA_COUNTER) replace-member $(AGREED) -- "$${N:?specify the member with N=...}"

move-member: .venv/installed ## move member N=... to the best zone and node, without downtime (YES=1 skips the confirmation prompt)
	@$(HA_COUNTER) move-member $(AGREED) -- "$${N:?specify the member with N=...}"

render: .venv/installed ## write the manifests as YAML, to deploy them without Pulumi (FILE=... or DIR=...)
	@$(PYTHON) -m ops.render $${STACK:+--stack="$$STACK"} $${FILE:+--file="$$FILE"} $${DIR:+--dir="$$DIR"}

sbom: .venv/installed ## write CycloneDX SBOMs for the images and this repository (DIR=sbom)
	@$(PYTHON) -m ops.sbom $(WHERE) $${DIR:+--dir="$$DIR"}

pulumi-cli: .venv/installed ## install the pinned Pulumi CLI into ~/.pulumi
	@$(PYTHON) -m ops.pulumi_cli

lint: .venv/installed .venv/wheels ## check format, style, types, spelling, imports, and that all packages have wheels
	@$(PYTHON) -m ruff format --check . && $(PYTHON) -m ruff check . && $(PYTHON) -m mypy && $(PYTHON) -m codespell_lib
	@.venv/bin/lint-imports --no-logo

# Makes the tests fail if the code reads or writes text without an explicit encoding.
ENCODINGS := PYTHONWARNDEFAULTENCODING=1

# tests/skipped.py reads these reports.
REPORT = --junitxml=.pytest_cache/$@.xml

UNIT_TESTS := tests/app tests/bench tests/chaos tests/cli tests/docs tests/infra tests/local tests/maintenance tests/monitoring tests/ops tests/tools

unit: .venv/installed ## run the quick tests that need neither etcd nor a cluster (ALL=1 adds the slow and long ones)
	@$(ENCODINGS) $(PYTHON) -m pytest $(QUICK) $(REPORT) --numprocesses=auto --dist=worksteal $(UNIT_TESTS)

members: .venv/installed ## run the quick tests on real etcd members (ALL=1 adds the slow and long ones)
	@$(PYTHON) -m pytest $(QUICK) $(REPORT) --numprocesses=2 --dist=worksteal tests/members

test: promtool lint unit members ## run all checks, and the quick tests that need no Kubernetes
	@$(PYTHON) -m tests.skipped unit members

slow: promtool ## run the slow tests that `make test` leaves out
	@$(ENCODINGS) $(PYTHON) -m pytest -m 'slow and not long' $(REPORT) --durations=15 --numprocesses=2 --dist=worksteal $(UNIT_TESTS) tests/members
	@$(PYTHON) -m tests.skipped slow

e2e: .venv/installed ## run the tests on a local cluster, which they create (ALL=1 adds the long ones; after MINUTES=..., only the most important tests are started)
	@MINUTES="$$MINUTES" $(PYTHON) -m pytest $(LONG) $(REPORT) --durations=25 -rs --no-fold-skipped tests/real_programs tests/control_plane tests/e2e

TRY = $(PYTHON) -m $(1) $${SCHEDULES:+--schedules="$$SCHEDULES"} $${SEED:+--seed="$$SEED"}

model: .venv/installed ## test the protocol and the controller with 300,000 random event schedules (SCHEDULES=..., SEED=...)
	@$(call TRY,tests.app.counter.protocol.explore)
	@$(call TRY,tests.app.controller.explore)

chaos: .venv/installed ## inject faults, and check that the counter stays exact and available (half an hour; creates its own local cluster; FILL=keys or counters fills the capacity first)
	@$(PYTHON) -m chaos $${FILL:+--fill="$$FILL"}

bench: .venv/installed ## measure how fast the counter is, alone and compared with others (half an hour; creates its own local cluster)
	@$(PYTHON) -m bench

soak: .venv/installed ## check that a replica's memory does not grow over 200,000 requests (CONNECTIONS=..., of 20 requests each)
	@CONNECTIONS="$${CONNECTIONS:-10000}" $(PYTHON) -m pytest -m '' --capture=no tests/e2e/test_memory.py

promtool: .venv/installed ## install promtool and the other system packages that the tests need (Debian or Ubuntu, as root)
	@$(PYTHON) -m tests.monitoring.promtool

golden: .venv/installed ## regenerate the golden files, which show what the program registers
	@$(PYTHON) -m tests.infra.golden

graph: .venv/installed ## draw docs/resources.svg and docs/architecture.svg from the program, with Graphviz
	@$(PYTHON) -m maintenance.diagrams

pictures: .venv/installed ## regenerate the screenshots of the status page in docs/ (10 minutes, on the test cluster)
	@PICTURES=docs $(PYTHON) -m pytest tests/e2e/test_page.py

dashboard: .venv/bin/python ## sort monitoring/dashboard.json after an export from Grafana, so that git shows only what changed
	@$(PYTHON) -m json.tool --sort-keys --indent=2 monitoring/dashboard.json monitoring/dashboard.json

etcd: .venv/importable ## find etcd on PATH for `make run`, or build it
	@$(PYTHON) -m tools.etcd_programs

outdated: $(addprefix outdated-,$(or $(ONLY),python go images)) ## list the pinned dependencies that have newer versions (ONLY=python, go or images)

outdated-python: .venv/installed
	@$(UV) pip list --outdated

upgrade: $(addprefix upgrade-,$(or $(ONLY),python go images)) ## upgrade the pinned versions; Go modules get only patch releases (ONLY=python, go or images)

upgrade-python: COMPILE += --upgrade
upgrade-python: requirements

outdated-go outdated-images upgrade-go upgrade-images: .venv/installed
	@$(PYTHON) -m maintenance.patches $(subst -, ,$@)

# uv is ten times as fast as pip.
UV = $(PYTHON) -m maintenance.uv
COMPILE = $(UV) pip compile --quiet --python=$(PYTHON) --python-version=3.15
LOCKED = app app/backup app/controller infra

requirements: .venv/installed ## pin the packages that pyproject.toml names, with hashes
	@$(COMPILE) --group=make --output-file=requirements.txt >/dev/null
	@# Constrain each folder to the top-level pins, so that contributors run the same versions as the images.
	@for folder in $(LOCKED); do $(COMPILE) --group=$$(basename $$folder) --constraints=requirements.txt --output-file=$$folder/requirements.txt >/dev/null || exit; done
	@$(COMPILE) --group=policy_pack --output-file=infra/policy_pack/requirements.txt >/dev/null

# Command-line options built from the make variables.
WHERE := $${STACK:+--stack="$$STACK"} $${CONTEXT:+--context="$$CONTEXT"} $${CLUSTER:+--cluster="$$CLUSTER"}
ENGINES := $${ENGINE:+--engine="$$ENGINE"}
HA_COUNTER := $(PYTHON) -m ops.commands $(WHERE)
OUTPUT := $${FORMAT:+--output="$$FORMAT"}
LONG := $(if $(ALL),-m '')
QUICK := $(or $(LONG),-m 'not slow and not long')
AGREED := $(if $(filter 1 yes,$(YES)),--yes)

.PHONY: help run up preview output rotate token status tour down destroy hold resume snapshot snapshots export restore replace-member move-member render sbom pulumi-cli lint unit members test slow e2e model chaos bench soak promtool golden graph pictures dashboard etcd outdated upgrade requirements

# Delete a target whose recipe failed. For example, `python3 -m venv` leaves an incomplete .venv if Debian's package
# python3-venv is missing.
.DELETE_ON_ERROR:

# Recreate .venv after Python was upgraded or the checkout was moved.
$(if $(shell $(PYTHON) -I dev/maintenance/venv_check.py 2>/dev/null | grep -x outdated),$(eval .PHONY: .venv/bin/python))

.venv/bin/python:
	@python3 -c 'import sys; sys.version_info >= (3, 15) or sys.exit("Python 3.15 or later is needed; python3 is " + sys.version)'
	@# Like `python3 -m venv --clear .venv`, but Ctrl-C exits without a traceback.
	@python3 -c 'from signal import *; import venv; signal(SIGINT, SIG_DFL); venv.main(["--clear", ".venv"])'

# Makes the checkout importable, as an editable install does. The paths are relative, so a second checkout whose .venv
# is a symlink to this one imports its own code.
IMPORT_PATHS := $(addprefix ../../../../,. app infra dev)
.venv/importable: .venv/bin/python
	@for packages in .venv/lib/python*/site-packages; do printf '%s\n' $(IMPORT_PATHS) > "$$packages/checkout.pth"; done
	@touch $@

# Rewrite checkout.pth if it lacks a path, as it does after a pull from an earlier release.
WRITTEN_PATHS := $(shell cat .venv/lib/python*/site-packages/checkout.pth 2>/dev/null)
$(if $(filter-out $(WRITTEN_PATHS),$(IMPORT_PATHS)),$(eval .PHONY: .venv/importable))

# Print to stderr, because users redirect the stdout of other targets. `--no-user` overrides `user = true` in pip.conf.
INSTALL_WITH_PIP = echo 'installing Python packages into .venv' >&2; $(PYTHON) -m pip install >&2 --quiet --disable-pip-version-check --no-user

.venv/app: app/requirements.txt .venv/bin/python
	@$(INSTALL_WITH_PIP) --requirement app/requirements.txt
	@touch $@

.venv/installed: requirements.txt .venv/bin/python | .venv/importable
	@$(INSTALL_WITH_PIP) $$(grep -o '^uv==[^ ]*' requirements.txt)
	@$(UV) pip install --quiet --requirement requirements.txt >&2
	@touch $@

# Check that all packages have wheels for all systems that pyproject.toml names.
.venv/wheels: requirements.txt $(LOCKED:=/requirements.txt) infra/policy_pack/requirements.txt pyproject.toml .venv/installed
	@$(COMPILE) requirements.txt $(LOCKED:=/requirements.txt) >/dev/null
	@$(COMPILE) infra/policy_pack/requirements.txt >/dev/null
	@touch $@
