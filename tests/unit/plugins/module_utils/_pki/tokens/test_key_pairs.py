# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a key on a token may be, by its usage, and what is believed of what the token then tells."""

from __future__ import annotations

import hashlib

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import TokenMisbehaved
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.option_specs import USAGES
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import key_pairs, leftovers, templates
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens.objects import TokenObject

ALLOWED = {
    "signature": ({"SIGN"}, {"VERIFY"}),
    "certificate_signing": ({"SIGN"}, {"VERIFY"}),
    "authentication": ({"SIGN"}, {"VERIFY"}),
    "key_transport": ({"DECRYPT"}, {"ENCRYPT"}),
    "key_agreement": ({"DERIVE"}, set()),
}
PRIVATE_USES = {"DECRYPT", "SIGN", "SIGN_RECOVER", "UNWRAP", "DERIVE"}
PUBLIC_USES = {"ENCRYPT", "VERIFY", "VERIFY_RECOVER", "WRAP"}


def template(made):
    return {name.name: value for name, value in made.items()}


def describe(usage, **changed):
    """What an honest token tells of a private key."""
    attributes = {name.lower(): name in ALLOWED[usage][0] for name in PRIVATE_USES}
    attributes.update(sensitive=True, extractable=False, modifiable=False, private=True)
    return {name: value for name, value in {**attributes, **changed}.items() if value is not None}


def half(kind="private_key", object_id="", label="mail", public_key=None, **attributes):
    return TokenObject(kind, label, object_id, "EC", attributes, public_key, None)


@pytest.mark.parametrize("usage", USAGES)
def test_every_use_is_stated_and_one_is_allowed(usage):
    private, public = (
        template(templates.build_private_template(usage, False)),
        template(templates.build_public_template(usage)),
    )
    assert {name for name in PRIVATE_USES if private[name]} == ALLOWED[usage][0]
    assert {name for name in PUBLIC_USES if public[name]} == ALLOWED[usage][1]
    assert (private["SENSITIVE"], private["PRIVATE"], private["EXTRACTABLE"]) == (True, True, False)
    assert (private["MODIFIABLE"], public["MODIFIABLE"]) == (False, False)


@pytest.mark.parametrize("usage", USAGES)
def test_what_an_honest_token_tells_is_believed(usage):
    templates.check(half(**describe(usage)), usage)
    templates.check(half(**describe(usage, sign_recover=None, unwrap=None, derive=None, decrypt=None)), usage)


def test_signing_with_the_message_in_the_signature_is_signing():
    """OpenSC says SIGN_RECOVER of every key that signs."""
    templates.check(half(**describe("signature", sign_recover=True)), "signature")


@pytest.mark.parametrize(
    ("usage", "name"),
    [
        (usage, name)
        for usage in USAGES
        for name in [*sorted(name.lower() for name in PRIVATE_USES), "modifiable"]
        if name != "sign_recover" or usage in ("key_transport", "key_agreement")
    ],
)
def test_a_use_that_is_otherwise_is_a_fault(usage, name):
    attributes = describe(usage)
    with pytest.raises(TokenMisbehaved, match=name.upper()):
        templates.check(half(**{**attributes, name: not attributes[name]}), usage)


@pytest.mark.parametrize("name", ["sign", "modifiable", "sensitive", "extractable"])
def test_what_the_token_does_not_tell_is_a_fault(name):
    with pytest.raises(TokenMisbehaved, match=name.upper()):
        templates.check(half(**describe("key_transport", **{name: None})), "key_transport")


def test_only_ca_keys_and_decryption_keys_are_extractable_when_asked():
    for usage in ("signature", "certificate_signing", "authentication"):
        assert templates.find_faults(describe(usage, extractable=True), usage)
        faults_if_asked = templates.find_faults(describe(usage, extractable=True), usage, extractable=True)
        assert bool(faults_if_asked) == (usage != "certificate_signing")
    assert not templates.find_faults(describe("key_agreement", extractable=True), "key_agreement")
    assert templates.find_faults(describe("key_agreement", extractable=True), "key_agreement", extractable=False)
    assert templates.find_faults(describe("key_agreement"), "key_agreement", extractable=True)


def test_only_what_a_killed_run_left_is_an_orphan():
    public = b"any SubjectPublicKeyInfo"
    own = hashlib.sha256(public).hexdigest()[:40]
    left = {"kind": "public_key", "object_id": own, "public_key": public, "modifiable": False}
    assert leftovers.is_orphaned_public_key(half(**left), set())
    assert not leftovers.is_orphaned_public_key(half(**left), {own})
    assert not leftovers.is_orphaned_public_key(half(**{**left, "modifiable": True}), set())
    assert not leftovers.is_orphaned_public_key(half(**{**left, "kind": "private_key"}), set())
    # Somebody's public key under the same label, with an ID of its own.
    assert not leftovers.is_orphaned_public_key(half(**{**left, "object_id": "01"}), set())
    assert leftovers.is_orphaned_public_key(half(**{**left, "object_id": "01"}), set(), "01")


class Slot:
    """A slot that says which mechanisms its token has."""

    def __init__(self, *mechanisms):
        self.slot, self.mechanisms = self, mechanisms

    def get_mechanisms(self):
        return set(self.mechanisms)


def test_x25519_keys_are_made_by_the_mechanism_for_them_where_there_is_one():
    assert int(key_pairs._choose_mechanism(Slot(0x1055, 0x1056), "x25519")) == 0x1056
    assert int(key_pairs._choose_mechanism(Slot(0x1055), "x25519")) == 0x1055
    assert int(key_pairs._choose_mechanism(Slot(0x1055, 0x1056), "ed25519")) == 0x1055
