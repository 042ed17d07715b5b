# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Certificates of an authority whose key is here, judged by openssl and certtool; and what it does not certify."""

from __future__ import annotations

import datetime
import ssl
import subprocess
import time
from pathlib import Path

import pytest
from cryptography import x509
from hsm import tokens
from issuers import authorities
from issuers.authorities import CaFiles, authority, verify_with_certtool, verify_with_openssl
from plays.host_side import openssl

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    IssuerRefused,
    KeyopsError,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import signed_certificates

SERVER = ("keyUsage=critical,digitalSignature", "extendedKeyUsage=serverAuth", "subjectAltName=DNS:web.example.com")
AS_SERVER = ("-purpose", "sslserver", "-verify_hostname", "web.example.com")
SUB_CA = ("keyUsage=critical,keyCertSign,cRLSign", "basicConstraints=critical,CA:TRUE")


def sign(made: CaFiles, *requests: str, check_mode: bool = False, **options: object) -> list[dict]:
    params = {
        "key": str(made.key),
        "key_passphrase": None,
        "key_pin": None,
        "certificate": str(made.certificate),
        "requests": list(requests),
        "days": 7,
        "records": None,
        "crl_days": 30,
        "crl_url": None,
        "on_refusal": "fail",
        **options,
    }
    return signed_certificates.run(HostTask(params, check_mode)).results


@pytest.fixture(scope="module", name="root")
def _root(tmp_path_factory: pytest.TempPathFactory) -> CaFiles:
    return authority(tmp_path_factory.mktemp("authorities") / "root")


def first(issued: str) -> x509.Certificate:
    return x509.load_pem_x509_certificate(issued.encode())


def moment(issued: str, which: str) -> int:
    """Seconds since 1970."""
    shown = openssl("x509", "-noout", f"-{which}date", stdin=issued.encode()).decode()
    return ssl.cert_time_to_seconds(shown.strip().partition("=")[2])


def test_it_says_what_was_asked_for_and_openssl_verifies_it(root: CaFiles, tmp_path: Path) -> None:
    asked = authorities.create_csr(tmp_path, "web", *SERVER)
    row, again = sign(root, asked, asked)
    assert "OK" in verify_with_openssl(root.certificate, row["issued"], *AS_SERVER)
    assert verify_with_certtool(root.certificate, row["issued"])
    assert row["issued"].count("BEGIN") == 1, "nobody needs the root beside the key"
    assert row["issued_by"] == root.certificate.read_text()
    assert first(row["issued"]).serial_number != first(again["issued"]).serial_number
    assert first(row["issued"]).serial_number.bit_length() > 64
    wanted, certificate = x509.load_pem_x509_csr(asked.encode()), first(row["issued"])
    assert certificate.subject == wanted.subject
    public = openssl("pkey", "-in", tmp_path / "web.key", "-pubout")
    assert openssl("x509", "-noout", "-pubkey", stdin=row["issued"].encode()) == public
    assert set(map(repr, wanted.extensions)) <= set(map(repr, certificate.extensions))


def test_the_chain_up_to_the_root_goes_along(root: CaFiles, tmp_path: Path) -> None:
    middle = authority(tmp_path / "middle", root)
    (row,) = sign(middle, authorities.create_csr(tmp_path, "web", *SERVER))
    assert row["issued"].count("BEGIN") == 2
    assert "OK" in verify_with_openssl(root.certificate, row["issued"])
    assert verify_with_certtool(root.certificate, row["issued"])


def test_the_chain_has_an_intermediate_with_the_name_of_its_root(root: CaFiles, tmp_path: Path) -> None:
    middle = authority(tmp_path / "root", root)
    (row,) = sign(middle, authorities.create_csr(tmp_path, "web", *SERVER))
    assert row["issued"].count("BEGIN") == 2
    assert "OK" in verify_with_openssl(root.certificate, row["issued"])


def test_it_ends_with_its_authority(tmp_path: Path) -> None:
    short = authority(tmp_path / "short", days=2)
    (row,) = sign(short, authorities.create_csr(tmp_path, "web", *SERVER), days=365)
    limit = short.certificate.read_text()
    assert moment(row["issued"], "end") == moment(limit, "end")
    assert moment(row["issued"], "start") >= moment(limit, "start")
    (row,) = sign(short, authorities.create_csr(tmp_path, "web", *SERVER), days=1)
    assert 23 * 3600 < moment(row["issued"], "end") - time.time() <= 24 * 3600


def test_backdating_does_not_lengthen_the_validity_period(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    made, later = authority(tmp_path / "long", days=900), times.now() + datetime.timedelta(days=1)
    monkeypatch.setattr(times, "now", lambda: later)
    (row,) = sign(made, authorities.create_csr(tmp_path, "web", *SERVER), days=825)
    assert moment(row["issued"], "start") == later.timestamp() - 3600
    assert moment(row["issued"], "end") - moment(row["issued"], "start") + 1 == 825 * 86400


def test_an_authority_that_has_ended(root: CaFiles, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    asked = authorities.create_csr(tmp_path, "web", *SERVER)
    later = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=31)
    monkeypatch.setattr(times, "now", lambda: later)
    with pytest.raises(OptionError, match="expired or not yet valid"):
        sign(root, asked)


def test_an_authority_below_keeps_the_path_length(root: CaFiles, tmp_path: Path) -> None:
    """Of the whole chain: what is signed by one that may have one more below it can have none."""
    upper = authority(tmp_path / "upper", root, basicConstraints="critical,CA:TRUE,pathlen:2")
    lower = authority(tmp_path / "lower", upper)
    (row,) = sign(lower, authorities.create_csr(tmp_path, "last", *SUB_CA))
    constraints = first(row["issued"]).extensions.get_extension_for_class(x509.BasicConstraints).value
    assert constraints == x509.BasicConstraints(ca=True, path_length=0)
    assert "OK" in verify_with_openssl(root.certificate, row["issued"])
    last = CaFiles(tmp_path / "last")
    last.folder.mkdir()
    (tmp_path / "last.key").rename(last.key)
    last.certificate.write_text(row["issued"])
    with pytest.raises(IssuerRefused, match="path length"):
        sign(last, authorities.create_csr(tmp_path, "none", *SUB_CA))
    (row,) = sign(last, authorities.create_csr(tmp_path, "web", *SERVER))
    assert "OK" in verify_with_openssl(root.certificate, row["issued"])


CONSTRAINED = "critical,permitted;DNS:example.com,permitted;email:example.com,permitted;IP:10.0.0.0/255.0.0.0"
CONSTRAINED += ",excluded;DNS:secret.example.com,permitted;URI:.example.com"


@pytest.mark.parametrize(
    ("names", "subject", "fits"),
    [
        *(("DNS:web.example.com", "", True), ("DNS:example.com", "", True), ("DNS:example.org", "", False)),
        *(("DNS:notexample.com", "", False), ("DNS:a.secret.example.com", "", False)),
        *(("email:a@example.com", "", True), ("email:a@mail.example.com", "", False), ("email:a@b.org", "", False)),
        *(("IP:10.1.2.3", "", True), ("IP:192.0.2.1", "", False)),
        *(("URI:https://web.example.com/x", "", True), ("URI:https://example.org/", "", False)),
        ("email:a@example.com", "/CN=a/emailAddress=a@example.org", False),
        ("email:a@example.com", "/CN=www.example.org", False),
        ("email:a@example.com", "/CN=Anna A.", True),
    ],
)
def test_name_constraints_as_openssl_sees_them(names: str, subject: str, fits: bool, tmp_path: Path) -> None:
    made = authority(tmp_path / "limited", nameConstraints=CONSTRAINED)
    usage = "keyUsage=critical,digitalSignature"
    asked = authorities.create_csr(tmp_path, "one", usage, f"subjectAltName={names}", subject=subject)
    by_openssl = authorities.signed_by_openssl(made, asked)
    assert ("OK" in verify_with_openssl(made.certificate, by_openssl)) is fits
    if fits:
        assert "OK" in verify_with_openssl(made.certificate, sign(made, asked)[0]["issued"])
        return
    with pytest.raises(IssuerRefused, match="name constraints"):
        sign(made, asked)


def test_a_wildcard_that_covers_what_is_excluded(tmp_path: Path) -> None:
    made = authority(tmp_path / "limited", nameConstraints=CONSTRAINED)
    usage = "keyUsage=critical,digitalSignature"
    with pytest.raises(IssuerRefused, match="name constraints"):
        sign(made, authorities.create_csr(tmp_path, "one", usage, "subjectAltName=DNS:*.example.com"))


@pytest.mark.parametrize(
    ("extensions", "what"),
    [
        ((), "no key usage"),
        (("keyUsage=keyCertSign",), "certificate_authority"),
        (("keyUsage=digitalSignature", "nsComment=hello"), "extension 2.16.840"),
        (("keyUsage=digitalSignature", "extendedKeyUsage=codeSigning"), "extended key usage"),
    ],
)
def test_what_is_not_certified(extensions: tuple, what: str, tmp_path: Path) -> None:
    made = authority(tmp_path / "limited", extendedKeyUsage="serverAuth,clientAuth")
    good = authorities.create_csr(tmp_path, "good", *SERVER)
    with pytest.raises(IssuerRefused, match=what) as raised:
        sign(made, good, authorities.create_csr(tmp_path, "bad", *extensions))
    assert "requests[1]" in str(raised.value)


def test_further_extensions_are_certified_where_the_authority_allows_them(root: CaFiles, tmp_path: Path) -> None:
    asked = authorities.create_csr(tmp_path, "web", *SERVER, "tlsfeature=status_request", "1.2.3.4=critical,DER:05:00")
    with pytest.raises(IssuerRefused, match=r"1\.2\.3\.4"):
        sign(root, asked)
    with pytest.raises(OptionError):  # it could let the key do more, whatever its request says
        sign(root, asked, extensions=["1.3.6.1.4.1.311.21.10"])
    (row,) = sign(root, asked, extensions=["1.2.3.4"])
    made = x509.load_pem_x509_certificate(row["issued"].encode())
    extensions = {extension.oid.dotted_string: extension for extension in made.extensions}
    assert extensions["1.2.3.4"].critical and extensions["1.2.3.4"].value.value == b"\x05\0"
    assert list(extensions["1.3.6.1.5.5.7.1.24"].value) == [x509.TLSFeatureType.status_request]


def test_a_request_that_the_key_did_not_sign(root: CaFiles, tmp_path: Path) -> None:
    asked = x509.load_pem_x509_csr(authorities.create_csr(tmp_path, "web", *SERVER).encode())
    changed = bytearray(asked.public_bytes(authorities.DER))
    changed[-1] ^= 1
    pem = x509.load_der_x509_csr(bytes(changed)).public_bytes(authorities.PEM).decode()
    for broken in (pem, "no request", pem.replace("REQUEST", "KEY")):
        with pytest.raises(IssuerRefused):
            sign(root, broken)


def test_check_mode_checks_and_signs_nothing(root: CaFiles, tmp_path: Path) -> None:
    (row,) = sign(root, authorities.create_csr(tmp_path, "web", *SERVER), check_mode=True)
    assert row["issued"] is None
    with pytest.raises(IssuerRefused):
        sign(root, authorities.create_csr(tmp_path, "web"), check_mode=True)


def test_the_certificate_must_be_an_authority_s_with_this_key(root: CaFiles, tmp_path: Path) -> None:
    asked = authorities.create_csr(tmp_path, "web", *SERVER)
    other = authority(tmp_path / "other")
    leaf = tmp_path / "leaf.pem"
    leaf.write_text(sign(root, asked)[0]["issued"])
    mixed = tmp_path / "mixed.pem"
    mixed.write_bytes(root.certificate.read_bytes() + other.certificate.read_bytes())
    cases: list[tuple[CaFiles, dict]] = [
        *((root, {"certificate": str(path)}) for path in (other.certificate, leaf, mixed, root.key)),
        *((root, {"days": 0}), (root, {"key": str(tmp_path / "web.key"), "certificate": str(leaf)})),
    ]
    for made, options in cases:
        with pytest.raises(OptionError):
            sign(made, asked, **options)
    with pytest.raises(KeyopsError):
        sign(root, asked, key=str(tmp_path / "none.key"))


def test_an_authority_whose_key_is_on_a_token(tmp_path: Path) -> None:
    made = authority(tmp_path / "card")
    asked = authorities.create_csr(tmp_path, "web", *SERVER)
    card = tokens.create_card(tmp_path / "card/card", {"signing": made.key})
    made.key.unlink()
    params = {
        "key": card.uri("card", object="signing"),
        "key_passphrase": None,
        "key_pin": card.pins["pin"],
        "certificate": str(made.certificate),
        "requests": [asked],
        "days": 7,
        "records": None,
        "crl_days": 30,
        "crl_url": None,
    }
    done = card.call("signed_certificates", **params)
    assert "OK" in verify_with_openssl(made.certificate, done["results"][0]["issued"], *AS_SERVER)
    assert verify_with_certtool(made.certificate, done["results"][0]["issued"])
    options = {
        name: params[name] for name in ("key", "key_passphrase", "key_pin", "certificate", "records", "crl_days")
    }
    issued = done["results"][0]["issued"]
    card.call("revoked_certificates", **options, certificates=[issued], reason="keyCompromise")
    (crl,) = map(str, made.folder.glob("ca-records/*/crl.pem"))
    assert "certificate revoked" in verify_with_openssl(made.certificate, issued, "-crl_check", "-CRLfile", crl)


def test_a_key_under_ansible_vault_is_named_as_such(tmp_path: Path) -> None:
    made = authority(tmp_path / "vaulted")
    made.key.write_text("$ANSIBLE_VAULT;1.1;AES256\n" + "36" * 40 + "\n")
    with pytest.raises(KeyopsError, match="Ansible Vault"):
        sign(made, authorities.create_csr(tmp_path, "web", *SERVER))


@pytest.mark.parametrize("on_token", [False, True])
@pytest.mark.parametrize(("curve", "algorithm"), [("P-384", "ecdsa-with-SHA384"), ("P-521", "ecdsa-with-SHA512")])
def test_the_hash_matches_the_curve(curve: str, algorithm: str, on_token: bool, tmp_path: Path) -> None:
    made = CaFiles(tmp_path)
    openssl("genpkey", "-algorithm", "EC", "-pkeyopt", f"ec_paramgen_curve:{curve}", "-out", made.key)
    openssl("req", "-x509", "-key", made.key, "-subj", "/CN=CA", "-addext", SUB_CA[0], "-out", made.certificate)
    asked = authorities.create_csr(tmp_path, "web", *SERVER)
    if on_token:
        card = tokens.create_card(tmp_path / "card", {"signing": made.key})
        key = {"key": card.uri("card", object="signing"), "key_pin": card.pins["pin"]}
        options = {"key_passphrase": None, "days": 7, "records": None, "crl_days": 30, "crl_url": None}
        done = card.call("signed_certificates", **key, **options, certificate=str(made.certificate), requests=[asked])
        (row,) = done["results"]
    else:
        (row,) = sign(made, asked)

    (crl,) = map(str, tmp_path.glob("ca-records/*/crl.pem"))
    assert "OK" in verify_with_openssl(made.certificate, row["issued"], "-crl_check", "-CRLfile", crl)
    assert algorithm in openssl("x509", "-noout", "-text", stdin=row["issued"].encode()).decode()
    assert algorithm in openssl("crl", "-noout", "-text", "-in", crl).decode()


def test_an_empty_subject_needs_critical_names_as_in_java(root: CaFiles, tmp_path: Path) -> None:
    def java_reads(issued: str) -> bool:
        done = subprocess.run(["keytool", "-printcert"], input=issued.encode(), capture_output=True, check=False)
        return done.returncode == 0

    for extensions in (SERVER[:2], SERVER):
        asked = authorities.create_csr(tmp_path, "web", *extensions, subject="/")
        with pytest.raises(IssuerRefused, match="empty subject"):
            sign(root, asked)
    assert not java_reads(authorities.signed_by_openssl(root, asked))
    critical = "subjectAltName=critical,DNS:web.example.com"
    assert java_reads(
        sign(root, authorities.create_csr(tmp_path, "web", *SERVER[:2], critical, subject="/"))[0]["issued"]
    )
