# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The vault remembers which keys were refused because they sign, and shows an alarm for an archived key to everyone."""

from __future__ import annotations

import pytest
from agents import lost_quorum
from agents.lost_quorum import Firm, Officer, join_lines
from cryptography.hazmat.primitives import serialization
from key_files import old_archive
from key_files.old_archive import DUAL_USE, ENCRYPTS, SIGNS, certify

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import PossessionNotProven
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, spoken_code
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import signing_proof
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    alarms,
    freeze_standing,
    records,
    signing_register,
)
from keyops_agent import answering


@pytest.fixture(scope="module")
def people(tmp_path_factory):
    return lost_quorum.enrol(tmp_path_factory.mktemp("people"))


@pytest.fixture
def clock(people, monkeypatch):
    return lost_quorum.Clock(monkeypatch)


@pytest.fixture
def firm(people, clock, tmp_path):
    """The key of mail1 is archived to 2 of anna, ben and carl."""
    made = Firm(tmp_path, people)
    made.archive("mail1")
    return made


@pytest.fixture
def officer(firm):
    return Officer(firm)


@pytest.fixture
def key():
    return old_archive.generate_key()


def archive(firm, key, bits, host="desk", usage="key_transport", **options):
    """Archive a key file with a certificate that has these key usages, or without one."""
    machine = firm.scene.machine(host)
    path = machine.folder / "alice.key"
    path.touch(0o600)
    path.write_bytes(key.pem)
    item = {"usage": usage} if usage else {}
    if bits:
        certificate = machine.folder / "alice.pem"
        certificate.write_bytes(certify(key, bits))
        item["certificate"] = str(certificate)
    options = {"key_owner": "alice", "recovery_groups": firm.groups(), **options}
    return machine.run("key_archive", keys=[{"key": str(path), **item}], **options)


def import_file(firm, name, key, certificate, **options):
    host = firm.scene.machine("desk")
    old = old_archive.Archive(host.folder / name)
    old.add("alice.pfx", key, certificate, owner="alice")
    files = {"path": str(old.directory), "list": str(old.write_list())}
    return host.run("key_import", recovery_groups=firm.groups(), **files, **options)


def is_registered(firm, key):
    with firm.open() as vault:
        return bool(signing_register.find_registered(vault, [key.key_id]))


def is_archived(firm, key):
    with firm.open() as vault:
        return bool(records.read_valid(vault, [key.key_id])[key.key_id])


def tamper_with_proofs(firm, monkeypatch, change):
    """Let the host ``desk`` change its proofs."""
    machine = firm.scene.machine("desk")

    def reply(step, results, relay):
        if step == "prove":
            return results, {"proofs": change(relay["proofs"])}
        return results, relay

    machine.on_reply = reply
    monkeypatch.setattr(firm.scene, "machine", lambda _name: machine)


@pytest.mark.parametrize("bits", [SIGNS, DUAL_USE, ("content_commitment",), ("key_cert_sign",)], ids="+".join)
def test_a_second_import_does_not_archive_a_key_that_the_first_refused(firm, key, bits):
    import_file(firm, "2019", key, certify(key, bits))
    assert is_registered(firm, key)
    import_file(firm, "2021", key, certify(key, ENCRYPTS))
    assert not is_archived(firm, key)


@pytest.mark.parametrize("on_refusal", ["fail", "skip"])
@pytest.mark.parametrize(("bits", "usage"), [(SIGNS, None), (DUAL_USE, "key_transport")])
def test_a_refusal_on_one_host_is_remembered_on_another(firm, key, bits, usage, on_refusal):
    refused = archive(firm, key, bits, usage=usage, on_refusal=on_refusal)
    assert bool(refused.get("failed")) == (on_refusal == "fail")
    (row,) = archive(firm, key, ENCRYPTS, host="laptop")["results"]
    assert row["refusal"]["class"] == "SigningRegisterRefused"
    assert not is_archived(firm, key)


def test_a_declared_signing_usage_is_remembered(firm, key):
    assert archive(firm, key, None, usage="signature")["failed"]
    assert is_registered(firm, key)


def test_a_key_is_registered_once_with_a_valid_proof(firm, key):
    archive(firm, key, SIGNS)
    archive(firm, key, SIGNS)
    assert len(firm.list_events("register")) == 1
    with firm.open() as vault:
        assert set(signing_register.find_proven(vault, [key.key_id])) == {key.key_id}


@pytest.mark.parametrize(("bits", "usage"), [(None, None), (None, "key_transport"), (ENCRYPTS, None)])
def test_a_refusal_for_missing_evidence_is_not_remembered(firm, key, bits, usage):
    assert archive(firm, key, bits, usage=usage)["failed"]
    assert archive(firm, key, ENCRYPTS)["changed"]


def test_a_declared_usage_that_the_key_contradicts_is_not_remembered(firm):
    host = firm.scene.machine("mail2")
    firm.scene.generate(host)
    assert firm.scene.archive(host, item={"usage": "signature"}, recovery_groups=firm.groups())["failed"]
    assert firm.scene.archive(host, recovery_groups=firm.groups())["changed"]


def test_a_declared_usage_that_the_certificate_contradicts_is_not_remembered(firm, key):
    """One mistyped usage must not bar a decryption key from the archive for ever."""
    assert archive(firm, key, ENCRYPTS, usage="signature")["failed"]
    assert not is_registered(firm, key)


def test_a_signing_certificate_without_its_key_is_not_remembered(firm, key):
    import_file(firm, "2019", None, certify(key, SIGNS))
    import_file(firm, "2021", key, certify(key, ENCRYPTS))
    assert is_archived(firm, key)


def test_the_signing_certificate_of_another_key_registers_neither(firm, key):
    other = old_archive.generate_key()
    host = firm.scene.machine("desk")
    (host.folder / "other.pem").write_bytes(certify(other, SIGNS))
    (host.folder / "alice.key").touch(0o600)
    (host.folder / "alice.key").write_bytes(key.pem)
    item = {"certificate": str(host.folder / "other.pem")}
    assert firm.scene.archive(host, "alice.key", item=item, recovery_groups=firm.groups())["failed"]
    assert not is_registered(firm, key)
    assert not is_registered(firm, other)


def test_check_mode_remembers_nothing(firm, key):
    before = firm.read_all()
    archive(firm, key, SIGNS, check_mode=True)
    import_file(firm, "2019", key, certify(key, SIGNS), check_mode=True)
    assert not is_registered(firm, key)
    assert firm.read_all() == before


def test_a_false_proof_registers_nothing(firm, key, monkeypatch):
    stranger = serialization.load_pem_private_key(old_archive.generate_key().pem, None)
    false_proof = canonical.encode_base64(signing_proof.prove(stranger, key.key_id))
    tamper_with_proofs(firm, monkeypatch, lambda proofs: dict.fromkeys(proofs, false_proof))
    with pytest.raises(PossessionNotProven):
        archive(firm, key, SIGNS)
    assert not is_registered(firm, key)


def test_a_missing_proof_gives_a_warning(firm, key, monkeypatch):
    tamper_with_proofs(firm, monkeypatch, lambda _proofs: {})
    result = archive(firm, key, SIGNS)
    assert result["failed"]
    assert "does not remember that this key signs" in join_lines(result["warnings"])
    assert not is_registered(firm, key)


@pytest.mark.parametrize("way", ["archive", "import"])
def test_an_archived_key_raises_the_alarm_and_is_neither_registered_nor_frozen(firm, key, way):
    archive(firm, key, ENCRYPTS)
    if way == "archive":
        archive(firm, key, SIGNS, host="laptop")
    else:
        import_file(firm, "2019", key, certify(key, SIGNS))
    assert "alarm" in [event["outcome"] for event in firm.list_events("archive")]
    assert not is_registered(firm, key)
    with firm.open() as vault:
        assert freeze_standing.find_frozen(vault, [key.key_id]) == {}
    row = firm.read_status()["keys"][key.key_id]
    assert row["alarm"]
    assert row["recoverable"]


def test_check_mode_notes_no_alarm(firm, key):
    archive(firm, key, ENCRYPTS)
    archive(firm, key, SIGNS, host="laptop", check_mode=True)
    assert firm.read_status()["status"]["alarms"] == []


@pytest.fixture(params=["noted", "only in the log"])
def alarmed(request, firm, key):
    """The ID of an archived key with an alarm. Release 1.0.0 wrote the event and no note."""
    archive(firm, key, ENCRYPTS)
    with pytest.MonkeyPatch.context() as patch:
        if request.param == "only in the log":
            patch.setattr(alarms, "add", lambda _vault, _reasons: False)
        archive(firm, key, SIGNS, host="laptop")
    return key.key_id


def request_recovery(firm, key_id, **options):
    host = firm.scene.machine("new")
    options = {"key_owner": "alice", "reason": "a test", **firm.scene.requester(host), **options}
    return host.run("recovery_request", keys=[{"key_id": key_id}], **options)


def test_the_alarm_is_in_the_summary_the_lookup_and_the_file_of_the_status(firm, alarmed):
    summary = firm.read_status()
    assert "ALARMS evidence of signing for" in join_lines(summary["lines"])
    assert "laptop" in summary["keys"][alarmed]["alarm"]
    assert summary["keys"][firm.key_ids["mail1"]]["alarm"] is None
    assert "ALARM evidence of signing: laptop" in join_lines(firm.read_status(find="alice")["lines"])


def test_the_alarm_is_in_the_request(firm, alarmed):
    assert "ALARM" in join_lines(request_recovery(firm, alarmed)["warnings"])


def test_the_alarm_is_in_the_letter(firm, officer, alarmed):
    officer.codes["the requester"] = spoken_code.format_code(request_recovery(firm, alarmed)["request_id"])
    shown = officer.reply(officer.find_letter("anna", "approve"))
    assert alarmed[:16] in shown.partition("ALARM")[2].partition("Code from")[0]


def test_the_alarm_is_in_the_letter_of_the_request(firm, alarmed):
    request_recovery(firm, alarmed, letters=True)
    (file,) = (firm.path.parent / "letters/outbox").glob("anna-approve-*")
    letter = answering.read_letter([str(file)])
    assert alarmed in alarms.read(letter.vault, [alarmed])


def test_destroying_the_archive_ends_the_alarm_as_the_status_advises(firm, alarmed):
    assert "destroy its archive" in join_lines(firm.read_status()["lines"])
    decision_id = firm.ask_decision("destroy", alarmed)
    for name in ("anna", "ben"):
        firm.people[name].decide(firm.path, decision_id)
    firm.controller.run("key_destruction", decision_id=decision_id)
    assert firm.read_status()["status"]["alarms"] == []
