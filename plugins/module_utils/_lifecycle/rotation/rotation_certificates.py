# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and prepare the certificate files of a key that is being rotated, and of its successor.

The controller validates the successor's certificate (successor_certificates.py). The switch uses it only if the
file is still the one that was validated, and first converts it to PEM if necessary.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from typing import cast

from ..._base.errors import FileError, FormatError
from ..._base.formats import canonical, times
from ..._base.fs import safe_files
from ..._base.locations.location import build_successor_name
from ..._base.remedies import offer
from ..._pki.ca import ca_replies
from ..._pki.discovery import describe
from ..._pki.keys import pem
from ..._pki.usage.key_evidence import CertificateFacts
from ..._protocol.key_rotation import CertificateVerdict, CurrentCertificate, KeyItem, NextCertificate
from ..certification import (
    certificate_files,
    certificate_restore,
    installed_certificates,
    order_notes,
    uninstalled_certificates,
)
from ..certification.certificate_files import CertificateFile
from ..key_access import key_bundles
from . import key_reuse, rotation_files, switch_files

#: The wait before the next order grows no further.
_MAX_COUNTED_ORDERS = 3
#: A PEM block that TLS libraries load: no indentation, no byte order mark, lines of ordinary length.
_PLAIN_PEM_BLOCK = re.compile(
    rb"^-----BEGIN CERTIFICATE-----\r?\n(?:[A-Za-z0-9+/=]{1,76}\r?\n)+-----END CERTIFICATE-----\r?$", re.MULTILINE
)


class SwitchItem(KeyItem, total=False):
    """An item of ``keys``, to which rotation_relay.py adds the controller's verdict in the step ``switch``."""

    verdict: CertificateVerdict


def get_successor_path(item: KeyItem) -> str:
    """Return the path at which a key rotation expects the new key's certificate; ``item`` has the key's options."""
    return build_successor_name(rotation_files.build_base_path(item, "certificate"))


def find_problem(item: KeyItem) -> str | None:
    """Return why the certificate of a key rotation's new key is unusable, or None if it is usable or not required.

    ``item`` has the key's options. Just before the new key is activated, it also has the result of validating the
    certificate on the Ansible controller. Without that result, only the file's existence is checked.
    """
    if not item["certificate"]:
        return None
    path = get_successor_path(item)
    certificate_file = certificate_files.read(path)
    if certificate_file is None:
        return f"{path}: there is no certificate"

    verdict = cast(SwitchItem, item).get("verdict")
    if verdict is None:
        return None
    if verdict.get("digest") != certificate_file.digest:
        return f"{path}: the file changed after it was validated; run again"
    return verdict.get("problem")


def describe_successor(item: KeyItem, key_id: str, is_in_use: bool = False) -> NextCertificate:
    """Return the next certificate chain and the CSR of a successor or of the key in use, for validation."""
    path = get_successor_path(item)
    ca_reply = certificate_files.read_ca_reply(path)
    if ca_reply is None:
        problem = f"{path}: there is no certificate"
        return NextCertificate(certificate="", digest="", request="", unused="", problem=problem)
    chain = ca_reply.select_chain(key_id)

    csr_file = None
    if item["request"]:
        next_csr_path = build_successor_name(rotation_files.build_base_path(item, "request"))
        csr_file = certificate_files.read(item["request"] if is_in_use else next_csr_path)

    problem = chain.problem
    if not problem and not _is_plain_pem(chain) and pem.has_private_key_label(chain.file.content):
        problem = f"{path}: it needs reordering or conversion, which is not done because it also holds a private key"
    if not problem and is_in_use and pem.has_private_key_label(chain.file.content):
        problem = f"{path}: it also holds a private key; leave only certificates in it"
    return {
        "certificate": chain.text,
        "request": csr_file.text if csr_file else "",
        "digest": chain.digest,
        "problem": problem,
        "unused": ca_replies.format_unused_subjects(ca_reply.parts, chain.parts),
    }


def read_chain_in_use(item: KeyItem, key_id: str | None) -> str:
    """Return the certificate of the key in use and its chain as PEM, or "" if it has none."""
    current = _read_current(item)
    if current is None or not current.certificates or current.certificates[0].key_id != key_id:
        return ""
    issuers = current.certificates[1:] or _read_separate_chain(item)
    return b"".join(pem.write("CERTIFICATE", part.der) for part in [current.certificates[0], *issuers]).decode()


def read_orders(item: KeyItem, key_id: str, state_dir: str) -> tuple[str, int]:
    """Return when the successor's certificate was ordered, and how many in a row were, for the same CSR and issuer.

    The installation note of each names the backup of the one before. Return "" and 0 if there is no such note.
    """
    chain = _read_successor_chain(item, key_id)
    last = installed_certificates.read_note(state_dir, chain)
    ordered = installed_certificates.read_time(state_dir, chain.certificates[0].der) if chain else None
    if last is None or ordered is None:
        return "", 0
    count = 1
    backup_path = last.replaced
    while backup_path and count < _MAX_COUNTED_ORDERS:
        earlier = installed_certificates.read_note(state_dir, certificate_files.read(backup_path))
        if earlier is None or (earlier.asked, earlier.issuer_id) != (last.asked, last.issuer_id):
            break
        count += 1
        backup_path = earlier.replaced
    return times.format_time(ordered), count


def convert_successor(item: KeyItem, key_id: str) -> None:
    """Rewrite the successor's certificate in the form of the current one, and warn of what it lacks.

    That form is DER, or PEM with the chain and any DH parameters. If the CA has sent no chain, the current one is kept
    where it verifies the new certificate.
    """
    if not item["certificate"]:
        return
    path = get_successor_path(item)
    ca_reply = certificate_files.read_ca_reply(path)
    if ca_reply is None:
        return
    chain = ca_reply.select_chain(key_id)
    current = _read_current(item)
    ders = certificate_files.complete_chain([part.der for part in chain.parts], current)

    if _is_der(current):
        content = ders[0]
    else:
        content = _build_pem(chain, ders[len(chain.parts) :])
        if not key_bundles.is_requested(item) and b"DH PARAMETERS-" not in content:
            content += _extract_dh_parameters(current)

    # A symbolic link is replaced with a copy, because a relative one would break when it is moved.
    if content != chain.file.content or os.path.islink(path):
        protection = safe_files.choose_replacement_protection(chain.file, None, None, None)
        safe_files.replace(safe_files.NewFile(path, content, **protection))


def _build_pem(chain: CertificateFile, kept_ders: list[bytes]) -> bytes:
    """Return a CA's certificates and then the kept ones as PEM. A file that TLS libraries load is only appended to."""
    content = chain.file.content if _is_plain_pem(chain) else chain.text.encode()
    if not content.endswith(b"\n"):
        content += b"\n"
    return content + b"".join(pem.write("CERTIFICATE", der) for der in kept_ders)


def _extract_dh_parameters(certificate_file: CertificateFile | None) -> bytes:
    """Return the DH parameters in a certificate file as PEM; Apache httpd reads them from there."""
    if certificate_file is None:
        return b""
    blocks = [block for block in pem.split(certificate_file.file.content) if block.label.endswith("DH PARAMETERS")]
    return b"".join(pem.write(block.label, block.content) for block in blocks)


def copy_attributes_to_successor(item: KeyItem) -> None:
    """Give the successor's certificate and CSR the mode, owner, group and extended attributes of the current ones."""
    for option in switch_files.list_public_file_options(item):
        next_path = build_successor_name(rotation_files.build_base_path(item, option))
        if not _has_challenge_password(next_path):  # the old file may be world-readable
            switch_files.copy_attributes(switch_files.resolve_public_path(item, option), next_path)


def read_successor_leaf(item: KeyItem, key_id: str) -> CertificateFacts | None:
    """Return the certificate of the successor ``key_id``, or None if it has none."""
    chain = _read_successor_chain(item, key_id)
    return chain.certificates[0] if chain else None


def has_certificate(item: KeyItem, key_id: str) -> bool:
    """Return whether the certificate in use, or the successor's, is that of this key."""
    in_use = certificate_files.read_key_certificates(item["certificate"], key_id, item["passphrase"])
    return bool(in_use or read_successor_leaf(item, key_id))


def read_successor_issuer_id(item: KeyItem, key_id: str | None, state_dir: str) -> str | None:
    """Return the issuer in the installation note of the certificate of the successor ``key_id``, or None."""
    if key_id is None:
        return None
    note = installed_certificates.read_note(state_dir, _read_successor_chain(item, key_id))
    return note.issuer_id if note else None


def has_supplied(item: KeyItem, usage: str | None) -> bool:
    """Return whether a key that stays and has no issuer has a file at the path of a successor's certificate."""
    if not (key_reuse.is_reused(item["reuse_key"], usage) and item["certificate"]) or item["issuer_id"] is not None:
        return False
    return os.path.exists(get_successor_path(item))


def is_supplied_installed(item: KeyItem, key_id: str) -> bool:
    """Return whether the certificate file has the supplied certificate of the key in use, and its issuers."""
    supplied = _read_successor_chain(item, key_id)
    current = _read_current(item)
    if supplied is None or current is None:
        return False
    wanted = supplied.certificates[:1] if _is_der(current) else supplied.certificates
    return {facts.der for facts in wanted} <= {facts.der for facts in current.certificates}


def read_supplied(item: KeyItem, key_id: str, digest: str) -> CertificateFile:
    """Return the supplied certificate with its issuers; raise FileError unless its file still has this digest."""
    supplied = _read_successor_chain(item, key_id)
    if supplied is None or supplied.digest != digest:
        remedy = offer("run again", "repeat")
        raise FileError(f"{get_successor_path(item)}: the file changed after it was validated", remedy)
    return supplied


def _read_successor_chain(item: KeyItem, key_id: str) -> CertificateFile | None:
    """Return the certificate of the successor ``key_id`` followed by its issuers, or None if it has none."""
    ca_reply = certificate_files.read_ca_reply(get_successor_path(item)) if item["certificate"] else None
    if ca_reply is None:
        return None
    chain = ca_reply.select_chain(key_id)
    if not chain.certificates or chain.certificates[0].key_id != key_id:
        return None
    return chain


def _read_separate_chain(item: KeyItem) -> list[CertificateFacts]:
    """Return the CA certificates in a key's files ``chain`` and ``fullchain``."""
    certificates = []
    for path in (item["chain"], item["fullchain"]):
        if not path or not os.path.isabs(path):
            continue
        try:
            file = certificate_files.read(path)
        except (FileError, FormatError):  # key_services reports that, without failing the key's inspection
            continue
        if file:
            certificates += [certificate for certificate in file.certificates if certificate.is_authority]
    return certificates


def describe_current(item: KeyItem, key_id: str | None, state_dir: str) -> CurrentCertificate:
    """Return the validity period and issuer of the certificate that is installed for a key to be rotated.

    ``item`` has the key's options. Unknown values are None; all are if the key ``key_id`` has no certificate.
    """
    current = _read_current(item)
    if current is None or not current.certificates or current.certificates[0].key_id != key_id:
        key_ids = [certificate.key_id for certificate in current.certificates] if current else []
        return CurrentCertificate(
            not_before=None,
            not_after=None,
            chain_not_after=None,
            chain=[],
            issuer_id=None,
            asked=None,
            order=None,
            has_replaced=False,
            leaf=None,
            other_key_id=key_ids[0] if key_ids and key_id not in key_ids else None,
            is_restored=False,
        )

    leaf = current.certificates[0]
    issuers = current.certificates[1:] or _read_separate_chain(item)
    description = describe.describe_certificate(leaf)
    issuer_note = installed_certificates.read_note(state_dir, current)
    rejected = uninstalled_certificates.read(state_dir, str(item["certificate"]))
    is_restored = rejected["restored"] == canonical.hash_bytes(leaf.der)
    if is_restored and certificate_restore.was_supplied(rejected):
        is_restored = os.path.exists(get_successor_path(item))  # its removal withdraws the change
    return CurrentCertificate(
        not_before=description["not_before"],
        not_after=description["not_after"],
        chain_not_after=ca_replies.find_chain_expiry([leaf, *issuers]) if issuers else None,
        chain=ca_replies.describe_chain([leaf, *issuers]),
        issuer_id=issuer_note.issuer_id if issuer_note else None,
        asked=issuer_note.asked if issuer_note else None,
        order=order_notes.read(state_dir, leaf.der),
        has_replaced=bool(issuer_note and issuer_note.replaced),
        leaf=leaf.der.hex(),
        other_key_id=None,
        is_restored=is_restored,
    )


def record_activation(item: KeyItem, key_id: str, state_dir: str, controller_time: str | None) -> None:
    """Date the certificate of the successor ``key_id`` from its switch, however long the successor has waited."""
    leaf = read_successor_leaf(item, key_id)
    if leaf:
        now = times.parse(controller_time) if controller_time else times.now()
        installed_certificates.record_time(state_dir, leaf.der, now)


def read_installation_time(item: KeyItem, leaf: str | None, switch_times: Iterable[str], state_dir: str) -> str | None:
    """Return when the certificate in use was installed, or None if that is unknown.

    Args:
        leaf: The certificate, as ``describe_current`` returns it.
        switch_times: When rotations have replaced the keys at this location. A switch keeps the time of the file.
    """
    if not (leaf and item["certificate"]):
        return None
    der = bytes.fromhex(leaf)
    recorded = installed_certificates.read_time(state_dir, der)
    if recorded:
        return times.format_time(recorded)
    if installed_certificates.was_installed(state_dir, der):
        return None  # it was replaced and then put back, so its file has the time of the rollback
    file_time = rotation_files.read_modification_time(os.path.realpath(item["certificate"]))
    return max([file_time, *switch_times])


def has_public_files(item: KeyItem) -> bool:
    """Return whether a key's certificate or CSR exists."""
    return any(path and os.path.exists(path) for path in (item["certificate"], item["request"]))


def is_staged(item: KeyItem) -> bool:
    """Return whether provisioning has left a combined file in ``rotation_dir``, to wait for its first certificate."""
    if not item["rotation_dir"] or item["certificate"] != item["key"]:
        return False
    return os.path.exists(rotation_files.build_staged_path(item["key"], item["rotation_dir"]))


def _read_current(item: KeyItem) -> CertificateFile | None:
    """Read the certificate file that a key's options (``item``) name; return None if it is not set or is missing."""
    if not item["certificate"]:
        return None
    return certificate_files.read(item["certificate"], item["passphrase"])


def _has_challenge_password(path: str) -> bool:
    """Return whether the file holds a CSR with a challenge password."""
    csr_file = certificate_files.read(path)
    return csr_file is not None and any(part.has_challenge_password for part in csr_file.parts)


def _is_plain_pem(chain: CertificateFile) -> bool:
    """Return whether the file holds exactly the chain's certificates, in order, as PEM that TLS libraries load."""
    actual = [_remove_whitespace(block) for block in _PLAIN_PEM_BLOCK.findall(chain.file.content)]
    expected = [_remove_whitespace(pem.write("CERTIFICATE", part.der)) for part in chain.parts]
    return actual == expected


def _remove_whitespace(text: bytes) -> bytes:
    return b"".join(text.split())


def _is_der(certificate_file: CertificateFile | None) -> bool:
    """Return whether the file is a single certificate in DER."""
    if certificate_file is None:
        return False
    return [part.der for part in certificate_file.parts] == [certificate_file.file.content]
