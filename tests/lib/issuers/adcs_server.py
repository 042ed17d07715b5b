# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A stand-in for the web enrolment of AD CS: HTTPS on loopback, with real NTLM or Kerberos, and channel binding.

    with start_adcs(tmp_path / "adcs") as adcs:
        issuer = {"adcs": adcs.build_settings(NEEDS_APPROVAL)}
        ...
        adcs.approve(adcs.requests[0].number)

A certificate has the subject and the extensions of its CSR. An intermediate CA signs it.
"""

from __future__ import annotations

import base64
import contextlib
import hashlib
import os
import secrets
import ssl
import threading
from collections.abc import Iterator
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from unittest import mock
from urllib.parse import parse_qsl, urlsplit

import spnego
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, pkcs7
from spnego.channel_bindings import GssChannelBindings
from spnego.exceptions import SpnegoError

from issuers import adcs_pages
from issuers.authorities import CaFiles, authority, create_csr, signed_by_openssl

#: The templates. The CA denies a request for any other.
ISSUES_AT_ONCE = "WebServer"
NEEDS_APPROVAL = "Approved Keys"

USERNAME = "EXAMPLE\\enrol"
LOCKOUT_THRESHOLD = 3
_GSS_CHANNEL_BOUND = 0x800
#: pyspnego finds its accounts through an environment variable, which all servers of a process share.
_ENVIRONMENT_LOCK = threading.Lock()


@dataclass
class Request:
    """A row of the CA's database. It is pending until it has a certificate or a denial."""

    number: int
    csr: str
    attributes: str
    certificate: str = ""
    denial: str = ""
    status: str = ""
    is_revoked: bool = False

    @property
    def key_size(self) -> int:
        return getattr(x509.load_pem_x509_csr(self.csr.encode()).public_key(), "key_size", 0)

    @property
    def subject(self) -> str:
        return x509.load_pem_x509_csr(self.csr.encode()).subject.rfc4514_string()


@dataclass(frozen=True)
class Reply:
    """An HTTP response. With the status 0, the server closes the connection instead."""

    body: str = ""
    status: int = 200
    content_type: str = "text/html"
    headers: dict[str, str] = field(default_factory=dict)


class AdcsServer(ThreadingHTTPServer):
    """The CA and its web server.

    Attributes:
        root: The path of the root certificate, for both the issued certificates and the web server.
        requests: Every submission, in order.
        refused_logins: The account is locked once this reaches ``LOCKOUT_THRESHOLD``.
        faults: By the name of a page, what to send instead. The CA still processes the request.
        keeps_logins: Whether a login lasts for its connection, instead of one HTTP request.
        days: The validity of new certificates.
        minimum_key_size: The templates deny a key with fewer bits.
    """

    def __init__(self, folder: Path, language: str) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        folder.mkdir()
        self.language = language
        self.password = secrets.token_urlsafe(18)
        self.requests: list[Request] = []
        self.refused_logins = 0
        self.faults: dict[str, Reply] = {}
        self.keeps_logins = True
        self.days = 90
        self.minimum_key_size = 0
        self.url = f"https://localhost:{self.server_port}/certsrv"
        self.lock = threading.RLock()

        self._folder = folder
        self._root_ca = authority(folder / "adcs-root", days=3650)
        self.root = self._root_ca.certificate
        self._cas: list[CaFiles] = []
        self.renew_ca()
        self.accounts = folder / "accounts"
        self.accounts.write_text(":".join([*USERNAME.split("\\"), self.password]))
        self._start_tls()

    def _start_tls(self) -> None:
        csr = create_csr(self._folder, "localhost", "subjectAltName=DNS:localhost", "extendedKeyUsage=serverAuth")
        certificate = signed_by_openssl(self._root_ca, csr)
        (self._folder / "localhost.pem").write_text(certificate)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self._folder / "localhost.pem", self._folder / "localhost.key")
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        # RFC 5929 section 4.1
        self.binding = b"tls-server-end-point:" + hashlib.sha256(ssl.PEM_cert_to_DER_cert(certificate)).digest()

    def build_settings(self, template: str = ISSUES_AT_ONCE) -> dict[str, str]:
        """Return the settings of an issuer ``adcs`` for this server."""
        login = {"username": USERNAME, "password": self.password}
        return {"url": self.url, "template": template, **login, "ca_cert": str(self.root)}

    def renew_ca(self) -> None:
        """Give the issuing CA a new key and certificate."""
        folder = self._folder / f"renewal-{len(self._cas)}"
        folder.mkdir()
        self._cas.append(authority(folder / "adcs-issuing", above=self._root_ca, days=1825))

    def approve(self, number: int) -> None:
        request = self.requests[number - 1]
        request.certificate = signed_by_openssl(self._cas[-1], request.csr, "-days", str(self.days))

    def deny(self, number: int, reason: str = "Denied by EXAMPLE\\manager") -> None:
        self.requests[number - 1].denial = reason

    def answer(self, page: str, fields: dict[str, str]) -> Reply:
        """Return the reply to a client that has logged in."""
        if page in ("", "certcarc.asp"):
            return Reply(adcs_pages.build_start(len(self._cas) - 1))
        if page == "certfnsh.asp" and fields.get("Mode") == "newreq":
            return Reply(self._submit(fields["CertRequest"], fields["CertAttrib"]))
        if page in ("certnew.cer", "certnew.p7b"):
            return self._download(page, fields)
        return Reply("Not found", 404)

    def _submit(self, csr: str, attributes: str) -> str:
        request = Request(len(self.requests) + 1, csr, attributes)
        self.requests.append(request)
        template = attributes.splitlines()[0].removeprefix("CertificateTemplate:")
        if self.minimum_key_size and request.key_size < self.minimum_key_size:
            self.deny(request.number, "Denied by Policy Module")
            request.status = "0x80094811 (-2146875375 CERTSRV_E_KEY_LENGTH)"
            return adcs_pages.build_denied(self.language, request.number, request.denial)
        if template == NEEDS_APPROVAL:
            return adcs_pages.build_pending(self.language, request.number)
        if template == ISSUES_AT_ONCE:
            self.approve(request.number)
            return adcs_pages.build_issued(self.language, request.number)
        self.deny(request.number, "Denied by Policy Module 0x80094800")
        return adcs_pages.build_denied(self.language, request.number, request.denial)

    def _download(self, page: str, fields: dict[str, str]) -> Reply:
        if fields["ReqID"] == "CACert":
            return _encode_chain(page, self._cas[int(fields["Renewal"])].certificate.read_text())
        number = int(fields["ReqID"])
        if not 0 < number <= len(self.requests):
            return Reply(adcs_pages.build_error(self.language, 1, "CERTSRV_E_NO_REQUEST"))
        request = self.requests[number - 1]
        if request.denial:
            return Reply(adcs_pages.build_error(self.language, 2, request.denial, request.status))
        if request.is_revoked:
            return Reply(adcs_pages.build_error(self.language, 6, "Revoked"))
        if not request.certificate:
            return Reply(adcs_pages.build_error(self.language, 5, "Taken Under Submission"))
        return _encode_chain(page, request.certificate + self._cas[-1].certificate.read_text())


def _encode_chain(page: str, chain: str) -> Reply:
    """Return the first certificate for certnew.cer, or else all as PKCS#7, which AD CS labels as a certificate."""
    certificates = x509.load_pem_x509_certificates(chain.encode())
    if page == "certnew.cer":
        text = certificates[0].public_bytes(Encoding.PEM).decode()
        return Reply(text.replace("\n", "\r\n"), content_type="application/pkix-cert")
    text = pkcs7.serialize_certificates(certificates, Encoding.PEM).decode().replace("PKCS7-----", "CERTIFICATE-----")
    return Reply(text.replace("\n", "\r\n"), content_type="application/x-pkcs7-certificates")


class _Handler(BaseHTTPRequestHandler):
    """One connection, which is what NTLM authenticates."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: AdcsServer
    _is_logged_in = False
    _ntlm: spnego.ContextProxy | None = None

    def handle(self) -> None:
        with contextlib.suppress(ssl.SSLError, ConnectionError):  # a client may distrust the server, or hang up
            super().handle()

    def log_message(self, format: str, *args: object) -> None:
        """Keep the tests' output clean."""

    def do_GET(self) -> None:
        self._serve(urlsplit(self.path).query)

    def do_POST(self) -> None:
        self._serve(self.rfile.read(int(self.headers["Content-Length"])).decode())

    def _serve(self, form: str) -> None:
        page = urlsplit(self.path).path.removeprefix("/certsrv/")
        with self.server.lock:
            challenge = self._authenticate()
            if challenge:
                reply = self.server.faults.get("401", Reply("Denied", 401, headers={"WWW-Authenticate": challenge}))
            else:
                reply = self.server.answer(page, dict(parse_qsl(form)))
                reply = self.server.faults.get(page, reply)
                self._is_logged_in = self.server.keeps_logins
        self._send(reply)

    def _send(self, reply: Reply) -> None:
        if not reply.status:
            self.close_connection = True
            return
        body = reply.body.encode()
        is_browser = self.headers.get("User-Agent", "").startswith("Mozilla/")
        content_type = reply.content_type if is_browser else "text/html"
        self.send_response(reply.status)
        for name, value in {"Content-Type": content_type, "Content-Length": len(body), **reply.headers}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body)

    def _authenticate(self) -> str:
        """Return the header WWW-Authenticate with which to refuse the request, or "" if the client has logged in."""
        scheme, _space, encoded = self.headers.get("Authorization", "").partition(" ")
        token = base64.b64decode(encoded)
        if scheme == "NTLM":
            challenge = self._accept_ntlm(token)
            if challenge:
                return f"NTLM {base64.b64encode(challenge).decode()}"
        elif scheme == "Negotiate":
            self._is_logged_in = self._accept_kerberos(token)
        return "" if self._is_logged_in else "Negotiate, NTLM"

    def _accept_ntlm(self, token: bytes) -> bytes | None:
        """Return the challenge for a first message, or verify the final one."""
        with _ENVIRONMENT_LOCK, mock.patch.dict(os.environ, NTLM_USER_FILE=str(self.server.accounts)):
            if self._ntlm is None:
                bindings = GssChannelBindings(application_data=self.server.binding)
                options = spnego.NegotiateOptions.use_ntlm
                self._ntlm = spnego.server(protocol="ntlm", channel_bindings=bindings, options=options)
                return self._ntlm.step(token)
            context, self._ntlm = self._ntlm, None
            try:
                context.step(token)
            except SpnegoError:
                self.server.refused_logins += 1
                return None
        self._is_logged_in = self.server.refused_logins < LOCKOUT_THRESHOLD
        return None

    def _accept_kerberos(self, token: bytes) -> bool:
        """Verify a ticket with the keytab in KRB5_KTNAME. MIT Kerberos only reports whether it had a binding."""
        import gssapi  # only the tests of Kerberos have it

        bindings = gssapi.raw.ChannelBindings(application_data=self.server.binding)
        try:
            result = gssapi.raw.accept_sec_context(token, channel_bindings=bindings)
        except gssapi.exceptions.GSSError:
            return False
        return not result.more_steps and bool(int(result.flags) & _GSS_CHANNEL_BOUND)


@contextlib.contextmanager
def start_adcs(folder: Path, language: str = "en") -> Iterator[AdcsServer]:
    """Run a server with its files in a new directory, and its pages in one of ``adcs_pages.LANGUAGES``."""
    with AdcsServer(folder, language) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()
