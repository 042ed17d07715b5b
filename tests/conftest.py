# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Every test draws its random inputs from one seed (soak.py), and is left out only as prerequisites.py allows."""

from __future__ import annotations

import gc
import os
import random
import sys
import uuid
from collections.abc import Iterator

import hypothesis
import pytest
from harness import environment

environment.enter()  # first, because Ansible and the prerequisites read the environment on import

from harness import deprecations_plugin, loopback, prerequisites_plugin, soak, tiers_plugin

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import ssh


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    """Load the plugin that has an option."""
    pluginmanager.register(tiers_plugin)


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    """Keep HTTP on loopback. Seed Hypothesis, whose plugin reads this afterwards, and turn off its time limits."""
    loopback.install()
    config.option.hypothesis_seed = config.option.hypothesis_seed or soak.SEED
    too_slow = [hypothesis.HealthCheck.too_slow]
    hypothesis.settings.register_profile("keyops", hypothesis.settings(), deadline=None, suppress_health_check=too_slow)
    hypothesis.settings.load_profile("keyops")
    config.pluginmanager.register(prerequisites_plugin)
    if not hasattr(config, "workerinput"):
        config.pluginmanager.register(deprecations_plugin.Deprecations())


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """A seed for each test."""
    random.seed(f"{soak.SEED} {item.nodeid}")
    item.add_report_section("setup", "chance", f"KEYOPS_SEED={soak.SEED} repeats it")


@pytest.fixture(autouse=True)
def _new_controller(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> None:
    """Tests that start from copies of one vault must not see each other's log heads."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path_factory.getbasetemp() / f"state-{uuid.uuid4().hex}"))


@pytest.fixture(autouse=True)
def _new_run(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Tests that call actions in this process must not see each other's notes of the run."""
    run_logins = sys.modules.get("ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.run_logins")
    if run_logins is None:  # the tests of the hosts' code also run with a Python that the controller does not support
        yield
        return
    memory = run_logins.RunMemory()
    monkeypatch.setattr(run_logins, "_run", memory)
    yield
    memory.close()


@pytest.fixture(autouse=True)
def _no_masked_secrets() -> None:
    """Forget the secrets of earlier tests, which Ansible would mask until the process ends.

    After a test with the password "a", every task would warn that its IDs are masked.
    """
    secrets = sys.modules.get("ansible.module_utils._internal._secrets")
    if secrets is None:
        return
    # Ansible's modules import this object by name, so it is emptied instead of replaced.
    masker = secrets._secret_masker
    masker._matcher = type(masker._matcher)()
    for known in (masker._secrets, masker._forms, masker._json_forms):
        known.clear()


@pytest.fixture(autouse=True, scope="session")
def _softhsm_without_tokens(tmp_path_factory: pytest.TempPathFactory) -> None:
    """Replace the machine's own SoftHSM configuration, which an ordinary user cannot read."""
    directory = tmp_path_factory.mktemp("softhsm")
    (directory / "tokens").mkdir()
    (directory / "softhsm2.conf").write_text(f"directories.tokendir = {directory}/tokens\nlog.level = ERROR\n")
    os.environ["SOFTHSM2_CONF"] = str(directory / "softhsm2.conf")


@pytest.fixture(autouse=True, scope="session")
def _no_other_accounts(tmp_path_factory: pytest.TempPathFactory) -> None:
    """Hide the machine's accounts from an ordinary user, who would be warned of their unreadable authorized_keys."""
    if os.geteuid() != 0:
        accounts = tmp_path_factory.mktemp("accounts") / "passwd"
        accounts.touch()
        _default_accounts, *others = ssh.SshPaths.__init__.__defaults__
        ssh.SshPaths.__init__.__defaults__ = (str(accounts), *others)


@pytest.fixture(autouse=True, scope="module")
def _unload_token_libraries() -> Iterator[None]:
    """Leave no PKCS#11 library loaded for the next file, whose forked processes could not use it."""
    yield
    pkcs11 = sys.modules.get("pkcs11")
    for path in list(getattr(pkcs11, "_loaded", ())):
        pkcs11.unload(path)


def pytest_collection_finish() -> None:
    """Look for garbage seldom, and not among the tests themselves: that took a twentieth of the time."""
    gc.freeze()
    gc.set_threshold(100_000, 50, 100)


@pytest.fixture(scope="session", autouse=True)
def _collect_messages_of_fixtures() -> Iterator[None]:
    """Let shared fixtures run code that reports messages, as it does within a task."""
    with messages.collect():
        yield


@pytest.fixture(name="reported", autouse=True)
def _reported() -> Iterator[list[messages.Message]]:
    """Provide the advice and the problems that code reports while the test calls it directly, or through ``story``."""
    with messages.collect() as collector:
        yield collector.reported
