# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later


"""The comparison of a new certificate with the one in use, and the notes of its refusals."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from unittest import mock

import pytest
from cryptography import x509
from issuers.authorities import authority, create_csr, signed_by_openssl

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import CertificateRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.messages import Message
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import refused_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca import trusted_cas
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import csr_profiles
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import (
    ca_moves,
    issued,
    listed_roots,
    replacements,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.ca_moves import Move
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.replacements import Standing, TrustedRoots

BOTH_NAMES = "subjectAltName=DNS:www.example.com,DNS:shop.example.com"
ONE_NAME = "subjectAltName=DNS:www.example.com"
LIMITED = "basicConstraints=critical,CA:TRUE,pathlen:1"


class Pki:
    """Two roots, two intermediate CAs under the first, and a server's CSR."""

    def __init__(self, folder):
        self.folder = folder
        self.cas = {name: authority(folder / name) for name in ("root", "other")}
        self.cas.update({name: authority(folder / name, self.cas["root"]) for name in ("sub1", "sub2")})
        self.csr = create_csr(folder, "www", BOTH_NAMES)
        self.roots = TrustedRoots((self.cas["root"].certificate.read_text(),))

    def issue(self, *extensions, ca="sub1", is_alone=False, csr=None):
        profile = self.folder / "profile"
        profile.write_text("\n".join(extensions))
        leaf = signed_by_openssl(self.cas[ca], csr or self.csr, "-extfile", profile)
        return issued.read(leaf if is_alone else leaf + self.cas[ca].certificate.read_text())

    def read_identifier(self, ca):
        return trusted_cas.read_identifier(trusted_cas.parse(self.cas[ca].certificate.read_bytes())[0])

    def offer(self, certificate, csr=None):
        requested = csr_profiles.extract_content(x509.load_pem_x509_csr((csr or self.csr).encode()))
        return replacements.Candidate(certificate, "/www.pem", "/www.key", requested, "authentication", "tasks")


@pytest.fixture(name="pki", scope="module")
def _pki(tmp_path_factory):
    return Pki(tmp_path_factory.mktemp("pki"))


def list_losses(new, in_use, roots=None):
    """Return, by the ID of each defect, whether it is a loss."""
    return {defect.message.id: defect.is_loss for defect in replacements.compare(new, in_use, roots or TrustedRoots())}


def test_a_missing_name_is_a_loss_only_if_the_certificate_in_use_has_it(pki):
    new = pki.offer(pki.issue(ONE_NAME))
    assert list_losses(new, pki.issue()) == {"certificate-lacks-names": True}
    assert list_losses(new, pki.issue(ONE_NAME)) == {"certificate-lacks-names": False}
    assert list_losses(new, None) == {"certificate-lacks-names": False}


def test_a_missing_purpose_is_refused_until_the_last_two_days(pki):
    csr = create_csr(pki.folder, "both", BOTH_NAMES, "extendedKeyUsage=serverAuth,clientAuth")
    for_servers = pki.issue("extendedKeyUsage=serverAuth", csr=csr)
    new = pki.offer(for_servers, csr)
    assert list_losses(new, for_servers) == {"certificate-lacks-names": False}
    assert list_losses(new, None) == {"certificate-lacks-names": True}

    terms = issued.Requirements(new.requested, None)
    issued.validate(for_servers, terms, "/www.pem")
    defects = replacements.compare(new, pki.issue(csr=csr), TrustedRoots())
    assert "clientAuth" in str(replacements.find_refusal(defects, True))
    assert replacements.find_refusal(defects, True, Standing.EXPIRES_SOON) is None

    with pytest.raises(CertificateRefused, match="only for codeSigning"):
        issued.validate(pki.issue("extendedKeyUsage=codeSigning", csr=csr), terms, "/www.pem")


@pytest.mark.parametrize("names", ["DNS:*.example.com", "DNS:WWW.example.com,DNS:shop.example.com,DNS:example.com"])
def test_other_names_that_cover_the_requested_ones_are_no_defect(pki, names):
    assert list_losses(pki.offer(pki.issue(f"subjectAltName={names}")), pki.issue()) == {}


def test_a_lone_certificate_needs_the_old_chain_or_a_known_root(pki):
    in_use = pki.issue()
    assert list_losses(pki.offer(pki.issue(is_alone=True)), in_use, pki.roots) == {}
    assert list_losses(pki.offer(pki.issue(ca="sub2", is_alone=True)), in_use) == {"certificate-lacks-chain": True}
    from_other_root = pki.offer(pki.issue(ca="other", is_alone=True))
    assert list_losses(from_other_root, in_use) == {"certificate-lacks-chain": True}
    assert list_losses(from_other_root, in_use, TrustedRoots((pki.cas["other"].certificate.read_text(),))) == {}
    assert list_losses(from_other_root, pki.issue(is_alone=True)) == {}


def test_roots_are_compared_only_if_the_certificate_in_use_is_under_them(pki):
    new = pki.offer(pki.issue(ca="other"))
    assert list_losses(new, pki.issue(), pki.roots) == {"certificate-outside-trusted-roots": True}
    assert list_losses(new, pki.issue(ca="other"), pki.roots) == {}
    assert list_losses(pki.offer(pki.issue(ca="sub2")), pki.issue(), pki.roots) == {}


@pytest.fixture(name="public_root")
def _public_root(pki, monkeypatch):
    """Make the first root the controller's only system root."""
    monkeypatch.setenv("SSL_CERT_FILE", str(pki.cas["root"].certificate))


@pytest.mark.usefixtures("public_root")
def test_public_trust_is_compared_and_intermediates_are_not(pki):
    in_use = pki.issue(BOTH_NAMES)
    untrusted = pki.offer(pki.issue(BOTH_NAMES, ca="other"))
    assert list_losses(pki.offer(pki.issue(BOTH_NAMES, ca="sub2")), in_use) == {}
    assert list_losses(untrusted, in_use) == {"certificate-outside-trusted-roots": True}
    assert list_losses(replace(untrusted, move=Move.ORDERED), in_use) == {}
    assert list_losses(pki.offer(in_use), untrusted.certificate) == {}


@pytest.mark.usefixtures("public_root")
def test_only_a_loss_of_trust_is_refused_in_the_last_days(pki):
    def is_refused(new, standing):
        defects = replacements.compare(pki.offer(new), pki.issue(BOTH_NAMES), TrustedRoots())
        return replacements.find_refusal(defects, True, standing) is not None

    untrusted = pki.issue(BOTH_NAMES, ca="other")
    assert is_refused(untrusted, Standing.EXPIRES_SOON) and not is_refused(untrusted, Standing.CANNOT_STAY)
    assert not is_refused(pki.issue(ONE_NAME), Standing.EXPIRES_SOON)


def test_the_default_issuer_needs_the_same_ca_or_public_trust(pki, monkeypatch, tmp_path):
    def is_kept(ca, issuer_id):
        new = replace(pki.offer(pki.issue(BOTH_NAMES, ca=ca)), move=Move.FORBIDDEN, issuer_id=issuer_id)
        return "foreign-certificate-kept" in list_losses(new, pki.issue(BOTH_NAMES))

    assert is_kept("other", "acme https://ca") and not is_kept("sub2", "acme https://ca")

    roots = tmp_path / "roots.pem"
    roots.write_text(pki.cas["root"].certificate.read_text() + pki.cas["other"].certificate.read_text())
    monkeypatch.setenv("SSL_CERT_FILE", str(roots))
    assert not is_kept("other", "acme https://ca")
    assert is_kept("other", "authority 3fa9")  # a company's own root is often among the controller's


@pytest.mark.parametrize(
    ("installed", "wanted", "keeps_ca", "move"),
    [
        ("", "acme a", True, Move.FORBIDDEN),
        ("", "acme a", False, Move.ORDERED),
        ("acme b", "acme a", True, Move.ORDERED),
        ("acme a", "acme a", False, Move.NOT_ORDERED),
        ("acme a", None, False, Move.NOT_ORDERED),
    ],
)
def test_an_own_or_changed_issuer_orders_a_move(installed, wanted, keeps_ca, move):
    assert ca_moves.classify(installed, wanted, keeps_ca) is move


def test_without_a_csr_the_names_in_use_are_required(pki):
    supplied = replace(pki.offer(pki.issue(ONE_NAME)), requested=None)
    assert list_losses(supplied, pki.issue(BOTH_NAMES)) == {"certificate-lacks-names": True}
    assert list_losses(supplied, pki.issue(ONE_NAME)) == {}


def test_a_root_on_a_host_is_recognized_by_its_key_identifier(pki):
    root_id, other_id = (pki.read_identifier(name) for name in ("root", "other"))
    new = replace(pki.offer(pki.issue(ca="other")), issuer_id="authority ca1:/other.pem")
    in_use = pki.issue()
    refused = {"certificate-outside-trusted-roots": True}
    assert list_losses(new, in_use, TrustedRoots(ca_ids=frozenset([root_id]))) == refused
    assert list_losses(new, in_use, TrustedRoots(ca_ids=frozenset([root_id, other_id]))) == {}
    assert list_losses(pki.offer(pki.issue(ca="sub2")), in_use, TrustedRoots(ca_ids=frozenset([root_id]))) == {}


def test_a_refusal_names_the_listed_cas_that_are_unknown(pki):
    listed = [*pki.roots.certificates, {"host": "unseen", "certificate": "/root.pem"}]
    new = pki.offer(pki.issue(ca="other"))
    in_use = pki.issue()
    (defect,) = replacements.compare(new, in_use, listed_roots.read_for_comparison(new, in_use, lambda: listed, None))
    assert defect.is_loss and "If its root is /root.pem on unseen" in defect.message.remedy.text


def test_a_renewal_from_the_same_cas_does_not_read_the_vault(pki):
    listed = [{"host": "ca1", "certificate": "/root.pem"}]
    vault = mock.Mock(spec=[])  # any use raises AttributeError
    for certificate in (pki.issue(), pki.issue(is_alone=True)):
        roots = listed_roots.read_for_comparison(pki.offer(certificate), pki.issue(), lambda: listed, vault)
        assert roots == TrustedRoots()


@pytest.mark.parametrize(("granted", "is_lacking"), [("", True), (",pathlen:2", True), (",pathlen:0", False)])
def test_a_ca_needs_its_limits_even_in_its_first_certificate(pki, granted, is_lacking):
    csr = create_csr(pki.folder, "ca", LIMITED)
    new = pki.offer(pki.issue(f"basicConstraints=critical,CA:TRUE{granted}", csr=csr), csr)
    assert list_losses(new, None) == ({"certificate-lacks-ca-limits": True} if is_lacking else {})
    assert not any(list_losses(new, new.certificate).values())


def test_a_bare_common_name_is_a_loss_after_alternative_names(pki):
    csr = create_csr(pki.folder, "bare", subject="/CN=www.example.com")
    new = pki.offer(pki.issue(csr=csr), csr)
    assert list_losses(new, pki.issue()) == {"no-alternative-name": True}
    assert list_losses(new, new.certificate) == {"no-alternative-name": False}


def test_an_unverified_signature_is_a_loss_if_its_algorithm_is_new(pki):
    new = replace(pki.offer(pki.issue()), findings=(Message("unverified-signature", "it was not verified"),))
    other_algorithm = issued.read(signed_by_openssl(pki.cas["sub1"], pki.csr, "-sha512"))
    assert list_losses(new, other_algorithm) == {"unverified-signature": True}
    assert list_losses(new, pki.issue()) == {"unverified-signature": False}


def test_an_acceptance_for_the_key_ends_a_refusal(pki):
    defects = replacements.compare(pki.offer(pki.issue(ONE_NAME)), pki.issue(), TrustedRoots())
    with messages.collect():
        assert 'place: "/www.key"' in str(replacements.find_refusal(defects, is_ordered=True))
    with messages.collect([{"id": "certificate-lacks-names", "place": "/www.key", "key_id": ""}]):
        assert replacements.find_refusal(defects, is_ordered=True) is None


def test_a_note_of_the_first_format_still_ends_the_orders(tmp_path):
    path = Path(refused_certificates.build_note_path(str(tmp_path), "/www.pem"))
    path.parent.mkdir()
    members = {"order": "1f", "serial": "2a", "problem": "it is a CA certificate", "reply": "/2a.pem"}
    path.write_bytes(canonical.dumps({"format": "keyops-refused/1", **members}))
    note = refused_certificates.read_note(str(tmp_path), "/www.pem")
    assert note == {**members, "path": str(path), "time": "", "count": 0}
