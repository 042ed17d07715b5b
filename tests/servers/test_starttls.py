# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The option verify.starttls against Debian 12's Postfix, Dovecot and PostgreSQL (``make starttls``).

Also the search for an old certificate, which replaces ``verify``, against nginx, haproxy and PostgreSQL.

The packages are unpacked into a temporary directory, and never installed. Each server is a child of the test, with its
own configuration, directories and loopback port.
"""

from __future__ import annotations

import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import served_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation import (
    served_keys,
    served_notes,
    service_checks,
)

pytestmark = pytest.mark.needs("root")

PACKAGES = ["postfix", "dovecot-core", "dovecot-imapd", "postgresql-15", "nginx", "haproxy"]
LIBRARIES = ["usr/lib/postfix", "usr/lib/dovecot", "usr/lib/x86_64-linux-gnu"]
#: Every Debian system has this user. The servers refuse to work as root.
USER = "daemon"


@dataclass(frozen=True)
class Site:
    """The unpacked packages, and one server's directory and port."""

    tree: Path
    home: Path
    port: int

    @property
    def environment(self) -> dict[str, str]:
        return {"PATH": os.defpath, "LD_LIBRARY_PATH": ":".join(str(self.tree / path) for path in LIBRARIES)}

    def replace_certificate(self, names: str = "DNS:mail.example.test") -> bytes:
        """Write a new key and its certificate, and return the latter as DER."""
        command = ["openssl", "req", "-x509", "-nodes", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
        command += ["-subj", "/CN=test", "-addext", f"subjectAltName={names}"]
        subprocess.run([*command, "-keyout", "tls.key", "-out", "tls.pem"], cwd=self.home, check=True)
        shutil.chown(self.home / "tls.key", USER)
        return ssl.PEM_cert_to_DER_cert((self.home / "tls.pem").read_text())

    def find_problem(self, protocol: str | None, leaf: bytes, timeout: int) -> str | None:
        verify = {"address": "127.0.0.1", "port": self.port, "server_name": None, "command": None}
        return served_certificates.find_problem({**verify, "starttls": protocol, "timeout": timeout}, leaf, {})


@pytest.fixture(scope="module")
def tree() -> Iterator[Path]:
    """Unpack the servers, and the libraries that this machine lacks, where an unprivileged user can read them."""
    plan = subprocess.check_output(
        ["apt-get", "install", "--simulate", "--reinstall", "--no-install-recommends", *PACKAGES], text=True
    )
    needed = re.findall(r"^Inst (\S+)", plan, re.MULTILINE)
    with tempfile.TemporaryDirectory() as name:
        subprocess.run(["apt-get", "download", "-qq", *needed], cwd=name, check=True)
        for package in Path(name).glob("*.deb"):
            subprocess.run(["dpkg-deb", "--extract", package, name], check=True)
        os.chmod(name, 0o755)
        yield Path(name)


@pytest.fixture
def site(tree) -> Site:
    home = Path(tempfile.mkdtemp(dir=tree))
    home.chmod(0o755)
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        return Site(tree, home, unused.getsockname()[1])


def configure_postfix(site: Site, has_tls: bool) -> list[str]:
    for directory in ("queue/pid", "queue/private", "queue/public", "data"):
        (site.home / directory).mkdir(parents=True)
        shutil.chown(site.home / directory, USER)
    (site.home / "main.cf").write_text(f"""
compatibility_level = 3.6
myhostname = mail.example.test
mail_owner = {USER}
setgid_group = mail
inet_interfaces = 127.0.0.1
inet_protocols = ipv4
daemon_directory = {site.tree}/usr/lib/postfix/sbin
shlib_directory = {site.tree}/usr/lib/postfix
meta_directory = {site.home}
queue_directory = {site.home}/queue
data_directory = {site.home}/data
maillog_file = {site.home}/log
maillog_file_prefixes = {site.home}
import_environment = MAIL_CONFIG LD_LIBRARY_PATH
alias_maps =
local_recipient_maps =
smtpd_peername_lookup = no
smtpd_delay_reject = no
smtpd_helo_restrictions = reject_invalid_helo_hostname, reject_non_fqdn_helo_hostname
smtpd_tls_security_level = {"encrypt" if has_tls else "none"}
smtpd_tls_chain_files = {site.home}/tls.key, {site.home}/tls.pem
""")
    (site.home / "master.cf").write_text(f"""
127.0.0.1:{site.port} inet n - n - - smtpd
tlsmgr unix - - n - 1 tlsmgr
proxymap unix - - n - - proxymap
rewrite unix - - n - - trivial-rewrite
anvil unix - - n - 1 anvil
postlog unix-dgram n - n - 1 postlogd
""")
    return [f"{site.tree}/usr/lib/postfix/sbin/master", "-c", str(site.home), "-d"]


def configure_dovecot(site: Site, has_tls: bool) -> list[str]:
    """Write the configuration. Dovecot has the paths of its programs compiled in, so a mount namespace adds them."""
    (site.home / "dovecot.conf").write_text(f"""
protocols = imap
listen = 127.0.0.1
base_dir = {site.home}/run
state_dir = {site.home}/state
log_path = {site.home}/log
default_login_user = nobody
default_internal_user = {USER}
default_internal_group = {USER}
import_environment = LD_LIBRARY_PATH
ssl = {"required" if has_tls else "no"}
ssl_key = <{site.home}/tls.key
ssl_cert = <{site.home}/tls.pem
passdb {{
  driver = passwd-file
  args = /dev/null
}}
service imap-login {{
  inet_listener imap {{
    port = {site.port}
  }}
  inet_listener imaps {{
    port = 0
  }}
}}
""")
    overlay = f"mount --no-mtab -t overlay overlay -o lowerdir={site.tree}/usr:/usr /usr"
    return ["unshare", "--mount", "sh", "-c", f"{overlay} && exec /usr/sbin/dovecot -F -c {site.home}/dovecot.conf"]


def configure_postgres(site: Site, has_tls: bool) -> list[str]:
    programs = site.tree / "usr/lib/postgresql/15/bin"
    as_user = ["setpriv", "--reuid", USER, "--regid", USER, "--clear-groups"]
    data = site.home / "data"
    data.mkdir()
    shutil.chown(data, USER)
    initdb = [programs / "initdb", "--no-sync", "--auth=reject", data]
    subprocess.run([*as_user, *initdb], cwd=site.home, env=site.environment, check=True)
    (data / "postgresql.conf").write_text(f"""
listen_addresses = '127.0.0.1'
port = {site.port}
unix_socket_directories = ''
ssl = {has_tls}
ssl_key_file = '{site.home}/tls.key'
ssl_cert_file = '{site.home}/tls.pem'
""")
    return [*as_user, str(programs / "postgres"), "-D", str(data)]


SERVERS = {"smtp": configure_postfix, "imap": configure_dovecot, "postgres": configure_postgres}


def configure_nginx(site: Site, _has_tls: bool, more: str = "") -> list[str]:
    kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    (site.home / "nginx.conf").write_text(f"""
daemon off; user {USER}; pid {site.home}/pid; events {{}}
http {{
  access_log off; {" ".join(f"{kind}_temp_path {site.home}/temporary;" for kind in kinds)}
  server {{
    listen 127.0.0.2:{site.port} ssl; ssl_certificate {site.home}/tls.pem; ssl_certificate_key {site.home}/tls.key;
  }}
  {more}
}}
""")
    return [f"{site.tree}/usr/sbin/nginx", "-e", f"{site.home}/log", "-c", f"{site.home}/nginx.conf"]


def configure_haproxy(site: Site, _has_tls: bool) -> list[str]:
    (site.home / "tls.pem.key").symlink_to("tls.key")
    (site.home / "haproxy.cfg").write_text(f"""
global
  maxconn 20
frontend www
  mode http
  timeout client 5s
  bind 127.0.0.1:{site.port} ssl crt {site.home}/tls.pem
""")
    return [f"{site.tree}/usr/sbin/haproxy", "-W", "-f", f"{site.home}/haproxy.cfg"]


WEB_SERVERS = {"nginx": configure_nginx, "haproxy": configure_haproxy}


@contextmanager
def serve(site: Site, protocol: str, has_tls: bool) -> Iterator[subprocess.Popen]:
    """Run a server in a session of its own, because Postfix signals its whole process group when it exits."""
    command = {**SERVERS, **WEB_SERVERS}[protocol](site, has_tls)
    (site.home / "log").touch()
    with subprocess.Popen(command, cwd=site.home, env=site.environment, start_new_session=True) as process:
        try:
            yield process
        finally:
            process.terminate()
            process.wait(60)
            print((site.home / "log").read_text())


@pytest.mark.parametrize("protocol", SERVERS)
def test_a_new_certificate_is_served_after_the_reload(site, protocol) -> None:
    old = site.replace_certificate()
    with serve(site, protocol, has_tls=True) as process:
        assert site.find_problem(protocol, old, timeout=30) is None
        assert "completes no TLS handshake" in site.find_problem(None, old, timeout=1)

        new = site.replace_certificate()
        process.send_signal(signal.SIGHUP)
        assert site.find_problem(protocol, new, timeout=30) is None
        assert "serves another certificate" in site.find_problem(protocol, old, timeout=5)


@pytest.mark.parametrize(
    ("protocol", "reason"),
    [
        ("smtp", "the answer to STARTTLS is '502 "),
        ("imap", "the answer to STARTTLS is 'A BAD "),
        ("postgres", "the server has ssl turned off"),
    ],
)
def test_a_server_without_tls_is_reported(site, protocol, reason) -> None:
    leaf = site.replace_certificate()
    with serve(site, protocol, has_tls=False):
        assert reason in site.find_problem(protocol, leaf, timeout=8)


class Renewal:
    """The renewal of a key without ``verify`` whose server runs, as far as the host takes part in it."""

    def __init__(self, site: Site, server: str, process: subprocess.Popen, leaf: bytes) -> None:
        verify = {"address": "127.0.0.2" if server == "nginx" else "127.0.0.1", "port": site.port, "timeout": 30}
        verify.update(server_name=None, command=None, starttls="postgres" if server == "postgres" else None)
        assert served_certificates.find_problem(verify, leaf, {}) is None
        self._process = process
        self._signal = signal.SIGUSR2 if server == "haproxy" else signal.SIGHUP
        self._state_dir = str(site.home / "state")
        files = {"key": str(site.home / "tls.key"), "certificate": str(site.home / "tls.pem")}
        self._item = {**files, "passphrase": None, "usage": None, "verify": None}
        old = served_keys.read(self._item, self._state_dir)
        note = served_notes.ServedNote(old.key_id, old.version, pending=True)
        served_notes.write(self._state_dir, files["key"], note)
        site.replace_certificate()

    def reload(self) -> dict:
        """Reload the server, and return the key's row of the step ``confirm``."""
        self._process.send_signal(self._signal)
        unit = {"name": "web", "control_group": "", "main_pid": self._process.pid, "instance": "1"}
        confirmation = {"verify": True, "is_stopped": False, "succeeded": True, "open_actions": {}, "was_stolen": False}
        confirmation["units"] = [{**unit, "is_restarted": False}]
        confirmation["version"] = served_keys.read(self._item, self._state_dir).version
        (row,) = service_checks.confirm([self._item], {self._item["key"]: confirmation}, None, self._state_dir)
        return row

    @property
    def is_pending(self) -> bool:
        return served_notes.read(self._state_dir, self._item["key"]).pending


@pytest.mark.parametrize("server", ["nginx", "haproxy", "postgres"])
def test_a_good_renewal_without_verify_passes_in_silence(site, server) -> None:
    leaf = site.replace_certificate()
    with serve(site, server, has_tls=True) as process:
        renewal = Renewal(site, server, process, leaf)

        row = renewal.reload()

        assert (row["problem"], row["doubt"], row["is_seen"], renewal.is_pending) == (None, None, True, False)


def test_nginx_with_its_old_configuration_fails_and_no_other_socket_is_contacted(site) -> None:
    leaf = site.replace_certificate()
    with serve(site, "nginx", has_tls=True) as process, socket.create_server(("127.0.0.1", site.port)) as other:
        renewal = Renewal(site, "nginx", process, leaf)
        configure_nginx(site, True, f"server {{ listen 127.0.0.1:{site.port}; }}")  # the other service has that

        row = renewal.reload()

        assert row["doubt"]["id"] == "old-certificate-served" and renewal.is_pending
        assert (row["problem"], row["previous"]) == (None, None)

        configure_nginx(site, True)
        assert renewal.reload()["is_seen"] and not renewal.is_pending
        other.setblocking(False)
        with pytest.raises(BlockingIOError):
            other.accept()


def test_nginx_with_its_old_configuration_does_not_know_a_new_name(site, monkeypatch) -> None:
    listen = f"listen 127.0.0.2:{site.port} ssl"
    files = f"ssl_certificate {site.home}/tls.pem; ssl_certificate_key {site.home}/tls.key;"
    sites = f"server {{ {listen} default_server; ssl_reject_handshake on; }}"
    sites += f"server {{ {listen}; server_name mail.example.test; {files} }}"
    monkeypatch.setitem(WEB_SERVERS, "nginx", lambda site, has_tls: configure_nginx(site, has_tls, sites))
    leaf = site.replace_certificate()
    with serve(site, "nginx", has_tls=True) as process:
        renewal = Renewal(site, "nginx", process, leaf)
        site.replace_certificate("DNS:added.example.test,DNS:mail.example.test")
        configure_nginx(site, True, "mistake;")

        assert renewal.reload()["doubt"]["id"] == "old-certificate-served"
