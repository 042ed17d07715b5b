# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The certificate files of a key that is rotated, and of its successor.

The controller validates the successor's certificate (successor_certificates.py). The switch uses it only if the
file is still the one that was validated, and first converts it to PEM if necessary.
"""

from __future__ import annotations

import re

from ansible_collections.keyops.lifecycle.plugins.module_utils import _files
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.certify import certificate_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.certify.certificate_files import CertificateFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.rotate import rotation_files as names
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem

#: A block that TLS libraries load: no indentation, no byte order mark, lines of ordinary length.
_PLAIN = re.compile(
    rb"^-----BEGIN CERTIFICATE-----\r?\n(?:[A-Za-z0-9+/=]{1,76}\r?\n)+-----END CERTIFICATE-----\r?$", re.MULTILINE
)


def find_problem(item: dict) -> str | None:
    """Why the successor must wait for a certificate, or None. In the step ``switch`` the item has a ``verdict``."""
    if not item["certificate"]:
        return None
    path = names.next_of(item["certificate"])
    found = certificate_files.read(path)
    if found is None:
        return f"{path}: there is no certificate"
    if "verdict" in item and item["verdict"].get("digest") != found.digest:
        return f"{path}: the file changed after it was validated; run again"
    return item.get("verdict", {}).get("problem")


def describe_next(item: dict) -> dict[str, str]:
    """The successor's certificate and CSR, for the controller."""
    path = names.next_of(item["certificate"])
    found = certificate_files.read(path)
    if found is None:
        return {"certificate": "", "digest": "", "request": "", "problem": f"{path}: there is no certificate"}
    request = certificate_files.read(names.next_of(item["request"])) if item["request"] else None
    problem = found.problem
    if not problem and not _is_plain(found) and pem.names_private_key(found.file.content):
        problem = f"{path}: not standard PEM, and not converted because it also holds a private key"
    texts = {"certificate": found.text, "request": request.text if request else ""}
    return {**texts, "digest": found.digest, "problem": problem}


def convert_next(item: dict) -> None:
    """Rewrite the successor's certificate as PEM. DER is kept if the certificate in use is DER, too."""
    found = certificate_files.read(names.next_of(item["certificate"])) if item["certificate"] else None
    if found is None or _is_plain(found) or (_is_der(found) and _is_der(certificate_files.read(item["certificate"]))):
        return
    protection = _files.choose_next_protection(found.file, None, None, None)
    _files.replace(_files.NewFile(names.next_of(item["certificate"]), found.text.encode(), **protection))


def read_certificate(path: str) -> dict | None:
    """The facts of the first certificate in a file, or None."""
    found = certificate_files.read(path)
    return describe.describe_certificate(found.certificates[0]) if found and found.certificates else None


def _is_plain(found: CertificateFile) -> bool:
    return len(_PLAIN.findall(found.file.content)) == len(found.parts)


def _is_der(found: CertificateFile | None) -> bool:
    return found is not None and [part.der for part in found.parts] == [found.file.content]
