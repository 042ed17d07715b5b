# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which certificates a CA's ban or revocation makes invalid, and that forged ones cannot reach another CA."""

import datetime
import ssl

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import certificate_reading
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import observed_certificates
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    ca_notes,
    certificate_chains,
    certificate_standing,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.certificate_standing import RevocationCause
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    bans,
    key_notes,
    reported_revocations,
    revoked_cas,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.history_index import HistoryIndex
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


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
    ca_notes.record_stolen(vault, [key_id], [certificate], HistoryIndex(vault).list_ca_certificates)


def revoke(vault, certificate, reason="cessationOfOperation"):
    digests = [canonical.hash_bytes(certificate)]
    reported_revocations.record(vault, digests)
    ca_notes.record_reported(vault, [certificate], digests, reason)


def is_invalid(vault, *chain):
    leaf = certificate_chains.Leaf.of([certificate_reading.read_der(der, "") for der in chain])
    return bool(certificate_standing.find_from_revoked_cas(vault, [leaf]))


def index(vault, key, certificate):
    revoked_cas.add_to_index(vault, {key.identifier.digest.hex(): identity.key_id_of_certificate(certificate)})


def test_a_ban_invalidates_only_the_certificates_of_that_key(vault):
    stolen, successor = Key("CA"), Key("CA")
    root = stolen.certify(stolen, 9)
    old, new = stolen.issue(5), successor.issue(1)

    ban(vault, root)

    leaves = map(certificate_chains.Leaf, [root, old, new, b"malformed"])
    assert certificate_standing.find_from_revoked_cas(vault, leaves) == {certificate_chains.Leaf(old)}


@pytest.mark.parametrize("reason", ["cessationOfOperation", "keyCompromise"])
def test_a_revocation_affects_other_chains_only_after_a_compromise(vault, reason):
    root, ca = Key("root"), Key("CA")
    leaf, revoked = ca.issue(5), root.certify(ca, 7)

    revoke(vault, revoked, reason)

    assert is_invalid(vault, leaf, revoked)
    for chain in ([], [root.certify(ca, 9)], [root.certify(ca, 1)], [ca.certify(ca, 9)]):
        assert is_invalid(vault, leaf, *chain) == (reason == "keyCompromise")
    assert not is_invalid(vault, root.issue(1), revoked)


def test_an_intermediate_of_a_stolen_root_can_be_certified_again(vault):
    stolen, ca = Key("root"), Key("CA")
    leaf, old, new = ca.issue(5), stolen.certify(ca, 7), Key("new root").certify(ca, 1)
    observe(vault, old)
    index(vault, ca, old)

    ban(vault, stolen.certify(stolen, 9))

    assert is_invalid(vault, leaf, old) and is_invalid(vault, leaf)
    assert not is_invalid(vault, leaf, new)
    observe(vault, new)
    assert is_invalid(vault, leaf, old) and not is_invalid(vault, leaf)


def test_the_index_alone_blocks_nothing(vault):
    first, second, unknown = Key("first"), Key("second"), Key("unknown")
    index(vault, unknown, unknown.certify(unknown, 9))
    for issuer, subject in ((first, second), (second, first)):
        certificate = issuer.certify(subject, 9)
        observe(vault, certificate)
        index(vault, subject, certificate)

    assert not is_invalid(vault, first.issue(1))
    assert not is_invalid(vault, unknown.issue(1))


def test_an_index_entry_for_another_key_is_ignored(vault):
    stolen, genuine = Key("stolen"), Key("genuine")
    root = stolen.certify(stolen, 9)
    ban(vault, root)

    index(vault, genuine, root)

    assert not is_invalid(vault, genuine.issue(1))


def test_forged_certificates_of_a_stolen_key_do_not_affect_another_ca(vault):
    stolen, genuine = Key("stolen"), Key("genuine")
    observe(vault, stolen.certify(genuine, 1))

    ban(vault, stolen.certify(stolen, 9, identifier=genuine.identifier))

    assert not is_invalid(vault, genuine.issue(5))


def read_recorded_facts(certificate):
    return observed_certificates.read_certificate(ssl.DER_cert_to_PEM_cert(certificate))


@pytest.mark.parametrize("describe", [certificate_chains.Leaf, read_recorded_facts])
def test_certificates_and_their_recorded_facts_get_the_same_cause(vault, describe):
    stolen, other = Key("stolen"), Key("other")
    root = stolen.certify(stolen, 9)
    valid, logged, reported = other.issue(1), other.issue(1), other.issue(1)
    inherited, both = stolen.issue(1), stolen.issue(1)
    key_notes.add_revocations(vault, {canonical.hash_bytes(logged): "operator"})
    revoke(vault, reported)
    revoke(vault, both)
    ban(vault, root)
    certificates = [describe(der) for der in (root, valid, logged, reported, inherited, both)]

    assert certificate_standing.find_revoked(vault, certificates) == {
        describe(logged): RevocationCause.OWN,
        describe(reported): RevocationCause.OWN,
        describe(both): RevocationCause.OWN,
        describe(inherited): RevocationCause.OF_CA,
    }
    digests = [certificate.digest for certificate in certificates]
    assert certificate_standing.find_revoked_in_incidents(vault, digests) == {canonical.hash_bytes(logged)}
    assert certificate_standing.find_revoked(None, certificates) == {}
