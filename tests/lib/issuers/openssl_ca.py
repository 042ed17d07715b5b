# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A CA that is run with ``openssl ca``, and the task files with which the issuer ``tasks`` uses it."""

from __future__ import annotations

import json
import re
from pathlib import Path

from plays.host_side import openssl

from issuers.authorities import authority, verify_with_openssl

_CONFIGURATION = """\
[ca]
default_ca = own
[own]
certificate = {directory}/ca.pem
private_key = {directory}/ca.key
database = {directory}/index.txt
new_certs_dir = {directory}/issued
rand_serial = yes
default_md = sha256
default_days = 20
default_crl_days = 7
unique_subject = no
copy_extensions = copy
preserve = yes
policy = any
x509_extensions = leaf
[any]
commonName = optional
emailAddress = optional
[leaf]
authorityKeyIdentifier = keyid
"""
#: Each script runs in the CA's directory, with the members of the task file's variable in its environment.
_SIGN = 'openssl ca -config ca.cnf -batch -notext -in "$request" -out "$certificate"'
_QUEUE = """\
if [ -z "$reference" ]; then
  reference=$(( $(ls queue | grep -c 'csr$') + 1 ))
  cp "$request" "queue/$reference.csr"
fi
if [ -e "queue/$reference.answer" ]; then
  cp "queue/$reference.answer" "$certificate"
else
  echo "pending $reference" > "$certificate"
fi
"""
_REVOKE = """\
echo "$serial" >> revocations.log
printf %s "$certificate" > revoked.pem
openssl ca -config ca.cnf -revoke revoked.pem -crl_reason "$reason"
"""


class OpensslCa:
    """A root CA in a new directory. The hosts must share the controller's file system.

    With ``has_queue``, each CSR waits under a reference, "1" for the first, until the test approves or denies it.

    Attributes:
        issuer: The value for ``keyops_issuer``. The name of the directory makes its identity unique.
    """

    def __init__(self, directory: Path, has_queue: bool = False) -> None:
        """Create the CA and its task files."""
        self.directory = directory
        self.certificate = authority(directory).certificate
        self._configuration = directory / "ca.cnf"
        self._configuration.write_text(_CONFIGURATION.format(directory=directory))
        (directory / "issued").mkdir()
        (directory / "queue").mkdir()
        (directory / "index.txt").touch()
        (directory / "revocations.log").touch()

        certify = self._write_tasks("certify", _QUEUE if has_queue else _SIGN)
        revoke = self._write_tasks("revoke", _REVOKE)
        self.issuer = {"tasks": {"certify": certify, "revoke": revoke}}

    def _write_tasks(self, verb: str, script: str) -> str:
        task = {
            "name": f"Run openssl ca to {verb}",
            "ansible.builtin.shell": {"cmd": script, "chdir": str(self.directory)},
            "environment": f"{{{{ keyops_to_{verb} }}}}",
        }
        path = self.directory / f"{verb}_at_{self.directory.name}.yml"
        path.write_text(json.dumps([task]))
        return str(path)

    def list_submitted(self) -> list[str]:
        """Return the references of all CSRs that the queue has received, oldest first."""
        return sorted((path.stem for path in self.directory.glob("queue/*.csr")), key=int)

    def approve(self, reference: str) -> None:
        """Issue the certificate for a queued CSR."""
        csr = self.directory / f"queue/{reference}.csr"
        csr.with_suffix(".answer").write_text(self.sign(csr))

    def deny(self, reference: str, reason: str) -> None:
        """Refuse a queued CSR."""
        (self.directory / f"queue/{reference}.answer").write_text(f"denied {reason}\n")

    def sign(self, csr: Path) -> str:
        """Issue a certificate for the CSR in a file, and return it in PEM."""
        return openssl("ca", "-config", self._configuration, "-batch", "-notext", "-in", csr).decode()

    def list_revocation_calls(self) -> list[int]:
        """Return the serial number that each run of the revoking tasks was given."""
        return [int(serial, 16) for serial in (self.directory / "revocations.log").read_text().split()]

    def list_reasons(self) -> list[str]:
        """Return the reasons on a new CRL, as OpenSSL prints them."""
        text = openssl("crl", "-in", self._sign_crl(), "-noout", "-text").decode()
        return re.findall(r"CRL Reason Code: *\n *(.+)", text)

    def verify(self, certificate: str) -> str:
        """Return the output of ``openssl verify`` for a PEM certificate, with a new CRL."""
        return verify_with_openssl(self.certificate, certificate, "-crl_check", "-CRLfile", str(self._sign_crl()))

    def _sign_crl(self) -> Path:
        path = self.directory / "ca.crl"
        openssl("ca", "-config", self._configuration, "-gencrl", "-out", path)
        return path
