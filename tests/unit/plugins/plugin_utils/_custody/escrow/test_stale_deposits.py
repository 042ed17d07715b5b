# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A restored vault does not cost the deposit that has its lost keys."""

import shutil
from pathlib import Path

import pytest
from agents import company

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultMoved, VaultRolledBack
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.named import NamedVault, describe_address
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import vault_migration


@pytest.fixture(name="firm")
def _firm(tmp_path):
    """The deposit has the keys of mail1 and mail2; the restored vault has only the first."""
    firm = company.Company(tmp_path, company.enrol(tmp_path / "people"), escrow=True)
    firm.archive("mail1")
    backup = shutil.copy(firm.path, tmp_path / "backup.db")
    firm.archive("mail2")
    firm.write_deposit()
    shutil.copy(backup, firm.path)
    return firm


def migrate(source, destination):
    vaults = {}
    for name, path in (("source", source), ("destination", destination)):
        options = {"path": str(path)}
        vaults[name] = NamedVault(open_vault(options), name, describe_address(options))
    with vaults["source"], vaults["destination"]:
        return vault_migration.run(ControllerTask({}, None, False, "localhost", "tester", None, vaults=vaults))


@pytest.mark.parametrize("is_known", [True, False], ids=["accepted rollback", "another controller"])
def test_a_newer_deposit_is_kept_and_recovers_the_lost_key(firm, is_known, monkeypatch):
    if is_known:
        firm.controller.run("vault_merge", accept_rollback="a test")
    else:
        monkeypatch.setenv("XDG_STATE_HOME", str(firm.directory / "other-state"))
    earlier = Path(f"{firm.deposit_path}.kept-1")
    earlier.write_text("from an earlier rollback")
    kept = Path(f"{firm.deposit_path}.kept-2")

    assert str(kept) in firm.write_deposit(check_mode=True)["warnings"][0]
    assert not kept.exists()
    assert str(kept) in firm.write_deposit()["warnings"][0]

    assert firm.recover(kept, "mail2", ["nina", "otto"])
    assert earlier.read_text() == "from an earlier rollback"
    firm.archive("mail3")
    assert firm.write_deposit()["warnings"] == []


def test_a_migration_does_not_hide_the_rollback(firm, reported):
    destination = firm.path.with_name("new.db")

    reported.clear()
    migrate(firm.path, destination)
    assert reported[0].id == "vault-rolled-back"

    with pytest.raises(VaultMoved):
        firm.write_deposit()
    firm.controller.vault_path = destination
    with pytest.raises(VaultRolledBack):
        firm.write_deposit()
    firm.controller.run("vault_merge", accept_rollback="a test")
    assert firm.write_deposit()["changed"]
