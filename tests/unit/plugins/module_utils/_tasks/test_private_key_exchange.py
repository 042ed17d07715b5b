# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""How the host side of private_key follows the controller's request, and what it replies."""

from __future__ import annotations

import base64
import hashlib
import os
from dataclasses import replace
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from key_files import old_archive

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import receipt_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError, KeyExists, MissingLibrary
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.location import TOKEN
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import KeyFacts, Receipt
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import shares_split
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.generation.store import (
    ExistingKey,
    GeneratingStore,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import private_key

ON_TOKEN = "pkcs11:token=hsm;serial=1;object=a"
NAMESAKE = "pkcs11:token=hsm;serial=2;object=a"
SECOND = "pkcs11:token=hsm;serial=1;object=b"
MISSING_ID = "1" * 64


class MemoryToken(GeneratingStore):
    """A token that keeps the public facts of its keys in memory, and signs nothing."""

    def __init__(self):
        self.keys = {}
        self.namesakes = []
        self.further_locations = []
        self.generated = []
        self.is_read_only = None

    def expand_specs(self, specs, expected):
        return [[spec, *(replace(spec, key=key) for key in self.further_locations)] for spec in specs]

    def find_existing_keys(self, specs):
        return [self.keys.get(spec.key) for spec in specs]

    def list_namesakes(self, spec):
        return self.namesakes

    def apply_decisions(self, decisions):
        for decision in decisions:
            spec = decision.spec
            if decision.action in ("remove", "replace"):
                assert decision.required_permit.key_id == self.keys.pop(spec.key).facts.key_id
            if decision.action in ("create", "replace"):
                key = generate_public_key()
                facts = KeyFacts(key.key_id, "ec-p256", key.public_key, spec.usage, "pkcs8")
                self.keys[spec.key] = ExistingKey(facts, spec.usage)
                self.generated.append(spec)
        return [(decision, self.keys.get(decision.spec.key)) for decision in decisions]

    def build_signing_proof(self, spec, existing):
        return None


@pytest.fixture(name="token")
def _token(monkeypatch):
    token = MemoryToken()
    open_real_store = private_key.open_store

    def open_store(kind, context):
        if kind is not TOKEN:
            return open_real_store(kind, context)
        token.is_read_only = context.read_only
        return token

    monkeypatch.setattr(private_key, "open_store", open_store)
    return token


def generate_public_key():
    public_key = ec.generate_private_key(ec.SECP256R1()).public_key()
    der = public_key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    return old_archive.Key(b"", der)


def certify(row):
    """Return a certificate in PEM for the key of a result row."""
    der = base64.b64decode("".join(row["public_key"].splitlines()[1:-1]))
    return old_archive.certify(old_archive.Key(b"", der), old_archive.SIGNS)


def list_actions(result):
    return [row["action"] for row in result.results]


def write_receipt(host, key_id, place, usage="key_agreement"):
    receipt_files.write_receipts(str(host.state), [Receipt(key_id, usage, "2" * 64, 1, "3" * 64, place)])


def read_places(host):
    receipts, _problems = receipt_files.read_all(str(host.state))
    return {receipt.key_id: receipt.place for receipt in receipts}


@pytest.mark.parametrize(
    ("call", "is_read_only"),
    [({}, False), ({"check": True}, True), ({"step": "prove", "relay": {"prove": []}}, True)],
)
def test_a_store_is_read_only_in_check_mode_and_for_proofs(host, token, call, is_read_only):
    host.run(host.key(key=ON_TOKEN), **call)

    assert token.is_read_only is is_read_only
    assert bool(token.keys) is not is_read_only


def test_only_new_signing_keys_come_with_a_proof(host):
    items = [host.key(), host.key("b.key", usage="key_agreement"), host.key("c.key", state="absent")]

    first = host.run(*items)

    assert list(first.relay) == ["proofs"]
    assert list(first.relay["proofs"]) == [first.results[0]["key_id"]]
    assert host.run(*items).relay is None


def test_only_the_requested_keys_that_can_sign_are_proven(host, token):
    items = [host.key(), host.key("b.key"), host.key(key=ON_TOKEN)]
    requested, _other, unable = (row["key_id"] for row in host.run(*items).results)

    result = host.run(*items, host.key("missing.key"), step="prove", relay={"prove": [requested, unable]})

    assert (result.changed, result.results) == (False, [])
    assert list(result.relay["proofs"]) == list(result.relay["public_keys"]) == [requested]
    assert hashlib.sha256(base64.b64decode(result.relay["public_keys"][requested])).hexdigest() == requested


def test_an_announced_change_is_predicted_and_not_applied(host):
    host.run(host.key())
    before = host.snapshot()

    result = host.run(host.key(), host.key("b.key"), relay={"announce": True})

    assert (result.changed, result.relay, list_actions(result)) == (False, {"announced": True}, ["kept", "created"])
    assert host.snapshot() == before


def test_nothing_is_announced_without_a_change_or_in_check_mode(host):
    host.run(host.key())

    assert host.run(host.key(), relay={"announce": True}).relay is None
    predicted = host.run(host.key("b.key"), check=True, relay={"announce": True})
    assert (predicted.changed, predicted.relay) == (True, None)


@pytest.mark.parametrize(("relay", "action"), [({}, "kept"), ({"announce": True}, "removed")])
def test_a_request_for_confirmation_changes_nothing(host, relay, action):
    host.run(host.key(usage="key_agreement"))
    before = host.snapshot()

    result = host.run(host.key(usage="key_agreement", state="absent"), relay=relay)

    assert (result.changed, list(result.relay), list_actions(result)) == (False, ["unconfirmed"], [action])
    assert host.snapshot() == before


def test_a_question_about_namesakes_changes_nothing(host, token):
    token.namesakes = [NAMESAKE]

    result = host.run(host.key(key=ON_TOKEN), relay={"find_namesakes": True})

    assert (result.changed, result.relay, token.keys) == (False, {"namesakes": [NAMESAKE]}, {})


@pytest.mark.parametrize(("namesakes", "action"), [([], "lost"), ([NAMESAKE], "created")])
def test_the_receipt_of_another_attached_token_makes_no_key_lost(host, token, namesakes, action):
    token.namesakes = namesakes
    write_receipt(host, MISSING_ID, NAMESAKE)

    assert list_actions(host.run(host.key(key=ON_TOKEN))) == [action]


def test_a_store_learns_how_its_new_keys_are_archived(host, token):
    presealing = {"groups": []}

    host.run(host.key(key=ON_TOKEN), host.key(key=SECOND), relay={"to_archive": {SECOND: []}, "presealing": presealing})

    assert [spec.is_archived_next for spec in token.generated] == [False, True]
    assert [spec.presealing for spec in token.generated] == [presealing, presealing]


def test_further_keys_of_an_item_are_reported_after_all_items(host, token):
    token.further_locations = [SECOND]

    result = host.run(host.key(key=ON_TOKEN), host.key())

    assert [row["key"] for row in result.results] == [ON_TOKEN, host.key()["key"], SECOND]


def test_only_a_new_key_to_split_needs_the_library_for_secret_sharing(host, monkeypatch):
    monkeypatch.setattr(shares_split, "Shamir", None)
    relay = {"to_split": [host.key()["key"]]}

    with pytest.raises(MissingLibrary):
        host.run(host.key(), relay=relay)
    assert host.snapshot() == {}
    assert list_actions(host.run(host.key())) == ["created"]
    assert list_actions(host.run(host.key(), relay=relay)) == ["kept"]


def test_a_kept_key_is_reported_beside_a_new_one(host, reported):
    host.run(host.key())

    host.run(host.key("b.key"), host.key(algorithm="ec-p384", regenerate="never"))

    assert {message.id for message in reported} == {"kept-differing-key"}


def test_a_missing_key_with_a_receipt_is_lost_and_keeps_the_receipt(host):
    path = host.key()["key"]
    write_receipt(host, MISSING_ID, path)

    result = host.run(host.key())

    assert (list_actions(result), result.relay) == (["lost"], {"receipted": {path: MISSING_ID}})
    assert read_places(host) == {MISSING_ID: path}


def test_a_lost_key_that_is_declared_absent_is_no_longer_expected(host):
    write_receipt(host, MISSING_ID, host.key()["key"])

    host.run(host.key(state="absent"))

    assert read_places(host) == {MISSING_ID: ""}


@pytest.mark.parametrize(("place", "remaining"), [("{key}", ""), (None, ""), ("/copy.key", "/copy.key")])
def test_a_removal_releases_only_the_receipt_of_that_location(host, place, remaining):
    item = host.key(usage="key_agreement", destroy_unarchived=True)
    key_id = host.run(item).results[0]["key_id"]
    write_receipt(host, key_id, place and place.format(**item))
    write_receipt(host, MISSING_ID, None)

    assert list_actions(host.run({**item, "state": "absent"})) == ["removed"]
    assert read_places(host) == {key_id: remaining, MISSING_ID: None}


@pytest.fixture(name="ca")
def _ca(host):
    """The item of a CA's existing key, whose certificate file also has the issuer's certificate."""
    item = host.key(usage="certificate_signing", certificate_authority=True, certificate=str(host.keys / "ca.crt"))
    (row,) = host.run(item).results
    Path(item["certificate"]).write_bytes(certify(row) + old_archive.certify(generate_public_key()))
    return item


def test_its_certificate_shows_that_a_ca_key_is_lost(host, ca):
    kept = host.run(ca)
    os.remove(ca["key"])

    lost = host.run(ca)

    assert kept.relay is None
    assert (list_actions(lost), lost.relay) == (["lost"], {"receipted": {ca["key"]: kept.results[0]["key_id"]}})


@pytest.mark.parametrize(
    ("options", "action"),
    [
        ({"certificate_authority": False}, "created"),
        ({"certificate": None}, "created"),
        ({"state": "absent"}, "absent"),
    ],
)
def test_a_certificate_is_evidence_only_for_a_present_ca_that_names_it(host, ca, options, action):
    os.remove(ca["key"])

    result = host.run({**ca, **options}, check=True)

    assert (list_actions(result), result.relay) == ([action], None)


def test_a_file_without_a_certificate_is_no_evidence_of_a_ca_key(host, ca):
    os.remove(ca["key"])
    Path(ca["certificate"]).write_text("no certificate")

    assert list_actions(host.run(ca)) == ["created"]


def test_the_certificates_of_kept_keys_are_sent_to_a_controller_with_a_vault(host):
    kept = host.key(certificate=str(host.keys / "a.crt"))
    replaced = host.key("b.key", certificate=str(host.keys / "b.crt"))
    uncertified = host.key("c.key")
    rows = host.run(kept, replaced, uncertified).results
    Path(kept["certificate"]).write_bytes(certify(rows[0]))
    Path(replaced["certificate"]).write_bytes(certify(rows[1]))
    certificate = x509.load_pem_x509_certificate(Path(kept["certificate"]).read_bytes())
    encoded = base64.b64encode(certificate.public_bytes(serialization.Encoding.DER)).decode()

    result = host.run(kept, {**replaced, "regenerate": "always"}, uncertified, check=True, relay={"belongs": []})

    assert result.relay == {"certificates": [encoded]}
    assert host.run(kept).relay is None
    assert host.run(uncertified, relay={"belongs": []}).relay is None


def test_a_key_that_other_hosts_may_share_is_not_removed(host, token):
    items = [host.key(key=ON_TOKEN), host.key(key=SECOND), host.key()]
    unshared = host.run(*items).results[0]["key_id"]
    removals = [{**item, "state": "absent"} for item in items]

    result = host.run(*removals, step="confirmed", relay={"unshared": [unshared]})

    assert list_actions(result) == ["removed", "kept", "removed"]
    assert list(token.keys) == [SECOND]


def test_a_key_that_the_controller_has_not_seen_is_not_replaced(host, token):
    call = {"step": "confirmed", "relay": {"unshared": []}}
    assert list_actions(host.run(host.key(key=ON_TOKEN), **call)) == ["created"]

    with pytest.raises(KeyExists, match="another run has changed this key"):
        host.run(host.key(key=ON_TOKEN, regenerate="always"), **call)
    assert len(token.generated) == 1


def test_a_key_file_is_not_removed_through_a_symbolic_link(host):
    host.run(host.key())
    (host.keys / "link.key").symlink_to("a.key")

    with pytest.raises(FileError, match="symbolic link"):
        host.run(host.key("link.key", state="absent"), check=True)


def test_another_programs_key_is_refused_as_it_is_if_the_task_does_not_archive_it(host):
    key = ec.generate_private_key(ec.SECP256R1())
    content = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    (host.keys / "a.key").touch(mode=0o600)
    (host.keys / "a.key").write_bytes(content)

    with pytest.raises(KeyExists, match="its usage is unknown") as raised:
        host.run(host.key(usage="key_agreement"), relay={"archived_files": {str(host.keys / "b.key"): True}})

    assert "cannot be archived" not in str(raised.value)
