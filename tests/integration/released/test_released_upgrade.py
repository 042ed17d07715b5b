# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One run of apply, or of the narrower provision, upgrades a release's scenarios (docs/how-to/upgrade.md)."""

from __future__ import annotations

import contextlib
import json
import sqlite3
from pathlib import Path

import pytest
from faults import outside

from .recordings import Load, Recording

#: Every scenario has this finding, because its agents' certificates are valid for only 30 days.
EXPIRING_AGENTS = "KL016"
NEEDS_TOKEN = pytest.mark.needs("softhsm2", "opensc")
TOKEN = pytest.param("token", marks=NEEDS_TOKEN)
DISK = pytest.param("disk", marks=pytest.mark.needs("cryptsetup-bin"))
SCENARIOS = ["age", "departure", DISK, "imported-revocation", "post-quantum", "shared-key", TOKEN]
#: The findings that a scenario's history explains.
FINDINGS = {
    "departure": {"KL048"},  # the keys of alice, who has left
    "imported-revocation": {"KL049"},  # two revoked certificates
    "shared-key": {"KL014"},  # other.key has no certificate
}


def load_with_inventory(load: Load, scenario: str) -> Recording:
    """Load a scenario. Modules wrote that of the token, so its inventory is built from their items."""
    old = load(scenario)
    if scenario == "token":
        token = old.attach_token()
        old.facts["shared"] = {
            "keyops_vault": {"path": str(old.scene.vault_path), "create": True},
            "keyops_recovery_groups": old.scene.groups(),
            "keyops_audit_crypttab": "",
        }
        variables = {
            "keyops_keys": old.facts["items"],
            "keyops_state_dir": str(token.state),
            "keyops_audit_paths": [str(token.state.parent)],
        }
        old.facts["hosts"] = {"mail1": variables}
    return old


def read_stored_data(old: Recording) -> dict[Path | str, bytes]:
    """Return the files of the hosts and the CA, and the objects in the vault."""
    stored: dict[Path | str, bytes] = {}
    for directory in (*old.facts["hosts"], "ca"):
        for path in (old.directory / directory).rglob("*"):
            if path.is_file() and path.name != "token.object":  # SoftHSM rewrites that file at every login
                stored[path] = path.read_bytes()
    with contextlib.closing(sqlite3.connect(old.scene.vault_path)) as database:
        stored.update(database.execute("SELECT path, content FROM object"))
    return stored


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_one_provision_completes_the_upgrade_and_replaces_nothing(load: Load, scenario: str) -> None:
    old = load_with_inventory(load, scenario)
    released = read_stored_data(old)

    old.play("provision")
    upgraded = read_stored_data(old)
    assert [name for name, content in released.items() if upgraded.get(name) != content] == []

    assert not old.play("provision").changed
    assert read_stored_data(old) == upgraded

    expected = {EXPIRING_AGENTS, *FINDINGS.get(scenario, ())}
    status = old.try_play("status")
    assert ", 0 not recoverable" in status.screen
    assert status.succeeded or "KL049" in expected  # only the audit reads a revocation that the vault has no note of
    old.play("audit", succeeds="KL049" not in expected)
    audit = json.loads((old.directory / "keyops-audit/audit.json").read_text())
    assert {finding["id"] for finding in audit["findings"]} == expected


@pytest.mark.parametrize("scenario", ["age", "shared-key"])
def test_apply_and_status_pass_without_a_step_and_replace_nothing(load: Load, scenario: str) -> None:
    old = load(scenario)
    released = read_stored_data(old)
    old.play("apply")
    upgraded = read_stored_data(old)
    assert [name for name, content in released.items() if upgraded.get(name) != content] == []
    assert ", 0 not recoverable" in old.play("status").screen


@NEEDS_TOKEN
def test_a_token_key_is_rotated_and_recovered_after_the_upgrade(load: Load) -> None:
    old = load_with_inventory(load, "token")
    key_id = old.facts["old"]["mail"]
    old.play("provision")
    old.play("rotate")
    assert old.facts["new"]["mail"].startswith(old.attach_token().seen()["mail"]["Private"])
    assert outside.key_id(old.recover(key_id, "mail1", allow_file=True)) == key_id


def test_a_shared_key_is_rotated_only_on_request_and_recovered_after_the_upgrade(load: Load) -> None:
    old = load("shared-key")
    key_id = old.facts["key_id"]
    old.play("provision")
    assert "is also in use on mail2" in old.play("rotate", succeeds=False, keyops_rotate_key_ids=[key_id]).message

    for variables in old.facts["hosts"].values():
        variables["keyops_keys"][0]["split_shared"] = True
    old.play("rotate", keyops_rotate_key_ids=[key_id])
    assert outside.key_id(old.directory / "mail1/mail.key") != key_id
    assert outside.key_id(old.recover(key_id, "mail1")) == key_id


def test_a_rotation_after_the_upgrade_replaces_the_revoked_certificates(load: Load) -> None:
    old = load("imported-revocation")
    old.decline_checks()
    old.play("provision")
    old.play("rotate")
    old.play("audit")
    assert "OK" in old.verify_certificate("web1/stolen.pem")
    assert "OK" in old.verify_certificate("web1/superseded.pem")
