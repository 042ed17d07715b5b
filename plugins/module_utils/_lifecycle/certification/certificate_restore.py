# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Restore the previous certificate of a key, after a service has rejected the one that renewed it in place.

The rejected certificate is saved first (uninstalled_certificates.py), and the certificate file is then replaced
(in_place.py). A killed run can be repeated, and a repetition never goes back a second generation. The caller decides
whether the previous certificate may still be used.
"""

from __future__ import annotations

from typing import TypedDict

from ..._base.errors import StateError
from ..._base.formats import canonical
from ..._protocol.key_certificate import UninstalledCertificate
from . import certificate_files, in_place, installed_certificates, uninstalled_certificates
from .certificate_files import CertificateFile
from .installed_certificates import InstallationNote


class Item(TypedDict):
    """The members of an item that locate a key and its certificate."""

    key: str
    passphrase: str | None
    certificate: str


def find_previous(item: Item, state_dir: str) -> tuple[bytes, ...]:
    """Return the DER chain, leaf first, that the installed certificate replaced.

    It is empty if there is none for the same key, or if the installed certificate is itself a restored one.
    """
    current = certificate_files.read(item["certificate"], item["passphrase"])
    note = installed_certificates.read_note(state_dir, current)
    if current is None or note is None or _is_restored(item, current, state_dir):
        return ()
    return _read_replaced_chain(current, note)


def restore(item: Item, state_dir: str) -> None:
    """Put the chain of ``find_previous`` back, and keep the rejected certificate for the next run of key_certificate.

    Raises:
        StateError: There is no previous certificate, and none has been restored.
        FileError: A file cannot be written, or another process has changed the certificate meanwhile.
    """
    path = item["certificate"]
    current = certificate_files.read(path, item["passphrase"])
    if current and _is_restored(item, current, state_dir):
        return
    note = installed_certificates.read_note(state_dir, current)
    previous = _read_replaced_chain(current, note) if current and note else ()
    if not (current and note and previous):
        raise StateError(f"{path}: {state_dir} has no previous certificate of its key; restore one from a backup")

    target = certificate_files.Target(key=item["key"], passphrase=item["passphrase"], certificate=path)
    new_file = certificate_files.build_new_file(target, current.file, previous)
    rejected = UninstalledCertificate(
        path=uninstalled_certificates.build_path(state_dir, path),
        content=current.text,
        asked=note.asked,
        issuer_id=note.issuer_id,
        restored=canonical.hash_bytes(previous[0]),
    )
    uninstalled_certificates.store(rejected)
    in_place.replace_all([in_place.Replacement(new_file, current.file, current.certificates[0].key_id)], state_dir)


def was_supplied(rejected: UninstalledCertificate) -> bool:
    """Return whether a rejected certificate came from the operator's file ``*.next``, and so answered no order.

    Only that file brings it back. The kept copy is never installed.
    """
    return not rejected["asked"]


def describe_rejected(item: Item, state_dir: str) -> str:
    """Return a sentence for the operator on what happens to the rejected certificate, and how to discard it."""
    path = uninstalled_certificates.build_path(state_dir, item["certificate"])
    return f"The next renewal installs the rejected certificate again; to order a new one instead, remove {path}"


def _is_restored(item: Item, current: CertificateFile, state_dir: str) -> bool:
    """Return whether the installed certificate was put back in place of a rejected one."""
    if not current.certificates:
        return False
    rejected = uninstalled_certificates.read(state_dir, item["certificate"])
    return rejected["restored"] == canonical.hash_bytes(current.certificates[0].der)


def _read_replaced_chain(current: CertificateFile, note: InstallationNote) -> tuple[bytes, ...]:
    """Return the DER chain in the backup that the note names, if it begins with another certificate of the same key."""
    backup = certificate_files.read(note.replaced) if note.replaced else None
    if backup is None or not backup.certificates:
        return ()
    previous = backup.certificates[0]
    installed = current.certificates[0]
    if previous.key_id != installed.key_id or previous.der == installed.der:
        return ()
    return tuple(certificate.der for certificate in backup.certificates)
