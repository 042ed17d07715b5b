# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Maintain the certificate copies that a host's services read, and track whether they have loaded the current files.

1. A key is *ready* if it exists and its certificate, if it has one, matches it. Services are never notified of a pair
   that they could not load.
2. ``leaf``, ``chain`` and ``fullchain`` of ready keys are updated from ``certificate``.
3. The *version* of a key is a digest of its key ID and certificates. It is *pending* until the task lists it in
   ``notified``, so a run that is killed or whose reload fails leaves the work to the next one.
4. A key that is seen for the first time is pending only if this collection installed its certificate, or the task
   lists it as changed. Adopting a host restarts nothing.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final, TypedDict, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import (
    certificate_files,
    installed_certificates,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._certification.certificate_files import CertificateFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FileError,
    FormatError,
    OptionError,
    StateError,
    record_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    choose_next_protection,
    read_facts,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem, reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_services as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import Diff
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation.rotation_files import build_state_file_name

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

_COPY_OPTIONS: Final = ("leaf", "chain", "fullchain")
_FORMAT = "keyops-served/1"
_FIELDS = {"key": str, "key_id": str, "version": str}
_MODE = 0o644


class _LoadedVersion(TypedDict):
    """The version of a key that the services have loaded, as stored in the state directory."""

    format: str
    key: str
    key_id: str
    version: str


@dataclass(frozen=True)
class _CopyUpdate:
    """A certificate copy to write, and the file that it replaces."""

    new: safe_files.NewFile
    old: CertificateFile | None


@dataclass(frozen=True)
class _InspectedKey:
    """One inspected item of ``keys``. ``version`` is empty unless the key is ready."""

    item: protocol.KeyItem = field(repr=False)
    key_id: str = ""
    version: str = ""
    certificate: CertificateFile | None = None
    copies: tuple[_CopyUpdate, ...] = ()


def run(task: HostTask[protocol.Options]) -> FlowResult[protocol.UpdateReply, protocol.Row]:
    """Update the leaf and chain files, and report the keys whose services must be reloaded."""
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    _check_paths(task.params["keys"])
    warnings: list[str] = []
    keys = []
    copies: list[_CopyUpdate] = []
    for item in task.params["keys"]:
        key = _inspect_key(item, warnings)
        keys.append(key)
        copies.extend(key.copies)

    if copies and not task.check_mode:
        backups = []
        old_files = []
        for copy in copies:
            backups.extend(installed_certificates.build_backup_files(state_dir, copy.old))
            old_files.append(copy.old.file if copy.old else None)
        installed_certificates.store(backups)
        safe_files.replace_all([copy.new for copy in copies], old_files)

    rows = []
    is_current = not (copies or warnings)
    for key in keys:
        row, note_was_current = _update_loaded_version(key, task, state_dir)
        rows.append(row)
        if row["pending"] or not note_was_current:
            is_current = False
    diff = [_build_diff(copy) for copy in copies]
    return FlowResult(bool(copies), rows, diff, protocol.UpdateReply(current=is_current), warnings=warnings)


def _build_diff(copy: _CopyUpdate) -> Diff:
    """Return the Ansible diff for a leaf, chain or fullchain file."""
    return {
        "before_header": copy.new.path,
        "after_header": copy.new.path,
        "before": copy.old.text if copy.old else "",
        "after": copy.new.content.decode(),
    }


def _check_paths(items: Sequence[protocol.KeyItem]) -> None:
    """Raise OptionError unless each leaf, chain and fullchain file has a certificate and a unique absolute path."""
    taken = set()
    for item in items:
        for source in (item["key"], item["certificate"]):
            if source:
                taken.add(os.path.realpath(source))

    for item in items:
        for option, path in _list_copy_paths(item).items():
            if not item["certificate"]:
                raise OptionError(
                    f"{item['key']}: {option}: is copied from certificate, which is missing; give its path"
                )
            if not os.path.isabs(path) or os.path.realpath(path) in taken:
                raise OptionError(
                    f"{item['key']}: {option}: {path} must be an absolute path that is not used for another file"
                )
            taken.add(os.path.realpath(path))


def _list_copy_paths(item: protocol.KeyItem) -> dict[str, str]:
    """Return the paths that a key's options ``leaf``, ``chain`` and ``fullchain`` give, by option name."""
    paths: dict[str, str] = {}
    for option in _COPY_OPTIONS:
        path = item[option]
        if path:
            paths[option] = path
    return paths


def _inspect_key(item: protocol.KeyItem, warnings: list[str]) -> _InspectedKey:
    """Read a key and its certificate. If they match, hash both and find the leaf and chain files to update."""
    file = None
    if item["certificate"]:
        file = certificate_files.read(item["certificate"], item["passphrase"])
    certificates = file.certificates if file else []

    if reference.is_token(item["key"]):
        key_id = certificates[0].key_id if certificates else ""
    else:
        key_path = reference.parse_path_and_name(item["key"])[0]
        facts = read_facts(key_path, item["passphrase"])
        key_id = facts.key_id if facts else ""
    if not key_id or (item["certificate"] and not certificates):
        return _InspectedKey(item, key_id)
    if certificates and certificates[0].key_id != key_id:
        warnings.append(f"{item['certificate']}: it is not the certificate of {item['key']}, so no service is notified")
        return _InspectedKey(item, key_id)

    ders = [certificate.der for certificate in certificates]
    version = canonical.hash_bytes(key_id.encode() + b"".join(ders))
    copies = _plan_copies(item, ders, warnings)
    return _InspectedKey(item, key_id, version, file, copies)


def _plan_copies(item: protocol.KeyItem, ders: list[bytes], warnings: list[str]) -> tuple[_CopyUpdate, ...]:
    """Return the leaf, chain and fullchain files to write for a key's DER certificates (``ders``, leaf first)."""
    paths = _list_copy_paths(item)
    old_files = {}
    existing: dict[str, list[bytes]] = {option: [] for option in _COPY_OPTIONS}
    for option, path in paths.items():
        file = _read_copy(path)
        old_files[option] = file
        if file:
            existing[option] = [certificate.der for certificate in file.certificates]

    chain = _choose_chain(ders, existing)
    desired = {"leaf": ders[:1], "chain": chain, "fullchain": ders[:1] + chain}
    if "chain" in paths and not chain:
        warnings.append(f"{item['chain']}: not written, because {item['certificate']} has no chain")

    copies = []
    for option, file in old_files.items():
        if desired[option] and desired[option] != existing[option]:
            safe_files.check_target(paths[option])
            content = b"".join(pem.write("CERTIFICATE", der) for der in desired[option])
            protection = choose_next_protection(file.file if file else None, None, None, None, _MODE, _MODE)
            new = safe_files.NewFile(paths[option], content, **protection, inherit_attributes=True)
            copies.append(_CopyUpdate(new, file))
    return tuple(copies)


def _choose_chain(ders: list[bytes], existing: dict[str, list[bytes]]) -> list[bytes]:
    """Return the CA certificates after the leaf in ``ders``, or else the ``existing`` ones: CAs may not resend them."""
    if len(ders) > 1:
        return ders[1:]
    for chain in (existing["chain"], existing["fullchain"][1:]):
        if chain and _is_issuer(chain[0], ders[0]):
            return chain
    return []


def _read_copy(path: str) -> CertificateFile | None:
    """Read a leaf or chain file, if it exists. Raise FileError if it is a link or has more than certificates."""
    file = certificate_files.read(path)
    if file is None:
        return None
    content = file.file.content
    has_other_content = any(piece.label not in pem.CERTIFICATE for piece in pem.split(content))
    if os.path.islink(path) or has_other_content or (content.strip() and not file.certificates):
        raise FileError(
            f"{path}: it is a link or holds more than certificates, and is not overwritten; give another path"
        )
    return file


def _is_issuer(issuer: bytes, leaf: bytes) -> bool:
    """Return whether the subject of ``issuer`` is the issuer name in ``leaf``."""
    return x509.load_der_x509_certificate(issuer).subject == x509.load_der_x509_certificate(leaf).issuer


def _update_loaded_version(
    key: _InspectedKey, task: HostTask[protocol.Options], state_dir: str
) -> tuple[protocol.Row, bool]:
    """Record which key and certificates a key's services have loaded.

    Return the key's result entry, and whether the record was already up to date.
    """
    location = key.item["key"]
    path = os.path.join(state_dir, "served", build_state_file_name(location))
    old_note = _read_loaded_version(path)
    installed = installed_certificates.read_note(state_dir, key.certificate)

    is_listed_as_changed = location in task.params["changed_keys"]
    is_outdated = installed is not None  # 4
    if old_note:
        is_outdated = old_note["version"] != key.version or bool(key.copies)
    is_notified = key.version in task.params["notified"]
    is_pending = bool(key.version) and (is_outdated or is_listed_as_changed) and not is_notified

    note: _LoadedVersion = {"format": _FORMAT, "key": location, "key_id": key.key_id, "version": key.version}
    if is_pending or (old_note and not key.version):
        # An empty version keeps the key pending, whatever the cause was.
        note["version"] = ""
        had_predecessor = is_listed_as_changed or (installed and installed.replaced)
        if old_note:
            note["key_id"] = old_note["key_id"]
        elif not had_predecessor:
            note["key_id"] = ""
    if note != old_note and not task.check_mode:
        safe_files.create_private_directory(os.path.dirname(path))
        safe_files.replace(safe_files.NewFile(path, canonical.dumps(note)))

    row: protocol.Row = {
        "key": location,
        "certificate": key.item["certificate"],
        "reload": key.item["reload"],
        "restart": key.item["restart"],
        "key_id": key.key_id or None,
        "old_key_id": note["key_id"] or None,
        "version": key.version or None,
        "changed": bool(key.copies),
        "pending": is_pending,
    }
    return row, note == old_note


def _read_loaded_version(path: str) -> _LoadedVersion | None:
    """Read the record of which key and certificates the services have loaded, if there is one."""
    existing = safe_files.read_existing(path)
    if existing is None:
        return None
    try:
        return cast(_LoadedVersion, canonical.load_object(existing.content, _FORMAT, _FIELDS))
    except FormatError as error:
        raise StateError(f"{path} is damaged ({error}): remove it, reload the services, and run again") from error
