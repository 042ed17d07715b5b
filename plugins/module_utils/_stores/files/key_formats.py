# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Give a successor key the format of the key file that it replaces, and undo that after a restore.

Only PKCS#8 can hold the usage mark. A TLS key can do without it, because its declared usage and its certificate show
that it only signs (_pki/usage/encryption_evidence.py). So only a TLS key keeps a traditional format: PKCS#1 or SEC1.
ssh_keys.py has the rules for OpenSSH's format.
"""

from __future__ import annotations

from ..._base import messages
from ..._base.errors import FileError
from ..._base.fs import safe_files
from ..._base.messages import Message
from ..._base.model import KeyFacts
from ..._base.remedies import offer
from ..._lifecycle.key_access import key_bundles
from ..._lifecycle.key_access.key_files import MAX_KEY_FILE_SIZE
from ..._pki.keys import file as key_file
from ..._pki.keys import pem
from ..._pki.usage import usages
from ..._pki.usage.key_evidence import CertificateFacts
from ..._protocol.key_rotation import KeyItem
from . import ssh_keys

#: Blocks that do not depend on the key. A key file with the key's own certificate is refused (rotation_obstacles.py).
_KEPT_LABELS = ("DH PARAMETERS", "X9.42 DH PARAMETERS", *pem.CERTIFICATE)


def convert_successor(
    item: KeyItem, current: KeyFacts, successor: KeyFacts, next_path: str, leaf: CertificateFacts | None
) -> None:
    """Rewrite a successor in the format and encoding of the key in use, or report why that is impossible.

    ``leaf`` is the successor's certificate. A keystore is built later, together with that certificate.
    """
    if current.container == "pkcs12":
        return
    old = _read(item["key"])
    new = _read(next_path)
    content = new.content
    if ssh_keys.needs_openssh_format(item, current, successor.algorithm):
        if successor.container != "openssh" and not ssh_keys.find_format_obstacle(item, successor.algorithm):
            _rewrite(new, ssh_keys.encode(content, item["passphrase"]))
        return
    if current.container == "traditional" and successor.container != "traditional":
        reason = find_reason_for_pkcs8(item, successor, leaf)
        if reason is None and key_file.is_encrypted(old.content) != key_file.is_encrypted(content):
            reason = "only one of the two is encrypted"
        if reason is None:
            content = _encode_traditional(content, item["passphrase"])
        else:
            cause = (
                f"{item['key']}: the old key was in a traditional format; the new key is in PKCS#8, because {reason}"
            )
            messages.report(Message("lost-traditional-format", cause, place=item["key"]))

    if pem.looks_like_pem(content) and not key_bundles.is_requested(item):
        content = _match_encoding(old.content, content)
    _rewrite(new, content)


def find_reason_for_pkcs8(item: KeyItem, successor: KeyFacts, leaf: CertificateFacts | None) -> str | None:
    """Return why a successor cannot be written in a traditional format, or None if it can."""
    is_declared = item["usage"] == "authentication" and successor.bound_usage in (None, "authentication")
    if not is_declared or not _is_for_tls(leaf):
        return (
            "it needs its usage mark. Only a TLS key keeps the format: one with usage: authentication whose "
            "certificate is limited to serverAuth or clientAuth"
        )
    if not successor.algorithm.startswith(("rsa-", "ec-")):
        return f"{successor.algorithm} has no other format"
    return None


def _is_for_tls(leaf: CertificateFacts | None) -> bool:
    return leaf is not None and usages.is_for_tls(leaf.key_usage, leaf.extended_key_usage)


def _encode_traditional(content: bytes, passphrase: str | None) -> bytes:
    """Return a key file's key as PKCS#1 or SEC1 in PEM, encrypted if the file is."""
    new_passphrase = passphrase if key_file.is_encrypted(content) else None
    return key_file.serialize_traditional_pem(key_file.load(content, passphrase), new_passphrase)


def _match_encoding(old_content: bytes, new_content: bytes) -> bytes:
    """Return a PEM key as DER if the old key file is DER, and else with that file's DH parameters and certificates."""
    new_block = pem.read_private_key_block(new_content)
    if not pem.looks_like_pem(old_content):
        # The headers of an encrypted traditional key have no place in DER.
        return new_content if new_block.encrypted else new_block.content

    kept = [pem.write(block.label, block.content) for block in pem.split(old_content) if block.label in _KEPT_LABELS]
    if not kept:
        return new_content
    return new_block.text + b"".join(kept)


def reset_successor(next_path: str, passphrase: str | None, leaf: CertificateFacts | None) -> None:
    """Rewrite a key that was in use as it was generated: alone in its file, and with its usage mark.

    It can then be certified again or removed, like any other successor. ``leaf`` is its certificate.
    """
    file = _read(next_path)
    key = key_bundles.load(file.content, passphrase)
    if key.facts.container == "pkcs12":
        _rewrite(file, key_file.serialize(key, passphrase))
    elif key.facts.container == "traditional" and _is_for_tls(leaf):
        new_passphrase = passphrase if key_file.is_encrypted(file.content) else None
        _rewrite(file, key_file.serialize(key_file.bind_usage(key, "authentication"), new_passphrase))
    elif pem.looks_like_pem(file.content):
        _rewrite(file, pem.read_private_key_block(file.content).text)


def _read(path: str) -> safe_files.ExistingFile:
    """Read a key file of the rotation, or raise FileError if it is gone."""
    file = safe_files.read_existing(path, MAX_KEY_FILE_SIZE)
    if file is None:
        raise FileError(f"{path}: another process has removed this key", offer("run again", "repeat"))
    return file


def _rewrite(file: safe_files.ExistingFile, content: bytes) -> None:
    """Replace a successor's file with another encoding of the same key, unless it has that content already."""
    if content != file.content:
        safe_files.replace_all([safe_files.NewFile(file.path, content)], [file])
