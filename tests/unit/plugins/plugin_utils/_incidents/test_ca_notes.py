# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which certificates a CA's ban or revocation makes invalid, and that forged ones cannot reach another CA."""

import datetime

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import identity
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._incidents import ca_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import (
    bans,
    key_notes,
    reported_revocations,
    revoked_cas,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.open import open_vault


class Key:
    def __init__(self, name):
        self.name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
        self.private = ec.generate_private_key(ec.SECP256R1())
        self.public = self.private.public_key()
        self.identifier = x509.SubjectKeyIdentifier.from_public_key(self.public)

    def certify(self, subject, days_ago, is_ca=True, identifier=None):
        start = times.now() - datetime.timedelta(days=days_ago)
        end = start + datetime.timedelta(days=100)
        builder = x509.CertificateBuilder(
            self.name, subject.name, subject.public, x509.random_serial_number(), start, end
        )
        builder = builder.add_extension(x509.BasicConstraints(is_ca, None), critical=True)
        builder = builder.add_extension(identifier or subject.identifier, critical=False)
        builder = builder.add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(self.public), critical=False)
        return builder.sign(self.private, hashes.SHA256()).public_bytes(serialization.Encoding.DER)

    def issue(self, days_ago):
        return self.certify(Key("www"), days_ago, is_ca=False)


@pytest.fixture
def vault(tmp_path):
    with open_vault({"backend": "sqlite", "path": str(tmp_path / "vault" / "vault.db")}, False, True) as opened:
        yield opened


def observe(vault, certificate):
    key_notes.add_certificates(vault, [key_notes.parse_certificate("host", certificate)])


def ban(vault, certificate):
    key_id = identity.key_id_of_certificate(certificate)
    bans.add(vault, {key_id: ""}, "stolen")
    ca_notes.record_stolen(vault, [key_id], [certificate])


def revoke(vault, certificate):
    digests = [canonical.hash_bytes(certificate)]
    assert reported_revocations.record(vault, digests) == []
    assert ca_notes.record_reported(vault, [certificate], digests) == []


def test_a_ban_invalidates_only_the_certificates_of_that_key(vault):
    stolen, successor = Key("CA"), Key("CA")
    root = stolen.certify(stolen, 9)
    old, new = stolen.issue(5), successor.issue(1)

    ban(vault, root)

    assert revoked_cas.find_invalid(vault, [root, old, new, b"malformed"]) == {old}


def test_a_ca_that_is_certified_again_can_keep_its_key(vault):
    root, ca = Key("root"), Key("CA")
    old, new = ca.issue(7), ca.issue(1)
    revoke(vault, root.certify(ca, 9))
    assert revoked_cas.find_invalid(vault, [old, new]) == {old, new}

    observe(vault, root.certify(ca, 3))

    assert revoked_cas.find_invalid(vault, [old, new]) == {old}


def test_an_earlier_ca_certificate_does_not_make_up_for_the_revoked_one(vault):
    root, ca = Key("root"), Key("CA")
    leaf = ca.issue(1)
    observe(vault, root.certify(ca, 9))

    revoke(vault, root.certify(ca, 3))

    assert revoked_cas.find_invalid(vault, [leaf]) == {leaf}


def test_cas_that_have_certified_each_other_are_evaluated(vault):
    first, second = Key("first"), Key("second")
    leaf = first.issue(1)

    revoke(vault, first.certify(second, 9))
    revoke(vault, second.certify(first, 9))

    assert revoked_cas.find_invalid(vault, [leaf]) == {leaf}


def test_forged_certificates_of_a_stolen_key_do_not_affect_another_ca(vault):
    stolen, genuine = Key("stolen"), Key("genuine")
    observe(vault, stolen.certify(genuine, 1))

    ban(vault, stolen.certify(stolen, 9, identifier=genuine.identifier))

    assert revoked_cas.find_invalid(vault, [genuine.issue(5)]) == set()
