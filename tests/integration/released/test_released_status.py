# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code reports and resolves the problems that a release noted (tests/released/write_status.py)."""

from __future__ import annotations

import json
from pathlib import Path

from faults import outside

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import observed_keys

from .recordings import SINCE_1_2, SINCE_1_3, Load


@SINCE_1_2
def test_a_certificate_from_a_banned_ca_is_replaced(load: Load) -> None:
    old = load("banned-ca")
    old.decline_checks()
    assert old.read_certificate_state("web1") == "revoked"
    old.play("rotate")
    assert old.read_certificate_state("web1") == "valid"


@SINCE_1_2
def test_a_certificate_that_was_reported_as_revoked_is_replaced(load: Load) -> None:
    old = load("reported-revocation")
    old.decline_checks()
    assert old.read_certificate_state("web1") == "revoked"
    old.play("rotate")
    assert "OK" in old.verify_certificate("web1/www.pem")


@SINCE_1_2
def test_a_rollback_is_reported_until_the_rotation_succeeds(load: Load) -> None:
    old = load("rollback")
    assert old.read_certificate_state("web1") == "rolled_back"
    (old.directory / "web1/works").touch()
    old.play("rotate")
    assert old.read_certificate_state("web1") == "valid"


@SINCE_1_2
def test_a_key_without_a_certificate_is_known_to_be_present(load: Load) -> None:
    with load("uncertified").open_vault() as vault:
        (key,) = observed_keys.read_all(vault, ["web1"])["web1"].values()
    assert key.certificate is None
    assert key.seen


@SINCE_1_2
def test_a_reassigned_key_is_not_exempt_like_a_departed_owners(load: Load) -> None:
    assert load("reassigned").read_certificate_state("desk1") == "revoked"


@SINCE_1_2
def test_a_request_against_the_policy_keeps_its_letters_and_is_carried_out(load: Load) -> None:
    old = load("against-policy")
    host = old.scene.machine("rescue")
    letters = {path: path.read_text() for path in old.directory.rglob("*.letter.txt")}
    rows = host.run("recovery_agents", recovery_groups=old.scene.groups())["results"]
    approvals = [Path(row["files"][0]) for row in rows if row["step"] == "approve"]
    assert len(approvals) == len(old.scene.agents)
    for path in approvals:
        assert path.read_text() == letters[path]
        assert "This request is against the policy" in letters[path]

    old.approve(old.facts["request_id"], "mail1")
    old.scene.recover(host, old.facts["request_id"], old.facts["key_id"], "mail.key")
    assert outside.key_id(host.folder / "mail.key") == old.facts["key_id"]


@SINCE_1_2
def test_a_recorded_web_server_is_listed_once_the_inventory_lacks_it(load: Load) -> None:
    old = load("rollback")
    old.facts["hosts"]["web9"] = old.facts["hosts"].pop("web1")
    path = old.directory / "status.json"
    old.play("status", keyops_status_file=str(path))
    (row,) = json.loads(path.read_text())["unlisted_hosts"]
    assert (row["host"], row["archived_key_count"]) == ("web1", 0)


@SINCE_1_3
def test_the_keys_of_missing_certificates_are_remembered(load: Load) -> None:
    old = load("missed-keys")
    with old.open_vault() as vault:
        keys = observed_keys.read_all(vault, ["web1"])["web1"]
    assert not observed_keys.list_certified(keys)
    assert observed_keys.list_last_certified(keys) == old.facts["certified"]
    swapped = old.directory / "web1/swapped.key"
    assert keys[str(swapped)].seen_key == outside.key_id(swapped)
