# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The certificate files of a key that is rotated, and of its successor.

The controller validates the successor's certificate (successor_certificates.py). The switch uses it only if the
file is still the one that was validated, and first converts it to PEM if necessary.
"""

from __future__ import annotations

import re
from typing import cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._ca import ca_replies
from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import (
    certificate_files,
    installed_certificates,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._certification.certificate_files import CertificateFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_bundles
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import path_in_errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation import (
    CertificateVerdict,
    CurrentCertificate,
    KeyItem,
    NextCertificate,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import rotation_files as names

#: A block that TLS libraries load: no indentation, no byte order mark, lines of ordinary length.
_PLAIN = re.compile(
    rb"^-----BEGIN CERTIFICATE-----\r?\n(?:[A-Za-z0-9+/=]{1,76}\r?\n)+-----END CERTIFICATE-----\r?$", re.MULTILINE
)


class SwitchItem(KeyItem, total=False):
    """An item of ``keys``, to which rotation_relay.py adds the controller's verdict in the step ``switch``."""

    verdict: CertificateVerdict


def locate_next(item: KeyItem) -> str:
    """Where the successor's certificate is expected."""
    return names.next_of(names.aside(item, "certificate"))


def find_problem(item: KeyItem) -> str | None:
    """Why the successor must wait for a certificate, or None. In the step ``switch`` the item has a ``verdict``."""
    if not item["certificate"]:
        return None
    path = locate_next(item)
    found = certificate_files.read(path)
    if found is None:
        return f"{path}: there is no certificate"
    verdict = cast(SwitchItem, item).get("verdict")
    if verdict is None:
        return None
    if verdict.get("digest") != found.digest:
        return f"{path}: the file changed after it was validated; run again"
    return verdict.get("problem")


def describe_next(item: KeyItem, key_id: str) -> NextCertificate:
    """The successor's certificate and CSR, for the controller."""
    path = locate_next(item)
    reply = certificate_files.read_reply(path)
    if reply is None:
        problem = f"{path}: there is no certificate"
        return NextCertificate(certificate="", digest="", request="", unused="", problem=problem)
    found = reply.keep_path(key_id)
    request = certificate_files.read(names.next_of(names.aside(item, "request"))) if item["request"] else None
    problem = found.problem
    if not problem and not _is_plain(found) and pem.names_private_key(found.file.content):
        problem = f"{path}: it needs reordering or conversion, which is not done because it also holds a private key"
    return {
        "certificate": found.text,
        "request": request.text if request else "",
        "digest": found.digest,
        "problem": problem,
        "unused": ca_replies.name_unused(reply.parts, found.parts),
    }


def convert_next(item: KeyItem, key_id: str) -> None:
    """Rewrite the successor's certificate as PEM with its chain, or as DER if the one in use is DER."""
    if not item["certificate"]:
        return
    reply = certificate_files.read_reply(locate_next(item))
    if reply is None:
        return
    found = reply.keep_path(key_id)
    wants_der = _is_der(certificate_files.read(item["certificate"]))
    if _is_der(found) if wants_der else _is_plain(found):
        return
    content = found.parts[0].der if wants_der else found.text.encode()
    protection = safe_files.choose_next_protection(found.file, None, None, None)
    safe_files.replace(safe_files.NewFile(locate_next(item), content, **protection))


def describe_current(item: KeyItem, key_id: str | None, state_dir: str) -> CurrentCertificate:
    """``not_before``, ``not_after`` and ``issuer_id`` of the certificate in use; None where they are not known.

    For an ACME issuer, ``leaf`` is its DER in hexadecimal.
    """
    found = certificate_files.read(item["certificate"], item["passphrase"]) if item["certificate"] else None
    if found is None or not found.certificates or found.certificates[0].key_id != key_id:
        return CurrentCertificate(not_before=None, not_after=None, issuer_id=None, leaf=None)
    shown = describe.describe_certificate(found.certificates[0])
    note = installed_certificates.read_note(state_dir, found)
    leaf = found.certificates[0].der.hex() if item["acme"] else None
    return CurrentCertificate(
        not_before=shown["not_before"],
        not_after=shown["not_after"],
        issuer_id=note.issuer_id if note else None,
        leaf=leaf,
    )


def bundle_next(item: KeyItem, old_key_id: str) -> None:
    """Rewrite the successor as a file like the one in use, with its certificate; keep the old certificate as PEM."""
    path = names.next_of(names.aside(item, "key"))
    passphrase = item["passphrase"]
    old = certificate_files.read(item["key"], passphrase)
    new = certificate_files.read(locate_next(item))
    key = safe_files.read_existing(path)
    if old is None or new is None or key is None:
        raise FileError(f"{item['key']}: another process has removed a file of its rotation; run again")
    with path_in_errors(item["key"]):
        content = key_bundles.compose(
            old.file.content, key.content, [each.der for each in new.certificates], passphrase
        )
    if old.certificates:
        kept = names.old_of(names.aside(item, "certificate"), old_key_id)
        safe_files.replace(safe_files.NewFile(kept, old.text.encode(), 0o644))
    safe_files.replace_all([safe_files.NewFile(path, content)], [key])


def warn_of_dropped_names(item: KeyItem) -> list[str]:
    """A warning if the successor's certificate lacks a subject alternative name of the one in use."""
    old = certificate_files.read(item["certificate"], item["passphrase"]) if item["certificate"] else None
    new = certificate_files.read(locate_next(item)) if old else None
    if not (old and old.certificates and new and new.certificates):
        return []
    # Not at the top: most runs switch nothing.
    from cryptography import x509

    from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.request_profiles import alternatives_of

    try:
        before, after = (
            set(alternatives_of(x509.load_der_x509_certificate(each.certificates[0].der))) for each in (old, new)
        )
    except (ValueError, FormatError, x509.UnsupportedGeneralNameType, x509.DuplicateExtension):
        return [f"{item['certificate']}: its names cannot be compared with those of its successor"]
    dropped = describe.make_printable(", ".join(sorted(before - after)))
    return [f"{item['certificate']}: the new certificate lacks {dropped}, which the old one had"] if dropped else []


def has_challenge_password(path: str) -> bool:
    """Whether the file is a CSR with one."""
    found = certificate_files.read(path)
    return found is not None and any(part.has_secret for part in found.parts)


def _is_plain(found: CertificateFile) -> bool:
    """Whether the file has these parts, in this order, as plain PEM."""
    blocks = [b"".join(block.split()) for block in _PLAIN.findall(found.file.content)]
    return blocks == [b"".join(pem.write("CERTIFICATE", part.der).split()) for part in found.parts]


def _is_der(found: CertificateFile | None) -> bool:
    return found is not None and [part.der for part in found.parts] == [found.file.content]
