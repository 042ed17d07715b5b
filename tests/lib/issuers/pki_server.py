# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the PKI engine of a real OpenBao or HashiCorp Vault server, and its ACME server, on loopback."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from cryptography import x509
from plays import host_side
from vaults.openbao_cluster import Cluster

from issuers.authorities import EC
from issuers.pebble import DnsServer, start_dns_server


@dataclass(frozen=True)
class PkiServer:
    """A running server whose engine ``pki`` has the role ``web``, which certifies only names below example.com."""

    folder: Path
    cluster: Cluster

    @property
    def root(self) -> Path:
        """The path of the root CA certificate."""
        return self.folder / "root.pem"

    @property
    def settings(self) -> dict:
        """The value for ``issuer: {pki: ...}``."""
        server = {"url": self.cluster.nodes[0].url, "ca_cert": str(self.cluster.ca_cert)}
        return {"role": "web", "vault": {"backend": "openbao", "token": self.cluster.root_token, **server}}

    def write(self, path: str, /, **data: object) -> dict:
        """Send a POST as the administrator, assert that it succeeded, and return the response's ``data``."""
        status, body = self.cluster.ask(self.cluster.active(), "POST", path, data, self.cluster.root_token, 120)
        assert 200 <= status < 300, body
        return body.get("data") or {}

    def is_revoked(self, certificate: str) -> bool:
        """Return whether the engine's CRL, as openssl reads it, lists a PEM certificate."""
        crl = self.cluster.root("GET", "pki/cert/crl")["data"]["certificate"]
        return is_listed(certificate, crl.encode())


def is_listed(certificate: str, crl: bytes) -> bool:
    """Return whether openssl finds the serial number of a PEM certificate in a PEM CRL."""
    serial = x509.load_pem_x509_certificate(certificate.encode()).serial_number
    return f"{serial:X}\n".encode() in host_side.openssl("crl", "-noout", "-text", stdin=crl)


@contextlib.contextmanager
def start_pki_server(folder: Path) -> Iterator[PkiServer]:
    """Run the server that KEYOPS_TEST_SERVER selects, with its files in the new directory ``folder``."""
    folder.mkdir(parents=True)
    with Cluster(folder / "server", 1) as cluster:
        server = PkiServer(folder, cluster)
        config = {"max_lease_ttl": "8760h", "allowed_response_headers": ["Replay-Nonce", "Link", "Location"]}
        server.write("sys/mounts/pki", type="pki", config=config)
        root = server.write("pki/root/generate/internal", common_name="Engine", ttl="8760h", key_type="ec")
        server.root.write_text(root["certificate"])
        server.write("pki/roles/web", allowed_domains="example.com", allow_subdomains=True, key_type="any", ttl="720h")
        yield server


@contextlib.contextmanager
def enable_acme(server: PkiServer) -> Iterator[tuple[dict, DnsServer]]:
    """Enable ACME; yield the value for ``issuer: {acme: ...}`` without a challenge type, and the server's resolver.

    The server requires an external account binding, which is valid only once.
    """
    with start_dns_server(server.folder) as dns:
        url = f"{server.cluster.nodes[0].url}/v1/pki"
        server.write("pki/config/cluster", path=url)
        server.write("pki/config/acme", enabled=True, dns_resolver=dns.address, eab_policy="always-required")
        binding = server.write("pki/roles/web/acme/new-eab")
        host_side.openssl("genpkey", *EC, "-out", server.folder / "account.key")
        settings = {
            "directory": f"{url}/roles/web/acme/directory",
            "ca_cert": str(server.cluster.ca_cert),
            "account_key": str(server.folder / "account.key"),
            "contact": ["mailto:pki@example.com"],
            "eab_key_id": binding["id"],
            "eab_hmac_key": binding["key"],
        }
        yield settings, dns
