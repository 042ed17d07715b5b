# SPDX-License-Identifier: GPL-3.0-or-later
# Environments, caches and logs go to .build/.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

build := .build
collections := $(build)/collections/ansible_collections/keyops
run := tests/tools/with-env
# Modules and ansible-playbook start at once. The demo, and the leak hunt, which watches and kills them, start them as users do.
warm := python tests/tools/preload.py
# A test that has not ended after 40 minutes fails with a traceback of where it waits. Beside the other stages, the longest takes 15.
no_hang := -o faulthandler_timeout=2400 -o faulthandler_exit_on_timeout=true
# One worker runs all tests of a file, so that their shared fixtures are built once.
pytest := pytest $(no_hang) --durations=25 --dist loadfile

# The stages of each tier, the longest first. The GitHub workflow names all of them too.
quick_stages := "unit TIER=quick" "lint TIER=quick" "molecule SCENARIO=default"
system_stages := "integration TIER=system" "unit TIER=system" leak-hunt "molecule SCENARIO=hsm" "molecule SCENARIO=luks_and_age" \
	"lint TIER=system" "unit-host TIER=system" "unit-host TIER=quick" demo
full_stages := released-plays "integration TIER=full" "unit TIER=full" "unit-host TIER=full" "molecule SCENARIO=fleet" \
	"molecule SCENARIO=private_ca" "molecule SCENARIO=people" "molecule SCENARIO=estate" "molecule SCENARIO=ten_years" \
	"molecule SCENARIO=local" "molecule SCENARIO=data_recovery" test-fresh simulate nspawn thunderbird wine "lint TIER=full" \
	galaxy-importer docs
soak_stages := repetitions simulate mutations "systemd SCENARIO=timer" "systemd SCENARIO=late_failure" "systemd SCENARIO=unlock" \
	selinux starttls hashicorp "molecule SCENARIO=fleet VARIANT=hashicorp" "molecule SCENARIO=luks_and_age VARIANT=sqlite" \
	"molecule SCENARIO=ten_years VARIANT=openbao" "molecule SCENARIO=ten_years VARIANT=card" released-demos without-linux \
	"wine AGENT=exe" tutorial
# Stages run side by side, so their environments must exist.
run_stages = $(run) python -m harness.stages --make "$(MAKE) -o collection -o setup -o agent $(variables)"
# A stage's name is its target and the values of its parameters, as in tests/lib/harness/stages.py.
name = $@$(addprefix -,$(TIER))$(addprefix -,$(SCENARIO))$(addprefix -,$(VARIANT))$(addprefix -,$(AGENT))
stage = tests/tools/stage $(name)
# Runs a stage, or leaves it out if it lacks a prerequisite: $(needs) PREREQUISITE... -- COMMAND
needs = tests/tools/needs $(name)
# $(call choose,PARAMETER,VALUES) stops unless the parameter has one of these values.
choose = $(if $(filter $($(1)),$(2)),,$(error Set $(1) to one of: $(2)))
fleet := root debootstrap iproute2 openssh-client
windows := wine binutils windows-python
wine := tests/tools/wine

first_targets := setup demo check test test-system test-all
help_lines := sed -nE 's/^([a-z-]+):.*\#\# (.*)/  make \1\t\2/p' $(MAKEFILE_LIST)

.PHONY: help
help:
	@for target in $(first_targets); do $(help_lines) | grep "^  make $$target\s"; done | expand -t 20
	@printf '\nSingle stages, long runs and releases:\n'
	@$(help_lines) | grep -v $(foreach target,$(first_targets),-e '^  make $(target)\s') | sort | expand -t 25

# Environments

.PHONY: collection
collection:
	@mkdir -p $(collections)
	@ln -sfn ../../../.. $(collections)/lifecycle

.PHONY: setup
setup: collection ## Create the development environment in .build/
	@tests/tools/system-packages --check
	@tests/tools/venv $(build)/venv dev
	@ln -sfn ../../../tests/tools/keyops-agent $(build)/venv/bin/keyops-agent

.PHONY: conda-forge
conda-forge: ## Let the tests install other Pythons, OpenSSL, Vault and actionlint from conda-forge without micromamba
	@tests/tools/venv $(build)/venv-conda conda

# The first fleet would build its tree too. Here it is built while the environments are installed.
.PHONY: components
components:
	@tests/tools/system-packages $(packages)
	@if [ "$$(id -u)" -eq 0 ] && ! command -v micromamba >/dev/null; then $(MAKE) conda-forge; fi
	@$(MAKE) -j 2 setup agent fleet-tree

.PHONY: fleet-tree
fleet-tree:
	@KEYOPS_VENV=$(build)/no-venv $(run) $(needs) $(fleet) -- tests/fleet/build-tree

.PHONY: clean
clean: ## Stop the fleet and remove .build/
	@for tree in . $(build)/plays/*; do if [ -d $$tree/$(build)/fleet ]; then $$tree/tests/fleet/down --all; fi; done
	@rm -rf --one-file-system $(build)

# Tiers

.PHONY: demo
demo: collection ## Generate, archive, lose and recover a key on this machine, without root
	@tests/tools/venv $(build)/venv-demo run
	@KEYOPS_VENV=$(build)/venv-demo $(run) demo/run

.PHONY: check
check: setup ## Run the quick static checks, and the quick tests of what changed since origin/main
	@$(run) tests/tools/lint $(checks_quick) yamllint shell
	@tests=$$($(run) tests/tools/changed-tests); \
	if [ -z "$$tests" ]; then echo "The change affects no unit test."; exit 0; fi; \
	$(run) pytest -q -n 2 --tier quick $$tests || [ $$? -eq 5 ]  # 5: all of them are in later tiers

.PHONY: test
test: setup ## Lint, check types, and run the quick tests and one Molecule scenario; no root
	@$(run_stages) --interval 15 $(quick_stages)
	@echo "Next, for the slower tests and real components (as root, it installs system packages): make test-system"

.PHONY: test-system
test-system: components ## Run the slower tests and those with real components; as root, install system packages
	@$(run_stages) --jobs 3 $(system_stages)
	@echo "Next, for whole matrices, random histories, sanity, Galaxy's importer and the site: make test-all"

.PHONY: test-all
test-all: export KEYOPS_TEST_ALL := true
test-all: packages := --full
test-all: components ## Run both, and whole matrices, the last release's plays, a fresh machine, random histories, sanity and the site; requires root
	@$(run_stages) --jobs 3 $(quick_stages) $(system_stages) $(full_stages)

.PHONY: soak
soak: export KEYOPS_TEST_ALL := true
soak: export KEYOPS_SEED := $(or $(KEYOPS_SEED),$(shell echo $$RANDOM$$RANDOM))
soak: packages := --soak
soak: variables := warm= HISTORIES=$$((30 * $${KEYOPS_SOAK:-10})) KEEP_GOING=true
soak: components ## Repeat kills, faults and fuzzing many times with a new seed, without the preloader (root; KEYOPS_SOAK=100: ten times more)
	@echo "To repeat this run: KEYOPS_SEED=$$KEYOPS_SEED make soak"
	@$(run_stages) $(soak_stages)

.PHONY: newest
newest: setup ## Run all tests with what the package indexes have today (for a weekly job; changes the lock files)
	@$(run) tests/tools/lock
	@git diff --stat tests/environments
	@$(MAKE) test-all

# Stages. Without TIER, a stage runs all its tiers.

tier = $(addprefix --tier=,$(TIER))

checks_quick := ruff ruff-format complexity mypy
checks_system := ansible-lint yamllint shell workflows changelog tarball docs
checks_full := sanity

.PHONY: lint
lint: setup ## Run the static checks (TIER=quick: ruff, lizard and mypy; system: ansible-lint, YAML, shell and docs; full: ansible-test sanity)
	$(if $(TIER),$(call choose,TIER,quick system full))
	@$(run) $(stage) tests/tools/lint $(checks_$(TIER))

.PHONY: unit
unit: setup ## Run the unit tests (TIER=quick, system or full)
	@$(if $(filter quick,$(TIER)),KEYOPS_PYPI_ONLY=true) $(run) $(stage) $(warm) $(pytest) -n auto --maxprocesses 8 $(tier) tests/unit

.PHONY: unit-host
unit-host: collection ## Run the unit tests of the code for hosts on the oldest Python and libraries (TIER)
	@$(needs) python-3.9 -- tests/tools/venv $(build)/venv-host host 3.9
	@KEYOPS_VENV=$(build)/venv-host $(run) $(needs) python-3.9 -- \
		$(stage) pytest --durations=25 $(tier) -m 'not controller' tests/unit/plugins/module_utils tests/unit/test_vectors.py

# Three files at a time, since they wait as well as work.
.PHONY: integration
integration: setup agent ## Run the integration tests (TIER=system or full)
	@$(run) $(stage) $(warm) $(pytest) -n 3 --no-loadscope-reorder $(tier) --ignore=tests/integration/leaks/test_leak_hunt.py tests/integration

.PHONY: leak-hunt
leak-hunt: setup ## Search everything that a full key lifecycle leaves behind for secrets (root)
	@$(run) $(stage) pytest --durations=25 tests/integration/leaks/test_leak_hunt.py

# What each scenario requires. Its molecule.yml describes it.
needs_data_recovery := $(fleet) ntfs-3g fuse3
needs_estate := $(fleet)
needs_fleet := $(fleet) gnutls-bin
needs_hsm := $(fleet) softhsm2 opensc openjdk-17-jre-headless
needs_local := gnutls-bin openssh-client
needs_luks_and_age := $(fleet) cryptsetup-bin e2fsprogs age systemd
needs_people := $(fleet) libnss3-tools
needs_private_ca := $(fleet) gnutls-bin openjdk-17-jre-headless
# The command that starts each variant of a scenario.
variant_fleet_hashicorp := env KEYOPS_TEST_SERVER=hashicorp
variant_luks_and_age_sqlite := env KEYOPS_TEST_BACKEND=sqlite
variant_ten_years_card := python molecule/ten_years/people.py card
variant_ten_years_openbao := python molecule/ten_years/people.py openbao
variants = $(patsubst variant_$(SCENARIO)_%,%,$(filter variant_$(SCENARIO)_%,$(.VARIABLES)))

.PHONY: molecule
molecule: setup $(if $(filter ten_years,$(SCENARIO)),agent) ## Run a Molecule scenario (SCENARIO=default or another directory in molecule/; VARIANT)
	$(call choose,SCENARIO,$(notdir $(wildcard molecule/*)))
	$(if $(VARIANT),$(call choose,VARIANT,$(variants)))
	@$(run) $(needs) $(needs_$(SCENARIO)) -- $(stage) $(variant_$(SCENARIO)_$(VARIANT)) $(warm) molecule test --scenario-name $(SCENARIO)

FRESH_USERS ?= root user

.PHONY: test-fresh
test-fresh: ## Run make demo and make test in a clone on a minimal Debian 12, as root and as an ordinary user (root; FRESH_USERS=root or user)
	@$(run) $(needs) root debootstrap conda-forge -- tests/tools/fresh-machine/run $(FRESH_USERS)

.PHONY: simulate
simulate: setup ## Simulate years of a fleet (HISTORIES=18 STEPS=40; START=name; KEYOPS_SEED; KEEP_GOING=true; REPLAY=file repeats a list of commands)
	@PYTHONPATH=$(build)/collections:agent:tests/lib $(run) $(stage) python -m simulation \
		--histories $(or $(HISTORIES),18) --steps $(or $(STEPS),40) $(if $(START),--start "$(START)") $(if $(REPLAY),--replay "$(REPLAY)") $(if $(KEEP_GOING),--keep-going)

.PHONY: released-plays
released-plays: setup agent fleet-tree ## Run the last release's own scenarios and plays against this checkout (root; ONLY="hsm test_limit")
	@$(run) $(needs) $(fleet) -- $(stage) python -m harness.released_plays $(ONLY)

# A demo looks for the code of keyops-agent in its own checkout, so links lead to this one.
.PHONY: released-demos
released-demos: setup ## Run the last release's own demo against this checkout, after the porting guide's steps
	@for archive in tests/released/demos/*.tar.xz; do \
		folder=$(build)/released/$$(basename $$archive .tar.xz); printf '\n== %s ==\n' $$archive; \
		rm -rf $$folder; mkdir -p $$folder/$(build); tar -xf $$archive -C $$folder --no-same-permissions; \
		git apply --allow-empty --directory=$$folder $${archive%.tar.xz}.patch; \
		ln -sr agent $$folder/; ln -sr $(build)/collections $$folder/$(build)/; \
		$(run) $$folder/demo/run; \
	done

.PHONY: nspawn
nspawn: ## Stop, kill and delay an ordinary user's scheduled jobs under real systemd, in a container (root; ONLY="stop slow_restart")
	@$(run) $(needs) root debootstrap conda-forge systemd-container -- $(stage) tests/nspawn/run $(ONLY)

.PHONY: systemd
systemd: setup ## Boot an emulated machine with systemd (root; SCENARIO=timer renews nginx's certificate; late_failure; unlock types a disk key)
	$(call choose,SCENARIO,timer late_failure unlock)
	@$(run) $(needs) root debootstrap conda-forge qemu-system-x86 e2fsprogs -- \
		$(stage) $(if $(filter unlock,$(SCENARIO)),pytest tests/systemd/test_unlock.py,tests/systemd/run $(SCENARIO))

.PHONY: selinux
selinux: setup ## Provision and rotate nginx's keys under enforcing SELinux, in an emulated machine (root)
	@$(run) $(stage) pytest tests/selinux/test_enforcing.py

.PHONY: starttls
starttls: setup ## Verify certificates with STARTTLS against Debian's Postfix, Dovecot and PostgreSQL, without installing them (root)
	@$(run) $(stage) pytest tests/servers/test_starttls.py

.PHONY: thunderbird
thunderbird: setup ## Run examples/people, and exchange mail in Thunderbird by following the printed pages (root)
	@$(run) $(needs) root iproute2 thunderbird xvfb slapd ldap-utils -- $(stage) pytest $(no_hang) --durations=25 tests/thunderbird

# The first pytest command is that of the workflow's job on Windows.
.PHONY: wine
wine: export KEYOPS_AGENT_EXE := $(if $(filter exe,$(AGENT)),$(build)/exe/keyops-agent.exe)
wine: setup agent $(if $(filter exe,$(AGENT)),agent-exe) ## Enrol under Wine, and answer every kind of letter, with the wheel of keyops-agent (AGENT=exe: with keyops-agent.exe)
	@$(needs) $(windows) -- $(wine) --install $(build)/dist/keyops_agent-*.whl
	@$(needs) $(windows) -- tests/tools/stage windows $(wine) python -m pytest -c tests/windows/pytest.ini
	@$(run) $(needs) $(windows) -- $(stage) $(warm) pytest $(no_hang) --durations=25 tests/wine

# Namespaces are a feature of Vault Enterprise.
.PHONY: hashicorp
hashicorp: setup ## Test privileges, logins, faults, migration, the PKI engine and ACME on HashiCorp Vault (root)
	@KEYOPS_TEST_SERVER=hashicorp $(run) $(stage) $(warm) pytest -k 'not namespace and (openbao or pki_engine)' \
		tests/integration/openbao/test_openbao_{contract,privileges,login,faults,migrate}.py \
		tests/integration/certificates/test_{openbao_acme,certificates,issuer_contract}.py

# Tests of what only Linux has: Outlook files, EFS images and ACLs on hosts, and the memory that workers share.
linux_only := keys_at_hand_are_sealed or work_did_not_make or service_still_reads or test_token_cache or all_hosts_is_asked_once

.PHONY: without-linux
without-linux: setup ## Run the controller's and the agents' unit tests without Linux-only calls and /proc
	@PYTHONPATH=$(CURDIR)/tests/tools/without_linux $(run) pytest -n 2 -k 'not ($(linux_only))' tests/unit/plugins/plugin_utils

.PHONY: tutorial
tutorial: dist ## Follow the tutorial and the how-to for people outside the checkout, from the built files and from a Git URL, with packages from PyPI
	@$(run) $(stage) pytest tests/installation

.PHONY: repetitions
repetitions: setup
	@KEYOPS_SOAK=$${KEYOPS_SOAK:-10} $(run) $(stage) \
		pytest -n 3 --dist loadfile --no-loadscope-reorder $$(grep -lrE '^from harness import .*soak' tests/integration tests/unit | sort)

.PHONY: galaxy-importer
galaxy-importer: ## Build the collection, and check it as Galaxy checks an upload
	@tests/tools/venv $(build)/venv-importer importer
	@KEYOPS_VENV=$(build)/venv-importer $(run) $(stage) tests/tools/galaxy-importer

# Measurements

.PHONY: durations
durations: export KEYOPS_TEST_ALL := true
durations: setup ## Record the unit tests' durations, which assign the tiers quick and system (root; TESTS=files or directories)
	@$(run) $(stage) $(warm) $(pytest) -n auto --maxprocesses 8 --tier quick --tier system --record-durations $(or $(TESTS),tests/unit)

.PHONY: coverage
coverage: setup ## Report the branch coverage of plugins/ by the unit tests; the pages are in .build/coverage/
	@$(run) $(warm) pytest -q -n 2 --cov --cov-report=term --cov-report=html tests/unit

.PHONY: mutations
mutations: setup ## List small faults in the code that guards keys which no unit test notices (SAMPLE=150 or all; ONLY=quorum.py; REPEAT=output; BUDGET=20; KEYOPS_SEED)
	@PYTHONPATH=$(build)/collections:agent:tests/lib $(run) $(stage) python tests/tools/preload.py env -u KEYOPS_SEED -u KEYOPS_SOAK python -m mutations \
		--seed $(or $(KEYOPS_SEED),$$RANDOM$$RANDOM) $(addprefix --sample=,$(SAMPLE)) $(addprefix --repeat=,$(REPEAT)) $(addprefix --budget=,$(BUDGET)) $(if $(ONLY),--only $(ONLY)) $(if $(TESTS),--tests $(TESTS))

.PHONY: bench
bench: setup agent ## Measure against a loop of one-key modules over the same SSH hosts (root)
	@tests/tools/venv $(build)/venv-bench bench
	@$(run) tests/benchmark/run

# Releases

.PHONY: agent
agent: ## Build the wheel of keyops-agent in .build/dist/, and install it in an environment without Ansible
	@tests/tools/venv $(build)/venv-agent agent
	@$(build)/venv-agent/bin/hatchling build --target wheel --clean --directory $(build)/dist
	@$(build)/uv/bin/uv pip install --quiet --no-config --no-cache --offline --compile-bytecode --reinstall-package keyops-agent \
		--python $(build)/venv-agent $(build)/dist/keyops_agent-*.whl

.PHONY: agent-exe
agent-exe: agent ## Build keyops-agent.exe and its checksum in .build/exe/, under Wine
	@$(needs) $(windows)
	@$(wine) --install $(build)/dist/keyops_agent-*.whl
	@$(wine) python tests/tools/build_exe.py $(build)/exe
	@ls -1 $(build)/exe/*

.PHONY: dist
dist: setup agent ## Build the collection and the wheel of keyops-agent in .build/dist/
	@$(run) tests/tools/check_tarball $(build)/dist
	@ls -1 $(build)/dist/*.tar.gz $(build)/dist/*.whl

.PHONY: changelog
changelog: setup ## Move the fragments into the changelog, as the release that galaxy.yml names
	@$(run) antsibull-changelog release --reload-plugins

.PHONY: docs
docs: ## Build the documentation site in .build/docs/html/
	@tests/tools/venv $(build)/venv-docs docs
	@KEYOPS_VENV=$(build)/venv-docs $(run) $(stage) tests/tools/site/build
