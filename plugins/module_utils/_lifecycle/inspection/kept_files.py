# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the files that a search found and that this collection keeps on purpose, so that the audit can tell them apart.

A name alone proves nothing: each kind needs a record, or a name that is derived from the file's own content. The
directories are those of docs/formats.md. Kept files stay in the search's results, and remain evidence of a key's usage.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from ..._base import export_history
from ..._base.errors import FileError, FormatError, StateError
from ..._base.formats import canonical
from ..._base.fs import safe_files
from ..._base.locations.location import build_predecessor_name
from ..._base.model import Receipt
from ..._pki.ca import ca_replies
from ..._pki.discovery import describe
from ..._pki.discovery.search import Inventory
from ..._pki.keys import certificate_parts
from ..._pki.usage import untrusted_files
from ..._pki.usage.key_evidence import CertificateFacts
from ..._protocol.private_key_info import EXPORT, PUBLIC_FILE, KeptFileRow
from .store import KeptKey

_UNINSTALLED_FORMAT = b'"format":"keyops-uninstalled/1"'


@dataclass(frozen=True)
class _HostRecords:
    """What the state directory records about the files that a search found.

    Attributes:
        state_dir: The state directory, without symbolic links.
        managed_key_ids: The keys that this collection has archived, replaced, or installed a certificate for.
        delivered_key_ids: The keys that it has exported, and that the host no longer has.
    """

    state_dir: str
    managed_key_ids: frozenset[str]
    delivered_key_ids: frozenset[str]


def build_rows(
    inventory: Inventory,
    kept_keys: Sequence[KeptKey],
    present_key_ids: set[str],
    receipts: Sequence[Receipt],
    state_dir: str,
    problems: list[str],
) -> list[KeptFileRow]:
    """Return the module's return value ``kept_files``.

    Args:
        present_key_ids: The IDs of all private keys that were read on this host.
        problems: Receives a message for each state file that cannot be read.
    """
    rows = [_build_row(key.location, key.kind, key.facts.key_id, key.item["key"]) for key in kept_keys]

    exports = list(_read_exports(state_dir, problems))
    rows += _find_exported_files(inventory, {export.digest for export in exports}, problems)

    exported_key_ids: set[str] = set()
    for export in exports:
        exported_key_ids.update(key["key_id"] for key in export.keys)
    managed_key_ids = _find_certified_key_ids(inventory, state_dir, problems)
    managed_key_ids.update(receipt.key_id for receipt in receipts)
    managed_key_ids.update(key.facts.key_id for key in kept_keys)
    records = _HostRecords(
        os.path.realpath(state_dir), frozenset(managed_key_ids), frozenset(exported_key_ids - present_key_ids)
    )

    for found in inventory.certificates + inventory.csrs:
        for path in found.paths:
            if _is_kept(path, found.facts, records, problems):
                rows.append(_build_row(path, PUBLIC_FILE, found.facts.key_id))
    return rows


def _build_row(path: str, kind: str, key_id: str | None, key: str | None = None) -> KeptFileRow:
    named_key = untrusted_files.format_path(key) if key else None
    return KeptFileRow(path=untrusted_files.format_path(path), kind=kind, key_id=key_id, key=named_key)


def _is_kept(path: str, facts: CertificateFacts, records: _HostRecords, problems: list[str]) -> bool:
    """Return whether this collection keeps a certificate or CSR at this path, although it is not in use."""
    if facts.key_id in records.delivered_key_ids:
        return True
    if path.endswith(build_predecessor_name("", facts.key_id)):
        return facts.key_id in records.managed_key_ids

    directory, _slash, name = path.rpartition("/")
    parent, _slash, directory_name = directory.rpartition("/")
    if directory_name == "issued":
        return _is_ca_record(parent, name, facts)
    if directory_name == "ca-history" or parent.endswith("/names"):
        return _is_chain_of_ca_name(path, facts)
    if parent != records.state_dir:
        return False
    if directory_name == "certificates":
        return name == f"{canonical.hash_bytes(facts.der)}.pem"
    if directory_name == "certificate_requests":
        return name == f"{facts.key_id}.pem"
    if directory_name == "refused":
        return name.endswith(f"-{canonical.hash_bytes(_read(path, problems))[:8]}.pem")
    return directory_name == "uninstalled" and _UNINSTALLED_FORMAT in _read(path, problems)


def _is_ca_record(records_dir: str, name: str, facts: CertificateFacts) -> bool:
    """Return whether a file is a CA's record of a certificate that it has issued (_pki/ca/ca_records.py)."""
    if facts.kind != certificate_parts.CERTIFICATE:
        return False
    serial = describe.describe_certificate(facts)["serial"]
    return name == f"{facts.key_id}-{serial}.pem" and os.path.isdir(os.path.join(records_dir, "revoked"))


def _is_chain_of_ca_name(path: str, facts: CertificateFacts) -> bool:
    """Return whether a file is a CA's copy of its certificate under one of its names (_pki/ca/former_names.py)."""
    if facts.kind != certificate_parts.CERTIFICATE or not facts.is_authority:
        return False
    short_id = facts.key_id[:16]
    name_id, _issuer = ca_replies.hash_names(facts.der)
    return path.endswith((f"/{short_id}/names/{name_id}/ca.pem", f"/ca-history/{short_id}-{name_id}.pem"))


def _find_certified_key_ids(inventory: Inventory, state_dir: str, problems: list[str]) -> set[str]:
    """Return the key IDs of the certificates that have an installation note or a backup in the state directory."""
    names = _list_directory(os.path.join(state_dir, "certificates"), problems)
    digests = {name.partition(".")[0] for name in names}

    key_ids = set()
    for found in inventory.certificates:
        if canonical.hash_bytes(found.facts.der) in digests:
            key_ids.add(found.facts.key_id)
    return key_ids


def _find_exported_files(inventory: Inventory, digests: set[str], problems: list[str]) -> Iterator[KeptFileRow]:
    """Yield a row for each encrypted key file whose digest is in the export history."""
    if not digests:
        return
    paths = [found.file_info.path for found in inventory.keys if found.key.facts is None]
    for path in dict.fromkeys(paths):
        if canonical.hash_bytes(_read(path, problems)) in digests:
            yield _build_row(path, EXPORT, None)


def _read_exports(state_dir: str, problems: list[str]) -> Iterator[export_history.ExportVersion]:
    """Yield every export in this host's history."""
    directory = os.path.join(state_dir, "exports")
    for name in _list_directory(directory, problems):
        if not name.endswith(".json"):
            continue
        path = os.path.join(directory, name)
        try:
            history = canonical.loads(safe_files.read_file(path))
            if not isinstance(history, dict) or not isinstance(history.get("dest"), str):
                raise FormatError("it names no destination")
            yield from export_history.read(state_dir, history["dest"])
        except (FileError, FormatError, StateError) as error:
            problems.append(f"{untrusted_files.format_path(path)}: not looked at, {error}")


def _list_directory(directory: str, problems: list[str]) -> list[str]:
    """Return the sorted names in a directory of the state directory; none if it is missing or unreadable."""
    try:
        return sorted(os.listdir(directory))
    except FileNotFoundError:
        return []
    except OSError as error:
        problems.append(f"{directory}: not looked at, {error.strerror}")
        return []


def _read(path: str, problems: list[str]) -> bytes:
    """Return the content of a file that the search has found; no bytes if it cannot be read again."""
    files = untrusted_files.read_existing_files([path], untrusted_files.MAX_SIZE, problems)
    return b"".join(content for _path, content in files)
