# SPDX-License-Identifier: GPL-3.0-or-later
# Environments, caches and logs go to .build/.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

build := .build
collections := $(build)/collections/ansible_collections/keyops
run := tests/tools/with-env
# The newest supported Python, or a later one if the newest ansible-core in the lock file needs it.
newest_python = $(shell { echo 3.15; sed -nE "s/^ansible-core==.* python_full_version >= '([0-9.]+)'.*/\1/p" tests/environments/dev.txt; } | sort -V | tail -1)
# Modules and ansible-playbook start at once. The story, and the leak hunt, which watches and kills them, start them as users do.
warm := python tests/tools/preload.py
# A test that has not ended after 40 minutes fails with a traceback of where it waits. Beside the other stages, the longest takes 15.
no_hang := -o faulthandler_timeout=2400 -o faulthandler_exit_on_timeout=true
slowest := --durations=25
newest := KEYOPS_VENV=$(build)/venv-newest $(run)
# The stages of each tier, the longest first. The GitHub workflow names all of them too.
quick_stages := unit-quick static molecule-default
system_stages := integration-system unit-system leak-hunt molecule-hsm molecule-luks-and-age ansible-lint unit-host story static-system
full_stages := released-plays integration-full unit-full unit-host-full molecule-fleet molecule-private-ca molecule-people molecule-estate molecule-ten-years molecule-local molecule-data-recovery simulate nspawn thunderbird wine sanity galaxy-importer docs
# For stages that run side by side, once their environments exist.
installed := -o collection -o setup -o agent -o newest-environment
run_stages := $(run) python -m harness.stages --make "$(MAKE) $(installed)"
# Runs a stage, or leaves it out if it lacks a prerequisite: $(needs) STAGE PREREQUISITE... -- COMMAND
needs := tests/tools/needs
fleet := root debootstrap iproute2 openssh-client
windows := wine binutils windows-python
wine := tests/tools/wine
step = @printf '\n== %s ==\n'

first_targets := setup demo check test test-system test-all
help_lines := sed -nE 's/^([a-z-]+):.*\#\# (.*)/  make \1\t\2/p' $(MAKEFILE_LIST)

.PHONY: help
help:
	@for target in $(first_targets); do $(help_lines) | grep "^  make $$target\s"; done | expand -t 20
	@printf '\nSingle stages, long runs and releases:\n'
	@$(help_lines) | grep -v $(foreach target,$(first_targets),-e '^  make $(target)\s') | sort | expand -t 37

.PHONY: test
test: setup ## Lint, check types, and run the quick tests and one Molecule scenario; no root (3 to 11 minutes)
	@$(run_stages) --interval 15 $(quick_stages)
	@echo "Next, for the slower tests and real components (as root, it installs system packages): make test-system"

.PHONY: test-system
test-system: components ## Run the slower tests and those with real components; as root, install system packages
	@$(run_stages) --jobs 3 $(system_stages)
	@echo "Next, for whole matrices, random histories, sanity, Galaxy's importer and the site: make test-all"

.PHONY: test-all
test-all: export KEYOPS_TEST_ALL := true
test-all: packages := --full
test-all: components ## Run both, and whole matrices, the last release's plays, random histories, sanity, Galaxy's importer and the site; requires root (over an hour)
	@$(run_stages) --jobs 3 $(quick_stages) $(system_stages) $(full_stages)

FRESH_USERS ?= root user

.PHONY: test-fresh
test-fresh: fresh-tree ## Run make demo and make test in a clone on a minimal Debian 12, as root and as an ordinary user (root; FRESH_USERS=root or user)
	@tests/tools/fresh-machine/run $(FRESH_USERS)

.PHONY: fresh-tree
fresh-tree:
	@KEYOPS_VENV=$(build)/no-venv $(run) $(needs) test-fresh root debootstrap
	@KEYOPS_VENV=$(build)/no-venv $(run) tests/tools/fresh-machine/build-tree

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

.PHONY: demo
demo: collection ## Generate, archive, lose and recover a key on this machine, without root (PYTHON=3.15 selects the Python)
	@tests/tools/venv $(build)/venv-demo run $(PYTHON)
	$(step) "demo: generate, archive, lose, recover"
	@KEYOPS_VENV=$(build)/venv-demo $(run) demo/run

.PHONY: agent
agent: ## Build the wheel of keyops-agent in .build/dist/, and install it in an environment without Ansible
	@tests/tools/venv $(build)/venv-agent agent
	@$(build)/venv-agent/bin/hatchling build --target wheel --clean --directory $(build)/dist
	@$(build)/uv/bin/uv pip install --quiet --no-config --no-cache --offline --compile-bytecode --reinstall-package keyops-agent \
		--python $(build)/venv-agent $(build)/dist/keyops_agent-*.whl

.PHONY: agent-exe
agent-exe: agent ## Build keyops-agent.exe and its checksum in .build/exe/, under Wine
	@$(needs) $@ $(windows)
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
	$(step) "documentation site"
	@KEYOPS_VENV=$(build)/venv-docs $(run) tests/tools/stage docs tests/tools/site/build

.PHONY: check
check: setup ## Run the quick static checks, and the quick tests of what changed since origin/main
	@$(run) tests/tools/lint ruff ruff-format complexity mypy yamllint shell
	@tests=$$($(run) tests/tools/changed-tests); \
	if [ -z "$$tests" ]; then echo "The change affects no unit test."; exit 0; fi; \
	$(run) pytest -q -n 2 --tier quick $$tests || [ $$? -eq 5 ]  # 5: all of them are in later tiers

.PHONY: soak
soak: export KEYOPS_TEST_ALL := true
soak: export KEYOPS_SEED := $(or $(KEYOPS_SEED),$(shell echo $$RANDOM$$RANDOM))
soak: ## Repeat kills, faults and fuzzing many times with a new seed, without the preloader (root; KEYOPS_SOAK=100: ten times more)
	@echo "To repeat this run: KEYOPS_SEED=$$KEYOPS_SEED make soak"
	@$(MAKE) machine
	@tests/tools/system-packages --soak
	@$(MAKE) setup agent vault-servers
	@$(MAKE) --output-sync=target $(installed) -o vault-servers warm= HISTORIES=$$((30 * $${KEYOPS_SOAK:-10})) KEEP_GOING=true --keep-going -j 2 \
		repetitions simulate mutations systemd systemd-unlock selinux starttls hashicorp molecule-fleet-hashicorp molecule-luks-and-age-sqlite ten-years-variants released-demos without-linux wine-exe tutorial

.PHONY: repetitions
repetitions: setup
	@KEYOPS_SOAK=$${KEYOPS_SOAK:-10} $(run) tests/tools/stage repetitions \
		pytest -n 3 --dist loadfile --no-loadscope-reorder $$(grep -lrE '^from harness import .*soak' tests/integration tests/unit | sort)

.PHONY: mutations
mutations: setup ## List small faults in the code that guards keys which no quick test notices (SAMPLE=150 or all; ONLY=quorum.py; REPEAT=output; BUDGET=20; KEYOPS_SEED)
	@PYTHONPATH=$(build)/collections:agent:tests/lib $(run) tests/tools/stage $@ python tests/tools/preload.py env -u KEYOPS_SEED -u KEYOPS_SOAK python -m mutations \
		--seed $(or $(KEYOPS_SEED),$$RANDOM$$RANDOM) $(addprefix --sample=,$(SAMPLE)) $(addprefix --repeat=,$(REPEAT)) $(addprefix --budget=,$(BUDGET)) $(if $(ONLY),--only $(ONLY)) $(if $(TESTS),--tests $(TESTS))

.PHONY: nspawn
nspawn: ## Stop, kill and delay an ordinary user's scheduled jobs under real systemd, in a container (root; ONLY="stop slow_restart")
	$(step) "nspawn: timers, an SSH host and a slow restart in a container"
	@$(run) $(needs) $@ root debootstrap systemd-container -- tests/tools/stage $@ tests/nspawn/run $(ONLY)

.PHONY: systemd
systemd: systemd-late-failure ## Let a timer renew nginx's certificate under real systemd, in an emulated machine (root)
	$(step) "systemd: a timer, nginx and a failed restart in an emulated machine"
	@$(run) $(needs) $@ root debootstrap qemu-system-x86 e2fsprogs -- tests/tools/stage systemd tests/systemd/run

.PHONY: systemd-late-failure
systemd-late-failure: ## Rotate the key of a unit that exits after its restart, in an emulated machine (root)
	$(step) "systemd: a unit exits on its new key after it was seen active"
	@$(run) $(needs) $@ root debootstrap qemu-system-x86 e2fsprogs -- tests/tools/stage $@ tests/systemd/run late_failure

.PHONY: systemd-unlock
systemd-unlock: setup ## Type a recovered disk key at systemd's prompt while an emulated machine boots (root)
	$(step) "systemd: a recovered disk key unlocks a volume during boot"
	@$(run) tests/tools/stage systemd-unlock pytest tests/systemd/test_unlock.py

.PHONY: selinux
selinux: setup ## Provision and rotate nginx's keys under enforcing SELinux, in an emulated machine (root)
	$(step) "selinux: nginx serves from a custom directory before and after a rotation"
	@$(run) tests/tools/stage selinux pytest tests/selinux/test_enforcing.py

.PHONY: starttls
starttls: setup ## Verify certificates with STARTTLS against Debian's Postfix, Dovecot and PostgreSQL, without installing them (root)
	$(step) "starttls: Postfix, Dovecot and PostgreSQL on loopback"
	@$(run) tests/tools/stage starttls pytest tests/servers/test_starttls.py

.PHONY: coverage
coverage: newest-environment ## Report the branch coverage of plugins/ by the unit tests; the pages are in .build/coverage/
	@$(newest) $(warm) pytest -q -n 2 --cov --cov-report=term --cov-report=html tests/unit

# Tests of what only Linux has: Outlook files, EFS images and ACLs on hosts, and the memory that workers share.
linux_only := keys_at_hand_are_sealed or work_did_not_make or service_still_reads or test_token_cache or all_hosts_is_asked_once

.PHONY: without-linux
without-linux: setup ## Run the controller's and the agents' unit tests without Linux-only calls and /proc
	@PYTHONPATH=$(CURDIR)/tests/tools/without_linux $(run) pytest -n 2 -k 'not ($(linux_only))' tests/unit/plugins/plugin_utils

.PHONY: thunderbird
thunderbird: setup ## Run examples/people, and exchange mail in Thunderbird by following the printed pages (root)
	@$(run) $(needs) $@ root iproute2 thunderbird xvfb slapd ldap-utils -- tests/tools/stage $@ pytest $(no_hang) $(slowest) tests/thunderbird

.PHONY: wine
wine: setup agent ## Install the wheel of keyops-agent under Wine, enrol, and answer every kind of letter
	@$(needs) $@ $(windows) -- $(MAKE) run-wine

.PHONY: wine-exe
wine-exe: setup agent-exe ## Run the same tests with keyops-agent.exe
	@KEYOPS_AGENT_EXE=$(build)/exe/keyops-agent.exe $(MAKE) run-wine

# The first pytest command is that of the workflow's job on Windows.
.PHONY: run-wine
run-wine:
	@$(wine) --install $(build)/dist/keyops_agent-*.whl
	@tests/tools/stage windows $(wine) python -m pytest -c tests/windows/pytest.ini
	@$(run) tests/tools/stage wine $(warm) pytest $(no_hang) $(slowest) tests/wine

# A demo looks for the code of keyops-agent in its own checkout, so links lead to this one.
.PHONY: released-demos
released-demos: setup ## Run the last release's own demo against this checkout, after the porting guide's steps
	@for archive in tests/released/demos/*.tar.xz; do \
		folder=$(build)/released/$$(basename $$archive .tar.xz); printf '\n== %s ==\n' $$archive; \
		rm -rf $$folder; mkdir -p $$folder/$(build); tar -xf $$archive -C $$folder --no-same-permissions; \
		git apply --directory=$$folder $${archive%.tar.xz}.patch; \
		ln -sr agent $$folder/; ln -sr $(build)/collections $$folder/$(build)/; \
		$(run) $$folder/demo/run; \
	done

.PHONY: released-plays
released-plays: setup agent fleet-tree ## Run the last release's own scenarios and plays against this checkout (root; ONLY="hsm test_limit")
	@$(run) $(needs) $@ $(fleet) -- tests/tools/stage $@ python -m harness.released_plays $(ONLY)

.PHONY: tutorial
tutorial: dist ## Follow the tutorial and the how-to for people outside the checkout, from the built files and from a Git URL, with packages from PyPI
	@$(run) tests/tools/stage tutorial pytest tests/installation

.PHONY: machine
machine:
	$(step) "system packages"
	@tests/tools/system-packages $(packages)
	@if [ "$$(id -u)" -eq 0 ] && ! command -v micromamba >/dev/null; then $(MAKE) conda-forge; fi

# One after another, since they share uv and the Pythons.
.PHONY: environments
environments:
	@for target in setup agent newest-environment; do $(MAKE) $$target; done

# The first fleet would build it too. Here it is built while the environments are installed, so it uses none of them.
.PHONY: fleet-tree
fleet-tree:
	@KEYOPS_VENV=$(build)/no-venv $(run) $(needs) $@ $(fleet) -- tests/fleet/build-tree

# A test unpacks the library that it needs itself, so `make test-system` never asks Debian sid for Nitrokey's.
.PHONY: vendor-libraries
vendor-libraries: ## Unpack the PKCS11 libraries of YubiHSM and NetHSM, and the FIPS provider, in .build/vendors/ anew
	@rm -rf $(build)/vendors $(build)/fips
	@for name in yubihsm nethsm fips; do tests/tools/vendor-library $$name; done

.PHONY: components
components: machine
	@$(MAKE) -j 2 environments fleet-tree

.PHONY: lint
lint: setup ## Run every static check, including ansible-lint and ansible-test sanity
	@$(run) tests/tools/lint

.PHONY: static
static: setup ## Run ruff, lizard and mypy
	@$(run) tests/tools/stage $@ tests/tools/lint ruff ruff-format complexity mypy

.PHONY: static-system
static-system: setup ## Check YAML, shell scripts, the workflows, the changelog, the tarball and the plugins' documentation
	@$(run) tests/tools/stage $@ tests/tools/lint yamllint shell workflows changelog tarball docs

.PHONY: sanity
sanity: setup ## Run all of ansible-test sanity; it also compiles and imports the code for hosts on their oldest Python
	@$(run) tests/tools/stage sanity tests/tools/lint sanity

.PHONY: galaxy-importer
galaxy-importer: ## Build the collection, and check it as Galaxy checks an upload
	@tests/tools/venv $(build)/venv-importer importer
	$(step) "galaxy-importer"
	@KEYOPS_VENV=$(build)/venv-importer $(run) tests/tools/stage $@ tests/tools/galaxy-importer

.PHONY: ansible-lint
ansible-lint: setup ## Run ansible-lint
	@$(run) tests/tools/stage ansible-lint tests/tools/lint ansible-lint

.PHONY: newest-environment
newest-environment: collection
	@tests/tools/venv --or-default $(build)/venv-newest dev $(newest_python)

# What depends on the newest ansible-core and Python more than on root or hosts.
on_newest := tests/integration/plays/test_encrypted_variables.py tests/integration/plays/test_bad_host.py tests/integration/openbao/test_openbao_login.py \
	tests/integration/plays/test_apply_short.py

# One worker runs all tests of a file, so that their shared fixtures are built once.
pytest := pytest $(no_hang) $(slowest) --dist loadfile
host_tests := tests/unit/plugins/module_utils tests/unit/test_vectors.py

.PHONY: unit-quick
unit-quick: export KEYOPS_PYPI_ONLY := true
unit-quick: setup ## Run the quick unit tests
	@$(run) tests/tools/stage $@ $(warm) $(pytest) -n auto --maxprocesses 8 --tier quick tests/unit

left_out := $(build)/fresh/left-out-root

.PHONY: unit-left-out
unit-left-out: export KEYOPS_PYPI_ONLY := true
unit-left-out: export KEYOPS_TEST_ALL := true
unit-left-out: setup ## Run the quick tests that root's last make test-fresh left out; each must run (root, and the optional packages)
	@test -s $(left_out).tsv || { echo "$(left_out).tsv names no test. Run: make test-fresh FRESH_USERS=root" >&2; exit 1; }
	@cut -f 2 $(left_out).tsv >$(left_out).txt
	@$(run) tests/tools/stage $@ $(warm) $(pytest) -n auto --maxprocesses 8 @$(left_out).txt

.PHONY: unit-system
unit-system: newest-environment ## Run the slower unit tests on the newest Python, ansible-core and libraries
	@$(newest) tests/tools/stage $@ $(warm) $(pytest) -n 2 --tier system tests/unit $(on_newest)

.PHONY: unit-full
unit-full: newest-environment ## Run all other unit tests on that platform
	@$(newest) tests/tools/stage $@ $(warm) $(pytest) -n 2 --tier quick --tier full tests/unit $(on_newest)

.PHONY: unit-host
unit-host: collection ## Run the quick unit tests of the code for hosts on the oldest Python and libraries
	@$(needs) $@ python-3.9 -- $(MAKE) run-unit-host stage=$@ tiers=quick

.PHONY: unit-host-full
unit-host-full: collection ## Run the other unit tests of the code for hosts on that platform
	@$(needs) $@ python-3.9 -- $(MAKE) run-unit-host stage=$@ tiers="system full"

.PHONY: run-unit-host
run-unit-host:
	@tests/tools/venv $(build)/venv-host host 3.9
	@KEYOPS_VENV=$(build)/venv-host $(run) tests/tools/stage $(stage) pytest $(slowest) $(addprefix --tier=,$(tiers)) $(host_tests)

.PHONY: simulate
simulate: setup ## Simulate years of a fleet (HISTORIES=17 STEPS=40; START=name; KEYOPS_SEED; KEEP_GOING=true; REPLAY=file repeats a list of commands)
	$(step) "simulation of a fleet"
	@PYTHONPATH=$(build)/collections:agent:tests/lib $(run) tests/tools/stage simulate python -m simulation \
		--histories $(or $(HISTORIES),17) --steps $(or $(STEPS),40) $(if $(START),--start "$(START)") $(if $(REPLAY),--replay "$(REPLAY)") $(if $(KEEP_GOING),--keep-going)

.PHONY: story
story: collection ## Run the demo on the oldest ansible-core
	@$(needs) $@ python-3.10 -- $(MAKE) run-story

.PHONY: run-story
run-story:
	@tests/tools/venv $(build)/venv-oldest oldest 3.10
	$(step) "the demo's story: oldest ansible-core"
	@KEYOPS_VENV=$(build)/venv-oldest $(run) tests/tools/stage story demo/run

# 2.16 and 2.17 do not run on Python 3.13, and only 2.22 supports 3.15.
core_python = $(if $(filter 2.16 2.17,$(ANSIBLE_CORE)),3.12,$(if $(filter 2.22,$(ANSIBLE_CORE)),3.15,3.13))
core_venv = $(build)/venv-core-$(ANSIBLE_CORE)

.PHONY: core
core: collection ## Run the demo and ansible-test sanity on the latest release of one ansible-core (ANSIBLE_CORE=2.18)
	$(if $(ANSIBLE_CORE),,$(error Name a version, as in: make core ANSIBLE_CORE=2.18))
	@tests/tools/venv $(core_venv) run $(core_python)
	@$(run) $(build)/uv/bin/python -m pip --python $(core_venv) install --quiet --upgrade 'ansible-core==$(ANSIBLE_CORE).*'
	$(step) "demo and sanity: ansible-core $(ANSIBLE_CORE)"
	@KEYOPS_VENV=$(core_venv) $(run) tests/tools/stage core demo/run
	@KEYOPS_VENV=$(core_venv) $(run) tests/tools/lint sanity

over_ssh := tests/integration/plays/test_reused_process.py tests/integration/leaks/test_leak_hunt.py \
	tests/integration/archive/test_crash.py::test_a_kill_of_ansible_playbook tests/integration/rotation/test_rotation.py::test_a_kill_of_the_playbook

.PHONY: core-ssh
core-ssh: setup ## Test the hosts' reused process on one ansible-core, with kills and the leak hunt (root; ANSIBLE_CORE=2.16)
	$(if $(ANSIBLE_CORE),,$(error Name a version, as in: make core-ssh ANSIBLE_CORE=2.16))
	@tests/tools/venv $(core_venv)-ssh dev $(core_python)
	@$(run) $(build)/uv/bin/python -m pip --python $(core_venv)-ssh install --quiet --upgrade 'ansible-core==$(ANSIBLE_CORE).*'
	@KEYOPS_VENV=$(core_venv)-ssh $(run) tests/tools/stage $@ pytest $(slowest) -k 'not local' $(over_ssh)

.PHONY: molecule-default
molecule-default: setup ## Generate, archive, lose and recover a key on this machine, without root
	@$(run) tests/tools/stage $@ $(warm) molecule test

.PHONY: molecule-local
molecule-local: setup newest-environment ## Run the roles with every kind of key file, without root, on the newest ansible-core
	$(step) "molecule: local (this machine, newest ansible-core)"
	@$(newest) $(needs) $@ gnutls-bin openssh-client -- \
		tests/tools/stage $@ $(warm) molecule test --scenario-name local

.PHONY: molecule-ten-years
molecule-ten-years: setup agent ## Let an archive outlive its agents, its hosts and its owner, without root
	$(step) "molecule: ten_years (this machine, three generations of agents)"
	@$(run) tests/tools/stage molecule-ten_years $(warm) molecule test --scenario-name ten_years

.PHONY: ten-years-variants
ten-years-variants: setup agent ## Run the scenario ten_years on OpenBao, and with an agent on an emulated card (root)
	@for variant in openbao card; do $(run) tests/tools/stage molecule-ten_years-$$variant \
		python molecule/ten_years/people.py $$variant $(warm) molecule test --scenario-name ten_years; done

.PHONY: molecule-fleet
molecule-fleet: setup ## Run the roles on three SSH hosts with a vault of three OpenBao servers (root)
	$(step) "molecule: fleet (three SSH hosts, three OpenBao servers)"
	@$(run) $(needs) $@ $(fleet) gnutls-bin -- \
		tests/tools/stage molecule-fleet $(warm) molecule test --scenario-name fleet

.PHONY: vault-servers
vault-servers: setup ## Install HashiCorp Vault and the oldest OpenBao for the tests
	@if [ -n "$${KEYOPS_HASHICORP_VAULT:-}" ] || tests/tools/conda-forge --available; then tests/tools/vault-server hashicorp; fi
	@tests/tools/vault-server openbao-oldest

.PHONY: molecule-fleet-hashicorp
molecule-fleet-hashicorp: vault-servers ## Run the scenario fleet with three HashiCorp Vault servers (root)
	$(step) "molecule: fleet (three SSH hosts, three HashiCorp Vault servers)"
	@KEYOPS_TEST_SERVER=hashicorp $(run) tests/tools/stage molecule-fleet-hashicorp $(warm) molecule test --scenario-name fleet

# Namespaces are a feature of Vault Enterprise.
.PHONY: hashicorp
hashicorp: vault-servers ## Test privileges, logins, faults, migration, the PKI engine and ACME on HashiCorp Vault (root)
	$(step) "integration tests on HashiCorp Vault"
	@KEYOPS_TEST_SERVER=hashicorp $(run) $(warm) pytest -k 'not namespace and (openbao or pki_engine)' \
		tests/integration/openbao/test_openbao_{contract,privileges,login,faults,migrate}.py \
		tests/integration/certificates/test_{openbao_acme,certificates,issuer_contract}.py

.PHONY: leak-hunt
leak-hunt: setup ## Search everything that a full key lifecycle leaves behind for secrets (root)
	$(step) "leak hunt: a whole story, and a search of all that it leaves behind"
	@$(run) tests/tools/stage leak-hunt pytest $(slowest) tests/integration/leaks/test_leak_hunt.py

.PHONY: molecule-hsm
molecule-hsm: setup ## Run the roles with keys on SoftHSM2 tokens of two SSH hosts, for nginx and Java (root)
	$(step) "molecule: hsm (two SSH hosts, SoftHSM2, nginx, Java)"
	@$(run) $(needs) $@ $(fleet) softhsm2 opensc openjdk-17-jre-headless -- \
		tests/tools/stage molecule-hsm $(warm) molecule test --scenario-name hsm

.PHONY: molecule-estate
molecule-estate: setup ## Adopt, audit and rotate the keys of nginx, haproxy and Tomcat on an SSH host (root)
	$(step) "molecule: estate (one SSH host with nginx, haproxy and Tomcat)"
	@$(run) $(needs) $@ $(fleet) -- \
		tests/tools/stage molecule-estate $(warm) molecule test --scenario-name estate

.PHONY: molecule-private-ca
molecule-private-ca: setup ## Take a root offline, revoke a client and replace both CAs, while two nginx hosts verify each other (root)
	$(step) "molecule: private_ca (four SSH hosts: a root, an intermediate, and nginx with mutual TLS)"
	@$(run) $(needs) $@ $(fleet) gnutls-bin openjdk-17-jre-headless -- \
		tests/tools/stage molecule-private_ca $(warm) molecule test --scenario-name private_ca

.PHONY: molecule-people
molecule-people: setup ## Take five people through renewal, marriage, departure and lost devices, with NSS as their mail program (root)
	$(step) "molecule: people (a station and a CA on SSH hosts, OpenBao, NSS)"
	@$(run) $(needs) $@ $(fleet) libnss3-tools -- \
		tests/tools/stage $@ $(warm) molecule test --scenario-name people

.PHONY: molecule-data-recovery
molecule-data-recovery: setup ## Decrypt a departed owner's mail on an SSH host, with 1,000 messages (root)
	$(step) "molecule: data_recovery (two SSH hosts, 1,000 mails under three generations of keys)"
	@$(run) $(needs) $@ $(fleet) ntfs-3g fuse3 -- \
		tests/tools/stage molecule-data_recovery $(warm) molecule test --scenario-name data_recovery

.PHONY: molecule-luks-and-age
molecule-luks-and-age: setup ## Recover a lost SSH host's disk key and age identity to another host, with OpenBao (root)
	$(step) "molecule: luks_and_age (two SSH hosts, a LUKS image, an age backup)"
	@$(run) $(needs) $@ $(fleet) cryptsetup-bin e2fsprogs age systemd -- \
		tests/tools/stage molecule-luks_and_age $(warm) molecule test --scenario-name luks_and_age

.PHONY: molecule-luks-and-age-sqlite
molecule-luks-and-age-sqlite: setup ## Run the scenario luks_and_age with a SQLite vault (root)
	@KEYOPS_TEST_BACKEND=sqlite $(MAKE) -o setup molecule-luks-and-age

# Three files at a time, since they wait as well as work.
integration := $(pytest) -n 3 --no-loadscope-reorder $(addprefix --ignore=,tests/integration/leaks/test_leak_hunt.py $(on_newest)) tests/integration

.PHONY: integration-system
integration-system: setup agent ## Run the integration tests, with a sample of each matrix
	@$(run) tests/tools/stage $@ $(warm) $(integration) --tier system

.PHONY: integration-full
integration-full: setup agent ## Run the other integration tests
	@$(run) tests/tools/stage $@ $(warm) $(integration) --tier full

.PHONY: newest
newest: setup ## Run all tests with what the package indexes have today (for a weekly job; changes the lock files)
	@$(run) tests/tools/lock --beyond
	@git diff --stat tests/environments
	@$(MAKE) lint test-all

.PHONY: bench
bench: setup agent ## Measure against a loop of one-key modules over the same SSH hosts (root)
	@tests/tools/venv $(build)/venv-bench bench
	$(step) "benchmark"
	@$(run) tests/benchmark/run

.PHONY: clean
clean: ## Stop the fleet and remove .build/
	@for tree in . $(build)/plays/*; do if [ -d $$tree/$(build)/fleet ]; then $$tree/tests/fleet/down --all; fi; done
	@rm -rf --one-file-system $(build)
