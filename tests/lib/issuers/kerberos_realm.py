# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run conda-forge's MIT KDC on loopback, and a Python that has requests-gssapi in addition to the tests' libraries."""

from __future__ import annotations

import contextlib
import os
import secrets
import socket
import subprocess
import sysconfig
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from harness import prerequisites
from rotation.scheduling import wait_for
from vaults.openbao_cluster import free_ports

#: The newest Python for which conda-forge builds gssapi.
_PYTHON = "3.14"
_PREFIX = prerequisites.CHECKOUT / f".build/kerberos-python{_PYTHON}"
_CONFIGURATION = """
[libdefaults]
default_realm = EXAMPLE.TEST
dns_lookup_kdc = false
dns_lookup_realm = false
dns_canonicalize_hostname = false
qualify_shortname = ""
udp_preference_limit = 1
[realms]
EXAMPLE.TEST = {{
    kdc = 127.0.0.1:{port}
    kdc_listen = 127.0.0.1:{port}
    kdc_tcp_listen = 127.0.0.1:{port}
    database_name = {folder}/principals
    key_stash_file = {folder}/stash
}}
"""


@dataclass(frozen=True)
class Realm:
    """A realm with the user ``enrol`` and the service ``HTTP/localhost``, whose keys are in one keytab."""

    environment: dict[str, str]

    def run(self, program: str, *arguments: object) -> str:
        """Run a program such as ``bin/python`` in this realm, assert success, and return its output."""
        command = [str(_PREFIX / program), *map(str, arguments)]
        done = subprocess.run(command, env=self.environment, capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def log_in(self) -> None:
        self.run("bin/kinit", "-k", "enrol")


@contextlib.contextmanager
def start_realm(folder: Path) -> Iterator[Realm]:
    """Create a realm in a new directory, and run its KDC."""
    prerequisites.require("kerberos")
    installer = prerequisites.CHECKOUT / "tests/tools/conda-forge"
    subprocess.run([installer, _PREFIX, f"python={_PYTHON} requests-gssapi=1.4 cryptography"], check=True)

    folder.mkdir()
    (port,) = free_ports(1)
    (folder / "krb5.conf").write_text(_CONFIGURATION.format(port=port, folder=folder))
    realm = Realm(_build_environment(folder))
    realm.run("sbin/kdb5_util", "create", "-s", "-P", secrets.token_hex(16))
    for principal in ("enrol", "HTTP/localhost"):
        realm.run("sbin/kadmin.local", "addprinc", "-randkey", principal)
        realm.run("sbin/kadmin.local", "ktadd", principal)

    with subprocess.Popen([_PREFIX / "sbin/krb5kdc", "-n"], env=realm.environment) as kdc:
        try:
            wait_for(lambda: _is_listening(port), "the KDC has not started")
            yield realm
        finally:
            kdc.terminate()


def _build_environment(folder: Path) -> dict[str, str]:
    checkout = prerequisites.CHECKOUT
    # The realm's own libraries come first, because those of the tests are compiled for another Python.
    own_libraries = _PREFIX / f"lib/python{_PYTHON}/site-packages"
    libraries = [own_libraries, sysconfig.get_path("purelib"), checkout / "tests/lib", checkout / ".build/collections"]
    return {
        **os.environ,
        "PYTHONPATH": os.pathsep.join(map(str, libraries)),
        "KRB5_CONFIG": str(folder / "krb5.conf"),
        "KRB5_KDC_PROFILE": str(folder / "krb5.conf"),
        "KRB5_KTNAME": str(folder / "keytab"),
        "KRB5CCNAME": str(folder / "tickets"),
        "KRB5RCACHEDIR": str(folder),
    }


def _is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
