# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the services of a host see of its keys: copies of certificates, and whether they have loaded the current files.

1. A key is *ready* if it exists and its certificate, where it has one, belongs to it. Services are never told of a pair
   that they could not load.
2. ``leaf``, ``chain`` and ``fullchain`` of ready keys are brought in line with ``certificate``.
3. The *version* of a key is a digest of its key ID and certificates. It is *pending* until the task names it in
   ``notified``, so a run that is killed or whose reload fails leaves the work to the next one.
4. A key that is seen for the first time is pending only if this collection installed its certificate, or the task says
   that it has changed. Adopting a host restarts nothing.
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
    note_missing_library,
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
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation.rotation_files import note_name

try:
    from cryptography import x509
except ImportError as error:
    note_missing_library(error)

COPIES: Final = ("leaf", "chain", "fullchain")
_FORMAT = "keyops-served/1"
_FIELDS = {"key": str, "key_id": str, "version": str}
_MODE = 0o644


class _Note(TypedDict):
    """What the services have loaded of one key, as it is stored in the state directory."""

    format: str
    key: str
    key_id: str
    version: str


@dataclass(frozen=True)
class _Key:
    """One item of ``keys``. ``version`` is empty unless it is ready; ``copies`` are new and old files."""

    item: protocol.KeyItem = field(repr=False)
    key_id: str = ""
    version: str = ""
    certificate: CertificateFile | None = None
    copies: tuple[tuple[safe_files.NewFile, CertificateFile | None], ...] = ()


def run(task: HostTask[protocol.Options]) -> FlowResult[protocol.UpdateReply, protocol.Row]:
    """See the module's docstring."""
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    _check_paths(task.params["keys"])
    warnings: list[str] = []
    keys = [_look(item, warnings) for item in task.params["keys"]]
    copies = [copy for key in keys for copy in key.copies]
    if copies and not task.check_mode:
        kept = [file for dummy, old in copies for file in installed_certificates.make_copy(state_dir, old)]
        installed_certificates.store(kept)
        safe_files.replace_all([new for new, dummy in copies], [old.file if old else None for dummy, old in copies])
    compared = [_compare(key, task, state_dir) for key in keys]
    rows = [row for row, dummy in compared]
    is_current = not (copies or warnings) and all(is_noted and not row["pending"] for row, is_noted in compared)
    diff: list[Diff] = [
        {
            "before_header": new.path,
            "after_header": new.path,
            "before": old.text if old else "",
            "after": new.content.decode(),
        }
        for new, old in copies
    ]
    return FlowResult(bool(copies), rows, diff, protocol.UpdateReply(current=is_current), warnings=warnings)


def _check_paths(items: Sequence[protocol.KeyItem]) -> None:
    taken = {os.path.realpath(path) for item in items for path in (item["key"], item["certificate"]) if path}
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
    """Return the path of each copy that the item requests, by option."""
    paths: dict[str, str] = {}
    for option in COPIES:
        path = item[option]
        if path:
            paths[option] = path
    return paths


def _look(item: protocol.KeyItem, warnings: list[str]) -> _Key:
    found = certificate_files.read(item["certificate"], item["passphrase"]) if item["certificate"] else None
    certificates = found.certificates if found else []
    if reference.is_token(item["key"]):
        key_id = certificates[0].key_id if certificates else ""
    else:
        facts = read_facts(reference.parse_stored(item["key"])[0], item["passphrase"])
        key_id = facts.key_id if facts else ""
    if not key_id or (item["certificate"] and not certificates):
        return _Key(item, key_id)
    if certificates and certificates[0].key_id != key_id:
        warnings.append(f"{item['certificate']}: it is not the certificate of {item['key']}, so no service is notified")
        return _Key(item, key_id)
    ders = [certificate.der for certificate in certificates]
    version = canonical.hash_bytes(b"".join([key_id.encode(), *ders]))
    return _Key(item, key_id, version, found, _plan_copies(item, ders, warnings))


def _plan_copies(
    item: protocol.KeyItem, ders: list[bytes], warnings: list[str]
) -> tuple[tuple[safe_files.NewFile, CertificateFile | None], ...]:
    paths = _list_copy_paths(item)
    old = {option: _read_copy(path) for option, path in paths.items()}
    have = {option: [each.der for each in file.certificates] if file else [] for option, file in old.items()}
    # A CA may deliver the chain once, and then only leaves.
    chains = [ders[1:], have.get("chain", []), have.get("fullchain", [])[1:]]
    chain = chains[0] or next((each for each in chains[1:] if each and _is_issuer(each[0], ders[0])), [])
    wanted = {"leaf": ders[:1], "chain": chain, "fullchain": [*ders[:1], *chain]}
    if "chain" in old and not chain:
        warnings.append(f"{item['chain']}: not written, because {item['certificate']} has no chain")
    copies = []
    for option, file in old.items():
        if wanted[option] and wanted[option] != have[option]:
            safe_files.check_target(paths[option])
            content = b"".join(pem.write("CERTIFICATE", der) for der in wanted[option])
            protection = choose_next_protection(file.file if file else None, None, None, None, _MODE, _MODE)
            copies.append((safe_files.NewFile(paths[option], content, **protection, inherits=True), file))
    return tuple(copies)


def _read_copy(path: str) -> CertificateFile | None:
    found = certificate_files.read(path)
    if found is None:
        return None
    content = found.file.content
    has_more = any(piece.label not in pem.CERTIFICATE for piece in pem.split(content))
    if os.path.islink(path) or has_more or (content.strip() and not found.certificates):
        raise FileError(
            f"{path}: it is a link or holds more than certificates, and is not overwritten; give another path"
        )
    return found


def _is_issuer(issuer: bytes, leaf: bytes) -> bool:
    return x509.load_der_x509_certificate(issuer).subject == x509.load_der_x509_certificate(leaf).issuer


def _compare(key: _Key, task: HostTask[protocol.Options], state_dir: str) -> tuple[protocol.Row, bool]:
    """The row of a key, and whether its note was current; notes what the services know."""
    name = key.item["key"]
    path = os.path.join(state_dir, "served", note_name(name))
    known = _read_note(path)
    installed = installed_certificates.read_note(state_dir, key.certificate)
    is_named = name in task.params["changed_keys"]
    differs = known["version"] != key.version if known else installed is not None
    is_notified = key.version in task.params["notified"]
    is_pending = bool(key.version) and (differs or is_named or bool(key.copies and known)) and not is_notified
    note: _Note = {"format": _FORMAT, "key": name, "key_id": key.key_id, "version": key.version}
    if is_pending or (known and not key.version):
        is_new = not (is_named or (installed and installed.replaced))
        # An empty version keeps the key pending, whatever made it so.
        note["version"] = ""
        note["key_id"] = known["key_id"] if known else "" if is_new else key.key_id
    if note != known and not task.check_mode:
        safe_files.make_private_folder(os.path.dirname(path))
        safe_files.replace(safe_files.NewFile(path, canonical.dumps(note)))
    row: protocol.Row = {
        "key": key.item["key"],
        "certificate": key.item["certificate"],
        "reload": key.item["reload"],
        "restart": key.item["restart"],
        "key_id": key.key_id or None,
        "old_key_id": note["key_id"] or None,
        "version": key.version or None,
        "changed": bool(key.copies),
        "pending": is_pending,
    }
    return row, note == known


def _read_note(path: str) -> _Note | None:
    existing = safe_files.read_existing(path)
    try:
        return cast(_Note, canonical.load_object(existing.content, _FORMAT, _FIELDS)) if existing else None
    except FormatError as error:
        raise StateError(f"{path} is damaged ({error}): remove it, reload the services, and run again") from error
