# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys with receipts are changed only through the vault that these name."""

from __future__ import annotations

import json
import shlex
import shutil
from pathlib import Path

import pytest
from rotation.removal_site import Site

from ansible_collections.keyops.lifecycle.plugins.module_utils import _vault_match
from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    ArchiveRefusal,
    OptionError,
    VaultMoved,
    VaultRolledBack,
    VaultUnavailable,
    WrongVault,
)

every_module = pytest.mark.parametrize("module", ["generate", "archive", "provision"])
every_mode = pytest.mark.parametrize("check_mode", [False, True])


@pytest.fixture
def site(tmp_path: Path) -> Site:
    """A host with one archived key, and another one that is only declared."""
    site = Site(tmp_path)
    site.firm.archive("earlier")
    site.back_up()
    site.declare()
    site.provision()
    site.declare("new")
    return site


def _create_other_vault(site: Site) -> dict:
    elsewhere = site.firm.scene.machine("elsewhere")
    elsewhere.vault_path = site.directory / "other" / "vault.db"
    site.firm.scene.generate(elsewhere, usage="signature")
    return {"path": str(elsewhere.vault_path)}


def _merge(site: Site, **options: object) -> dict:
    return site.firm.controller.run("vault_merge", recovery_groups=site.firm.groups(), **options)


@every_module
@every_mode
def test_a_missing_vault_is_not_created(site, module, check_mode):
    mistyped = site.directory / "valut" / "vault.db"
    before = site.read_files()
    with pytest.raises(WrongVault, match=f"there is no vault at {mistyped}"):
        getattr(site, module)(vault={"path": str(mistyped)}, check_mode=check_mode)
    assert not mistyped.parent.exists()
    assert site.read_files() == before


@every_module
@every_mode
def test_another_vault_is_refused(site, module, check_mode):
    other = _create_other_vault(site)
    before = site.read_files()
    with pytest.raises(WrongVault, match="has none of the events"):
        getattr(site, module)(vault=other, check_mode=check_mode)
    assert site.read_files() == before
    assert site.provision()["changed"]


@every_mode
@pytest.mark.parametrize("exists", [False, True])
def test_no_key_is_generated_for_a_vault_that_lacks_the_hosts_other_keys(site, exists, check_mode, reported):
    other = _create_other_vault(site) if exists else {"path": str(site.directory / "other" / "vault.db")}
    del site.keys[0]
    site.declare("signer", "signature")
    with pytest.raises(ArchiveRefusal, match=r"new\.key was not generated.*id: host-has-another-vault"):
        site.provision(vault=other, check_mode=check_mode)
    assert {(message.id, message.place) for message in reported} == {("host-has-another-vault", other["path"])}
    assert not (site.key_dir / "new.key").exists()
    assert (site.key_dir / "signer.key").exists() != check_mode
    assert site.provision()["changed"]


def test_an_existing_key_is_not_archived_in_a_vault_that_lacks_the_hosts_other_keys(site):
    other = _create_other_vault(site)
    site.generate()
    del site.keys[0]
    refused = site.archive(vault=other)
    assert refused["error_class"] == "ArchiveRefusal" and "id: host-has-another-vault" in refused["msg"]
    assert site.archive()["changed"]


def test_the_problem_ends_when_the_other_vault_is_accepted(site, reported):
    other = _create_other_vault(site)
    del site.keys[0]
    site.firm.controller.run("vault_merge", vault=other, accept_new_vault="the old one is lost", recovery_groups=[])
    site.provision(vault=other)
    assert not reported


def test_each_of_two_vaults_serves_only_its_own_keys(site):
    other = _create_other_vault(site)
    first, second = site.keys
    site.keys = [second]
    with messages.collect([{"id": "host-has-another-vault", "place": other["path"], "key_id": ""}]):
        site.provision(vault=other)

    for item, right, wrong in [(first, {}, {"vault": other}), (second, {"vault": other}, {})]:
        site.keys = [item]
        result = site.provision(**right)
        assert not result["changed"] and not result["warnings"]
        with pytest.raises(WrongVault):
            site.provision(**wrong)


@pytest.mark.parametrize("module", ["generate", "provision"])
def test_a_missing_key_is_not_replaced_through_another_vault(site, module):
    other = _create_other_vault(site)
    key = Path(site.keys[0]["key"])
    key.unlink()
    site.keys = [{**site.keys[0], "key": f"{key.parent}//{key.name}", "lost": "replace"}]
    with pytest.raises(WrongVault):
        getattr(site, module)(vault=other)
    assert not key.exists()


def test_a_moved_key_is_not_archived_in_another_vault(site):
    other = _create_other_vault(site)
    Path(site.keys.pop(0)["key"]).rename(site.keys[0]["key"])
    before = Path(other["path"]).read_bytes()
    with pytest.raises(WrongVault):
        site.archive(vault=other)
    assert Path(other["path"]).read_bytes() == before
    assert not site.archive()["warnings"]


def test_another_vault_neither_rotates_nor_exports_nor_certifies(site):
    other = _create_other_vault(site)
    key = site.keys[0]["key"]
    export = {
        "dest": str(site.key_dir / "mail.p8"),
        "format": "pkcs8",
        "password": "a long password for a test",
        "keys": [{"key": key}],
    }
    tasks = {
        "key_rotation": {"keys": [{"key": key}]},
        "key_export": {"exports": [export]},
        "csr": {"keys": [{"key": key, "path": str(site.key_dir / "mail.csr"), "subject": "CN=mail"}]},
    }
    before = site.read_files()
    for module, options in tasks.items():
        with pytest.raises(WrongVault):
            site.host.run(module, vault=other, **options)
    assert site.read_files() == before


@pytest.mark.parametrize("exists", [False, True])
def test_an_accepted_new_vault_archives_the_keys_again(site, exists):
    site.keys.pop()
    key_id = site.generate()
    new = _create_other_vault(site) if exists else {"path": str(site.directory / "other" / "vault.db")}
    with pytest.raises(WrongVault, match="keyops_accept_new_vault=REASON"):
        site.archive(vault=new)
    assert _merge(site, vault=new, accept_new_vault="vault lost", check_mode=True)["changed"]
    assert Path(new["path"]).exists() == exists
    assert _merge(site, vault=new, accept_new_vault="vault lost")["changed"]
    assert not _merge(site, vault=new, accept_new_vault="vault lost")["changed"]
    assert site.archive(vault=new)["changed"]
    shutil.copy(new["path"], site.firm.path)
    assert site.recover(key_id, ("anna", "ben")) == key_id


def test_an_acceptance_needs_a_reason(site):
    with pytest.raises(OptionError, match="is a reason"):
        _merge(site, accept_new_vault="true")


def test_the_documented_steps_after_a_restore_work(site):
    site.keys.pop()
    key_id = site.generate()
    newer = shutil.copy(site.firm.path, site.directory / "newer.db")
    site.restore(site.directory / "backup.db")
    with pytest.raises(WrongVault, match="keyops_accept_rollback=REASON"):
        site.archive()
    _merge(site, copy=str(newer))
    _merge(site, accept_rollback="disk failure")
    assert site.archive()["changed"]
    assert site.firm.read_status()["keys"].keys() == {key_id, site.firm.key_ids["earlier"]}
    assert site.recover(key_id, ("anna", "ben")) == key_id


def test_a_controller_that_does_not_know_of_the_restore_names_a_remedy_that_works(site, monkeypatch):
    site.restore(site.directory / "backup.db")
    monkeypatch.setenv("XDG_STATE_HOME", str(site.directory / "another controller"))
    with pytest.raises(WrongVault, match="keyops_accept_new_vault=REASON"):
        site.provision()
    _merge(site, accept_new_vault="restored")
    assert site.provision()["changed"]


def test_a_vault_that_lacks_only_the_later_events_warns(site):
    backup = site.back_up()
    site.provision()
    site.restore(backup)
    result = site.archive()
    assert result["changed"]
    assert result["warnings"]


@pytest.mark.parametrize("option", ["accept_rollback", "accept_new_vault"])
def test_a_receipt_of_a_lost_archive_stops_only_its_host_until_an_acceptance(site, monkeypatch, option):
    backup = site.back_up()
    site.provision()
    site.restore(backup)
    old, new = site.keys
    keys = [{"key": old["key"], "state": "absent"}, {"key": new["key"], "usage": new["usage"]}]
    removal = {"keys": keys, "recovery_groups": site.firm.groups()}

    monkeypatch.setenv("XDG_STATE_HOME", str(site.directory / "first job"))
    with pytest.raises(VaultRolledBack, match=f"a receipt of this host.*{option}"):
        site.host.run("private_key", **removal)
    assert not site.firm.read_status()["status"]["stale"]
    assert not _merge(site, accept_rollback="a host says so")["changed"]

    monkeypatch.setenv("XDG_STATE_HOME", str(site.directory / "second job"))
    assert _merge(site, **{option: "disk failure"})["changed"]
    monkeypatch.setenv("XDG_STATE_HOME", str(site.directory / "third job"))
    assert not _merge(site, **{option: "disk failure"})["changed"]
    assert _vault_match.RECENT not in site.host.run("private_key", **removal)
    assert not Path(old["key"]).exists()


def test_a_migrated_vault_is_the_same_vault(site):
    moved = {"path": str(site.directory / "moved.db")}
    variables = {"keyops_migrate_source": {"path": str(site.firm.path)}, "keyops_migrate_destination": moved}
    status, output = site.play(f"migrate -e {shlex.quote(json.dumps(variables))}")
    assert status == 0, output
    before = site.read_files()
    with pytest.raises(VaultMoved):
        site.remove_alone()
    assert site.read_files() == before
    assert site.provision(vault=moved)["changed"]


@every_module
@every_mode
def test_create_false_refuses_a_missing_vault_also_for_a_new_host(tmp_path, module, check_mode):
    site = Site(tmp_path)
    site.declare()
    with pytest.raises(VaultUnavailable, match=r"there is no vault at .*cannot recover"):
        getattr(site, module)(vault={"path": str(site.firm.path), "create": False}, check_mode=check_mode)
    assert not site.firm.path.parent.exists()
    assert site.read_files() == {}


def test_create_false_accepts_the_vault_that_create_true_has_created(tmp_path):
    site = Site(tmp_path)
    site.declare()
    assert site.provision(vault={"path": str(site.firm.path), "create": True})["changed"]
    assert not site.provision(vault={"path": str(site.firm.path), "create": False})["changed"]


def test_an_idle_host_is_called_once(site, monkeypatch):
    site.provision()
    comparisons = []
    compare = _vault_match.compare_receipts

    def record(*arguments):
        comparisons.append(compare(*arguments))
        return comparisons[-1]

    monkeypatch.setattr(_vault_match, "compare_receipts", record)
    site.host.calls.clear()
    assert not site.provision()["changed"]
    assert len(site.host.calls) == 1
    assert [reply["unmatched_heads"] for reply in comparisons] == [[]], "heads in the reply cost a second call"
