# What the Makefile accepts from the command line and the environment.

# Settings that a shell has for other projects are dropped, except those needed to reach the package index.
TO_INDEX := %_INDEX %_INDEX_URL UV_INDEX_% %_FIND_LINKS %_HOST %_PROXY %_CERT %_CERTS %_TLS PIP_USE_% %_KEYRING_PROVIDER %_CONFIG_FILE %_CACHE_DIR %_TIMEOUT %_RETRIES
unexport $(filter-out $(TO_INDEX) PYTHONUNBUFFERED,$(filter ETCD% PIP_% PYTHON% UV_%,$(.VARIABLES)))

# Make puts what is typed as NAME=value into the environment of the recipes' shells. There "$NAME" is one word, whatever
# it holds. But make would first expand a `$` in it, if it were not for this line.
TYPED := $(foreach name,$(.VARIABLES),$(if $(filter command,$(origin $(name))),$(name)))
$(foreach name,$(TYPED),$(eval override $(name) := $$(value $(name)))$(eval export $(name)))

# Make ignores a misspelled variable, and notices an unknown target only after it has run those before it. A command
# would then act on the default stack.
quoted = '$(subst ','\'',$(1))'
WORDS := $(foreach word,$(MAKECMDGOALS) $(addsuffix =,$(TYPED)),$(call quoted,$(word)))
MISTAKES := $(if $(word 2,$(WORDS)),$(shell python3 -I maintenance/make_arguments.py Makefile $(MAKELEVEL) $(WORDS)))
# So it would with `STACK=$NAME`, if NAME is not set.
ifneq ($(filter down destroy restore replace-member move-member tour,$(MAKECMDGOALS)),)
MISTAKES += $(foreach name,STACK CONTEXT CLUSTER,$(if $(filter undefined,$(origin $(name)))$(strip $(value $(name))),,$(name) is empty: give it a value, or leave it out for the default.))
endif
$(if $(strip $(MISTAKES)),$(error $(strip $(MISTAKES)) Nothing was done))
