# Validation of the Makefile's command line, and filtering of its environment.

# Drop pip, Python and uv variables that the shell may have set for other projects, except those needed to reach the
# package index.
INDEX_VARIABLES := %_INDEX %_INDEX_URL UV_INDEX_% %_FIND_LINKS %_HOST %_PROXY %_CERT %_CERTS %_TLS PIP_USE_% %_KEYRING_PROVIDER %_CONFIG_FILE %_CACHE_DIR %_TIMEOUT %_RETRIES
unexport $(filter-out $(INDEX_VARIABLES) PYTHONUNBUFFERED,$(filter PIP_% PYTHON% UV_%,$(.VARIABLES)))

# Make exports each NAME=value argument to the recipes' shells, where "$NAME" is a single word whatever it contains. The
# override below stops make from first expanding a `$` in the value.
COMMAND_LINE_VARIABLES := $(foreach name,$(.VARIABLES),$(if $(filter command,$(origin $(name))),$(name)))
$(foreach name,$(COMMAND_LINE_VARIABLES),$(eval override $(name) := $$(value $(name)))$(eval export $(name)))

# Make ignores a misspelled variable, and notices an unknown target only after it has run those before it. A command
# would then act on the default stack.
quoted = '$(subst ','\'',$(1))'
WORDS := $(foreach word,$(MAKECMDGOALS) $(addsuffix =,$(COMMAND_LINE_VARIABLES)),$(call quoted,$(word)))
MISTAKES := $(if $(word 2,$(WORDS)),$(shell python3 -I dev/maintenance/make_arguments.py Makefile $(MAKELEVEL) $(WORDS)))
# Reject an empty value, too. It usually comes from `STACK=$NAME` with NAME unset, and would select the default stack.
ifneq ($(filter down destroy restore replace-member move-member tour,$(MAKECMDGOALS)),)
MISTAKES += $(foreach name,STACK CONTEXT CLUSTER,$(if $(filter undefined,$(origin $(name)))$(strip $(value $(name))),,$(name) is empty: give it a value, or leave it out for the default.))
endif
$(if $(strip $(MISTAKES)),$(error $(strip $(MISTAKES)) Nothing was done))
