# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Incidents with a key that only a team's own play declares, and banned keys that the operator has deleted."""

from __future__ import annotations

from pathlib import Path

import pytest
from plays import host_side
from rotation.removal_site import Site

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import NotArchivedRefused
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    item_descriptions,
    observed_keys,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries.item_descriptions import (
    Description,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries.observed_keys import ObservedKey


@pytest.fixture(name="site")
def _site(tmp_path: Path) -> Site:
    site = Site(tmp_path)
    site.firm.controller.hosts = site.host.hosts
    return site


def add_certified_key(site: Site, usage: str = "signature", is_combined: bool = False) -> tuple[Path, str]:
    """Return the file and the ID of a provisioned key."""
    item = site.declare("app", usage)
    key_id = site.generate()
    key, certificate = Path(item["key"]), site.key_dir / "app.pem"
    site.certify(item["key"], certificate, "digitalSignature" if usage == "signature" else "keyAgreement")
    item["certificate"] = str(certificate)
    site.provision()
    if is_combined:
        key.write_text(key.read_text() + certificate.read_text())
        certificate.unlink()
    return key, key_id


def describe(site: Site, key: Path, **members: object) -> None:
    """Take all items out of the inventory, and describe one."""
    site.keys.clear()
    with site.open_vault() as vault:
        item_descriptions.record(vault, "mail1", [Description(str(key), **members)])


def report(site: Site, key_id: str, **options: object) -> dict:
    """Run the playbook's first step, which names the files to search, and then report that search."""
    files = site.compromise(key_ids=[key_id], fleet=["mail1"])["_files"].get("mail1", ())
    return site.compromise(key_ids=[key_id], fleet=["mail1"], found={"mail1": site.search(files)}, **options)


def list_actions(result: dict) -> list[str]:
    return [step["action"] for step in result["remedies"]]


@pytest.mark.parametrize("is_combined", [False, True])
def test_revocation_waits_for_the_play_that_uses_the_stolen_key(site, is_combined):
    key, key_id = add_certified_key(site, is_combined=is_combined)
    describe(site, key)

    result = report(site, key_id)
    assert result["to_revoke"] == [] and list_actions(result) == ["run_play"]
    (step,) = result["left"]
    assert "YOUR_PLAYBOOK" in step and "--limit mail1" in step
    assert len(report(site, key_id, revoke_first=True)["to_revoke"]) == 1


@pytest.mark.parametrize("services", [(), ("nginx",)])
def test_a_deleted_stolen_key_needs_its_play_only_for_its_services(site, services):
    key, key_id = add_certified_key(site, "key_agreement")
    describe(site, key, services=services)
    key.unlink()

    result = report(site, key_id)
    assert len(result["to_revoke"]) == 1
    assert ("run_play" in list_actions(result)) == bool(services)


def test_an_absent_item_releases_a_deleted_stolen_key_that_its_play_has_dropped(site):
    key, key_id = add_certified_key(site, "key_agreement")
    (item,) = site.keys
    describe(site, key, services=("nginx",))
    key.unlink()
    assert "state: absent" in " ".join(report(site, key_id)["left"])

    site.keys.append({**item, "state": "absent"})
    site.provision()
    site.keys.clear()
    assert "run_play" not in list_actions(report(site, key_id))


def encrypt(key: Path) -> None:
    key.write_bytes(host_side.openssl("pkey", "-in", key, "-aes256", "-passout", "pass:a test's passphrase"))


def record_sighting(site: Site, key: Path, key_id: str) -> None:
    """Have the vault show that a run last saw this key in a file."""
    with site.open_vault() as vault:
        observed_keys.update(vault, "mail1", lambda keys: keys.update({str(key): ObservedKey(certified_key=key_id)}))


@pytest.mark.parametrize(("is_certified", "was_seen"), [(True, False), (False, True), (False, False)])
def test_the_vault_or_a_certificate_identifies_an_encrypted_key_as_stolen_but_never_clears_it(
    site, is_certified, was_seen
):
    key, key_id = add_certified_key(site)
    certificate = site.key_dir / "app.pem"
    if not is_certified:
        site.certify(str(site.ca.key), certificate)
    certificate.write_text(certificate.read_text() + Path(site.ca.certificate).read_text())
    encrypt(key)
    describe(site, key, is_encrypted=True, files={"certificate": str(certificate)})
    record_sighting(site, key, key_id if was_seen else "0" * 64)

    result = report(site, key_id)
    assert (result["to_revoke"] == []) == (is_certified or was_seen)
    assert ("Not checked:" in result["lines"]) != (is_certified or was_seen)


@pytest.mark.parametrize("has_item", [True, False])
def test_an_unreadable_file_keeps_the_incident_open_and_delays_the_revocation_only_if_it_is_in_use(site, has_item):
    key, key_id = add_certified_key(site)
    encrypt(key)
    record_sighting(site, key, key_id)
    if not has_item:
        site.keys.clear()

    result = report(site, key_id)
    assert (result["to_revoke"] == []) == has_item
    assert any("cannot read" in step and str(key) in step for step in result["left"])


def test_revocation_does_not_wait_for_a_key_whose_item_was_deleted(site):
    key, key_id = add_certified_key(site)
    describe(site, key, is_in_inventory=True)

    result = report(site, key_id)
    assert len(result["to_revoke"]) == 1 and "run_play" not in list_actions(result)


def test_revocation_does_not_wait_for_an_old_key_that_the_play_removes(site):
    key, key_id = add_certified_key(site, "key_agreement")
    site.rotate(key_id)
    describe(site, key)

    result = report(site, key_id)
    assert len(result["to_revoke"]) == 1 and "run_play" in list_actions(result)


@pytest.mark.parametrize("is_described", [False, True])
def test_a_retirement_removes_a_combined_file_only_if_a_play_declares_it(site, is_described):
    key, _key_id = add_certified_key(site, is_combined=True)
    describe(site, key, files={"certificate": str(key)} if is_described else {})

    lines = site.retire()["lines"]
    assert key.exists() != is_described
    assert len(site.revoked) == 1 and f"  {key}" in lines
    assert lines[lines.index(f"  {key}") - 1] == ("Removed:" if is_described else "Other keys, which stay on the host:")


def test_a_description_does_not_get_another_key_removed(site):
    key, _key_id = add_certified_key(site, is_combined=True)
    host_side.openssl("req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=other", "-keyout", key, "-out", key)
    describe(site, key, files={"certificate": str(key)})

    site.retire()
    assert key.exists()


def test_a_refused_retirement_names_the_play_that_can_archive_the_key(site):
    key = Path(site.declare()["key"])
    site.provision()
    describe(site, key)
    site.replace_quorum()

    with pytest.raises(NotArchivedRefused) as refusal:
        site.retire()
    assert "--limit mail1" in str(refusal.value) and key.exists()


def test_a_deleted_banned_key_is_not_archived_and_gets_a_replacement(site):
    key = Path(site.declare()["key"])
    key_id = site.generate()
    site.provision()
    site.compromise(key_ids=[key_id])
    key.unlink()

    assert "its banned key is gone" in str(site.archive()["warnings"])
    site.provision()
    assert key.exists() and not site.has(key_id)
