# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""provision and rotate with cross-signed CAs, unusual algorithms and encodings, and names that clients compare."""

from __future__ import annotations

import datetime
import ssl
from dataclasses import dataclass
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, mldsa
from issuers import authorities
from issuers.authorities import CaFiles, authority, signed_by_openssl, verify_with_openssl
from issuers.scripted_acme import run_module
from plays import host_side, story
from rotation.renewing import Roles

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import IssuerRefused, KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import kept_chains
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca.authority import CertificateAuthority
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import certificate_signature, der, identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.certificate_signature import Verification
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import csr_profiles
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issued, server_names
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit.proof_of_signing import TrustStore

SERVER = ("keyUsage=critical,digitalSignature", "extendedKeyUsage=serverAuth")
ML_DSA_65 = der.oid("2.16.840.1.101.3.4.3.18")
SLH_DSA = der.oid("2.16.840.1.101.3.4.3.20")


@dataclass
class Web:
    """A host with one TLS key, and the roles that act on it."""

    host: story.Machine
    ca: CaFiles
    request: dict

    @property
    def certificate(self) -> Path:
        return self.host.folder / "web.pem"

    @property
    def keys(self) -> list[dict]:
        request = {"path": f"{self.host.folder}/web.csr", **self.request}
        return [{"key": f"{self.host.folder}/web.key", "usage": "authentication", "request": request}]

    @property
    def issuer(self) -> dict:
        return {"authority": {"key": str(self.ca.key), "certificate": str(self.ca.certificate), "days": 300}}

    def provision(self) -> str:
        """Return the warnings."""
        result = self.host.run("provision", keys=self.keys, key_owner="web1", issuer=self.issuer)
        return " ".join(result.get("warnings", ()))

    def rotate(self, force: bool = False) -> dict:
        key = serialization.load_pem_private_key((self.host.folder / "web.key").read_bytes(), None)
        key_ids = [identity.key_id_of_private_key(key)] if force else []
        return Roles(self.host).rotate(self.keys, key_owner="web1", issuer=self.issuer, key_ids=key_ids)


@pytest.fixture(name="web")
def _web(scene: story.Scene) -> Web:
    request = {"subject": "CN=www.example.com", "extended_key_usage": ["serverAuth"]}
    return Web(scene.machine("web1"), authority(scene.folder / "ca", days=900), request)


def load(text: str) -> x509.Certificate:
    return x509.load_pem_x509_certificate(text.encode())


# --- Names ---


@pytest.mark.parametrize(
    ("names", "warns"),
    [(["DNS:example.com"], True), (["DNS:WWW.example.com"], False), (["DNS:*.example.com"], False)],
)
def test_explicit_names_that_omit_the_common_name(web: Web, names: list[str], warns: bool) -> None:
    web.request["subject_alt_name"] = names
    for _run in range(2):
        assert ("add DNS:www.example.com" in web.provision()) is warns


@pytest.mark.parametrize("name", ["WWW.Example.com", "b\u00fccher.example."])
def test_normalized_names_replace_nothing(web: Web, name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    web.request["subject"] = f"CN={name}"
    with monkeypatch.context() as release:
        release.setattr(csr_profiles, "derive_host_name", server_names._copy_host_name)
        web.provision()
    before = web.certificate.read_text()
    item = {**web.keys[0]["request"], "certificate": str(web.certificate)}
    assert not web.host.run("key_certificate", keys=[item])["changed"]
    web.provision()
    web.rotate()
    assert web.certificate.read_text() == before

    web.rotate(force=True)
    host_name = name.lower().rstrip(".").encode("idna").decode()
    assert csr_profiles.list_alt_names(load(web.certificate.read_text())) == (f"DNS:{host_name}",)


def test_an_empty_subject_from_the_module_csr_is_certified(web: Web) -> None:
    web.request = {"subject_alt_name": ["DNS:www.example.com"], "extended_key_usage": ["serverAuth"]}
    web.provision()
    assert "OK" in verify_with_openssl(web.ca.certificate, web.certificate.read_text())


@pytest.mark.parametrize("rotates", [False, True])
def test_the_remedy_for_a_missing_purpose_works(web: Web, rotates: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    web.request["extended_key_usage"] = ["serverAuth", "clientAuth"]
    if rotates:
        web.provision()
    add_extension = x509.CertificateBuilder.add_extension

    def drop_client_auth(builder, value, critical):
        if isinstance(value, x509.ExtendedKeyUsage):
            value = x509.ExtendedKeyUsage([x509.ExtendedKeyUsageOID.SERVER_AUTH])
        return add_extension(builder, value, critical)

    def run() -> str:
        try:
            return str(web.rotate(force=True)["outcomes"]) if rotates else web.provision()
        except KeyopsError as error:
            return str(error)

    monkeypatch.setattr(x509.CertificateBuilder, "add_extension", drop_client_auth)
    for _run in range(2):
        assert "remove clientAuth from the key's request.extended_key_usage" in run()
    web.request["extended_key_usage"] = ["serverAuth"]
    assert "request.extended_key_usage" not in run()
    assert len(load(web.certificate.read_text()).extensions.get_extension_for_class(x509.ExtendedKeyUsage).value) == 1


# --- Cross-signed CAs ---


def cross_sign(ca: CaFiles, by: CaFiles, days: int) -> str:
    extensions = ("-addext", "basicConstraints=critical,CA:TRUE", "-addext", "keyUsage=critical,keyCertSign,cRLSign")
    csr = host_side.openssl("req", "-new", "-key", ca.key, "-subj", f"/CN={ca.folder.name}", *extensions)
    return signed_by_openssl(by, csr.decode(), "-days", str(days))


def append(ca: CaFiles, *texts: str) -> None:
    ca.certificate.write_text(ca.certificate.read_text() + "".join(texts))


@pytest.mark.parametrize("next_name", ["next", "ca"])
def test_both_paths_are_installed(web: Web, next_name: str, tmp_path: Path) -> None:
    (tmp_path / "other").mkdir()
    old_root = web.ca
    next_root = authority(tmp_path / "other" / next_name, days=900)
    web.ca = authority(tmp_path / "sub", old_root, days=5)
    cross = cross_sign(web.ca, next_root, 800)
    append(web.ca, cross, next_root.certificate.read_text(), cross_sign(web.ca, authority(tmp_path / "gone"), -1))

    for run in (web.provision, lambda: web.rotate(force=True)):
        run()
        installed = web.certificate.read_text()
        leaf, _own, last = x509.load_pem_x509_certificates(installed.encode())
        assert last == load(cross) and (leaf.not_valid_after_utc - times.now()).days == 299
        assert "OK" in verify_with_openssl(old_root.certificate, installed)
        # OpenSSL tries only the first certificate of a CA.
        assert "OK" in verify_with_openssl(next_root.certificate, leaf.public_bytes(authorities.PEM).decode() + cross)

    assert "is due" not in web.provision()
    web.rotate()
    assert web.certificate.read_text() == installed
    (warning,) = CertificateAuthority(web.ca.certificate.read_bytes()).check_expiry(300, times.now(), "ca.pem")
    assert "another of the CA's paths" in warning.cause


def test_an_expiring_cross_signed_root_does_not_renew_on_every_run(web: Web, tmp_path: Path) -> None:
    cross = cross_sign(web.ca, authority(tmp_path / "old"), 5)
    append(web.ca, cross)
    web.provision()
    installed = web.certificate.read_text()
    assert installed.endswith(cross)
    web.rotate()
    assert web.certificate.read_text() == installed


def test_the_limits_of_each_path_apply(tmp_path: Path) -> None:
    limited = authority(
        tmp_path / "limited", basicConstraints="critical,CA:TRUE,pathlen:2", nameConstraints="permitted;DNS:example.com"
    )
    sub = authority(tmp_path / "sub", authority(tmp_path / "root"))
    append(sub, cross_sign(sub, limited, 7), limited.certificate.read_text())
    ca = CertificateAuthority(sub.certificate.read_bytes())
    with pytest.raises(IssuerRefused, match="name constraints"):
        ca.prepare_certificate(authorities.create_csr(tmp_path, "a", *SERVER, "subjectAltName=DNS:example.org"), 1)
    csr = authorities.create_csr(tmp_path, "lower", "keyUsage=keyCertSign", "basicConstraints=CA:TRUE")
    _key_id, builder = ca.prepare_certificate(csr, 1)
    lower = builder.sign(serialization.load_pem_private_key(sub.key.read_bytes(), None), hashes.SHA256())
    assert lower.extensions.get_extension_for_class(x509.BasicConstraints).value.path_length == 0


# --- Algorithms ---


def test_ml_dsa_is_verified_and_an_unknown_algorithm_proves_nothing(tmp_path: Path) -> None:
    key = mldsa.MLDSA65PrivateKey.generate()
    name = x509.Name.from_rfc4514_string("CN=CA")
    csr = x509.load_pem_x509_csr(authorities.create_csr(tmp_path, "web").encode())

    def issue(subject: x509.Name, public_key, extension: x509.ExtensionType) -> bytes:
        end = times.now() + datetime.timedelta(days=1)
        builder = x509.CertificateBuilder(name, subject, public_key, 1, times.now(), end)
        return builder.add_extension(extension, False).sign(key, None).public_bytes(authorities.DER)

    def validate(*ders: bytes) -> list[str]:
        reply = "".join(map(ssl.DER_cert_to_PEM_cert, ders))
        terms = issued.Requirements(csr_profiles.extract_content(csr), None)
        return issued.validate(issued.read(reply), terms, "web.pem")

    root = issue(name, key.public_key(), x509.SubjectKeyIdentifier(b"id"))
    leaf = issue(csr.subject, csr.public_key(), x509.AuthorityKeyIdentifier(b"id", None, None))
    anchors = TrustStore([ssl.DER_cert_to_PEM_cert(root)])
    assert validate(leaf, root) == []
    assert anchors.find_chain(x509.load_der_x509_certificate(leaf))
    unknown_leaf = leaf.replace(ML_DSA_65, SLH_DSA)
    for forged in (leaf[:-1] + bytes([leaf[-1] ^ 1]), unknown_leaf):
        assert not anchors.find_chain(x509.load_der_x509_certificate(forged))
        with pytest.raises(KeyopsError, match="not signed by CN=CA"):
            validate(forged, root)

    unknown_root = root.replace(ML_DSA_65, SLH_DSA)
    (warning,) = validate(unknown_leaf, unknown_root)
    assert "cannot verify this algorithm" in warning.cause
    assert kept_chains.complete_chain([unknown_leaf], [unknown_root]) == [unknown_leaf, unknown_root]


def test_an_unknown_or_weak_hash_is_not_proof(tmp_path: Path) -> None:
    ca = authority(tmp_path / "ca")
    key = load(ca.certificate.read_text()).public_key()
    weak = load(signed_by_openssl(ca, authorities.create_csr(tmp_path, "web"), "-sha1"))
    encoded = weak.public_bytes(authorities.DER).replace(der.oid("1.2.840.10045.4.1"), der.oid("1.2.840.10045.4.9"))
    unknown = x509.load_der_x509_certificate(encoded)
    for certificate, outcome in ((weak, Verification.WEAK_HASH), (unknown, Verification.UNSUPPORTED)):
        assert certificate_signature.verify(certificate, key) is outcome
        assert not certificate_signature.is_signed_by(certificate, key)


# --- Certificates that cannot be parsed ---


def encode_like_java_8(text: str, ca: CaFiles) -> str:
    """Sign a certificate again with a NULL parameter in its signature algorithm, which cryptography 49 rejects."""
    algorithm = der.write(der.SEQUENCE, der.oid("1.2.840.10045.4.3.2"), b"\x05\x00")
    fields = [field.whole for field in der.read_sequence(load(text).tbs_certificate_bytes)]
    fields[2] = algorithm
    content = der.write(der.SEQUENCE, *fields)
    key = serialization.load_pem_private_key(ca.key.read_bytes(), None)
    signature = key.sign(content, ec.ECDSA(hashes.SHA256()))
    return ssl.DER_cert_to_PEM_cert(der.write(der.SEQUENCE, content, algorithm, der.write_bits(signature)))


@pytest.mark.parametrize("part", ["leaf", "chain"])
def test_a_certificate_from_java_8_stays_and_can_be_replaced(web: Web, part: str) -> None:
    web.provision()
    text = encode_like_java_8(web.certificate.read_text(), web.ca)
    if part == "chain":
        text = web.certificate.read_text() + encode_like_java_8(web.ca.certificate.read_text(), web.ca)
    web.certificate.write_text(text)

    web.provision()
    web.rotate()
    assert web.certificate.read_text() == text
    web.rotate(force=True)
    assert web.certificate.read_text() != text


def test_a_certificate_from_java_8_does_not_stop_other_revocations(web: Web, tmp_path: Path) -> None:
    web.provision()
    earlier_ca = authority(tmp_path / "earlier")
    earlier = signed_by_openssl(earlier_ca, authorities.create_csr(tmp_path, "old", *SERVER))
    certificates = [encode_like_java_8(earlier, earlier_ca), web.certificate.read_text()]
    issuer = {"authority": {"key": str(web.ca.key), "certificate": str(web.ca.certificate)}}
    result = run_module("issuer_revocation", issuer=issuer, certificates=certificates, reason="keyCompromise")
    assert [row["state"] for row in result["results"]] == ["unknown", "revoked"]


def test_a_certificate_from_java_8_still_shows_that_its_key_signs(scene: story.Scene, tmp_path: Path) -> None:
    host = scene.machine("web1")
    ca = authority(tmp_path / "issuer")
    text = signed_by_openssl(ca, authorities.create_csr(host.folder, "web", *SERVER))
    (host.folder / "web.pem").write_text(encode_like_java_8(text, ca))
    item = {"key": f"{host.folder}/web.key", "usage": "key_agreement"}
    (row,) = host.run("key_archive", keys=[item], key_owner="web1", recovery_groups=scene.groups())["results"]
    assert row["record"] is None and "web.pem" in row["refusal"]["message"]


def test_a_certificate_that_no_parser_reads_stays_until_it_is_removed(web: Web) -> None:
    web.provision()
    encoded = ssl.PEM_cert_to_DER_cert(web.certificate.read_text())
    text = ssl.DER_cert_to_PEM_cert(encoded.replace(der.oid("2.5.29.14"), der.oid("2.5.29.35")))
    web.certificate.write_text(text)
    with pytest.raises(KeyopsError, match="remove the certificates from"):
        web.provision()
    assert "remove the certificates from" in str(web.rotate())
    assert web.certificate.read_text() == text
    web.certificate.unlink()
    web.provision()
    assert "OK" in verify_with_openssl(web.ca.certificate, web.certificate.read_text())


@pytest.mark.parametrize(
    ("purpose", "granted", "omitted", "warns"),
    [
        ("emailProtection", "keyEncipherment", "dataEncipherment", False),
        ("emailProtection", "digitalSignature", "nonRepudiation", False),
        ("emailProtection", "dataEncipherment", "keyEncipherment", True),
        ("codeSigning", "digitalSignature", "nonRepudiation", True),
    ],
)
def test_ca_may_omit_the_bits_that_mail_does_not_need(
    tmp_path: Path, purpose: str, granted: str, omitted: str, warns: bool
) -> None:
    csr = authorities.create_csr(tmp_path, "anna", f"keyUsage={granted},{omitted}", f"extendedKeyUsage={purpose}")
    template = tmp_path / "template"
    template.write_text(f"keyUsage={granted}\n")
    certificate = signed_by_openssl(authority(tmp_path / "ca"), csr, "-extfile", str(template))
    terms = issued.Requirements(csr_profiles.extract_content(x509.load_pem_x509_csr(csr.encode())), None)

    assert bool(issued.validate(issued.read(certificate), terms, "anna.pem")) == warns
