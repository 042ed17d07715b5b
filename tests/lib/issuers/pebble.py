# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run Debian's ACME server pebble on loopback. It validates challenges, and resolves only names that a test adds."""

from __future__ import annotations

import contextlib
import json
import os
import secrets
import socket
import ssl
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import requests
from cryptography import x509
from harness import prerequisites
from plays import host_side, story
from vaults.openbao_cluster import free_ports, wait

EC_KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")


@dataclass(frozen=True)
class DnsServer:
    """A running DNS server at ``address``, with a management interface at ``url``."""

    address: str
    url: str

    def change(self, command: str, **values: object) -> None:
        """Send a command, such as ``add-a``, to the management interface."""
        _send("POST", f"{self.url}/{command}", json=values)

    def add_txt(self, name: str, value: str) -> None:
        """Add a TXT record."""
        self.change("set-txt", host=f"{name}.", value=value)

    def write_tasks(self, folder: Path) -> str:
        """Write a task file for the option ``dns_tasks``, and return its path."""
        url = f"{self.url}/{{{{ 'set' if keyops_dns_challenge.state == 'present' else 'clear' }}}}-txt"
        body = {"host": "{{ item.name }}.", "value": "{{ item.value }}"}
        options = {"url": url, "method": "POST", "body": body, "body_format": "json", "use_proxy": False}
        task = {"ansible.builtin.uri": options, "loop": "{{ keyops_dns_challenge.records }}"}
        (folder / "dns.yml").write_text(json.dumps([task]))
        return str(folder / "dns.yml")


@dataclass(frozen=True)
class Pebble:
    """A running ACME server.

    Attributes:
        folder: The directory with its configuration, certificates and logs.
        settings: The value for ``issuer: {acme: ...}``, without ``webroot`` and ``dns_tasks``.
        dns: The only DNS server that it asks.
    """

    folder: Path
    settings: dict
    management_url: str
    dns: DnsServer

    @property
    def root(self) -> Path:
        """The path of the root CA certificate."""
        return self.folder / "root.pem"

    @property
    def log(self) -> str:
        """The text of the ACME server's log."""
        return (self.folder / "pebble.log").read_text()

    def count_orders(self) -> int:
        """Return the number of ACME orders that the server has created, according to its log."""
        return self.log.count("Added order")

    def add_name(self, name: str, address: str) -> None:
        """Add an A record to the DNS server."""
        self.dns.change("add-a", host=f"{name}.", addresses=[address])

    def read_root(self, number: int) -> str:
        """Return the root certificate of the default chain (0) or of the alternate chain (1), in PEM."""
        return _send("GET", f"{self.management_url}/roots/{number}", verify=self.settings["ca_cert"]).text

    def read_revocation(self, certificate: str) -> int | None:
        """Return the revocation reason code of a PEM certificate, or None if it is not revoked."""
        serial = x509.load_pem_x509_certificate(certificate.encode()).serial_number
        url = f"{self.management_url}/cert-status-by-serial/{serial:x}"
        status = _send("GET", url, verify=self.settings["ca_cert"]).json()
        return status["Reason"] if status["Status"] == "Revoked" else None


def _send(method: str, url: str, **options: object) -> requests.Response:
    """Send an HTTP request, ignoring proxy settings in the environment, and raise on an error status."""
    with requests.Session() as session:
        session.trust_env = False
        response = session.request(method, url, timeout=60, **options)
    response.raise_for_status()
    return response


def _is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def generate_tls(folder: Path) -> ssl.SSLContext:
    """Write ``tls.key`` and a self-signed ``tls.pem`` for 127.0.0.1, and return a server context that uses them."""
    files = ("-keyout", folder / "tls.key", "-out", folder / "tls.pem")
    host_side.openssl("req", "-x509", *EC_KEY, *files, "-subj", "/CN=ACME", "-addext", "subjectAltName=IP:127.0.0.1")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "tls.pem", folder / "tls.key")
    return context


@contextlib.contextmanager
def _run_server(command: list[str], log: Path, port: int, **environment: str) -> Iterator[None]:
    """Start a server process and wait until it listens on the port; kill it on exit."""
    with (
        log.open("wb") as stream,
        subprocess.Popen(command, stdout=stream, stderr=stream, env={**os.environ, **environment}) as process,
    ):
        try:
            wait(lambda: process.poll() is not None or _is_listening(port), f"{command[0]} does not start")
            assert process.poll() is None, log.read_text()
            yield
        finally:
            process.kill()


@contextlib.contextmanager
def start_dns_server(folder: Path) -> Iterator[DnsServer]:
    """Run pebble's DNS server, which knows no names at first, with its log ``dns.log`` in ``folder``."""
    prerequisites.require("pebble")
    port, management = free_ports(2)
    disabled = [f"-{name}=" for name in ("http01", "https01", "tlsalpn01", "defaultIPv4", "defaultIPv6")]
    command = ["pebble-challtestsrv", f"-dns01=127.0.0.1:{port}", f"-management=127.0.0.1:{management}", *disabled]
    with _run_server(command, folder / "dns.log", management):
        yield DnsServer(f"127.0.0.1:{port}", f"http://127.0.0.1:{management}")


@contextlib.contextmanager
def start_pebble(folder: Path, reuses_authorizations: bool = False, http_port: int = 80) -> Iterator[Pebble]:
    """Run the ACME test server Pebble with its files in ``folder``, and yield its URLs and client settings.

    An account key is generated. The server requires external account binding and rejects 30% of nonces. With
    ``reuses_authorizations``, it does not ask again for a challenge that has succeeded. It fetches HTTP-01
    responses from ``http_port``.
    """
    prerequisites.require("pebble")
    folder.mkdir(parents=True)
    generate_tls(folder)
    story.Machine("controller", folder, folder / "vault.db").run(
        "private_key", keys=[{"key": str(folder / "account.key"), "usage": "authentication", "algorithm": "ec-p256"}]
    )

    port, management = free_ports(2)
    settings = {
        "directory": f"https://127.0.0.1:{port}/dir",
        "ca_cert": str(folder / "tls.pem"),
        "account_key": str(folder / "account.key"),
        "terms_agreed": True,
        "contact": ["mailto:pki@example.com"],
        "eab_key_id": "fleet",
        "eab_hmac_key": secrets.token_urlsafe(32),
    }
    config = {
        "listenAddress": f"127.0.0.1:{port}",
        "managementListenAddress": f"127.0.0.1:{management}",
        "certificate": settings["ca_cert"],
        "privateKey": str(folder / "tls.key"),
        "httpPort": http_port,
        "tlsPort": 443,
        "externalAccountBindingRequired": True,
        "externalAccountMACKeys": {"fleet": settings["eab_hmac_key"]},
    }
    (folder / "pebble.json").write_text(json.dumps({"pebble": config}))

    server = ["pebble", "-strict", f"-config={folder / 'pebble.json'}"]
    behaviour = {
        "PEBBLE_VA_NOSLEEP": "1",
        "PEBBLE_ALTERNATE_ROOTS": "1",
        "PEBBLE_WFE_NONCEREJECT": "30",
        "PEBBLE_AUTHZREUSE": "100" if reuses_authorizations else "0",
    }
    with (
        start_dns_server(folder) as dns,
        _run_server([*server, f"-dnsserver={dns.address}"], folder / "pebble.log", port, **behaviour),
    ):
        wait(lambda: _is_listening(management), "pebble's management interface does not start")
        pebble = Pebble(folder, settings, f"https://127.0.0.1:{management}", dns)
        pebble.root.write_text(pebble.read_root(0))
        yield pebble
