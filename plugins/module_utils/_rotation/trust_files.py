# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Write the files ``ca_file`` and ``crl_file``, with which a host's services verify their peers.

- The roots are exactly those that the controller sends.
- Items may share a file. All of them become pending before it is written, so a kill loses no notification.
- CRLs are written first, so that a service never finds a new root without its CRL.
- A problem with one file leaves that file as it is, and does not affect the others.
- Services are not notified while their key is unusable. That is an error, because they may still accept a revoked peer.
"""

from __future__ import annotations

import datetime
import os
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from ansible_collections.keyops.lifecycle.plugins.module_utils._ca import crl_sets, shared_issuer_names, trusted_cas
from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import certificate_copies
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FileError,
    FormatError,
    KeyopsError,
    OptionError,
    StateError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times, x509_loading
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_directories, safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import choose_next_protection
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_services as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import Diff, ErrorRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import (
    served_keys,
    served_notes,
    service_updates,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation.served_keys import ServedKey

if TYPE_CHECKING:
    from cryptography import x509

_OPTIONS: Final = ("crl_file", "ca_file")
_LABELS = {"crl_file": (crl_sets.LABEL,), "ca_file": pem.CERTIFICATE}
_MODE = 0o644
#: CRLs that expire within this time cannot wait for a later daily run.
_URGENT = datetime.timedelta(days=2)


@dataclass
class _File:
    """One file, and the keys whose items name it."""

    option: str
    path: str
    keys: list[ServedKey] = field(default_factory=list)


def update(task: HostTask[protocol.Options], state_dir: str) -> FlowResult[None, protocol.TrustRow]:
    """Bring the files of all items up to date, and return a row for each item that has one."""
    return _Update(task, state_dir).run()


class _Update:
    """One call's input and results."""

    def __init__(self, task: HostTask[protocol.Options], state_dir: str) -> None:
        self._task = task
        self._state_dir = state_dir
        self._request = task.read_relay(protocol.TRUST)
        self._rows: dict[str, protocol.TrustRow] = {}
        self._diff: list[Diff] = []
        self._warnings: list[str] = []

    def run(self) -> FlowResult[None, protocol.TrustRow]:
        """Update each file."""
        keys = self._read_keys()
        for file in self._list_files(keys):
            try:
                self._update_file(file)
            except KeyopsError as error:
                self._fail(file, {"class": type(error).__name__, "message": str(error)})
        for key in keys:
            self._report_blocked_notification(key)
        return FlowResult(bool(self._diff), list(self._rows.values()), self._diff, warnings=self._warnings)

    def _read_keys(self) -> list[ServedKey]:
        keys = []
        for item in self._task.params["keys"]:
            if not (item["ca_file"] or item["crl_file"]):
                continue
            row = protocol.TrustRow(key=item["key"], written=[], pending=False, error=None)
            self._rows[item["key"]] = row
            key = ServedKey(item)
            try:
                key = served_keys.read(item, self._state_dir)
                note = served_notes.read(self._state_dir, item["key"])
                row["pending"] = bool(note and note.pending)
                self._warn_of_untrusted_root(key)
            except KeyopsError as error:
                row["error"] = {"class": type(error).__name__, "message": str(error)}
            keys.append(key)
        return keys

    def _report_blocked_notification(self, key: ServedKey) -> None:
        """Fail a key whose services may be running with earlier files, and cannot be notified."""
        row = self._rows[key.item["key"]]
        if key.version or row["error"] or not row["pending"]:
            return
        note = served_notes.read(self._state_dir, key.item["key"])
        if not (key.mismatch or (note and note.version)):  # it still awaits its first certificate
            return

        cause = "its certificate is another key's" if key.mismatch else "the key or its certificate is missing"
        if key.is_half_switched:
            repair = offer("Run rotate to finish the switch to its new key", "run", playbook="rotate")
        else:
            repair = "If the key was removed or overwritten, put it back. "
            repair += offer("Run provision for a matching certificate", "run", playbook="provision")
        message = (
            f"{key.item['key']}: its services cannot load the current roots and CRLs, and may still accept a revoked "
            f"peer, because {cause}. {repair}, and run this again"
        )
        if self._task.check_mode:  # a real run may have repaired the key by now
            self._warnings.append(message)
        else:
            row["error"] = {"class": StateError.__name__, "message": message}

    def _list_files(self, keys: list[ServedKey]) -> list[_File]:
        files: dict[tuple[str, str], _File] = {}
        for option in _OPTIONS:
            for key in keys:
                path = key.item[option]
                if path:
                    files.setdefault((option, os.path.realpath(path)), _File(option, path)).keys.append(key)
        return list(files.values())

    def _warn_of_untrusted_root(self, key: ServedKey) -> None:
        if not key.ders or "ca_file" in self._request["gaps"]:
            return
        chain = [x509_loading.load_certificate(der) for der in key.ders]
        roots = trusted_cas.load(self._request["roots"])
        if chain[0] not in trusted_cas.list_under(roots, chain + trusted_cas.load(self._request["cas"])):
            self._warnings.append(
                f"{key.item['key']}: the root of its certificate is not in keyops_trusted_roots, so peers with the "
                "same roots reject it. Add that root, or change its issuer"
            )

    def _update_file(self, file: _File) -> None:
        self._check_path(file)
        old = _read(file)
        gap = self._request["gaps"].get(file.option)
        if gap and self._request["are_gaps_predicted"]:
            self._report_change(file, old, "(known once the CA has signed)\n")
        elif old is None and not self._task.check_mode and not any(key.key_id for key in file.keys):
            self._warnings.append(f"{file.path} is not written until its key exists")
        elif gap and self._request["can_wait"] and _can_wait(file, old):
            self._warnings.append(f"{file.path} was not brought up to date: {gap['message']}")
        elif gap:
            self._fail(file, gap)
        elif file.option == "ca_file":
            self._write(file, old, "".join(self._request["roots"]))
        else:
            self._update_crls(file, old)

    def _check_path(self, file: _File) -> None:
        items = self._task.params["keys"]
        taken = set(certificate_copies.count_paths(items))
        for item in items:
            other = item["ca_file"] if file.option == "crl_file" else item["crl_file"]
            taken.update(os.path.realpath(path) for path in (other, item["request"]) if path)
        if not os.path.isabs(file.path) or os.path.realpath(file.path) in taken:
            raise OptionError("give an absolute path that is not used for another kind of file")

    def _update_crls(self, file: _File, old: safe_files.ExistingFile | None) -> None:
        own_chains: dict[str, list[x509.Certificate]] = {}
        for key in file.keys:
            chain = own_chains.setdefault(key.key_id or "", [])
            chain.extend(map(x509_loading.load_certificate, key.ders[1:]))
        try:
            present = crl_sets.parse(old.content) if old and old.content.strip() else []
        except FormatError as error:
            raise FileError(f"its CRLs cannot be read ({error}); remove it, and run again") from error
        replaced = [key.key_id for key in file.keys if key.key_id and key.item["key"] in self._request["replaced_keys"]]
        crls = crl_sets.select(self._request, own_chains, present, replaced)
        self._write(file, old, "".join(map(trusted_cas.encode, crls)))
        self._warnings += shared_issuer_names.list_warnings(present, crls)

        for crl in crls:
            name = f"the CRL of {crl.issuer.rfc4514_string()}"
            if crl_sets.expires_by(crl, times.now()):
                raise StateError(f"{name} has expired. {crl_sets.offer_renewal()}")
            if crl in present and crl_sets.expires_by(crl, times.now() + _URGENT):
                self._warnings.append(f"{file.path}: {name} expires within two days. {crl_sets.offer_renewal()}")

    def _write(self, file: _File, old: safe_files.ExistingFile | None, text: str) -> None:
        if old and old.content == text.encode():
            return
        safe_files.check_target(file.path, created=safe_directories.list_missing_parents(file.path))
        if not self._task.check_mode:
            for key in file.keys:
                service_updates.mark_pending(key, self._task, self._state_dir)
            safe_files.create_missing_parents(file.path)
            protection = choose_next_protection(old, None, None, None, _MODE, _MODE)
            new = safe_files.NewFile(file.path, text.encode(), **protection, needs_attributes=True)
            safe_files.replace_all([new], [old])
        self._report_change(file, old, text)

    def _report_change(self, file: _File, old: safe_files.ExistingFile | None, text: str) -> None:
        # Only the blocks are shown, because the text around them could be anything.
        before = b"".join(pem.write(block.label, block.content) for block in pem.split(old.content if old else b""))
        self._diff.append(
            {"before_header": file.path, "after_header": file.path, "before": before.decode(), "after": text}
        )
        for key in file.keys:
            self._rows[key.item["key"]]["written"].append(file.path)
            self._rows[key.item["key"]]["pending"] = True

    def _fail(self, file: _File, error: ErrorRow) -> None:
        message = f"{file.option} {file.path} is not up to date: {error['message']}"
        for key in file.keys:
            row = self._rows[key.item["key"]]
            earlier = f"{row['error']['message']}. " if row["error"] else ""
            row["error"] = {"class": error["class"], "message": earlier + message}


def _read(file: _File) -> safe_files.ExistingFile | None:
    """Read the file if it exists, or raise FileError if it must not be overwritten."""
    if os.path.islink(file.path):
        raise FileError("it is a link, and is not overwritten; remove it, or give another path")
    old = safe_files.read_existing(file.path, crl_sets.MAX_FILE_SIZE)
    if old is None or not old.content.strip():
        return old
    refusal = FileError("it has other or damaged content, and is not overwritten; remove it, or give another path")
    labels = _LABELS[file.option]
    try:
        blocks = pem.read_contents(old.content, labels)
    except FormatError as error:
        raise refusal from error
    if len(blocks) != len(list(pem.split(old.content))):
        raise refusal
    return old


def _can_wait(file: _File, old: safe_files.ExistingFile | None) -> bool:
    """Return whether the services can work with the present file until a later run."""
    if old is None or not old.content.strip():
        return False
    if file.option == "ca_file":
        return True
    return not any(crl_sets.expires_by(crl, times.now() + _URGENT) for crl in crl_sets.parse(old.content))
