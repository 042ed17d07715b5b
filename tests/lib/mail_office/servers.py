# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The servers that examples/people needs. Their ports are fixed, so start them only in ``private_network``."""

from __future__ import annotations

import ctypes
import os
import re
import secrets
import socket
import socketserver
import ssl
import subprocess
import threading
from base64 import b64decode, b64encode
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from plays import host_side
from vaults.openbao_cluster import wait

LDAP_URL = "ldap://127.0.0.1"
LDAP_BASE = "ou=people,dc=example,dc=com"
_PUBLISHER = "cn=publisher,dc=example,dc=com"
_ADMINISTRATOR = "cn=admin,dc=example,dc=com"
_CLONE_NEWNET = 0x40000000
_SLAPD_CONF = """\
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
database mdb
suffix dc=example,dc=com
directory {directory}
dbnosync
rootdn {administrator}
rootpw {password}
access to attrs=userPassword by anonymous auth
access to attrs=userCertificate by dn.exact="{publisher}" write by * read
access to * by * read
limits dn.exact="{publisher}" size.prtotal=unlimited
"""


@contextmanager
def private_network() -> Iterator[None]:
    """Move this thread, and what it starts, to a new network namespace that has only loopback."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net") as original:
        if libc.unshare(_CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "cannot create a network namespace")
        try:
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
            yield
        finally:
            if libc.setns(original.fileno(), _CLONE_NEWNET) != 0:
                raise OSError(ctypes.get_errno(), "cannot leave the network namespace")


@contextmanager
def serve(command: list[str | Path], port: int, home: Path, **variables: str) -> Iterator[subprocess.Popen]:
    """Start a program with its own home directory, wait until it listens, and kill it afterwards."""
    home.mkdir(exist_ok=True)
    environment = {"PATH": os.environ["PATH"], "HOME": str(home), "TMPDIR": str(home), **variables}
    with (home / "log").open("ab") as log:
        process = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def listens() -> bool:
        assert process.poll() is None, (home / "log").read_text()
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    try:
        wait(listens, f"{command[0]} does not listen on port {port}")
        yield process
    finally:
        process.kill()
        process.wait()


class Directory:
    """A slapd that everyone may read. The publisher has only the rights and the limit that the README names."""

    def __init__(self, home: Path, cleanup: ExitStack) -> None:
        home.mkdir()
        password = secrets.token_hex()
        self.password_file = home / "password"
        self.password_file.touch(0o600)
        self.password_file.write_text(password)
        accounts = {"administrator": _ADMINISTRATOR, "publisher": _PUBLISHER, "password": password}
        (home / "slapd.conf").write_text(_SLAPD_CONF.format(directory=home, **accounts))
        cleanup.enter_context(serve(["slapd", "-d", "256", "-f", home / "slapd.conf", "-h", LDAP_URL], 389, home))
        self._add("dn: dc=example,dc=com", "objectClass: domain")
        self._add(f"dn: {LDAP_BASE}", "objectClass: organizationalUnit")
        self.add_account(_PUBLISHER)

    def add_account(self, dn: str) -> None:
        self._add(f"dn: {dn}", "objectClass: person", "sn: account", f"userPassword: {self.password_file.read_text()}")

    def add_person(self, name: str, address: str, *certificates: bytes) -> None:
        values = [f"userCertificate;binary:: {b64encode(der).decode()}" for der in certificates]
        self._add(
            f"dn: cn={name},{LDAP_BASE}", "objectClass: inetOrgPerson", f"sn: {name}", f"mail: {address}", *values
        )

    def read_certificates(self, name: str) -> set[bytes]:
        command = ["ldapsearch", "-x", "-H", LDAP_URL, "-o", "ldif-wrap=no", "-b", f"cn={name},{LDAP_BASE}"]
        output = subprocess.check_output(command, text=True)
        return {b64decode(value) for value in re.findall(r"userCertificate;binary:: (.+)", output)}

    def _add(self, *lines: str) -> None:
        command = ["ldapadd", "-x", "-H", LDAP_URL, "-D", _ADMINISTRATOR, "-y", self.password_file]
        subprocess.check_output(command, input="\n".join(lines) + "\n", text=True)


class MailSink(socketserver.ThreadingTCPServer):
    """An SMTP server with STARTTLS. It keeps the messages of each recipient who is not in ``refused``."""

    daemon_threads = True

    def __init__(self, home: Path, cleanup: ExitStack) -> None:
        super().__init__(("127.0.0.1", 25), _SmtpSession)
        self.mailboxes: dict[str, list[bytes]] = {}
        self.refused: set[str] = set()
        self.hangs_up = False
        self.connections = 0
        home.mkdir()
        self.certificate = home / "tls.pem"
        names = ("-subj", "/CN=relay", "-addext", "subjectAltName=IP:127.0.0.1")
        files = ("-keyout", home / "tls.key", "-out", self.certificate)
        host_side.openssl("req", "-x509", "-newkey", "rsa:2048", "-noenc", *names, *files)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(self.certificate, home / "tls.key")
        threading.Thread(target=self.serve_forever, daemon=True).start()
        cleanup.enter_context(self)
        cleanup.callback(self.shutdown)


class _SmtpSession(socketserver.StreamRequestHandler):
    server: MailSink

    def handle(self) -> None:
        self.server.connections += 1
        if self.server.hangs_up:
            return
        recipients = []
        self._reply("220 sink")
        while line := self.rfile.readline().decode():
            verb = line.split()[0].upper()
            if verb == "EHLO":
                self._reply("250-sink\r\n250 STARTTLS")
            elif verb == "STARTTLS":
                self._reply("220 ready")
                self.request = self.server.tls.wrap_socket(self.request, server_side=True)
                self.setup()
            elif verb == "RCPT":
                address = re.search("<(.+)>", line)[1]
                if address in self.server.refused:
                    self._reply("450 mailbox unavailable")
                else:
                    recipients.append(address)
                    self._reply("250 ok")
            elif verb == "DATA":
                self._receive(recipients)
                recipients = []
            else:
                self._reply("221 bye" if verb == "QUIT" else "250 ok")

    def _receive(self, recipients: list[str]) -> None:
        self._reply("354 continue")
        message = b""
        for line in self.rfile:
            if line == b".\r\n":
                break
            message += line.removeprefix(b".")
        for address in recipients:
            self.server.mailboxes.setdefault(address, []).append(message)
        self._reply("250 accepted")

    def _reply(self, text: str) -> None:
        self.wfile.write(f"{text}\r\n".encode())
