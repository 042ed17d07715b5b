# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The status and the audit show what an incident lacks until it is done, from the notes that any release has left."""

from __future__ import annotations

import shutil
from pathlib import Path
from unittest import mock

import pytest
from plays import host_side
from rotation.removal_site import Site, advance_clock

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import AlgorithmUnavailable
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import signing_proof
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    bans,
    departures,
    host_states,
    observed_keys,
)


@pytest.fixture(name="site")
def _site(tmp_path: Path) -> Site:
    site = Site(tmp_path)
    site.firm.controller.hosts = site.host.hosts
    return site


def add_certified_key(site: Site, usage: str = "signature") -> tuple[str, str]:
    """Return the key ID and the serial number."""
    item = site.declare("mail", usage)
    key_id = site.generate()
    item["certificate"] = str(site.key_dir / "mail.pem")
    key_usage = "digitalSignature" if usage == "signature" else "keyAgreement"
    serial = site.certify(item["key"], Path(item["certificate"]), key_usage)
    site.provision()
    return key_id, f"{serial:x}"


def list_unfinished(site: Site) -> list[str]:
    """Return the status's steps for incidents with their commands, after comparing them with the audit."""
    rows = [row for row in site.firm.read_status()["status"]["next"] if row["text"].startswith("Unfinished")]
    options = {"gathered": {}, "weak_keys": "off", "recovery_groups": site.firm.groups()}
    audit = site.firm.controller.run("fleet_audit", **options)["audit"]
    findings = [row for row in audit["findings"] if row["id"] == "KL058"]
    assert [row["severity"] for row in findings] == ["high"] * len(rows)
    in_status = [row["fingerprint"] for row in site.firm.read_status()["findings"] if row["id"] == "KL058"]
    assert sorted(in_status) == sorted(row["fingerprint"] for row in findings)
    return [f"{row['text']} {row['command']}" for row in rows]


def test_certificate_of_a_stolen_key_is_shown_until_the_operator_records_its_revocation(site):
    key_id, serial = add_certified_key(site)
    assert list_unfinished(site) == []
    site.compromise(key_ids=[key_id])
    (step,) = list_unfinished(site)
    assert serial in step and f"compromise -e keyops_compromised_keys={key_id} " in step
    site.compromise(key_ids=[key_id], revoked_by_hand=[serial])
    assert list_unfinished(site) == []


def test_a_ban_alone_shows_the_certificate_until_it_expires(site, monkeypatch):
    key_id, _serial = add_certified_key(site)
    with site.open_vault() as vault:
        bans.add(vault, {key_id: ""}, "stolen")
    assert len(list_unfinished(site)) == 1
    advance_clock(monkeypatch, 21 * 86400)
    assert list_unfinished(site) == []


def test_an_unfinished_switch_is_shown_only_if_the_old_key_is_stolen(site):
    key_id, serial = add_certified_key(site)

    def record_switch(replaced_key):
        with site.open_vault() as vault:
            entry = observed_keys.ObservedKey(replaced_key=replaced_key)
            observed_keys.update(vault, site.host.name, lambda keys: keys.update({"/tls.key": entry}))

    record_switch(key_id)
    assert list_unfinished(site) == []
    site.compromise(key_ids=[key_id], revoked_by_hand=[serial])
    (step,) = list_unfinished(site)
    assert "may still use the stolen key" in step and f"compromise -e keyops_compromised_keys={key_id} " in step
    record_switch("")
    assert list_unfinished(site) == []


def test_self_signed_certificate_needs_no_revocation(site):
    item = site.declare("mail", "signature")
    key_id = site.generate()
    certificate = site.directory / "own.pem"
    host_side.openssl("req", "-x509", "-key", item["key"], "-subj", "/CN=own", "-out", certificate)
    assert site.compromise(certificate=str(certificate))["key_ids"] == [key_id]
    assert list_unfinished(site) == []


@pytest.mark.parametrize("is_deleted", [False, True])
def test_stolen_key_without_certificate_is_shown_while_a_host_uses_it(site, is_deleted):
    item = site.declare()
    key_id = site.generate()
    site.provision()
    site.compromise(key_ids=[key_id])
    (step,) = list_unfinished(site)
    assert f"mail1 still uses the stolen key {key_id[:16]}" in step
    if is_deleted:
        Path(item["key"]).unlink()
        site.remove_alone()
    else:
        site.rotate(key_id)
    assert list_unfinished(site) == []


def test_stolen_key_of_an_agent_is_shown_until_the_agent_is_reported_lost(site):
    site.declare()
    site.provision()
    anna = next(row for row in site.firm.read_status()["status"]["agents"] if row["name"] == "anna")
    with site.open_vault() as vault:
        bans.add(vault, {anna["agent_id"]: ""}, "stolen")
    (step,) = list_unfinished(site)
    assert "recovery agent anna" in step
    site.firm.lost = {"anna"}
    assert list_unfinished(site) == []


def test_compromised_host_is_shown_until_it_is_rebuilt(site):
    site.declare()
    site.provision()
    site.compromise(host="mail1")
    (step,) = list_unfinished(site)
    assert "keyops_compromised_host=mail1" in step
    site.compromise(host="mail1", rebuilt=True)
    assert list_unfinished(site) == []


def test_stored_name_is_not_offered_for_evaluation(site):
    site.declare()
    site.provision()
    with site.open_vault() as vault:
        host_states.add(vault, "{{ 1 + 1 }}", host_states.COMPROMISED, "forged")
    (step,) = list_unfinished(site)
    assert "keyops_compromised_host=HOST " in step


@pytest.mark.parametrize("is_listed", [True, False])
def test_certificate_of_a_retired_host_is_shown_until_its_revocation_is_recorded(site, is_listed):
    _key_id, serial = add_certified_key(site)
    site.retire(until="begin")
    site.firm.controller.hosts = ["mail1"] if is_listed else ["mail2"]
    (step,) = list_unfinished(site)
    assert serial in step and "retire_host -e keyops_host=mail1 " in step
    assert ("keyops_host_is_gone=true" in step) != is_listed
    site.retire(until="begin", revoked_by_hand=[serial])
    assert list_unfinished(site) == []


def test_retired_hosts_certificate_is_shown_by_a_controller_that_cannot_verify_its_key(site):
    _key_id, serial = add_certified_key(site)
    site.retire(until="begin")
    with mock.patch.object(signing_proof, "verify", side_effect=AlgorithmUnavailable("an old library")):
        (step,) = list_unfinished(site)
    assert serial in step


def test_interrupted_retirement_is_shown_until_it_is_repeated(site):
    add_certified_key(site, "key_agreement")
    site.retire(until="record")
    (step,) = list_unfinished(site)
    assert "the retirement of mail1" in step
    site.retire()
    assert list_unfinished(site) == []


@pytest.mark.parametrize("fate", ["exported", "removed", "shared"])
def test_certificate_that_a_retirement_spares_is_not_shown(site, fate):
    add_certified_key(site, "key_agreement")
    (item,) = site.keys
    if fate == "exported":
        site.export(item)
    elif fate == "removed":
        site.remove_alone()
        site.keys.clear()
    else:
        second = site.firm.scene.machine("mail2")
        copies = {name: shutil.copy(item[name], second.folder) for name in ("key", "certificate")}
        second.run("private_key", keys=[{**copies, "usage": "key_agreement"}])
    site.retire()
    assert site.revoked == []
    assert list_unfinished(site) == []


def test_departure_is_shown_while_certificates_remain(site):
    site.declare()
    site.provision()
    with site.open_vault() as vault:
        departures.set_unfinished(vault, "alice", True)
    (step,) = list_unfinished(site)
    assert '{"keyops_departed_owner": "alice"}' in step
