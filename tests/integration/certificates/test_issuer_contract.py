# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""What every kind of issuer promises (issuer_kinds/issuer.py), against real CAs. Each certifies only example.com."""

from __future__ import annotations

import hashlib
import ssl
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from cryptography import x509
from issuers.authorities import authority, create_csr, signed_by_openssl, verify_with_openssl
from issuers.pebble import DnsServer, start_pebble
from issuers.pki_server import PkiServer, enable_acme, is_listed, start_pki_server

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_certificate import PUBLISH
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds import registry
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds.issuer import (
    CheckContext,
    Issuer,
    IssuerContext,
)

FORBIDDEN = "www.example.net"


@dataclass(frozen=True)
class Ca:
    """A CA under test.

    Attributes:
        unusable: Settings with which it is known in advance that nothing will be issued.
        is_revoked: Asks the CA itself about a PEM certificate.
        dns: The DNS server that an ACME server asks.
    """

    kind: str
    settings: dict
    unusable: dict
    root: Path
    is_revoked: Callable[[str], bool]
    dns: DnsServer | None = None

    def load(self, **changes: object) -> Issuer:
        return registry.load({self.kind: {**self.settings, **changes}})

    def publish(self, step: object, relay: dict) -> None:
        """Stand in for the host. The challenges go into the DNS, because OpenBao validates HTTP-01 only on port 80."""
        for name, value in relay["challenges"].items():
            if self.dns and step is PUBLISH and name.endswith(".example.com"):
                self.dns.add_txt(name, value)

    def issue(self, *csrs: str) -> dict:
        orders = [{"request": csr, "replaces": None} for csr in csrs]
        result = self.load().issue(orders, IssuerContext(None, "/", self.publish))
        assert len(result.get("results", ())) == len(csrs), result
        return result

    def revoke(self, *certificates: str, check_mode: bool = False) -> list[tuple[str, bool]]:
        """Return the state of each certificate, and whether it has changed."""
        context = IssuerContext(None, "/", lambda *_: pytest.fail("a revocation called a host"), check_mode=check_mode)
        result = self.load().revoke(certificates, "keyCompromise", context)
        rows = result["results"]
        assert [row["digest"] for row in rows] == [compute_digest(pem) for pem in certificates]
        assert result["changed"] == any(row["changed"] for row in rows)
        assert bool(result.get("failed")) == any(row["state"] == "failed" for row in rows)
        return [(row["state"], row["changed"]) for row in rows]


def compute_digest(chain: str) -> str:
    leaf = "".join(chain.partition("-----END CERTIFICATE-----")[:2])
    return hashlib.sha256(ssl.PEM_cert_to_DER_cert(leaf)).hexdigest()


def create_tls_csr(folder: Path, name: str) -> str:
    usages = ("keyUsage=critical,digitalSignature", "extendedKeyUsage=serverAuth")
    return create_csr(folder, name, f"subjectAltName=DNS:{name}", *usages)


def describe_acme(settings: dict, dns: DnsServer, root: Path, is_revoked: Callable[[str], bool]) -> Ca:
    unusable = {"account_key": str(root.parent / "missing.key")}
    return Ca("acme", {**settings, "dns_tasks": dns.write_tasks(root.parent)}, unusable, root, is_revoked, dns)


@pytest.fixture(name="server", scope="module")
def _server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PkiServer]:
    with start_pki_server(tmp_path_factory.mktemp("contract") / "pki") as server:
        yield server


@pytest.fixture(name="pebble", scope="module")
def _pebble(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Ca]:
    with start_pebble(tmp_path_factory.mktemp("contract") / "pebble") as pebble:
        yield describe_acme(pebble.settings, pebble.dns, pebble.root, lambda pem: pebble.read_revocation(pem) == 1)


@pytest.fixture(name="openbao_acme", scope="module")
def _openbao_acme(server: PkiServer) -> Iterator[Ca]:
    with enable_acme(server) as (settings, dns):
        yield describe_acme(settings, dns, server.root, server.is_revoked)


@pytest.fixture(name="pki_engine", scope="module")
def _pki_engine(server: PkiServer) -> Ca:
    return Ca("pki", server.settings, {"days": "soon"}, server.root, server.is_revoked)


@pytest.fixture(name="file_ca")
def _file_ca(tmp_path: Path) -> Ca:
    files = authority(tmp_path / "ca", nameConstraints="critical,permitted;DNS:example.com")
    records = tmp_path / "records"
    settings = {"key": str(files.key), "certificate": str(files.certificate), "records": str(records), "days": 7}

    def is_revoked(certificate: str) -> bool:
        return any(is_listed(certificate, path.read_bytes()) for path in records.rglob("crl.pem"))

    return Ca("authority", settings, {"key": str(tmp_path / "missing.key")}, files.certificate, is_revoked)


@pytest.fixture(name="ca", params=["pebble", "openbao_acme", "pki_engine", "file_ca"])
def _ca(request: pytest.FixtureRequest) -> Ca:
    return request.getfixturevalue(request.param)


def test_unknown_and_missing_options_are_named(ca: Ca) -> None:
    ca.load().validate("/a.key")
    with pytest.raises(OptionError, match=r"/a\.key: the option colour is unknown"):
        ca.load(colour="blue").validate("/a.key")

    required = [name for name, option in ca.load().options.items() if option.get("required")]
    assert required
    for missing in required:
        settings = {name: value for name, value in ca.settings.items() if name != missing}
        with pytest.raises(OptionError, match=f"{missing} is missing"):
            registry.load({ca.kind: settings}).validate("/a.key")


def test_the_identifier_begins_with_the_kind(ca: Ca) -> None:
    assert ca.load().identify().startswith(f"{ca.kind} ")


def test_the_check_refuses_only_unusable_settings(ca: Ca) -> None:
    context = CheckContext("authentication", None, "/")
    ca.load().check(context)
    with pytest.raises(KeyopsError):
        ca.load(**ca.unusable).check(context)


def test_a_refused_csr_does_not_affect_the_others(ca: Ca, tmp_path: Path) -> None:
    names = ["first.example.com", FORBIDDEN, "last.example.com"]
    csrs = [create_tls_csr(tmp_path, name) for name in names]

    rows = ca.issue(*csrs)["results"]

    assert rows[1]["issued"] is None and FORBIDDEN in rows[1]["error"]
    for index in (0, 2):
        issued = rows[index]["issued"]
        assert "stdin: OK" in verify_with_openssl(ca.root, issued, "-verify_hostname", names[index])
        certificate = x509.load_pem_x509_certificate(issued.encode())
        assert certificate.public_key() == x509.load_pem_x509_csr(csrs[index].encode()).public_key()


def test_only_its_own_certificates_are_revoked_and_only_once(ca: Ca, tmp_path: Path) -> None:
    csrs = [create_tls_csr(tmp_path, name) for name in ("stolen.example.com", "kept.example.com")]
    own, kept = (row["issued"] for row in ca.issue(*csrs)["results"])
    foreign = signed_by_openssl(authority(tmp_path / "other"), csrs[0])

    assert ca.revoke(own, check_mode=True) == [("revoked", True)]
    assert not ca.is_revoked(own)

    # An ACME server may answer for a foreign certificate as for an error of its own.
    foreign_outcome, own_outcome = ca.revoke(foreign, own)
    assert foreign_outcome in [("unknown", False), ("failed", False)] and own_outcome == ("revoked", True)
    assert ca.is_revoked(own) and not ca.is_revoked(kept)

    assert ca.revoke(own) == [("revoked", False)]
    assert ca.is_revoked(own)


@pytest.mark.parametrize("name", ["file_ca", "pki_engine"])
def test_the_ca_supplies_its_root_without_an_order(name: str, request: pytest.FixtureRequest) -> None:
    ca = request.getfixturevalue(name)
    chains = ca.load().fetch_ca_certificates("/", None)
    certificates = x509.load_pem_x509_certificates("\n".join(chains).encode())
    assert x509.load_pem_x509_certificate(ca.root.read_bytes()) in certificates
