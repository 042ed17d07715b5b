# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""retire_host revokes only the certificates of keys that end with the host, and only after every check."""

from __future__ import annotations

import shutil
import ssl
from pathlib import Path

import pytest
from agents import post
from plays import host_side
from rotation import removal_site
from rotation.removal_site import Site

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    HostError,
    HostRefused,
    NotArchivedRefused,
    OptionError,
    VaultRolledBack,
    WrongVault,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    host_states,
    reported_revocations,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


@pytest.fixture
def site(tmp_path: Path) -> Site:
    return Site(tmp_path)


def _add_certified_key(site: Site, name: str, usage: str = "key_agreement") -> tuple[str, int]:
    """Return the key ID and the serial number."""
    item = site.declare(name, usage)
    key_id = site.generate()
    item["certificate"] = str(site.key_dir / f"{name}.pem")
    key_usage = "keyAgreement" if usage == "key_agreement" else "digitalSignature"
    serial = site.certify(item["key"], Path(item["certificate"]), key_usage)
    site.provision()
    return key_id, serial


def _read_state(site: Site) -> str:
    with site.open_vault() as vault:
        return standing.read_host(vault, "mail1").state


@pytest.mark.parametrize("is_gone", [False, True])
def test_the_certificates_of_the_hosts_own_keys_are_revoked(site, is_gone):
    _key_id, mail = _add_certified_key(site, "mail")
    _key_id, signing = _add_certified_key(site, "signing", "signature")
    result = site.retire(is_gone=is_gone)
    assert set(site.revoked) == {mail, signing}
    assert result["left"] == []
    assert _read_state(site) == host_states.RETIRED


@pytest.mark.parametrize("is_gone", [False, True])
@pytest.mark.parametrize("is_removed", [False, True])
def test_the_certificate_of_a_delivered_key_stays_valid(site, is_removed, is_gone):
    _key_id, own = _add_certified_key(site, "mail")
    _add_certified_key(site, "alice")
    exports, rows = site.export(site.keys[1])
    if is_removed:
        site.remove_delivered(exports, rows)
    result = site.retire(is_gone=is_gone)
    assert site.revoked == [own]
    assert "exported or delivered" in " ".join(result["lines"])


@pytest.mark.parametrize("is_gone", [False, True])
def test_the_certificate_of_an_imported_key_stays_valid(site, is_gone):
    _key_id, own = _add_certified_key(site, "mail")
    key = site.directory / "alice.key"
    certificate = site.directory / "alice.pem"
    host_side.openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", key)
    site.certify(str(key), certificate, "keyAgreement")
    bundle = site.key_dir / "alice.p12"
    password = removal_site.PASSWORD
    host_side.openssl(
        "pkcs12", "-export", "-inkey", key, "-in", certificate, "-passout", f"pass:{password}", "-out", bundle
    )
    listed = site.directory / "list.csv"
    listed.write_text(f"file,owner,password\nalice.p12,alice,{password}\n")
    imported = site.host.run("key_import", path=str(site.key_dir), list=str(listed), recovery_groups=site.firm.groups())
    assert imported["counts"]["new"] == 1
    result = site.retire(is_gone=is_gone)
    assert site.revoked == [own]
    assert "imported" in " ".join(result["lines"])
    assert bundle.exists()


@pytest.mark.parametrize("is_gone", [False, True])
def test_the_certificate_of_a_key_that_was_removed_earlier_stays_valid(site, is_gone):
    _add_certified_key(site, "moved")
    site.remove_alone()
    site.keys.clear()
    result = site.retire(is_gone=is_gone)
    assert site.revoked == []
    assert "removed from the host earlier" in " ".join(result["lines"])


@pytest.mark.parametrize("is_gone", [False, True])
def test_the_certificate_of_a_key_that_was_removed_earlier_is_revoked_on_request(site, is_gone):
    _key_id, serial = _add_certified_key(site, "removed")
    site.remove_alone()
    site.keys.clear()
    assert "-e keyops_revoke_removed=true" in " ".join(site.retire(is_gone=is_gone)["lines"])

    result = site.retire(is_gone=is_gone, revoke_removed=True)

    assert site.revoked == [serial]
    assert "Not revoked" not in " ".join(result["lines"])


@pytest.mark.parametrize("is_listed", [True, False])
@pytest.mark.parametrize("usage", ["key_agreement", "signature"])
def test_a_shared_certificate_is_revoked_with_the_last_host(site, usage, is_listed):
    _add_certified_key(site, "mail", usage)
    second = site.firm.scene.machine("mail2")
    second.hosts = site.host.hosts
    key = shutil.copy(site.keys[0]["key"], second.folder)
    certificate = shutil.copy(site.keys[0]["certificate"], second.folder)
    second.run("private_key", keys=[{"key": key, "usage": usage, "certificate": certificate}])
    if usage == "key_agreement":
        second.run("key_archive", keys=[{"key": key}], key_owner="owner", recovery_groups=site.firm.groups())
    if not is_listed:
        site.host.hosts = ["mail1"]
    result = site.retire()
    assert site.revoked == []
    reason = "other hosts have the key" if is_listed else "also on mail2, which the inventory lacks"
    assert reason in " ".join(result["lines"])
    last = second.run("host_retirement", host="mail2", reason="replaced", recovery_groups=site.firm.groups())
    assert last["to_revoke"] == [Path(certificate).read_text()]


@pytest.mark.parametrize("is_gone", [False, True])
@pytest.mark.parametrize("usage", ["key_agreement", "signature"])
def test_the_certificate_of_a_rotated_key_is_revoked(site, usage, is_gone):
    key_id, old = _add_certified_key(site, "mail", usage)
    site.rotate(key_id)
    site.provision()
    site.end_retention()
    assert not site.has(key_id)
    site.retire(is_gone=is_gone)
    assert old in site.revoked
    assert len(site.revoked) == 2


@pytest.mark.parametrize("stage", removal_site.STAGES)
def test_a_second_run_completes_an_interrupted_retirement(site, stage):
    _key_id, mail = _add_certified_key(site, "mail")
    _key_id, signing = _add_certified_key(site, "signing", "signature")
    site.retire(until=stage)
    result = site.retire()
    assert set(site.revoked) == {mail, signing}
    assert result["left"] == []
    assert "Not revoked" not in " ".join(result["lines"])
    assert not list(site.key_dir.glob("*.key"))
    assert not (site.host.folder / "state").exists()


@pytest.mark.parametrize("stage", ["remove", "finish"])
def test_a_second_run_accepts_that_a_waived_key_is_gone(site, stage):
    _add_certified_key(site, "mail")
    site.lose_quorum()
    site.keys[0]["destroy_unarchived"] = True
    site.retire(until=stage)
    site.retire()
    assert not (site.host.folder / "state").exists()


def test_a_certificate_that_its_ca_did_not_revoke_is_offered_again_after_the_removal(site):
    _key_id, serial = _add_certified_key(site, "mail")
    options = {"host": "mail1", "reason": "replaced", "recovery_groups": site.firm.groups()}
    site.host.run("host_retirement", found=site.search(), record=True, **options)
    site.remove_alone()
    result = site.host.run("host_retirement", found=site.search(), finish=True, **options)
    assert "give their serial numbers as keyops_revoked_by_hand" in result["left"][0]
    result = site.host.run("host_retirement", found=site.search(), revoked_by_hand=[f"{serial:x}"], **options)
    assert result["left"] == []


def test_nothing_is_revoked_or_recorded_if_one_key_must_stay(site):
    _add_certified_key(site, "signing", "signature")
    _add_certified_key(site, "mail")
    site.lose_quorum()
    before = site.read_files()
    with pytest.raises(NotArchivedRefused, match="The host keeps its keys"):
        site.retire()
    assert site.revoked == []
    assert _read_state(site) == ""
    assert site.read_files() == before


def test_a_key_that_cannot_be_read_stops_the_retirement_until_its_passphrase_is_given(site):
    item = site.declare(passphrase=removal_site.PASSWORD)
    site.provision()
    del item["passphrase"]
    with pytest.raises(NotArchivedRefused, match=r"Give its passphrase in keyops_keys.*may be the only copy"):
        site.retire()
    item["passphrase"] = removal_site.PASSWORD
    site.retire()
    assert not Path(item["key"]).exists()


def test_an_unrecoverable_key_that_left_earlier_stops_the_retirement_until_it_is_written_off(site):
    key_id, _serial = _add_certified_key(site, "mail")
    site.remove_alone()
    site.keys.clear()
    site.lose_quorum()
    with pytest.raises(NotArchivedRefused, match="run the playbook agents with keyops_write_off and keyops_reason"):
        site.retire()
    post.Post(site.firm).run(write_off=[key_id], reason="its agents are lost")
    site.retire()
    assert _read_state(site) == host_states.RETIRED


def test_a_host_that_does_not_answer_is_retired_as_gone(site):
    _key_id, serial = _add_certified_key(site, "mail")
    with pytest.raises(HostError, match="keyops_host_is_gone=true"):
        site.host.run("host_retirement", host="mail1", reason="replaced", found={"msg": "unreachable"})
    site.host.calls.clear()
    site.retire(is_gone=True)
    assert site.revoked == [serial]
    assert site.host.calls == []


def test_a_recorded_retirement_stops_provision_before_any_key_is_removed(site):
    key_id, _serial = _add_certified_key(site, "mail")
    site.retire(until="record")
    assert site.has(key_id)
    site.declare("new", "signature")
    with pytest.raises(HostRefused, match="is retired"):
        site.provision()
    assert not (site.key_dir / "new.key").exists()


@pytest.mark.parametrize("was_retired", [False, True])
def test_a_compromised_host_is_not_trusted(site, was_retired):
    key_id, _serial = _add_certified_key(site, "mail")
    site.compromise(host="mail1")
    if was_retired:
        site.retire(is_gone=True)
    with pytest.raises(OptionError, match=r"is compromised.*keyops_host_is_gone=true"):
        site.retire()
    assert site.has(key_id)
    site.retire(is_gone=True)
    assert _read_state(site) == host_states.RETIRED


def test_a_gone_host_is_not_retired_in_a_rolled_back_vault(site):
    _add_certified_key(site, "mail")
    site.roll_back()
    with pytest.raises(VaultRolledBack):
        site.retire(is_gone=True)
    assert site.revoked == []
    assert _read_state(site) == ""


def test_check_mode_changes_nothing(site):
    _add_certified_key(site, "mail")
    options = {"host": "mail1", "reason": "replaced", "recovery_groups": site.firm.groups(), "found": site.search()}
    files = site.read_files()
    vault = site.firm.path.read_bytes()
    result = site.host.run("host_retirement", check_mode=True, finish=True, **options)
    assert result["changed"]
    assert site.read_files() == files
    assert site.firm.path.read_bytes() == vault


def test_a_predecessor_on_a_token_is_removed(site):
    site.use_token()
    site.declare()
    key_id = site.generate()
    site.archive()
    site.rotate(key_id)
    site.retire()
    assert not site.has(key_id)


def _create_other_vault(site: Site) -> dict:
    options = {"backend": "sqlite", "path": str(site.directory / "other.db"), "create": True}
    open_vault(options).close()
    return options


def test_a_vault_that_the_receipts_do_not_name_fails_the_first_check(site):
    _add_certified_key(site, "mail")
    with pytest.raises(WrongVault):
        site.retire(vault=_create_other_vault(site))
    assert site.revoked == []


def test_a_vault_that_knows_no_key_of_the_host_is_named_in_both_reports(site):
    _add_certified_key(site, "mail")
    other = _create_other_vault(site)
    site.firm.controller.hosts = ["mail1"]
    compromised = site.compromise(host="mail1", vault=other)
    retired = site.retire(is_gone=True, vault=other)
    for result in (compromised, retired):
        assert "other.db) knows no key of mail1" in " ".join(result["lines"])
    assert "knows no key" not in " ".join(site.retire(is_gone=True)["lines"])


def test_another_programs_tls_key_is_removed_without_an_archive(site):
    certificate = site.directory / "www.pem"
    item = site.declare("www", "authentication", certificate=str(certificate))
    site.generate()
    Path(item["key"]).write_bytes(host_side.openssl("pkey", "-in", item["key"]))
    extensions = ["keyUsage=digitalSignature", "extendedKeyUsage=serverAuth", "basicConstraints=CA:FALSE"]
    arguments = [word for extension in extensions for word in ("-addext", extension)]
    host_side.openssl("req", "-x509", "-key", item["key"], "-subj", "/CN=www", *arguments, "-out", certificate)
    site.retire()
    assert not Path(item["key"]).exists()


def test_a_key_that_cannot_be_read_can_be_moved_away(site):
    item = site.declare(passphrase=removal_site.PASSWORD)
    site.provision()
    del item["passphrase"]
    with pytest.raises(NotArchivedRefused, match="or move the file away"):
        site.retire()
    moved = Path(item["key"]).rename(site.directory / "kept.key")
    site.retire()
    assert _read_state(site) == host_states.RETIRED
    assert moved.exists()


def test_a_certificate_that_its_issuer_has_revoked_is_not_listed_as_unrevoked(site):
    _add_certified_key(site, "moved")
    certificate = ssl.PEM_cert_to_DER_cert(Path(site.keys[0]["certificate"]).read_text())
    site.remove_alone()
    site.keys.clear()
    with open_vault({"backend": "sqlite", "path": str(site.firm.scene.vault_path)}, False, True) as vault:
        reported_revocations.record(vault, [canonical.hash_bytes(certificate)])

    assert "removed from the host earlier" not in " ".join(site.retire()["lines"])
