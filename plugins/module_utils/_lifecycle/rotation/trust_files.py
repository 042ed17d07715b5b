# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Write the files ``ca_file`` and ``crl_file``, with which a host's services verify their peers.

- trust_contents.py decides what they contain. A file that loses an unexpired entry is copied first.
- A root that the inventory has never supplied stays, unless it is banned or the operator accepts its removal.
- Items may share a file. All of them become pending before it is written, so a kill loses no notification.
- CRLs are written first, so that a service never finds a new root without its CRL.
- A problem with one file or one CA does not affect the others.
- Services are not notified while their key is unusable. That is an error, because they may still accept a revoked peer.
"""

from __future__ import annotations

import contextlib
import dataclasses
import os
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Literal, TypeVar

from ..._base import messages, remedies
from ..._base.errors import FileError, FormatError, KeyopsError, OptionError, StateError
from ..._base.formats import canonical, x509_loading
from ..._base.fs import safe_directories, safe_files
from ..._base.host_task import FlowResult, HostTask
from ..._base.messages import Message
from ..._base.playbook_names import APPLY
from ..._base.remedies import Remedy, offer
from ..._pki.ca import crl_sets, shared_issuer_names, trust_entries, trusted_cas
from ..._pki.ca.trust_entries import Entry
from ..._pki.keys import certificate_parts, pem
from ..._protocol import key_services as protocol
from ..._protocol.common import Diff, ErrorRow
from ..certification import certificate_copies
from ..key_access.key_files import choose_next_protection
from . import served_keys, served_notes, service_updates, supplied_roots, trust_contents
from .served_keys import ServedKey

if TYPE_CHECKING:
    from cryptography import x509

_Signed = TypeVar("_Signed")
_LABELS = {"crl_file": (crl_sets.LABEL,), "ca_file": pem.CERTIFICATE}
_MODE = 0o644


_Result = FlowResult[list[protocol.FormerEntry], protocol.TrustRow]


@dataclass
class _File:
    """One file, and the keys whose items name it."""

    option: str
    path: str
    keys: list[ServedKey] = field(default_factory=list)


@dataclass(frozen=True)
class _Plan:
    """A file as it is, and as it is to be."""

    file: _File
    old: safe_files.ExistingFile | None
    gap: protocol.Gap | None
    content: trust_contents.Content


def update(task: HostTask[protocol.Options], state_dir: str) -> _Result:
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

    def run(self) -> _Result:
        """Update each file. If the controller has yet to decide on former entries, only return those."""
        keys = self._read_keys()
        root_plans = self._plan_files("ca_file", keys)
        crl_plans = self._plan_files("crl_file", keys, self._list_kept_roots(root_plans))
        plans = [*crl_plans, *root_plans]
        former = _describe_former_entries(plans)
        if former and self._request["needed"] is None:
            return FlowResult(False, [], relay=former)

        for plan in plans:
            with self._report_errors(plan.file):
                self._update_file(plan)
        for key in keys:
            self._report_blocked_notification(key)
        return FlowResult(bool(self._diff), list(self._rows.values()), self._diff, relay=[])

    @contextlib.contextmanager
    def _report_errors(self, file: _File) -> Iterator[None]:
        try:
            yield
        except KeyopsError as error:
            self._fail(file, error.build_row())

    def _read_keys(self) -> list[ServedKey]:
        keys = []
        for item in self._task.params["keys"]:
            if not (item["ca_file"] or item["crl_file"]):
                continue
            row = protocol.TrustRow(key=item["key"], written=[], pending=False, error=None, crls=None, roots=[])
            self._rows[item["key"]] = row
            key = ServedKey(item)
            try:
                key = served_keys.read(item, self._state_dir)
                note = served_notes.read(self._state_dir, item["key"])
                row["pending"] = bool(note and note.pending)
                self._report_untrusted_root(key)
            except KeyopsError as error:
                row["error"] = error.build_row()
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
            repair = offer(f"Run {APPLY.name} to finish the switch to its new key", "run", playbook="apply")
        else:
            certify = offer(f"Run {APPLY.name} for a matching certificate", "run", playbook="apply")
            repair = "If the key was removed or overwritten, put it back. " + certify
        error = StateError(
            f"{key.item['key']}: its services cannot load the current roots and CRLs, and may still accept a revoked "
            f"peer, because {cause}",
            repair + ", and run this again",
        )
        if self._task.check_mode:  # a real run may have repaired the key by now
            messages.report(Message("predicted-blocked-reload", error.cause, error.remedy, place=key.item["key"]))
        else:
            row["error"] = error.build_row()

    def _plan_files(
        self, option: Literal["ca_file", "crl_file"], keys: list[ServedKey], kept_roots: Sequence[x509.Certificate] = ()
    ) -> list[_Plan]:
        """Plan each file that the items name in an option, or report why that is impossible."""
        files: dict[str, _File] = {}
        for key in keys:
            path = key.item[option]
            if path:
                files.setdefault(os.path.realpath(path), _File(option, path)).keys.append(key)
        plans = []
        for file in files.values():
            with self._report_errors(file):
                plans.append(self._plan(file, kept_roots))
        return plans

    def _list_kept_roots(self, root_plans: Sequence[_Plan]) -> list[x509.Certificate]:
        """Return the roots that stay although no CA has reported them. The CAs below them still need their CRLs."""
        entries: list[Entry] = []
        for plan in root_plans:
            entries += plan.content.awaited
            entries += plan.content.list_kept(self._request["needed"] or [])
        return trusted_cas.load([entry.text for entry in entries])

    def _report_untrusted_root(self, key: ServedKey) -> None:
        if not key.ders or "ca_file" in self._request["gaps"]:
            return
        chain = [x509_loading.load_certificate(der) for der in key.ders]
        roots = trusted_cas.load(self._request["roots"])
        if chain[0] not in trusted_cas.list_under(roots, chain + trusted_cas.load(self._request["cas"])):
            cause = (
                f"{key.item['key']}: the root of its certificate is not in keyops_trusted_roots, so peers with the "
                "same roots reject it"
            )
            remedy = Remedy("Add that root, or change its issuer")
            messages.report(Message("untrusted-own-root", cause, remedy, place=key.item["key"]))

    def _plan(self, file: _File, kept_roots: Sequence[x509.Certificate]) -> _Plan:
        self._check_path(file)
        old = _read(file)
        content = old.content if old and old.content.strip() else b""
        gap = self._request["gaps"].get(file.option)
        if file.option == "ca_file":
            roots = _parse(content, trusted_cas.parse)
            return _Plan(file, old, gap, trust_contents.plan_roots(self._request, roots, bool(gap)))

        crls = _parse(content, crl_sets.parse)
        if any(key.item["crl_ca"] != file.keys[0].item["crl_ca"] for key in file.keys):
            raise OptionError("the items that share it differ in crl_ca; give each CA a file of its own")
        single = self._request["single_cas"].get(file.keys[0].item["key"])
        if single:
            gap = single["gap"]
            return _Plan(
                file, old, gap, trust_contents.plan_single_crl(self._request, crls, single["certificates"], bool(gap))
            )

        own_chains: dict[str, list[x509.Certificate]] = {}
        for key in file.keys:
            chain = own_chains.setdefault(key.key_id or "", [])
            chain.extend(map(x509_loading.load_certificate, key.ders[1:]))
        replaced = [key.key_id for key in file.keys if key.key_id and key.item["key"] in self._request["replaced_keys"]]
        planned = trust_contents.plan_crls(self._request, crls, own_chains, replaced, gap, kept_roots)
        issuers = [certificate_parts.read_key_identifiers(key.ders[0])[1] for key in file.keys if key.ders]
        own_issuers = {identifier.hex() for identifier in issuers if identifier}
        return _Plan(file, old, gap, dataclasses.replace(planned, own_issuers=own_issuers))

    def _update_file(self, plan: _Plan) -> None:
        file = plan.file
        content = plan.content
        # In check mode, the real run may create a missing key. The run for an incident never does.
        may_get_key = self._task.check_mode and not self._request["is_incident"]
        if plan.old is None and not may_get_key and not any(key.key_id for key in file.keys):
            cause = f"{file.path} is not written until its key exists"
            messages.report(Message("trust-file-awaits-key", cause, place=file.path))
            return
        if plan.gap and plan.gap["is_predicted"]:
            self._report_change(file, plan.old, "(known once the CA has signed)\n")
            if file.option == "crl_file" and content.present and not plan.gap["is_unsigned"]:
                cause = (
                    f"{file.path}: check mode cannot tell whether each CA in use will have a CRL, because a declared "
                    "CA does not exist yet"
                )
                remedy = Remedy("If that CA has moved to another host, copy its files there first")
                messages.report(Message("unpredictable-crl-file", cause, remedy, place=file.path))
            self._report_problems(plan)
            return

        needed = self._request["needed"] or []
        if file.option == "ca_file":
            entries = self._list_roots(plan, needed)
        else:
            entries = content.list_entries(needed)
        if entries:
            self._write(plan, entries)
        if file.option == "ca_file":
            self._note_roots(file, entries)
        self._report_kept(plan, needed)
        self._report_problems(plan)
        if plan.gap and plan.gap["is_optional"]:
            if content.awaited and self._request["is_incident"]:
                self._fail(file, plan.gap["error"])
        elif plan.gap and self._can_wait(plan, plan.gap):
            cause = f"{file.path} was not brought up to date for {plan.gap['error']['message']}"
            messages.report(Message("outdated-trust-file", cause, remedies.read(plan.gap["error"]), place=file.path))
        elif plan.gap:
            self._fail(file, plan.gap["error"])
        if file.option == "crl_file" and entries:
            self._examine_crls(plan, entries)

    def _note_roots(self, file: _File, entries: Sequence[Entry]) -> None:
        """Return a file's roots to the controller, which looks them up in the vault's bans."""
        roots = [
            protocol.HeldRoot(file=file.path, key_id=root.key_id, description=root.description) for root in entries
        ]
        self._rows[file.keys[0].item["key"]]["roots"] = roots

    def _report_kept(self, plan: _Plan, needed: Sequence[str]) -> None:
        """Report the entries that stay although no CA reports them, unless the controller does."""
        for entry in plan.content.list_kept(needed):
            if entry.key_id in self._request["namesakes"]:
                messages.report(_explain_namesake(plan.file.path, entry))
            elif entry.ca_id not in self._request["explained"]:
                messages.report(_explain_kept(plan.file.path, entry))

    def _list_roots(self, plan: _Plan, needed: Sequence[str]) -> list[Entry]:
        """Return the entries of a ``ca_file``, with the user's own roots, and record the supplied ones."""
        content = plan.content
        supplied = [entry.key_id for entry in (*content.current, *content.list_kept(needed))]
        if not self._task.check_mode:
            supplied_roots.add(self._state_dir, supplied)

        removable = {*supplied, *self._request["banned"], *self._request["removable_roots"]}
        foreign = [
            entry
            for entry in trust_entries.list_missing(content.present, content.list_entries(needed))
            if not (
                entry.has_expired or entry.key_id in removable or supplied_roots.contains(self._state_dir, entry.key_id)
            )
        ]
        kept = []
        for entry in foreign:
            refusal = _explain_foreign_root(plan.file.path, entry)
            if not messages.is_accepted(refusal):
                messages.report(refusal)
                kept.append(entry)
        return replace(content, awaited=[*content.awaited, *kept]).list_entries(needed)

    def _report_problems(self, plan: _Plan) -> None:
        for problem in plan.content.problems:
            self._fail(plan.file, problem.build_row())

    def _can_wait(self, plan: _Plan, gap: protocol.Gap) -> bool:
        """Return whether the file's entries for the CAs that provided no roots or CRLs suffice until a later run."""
        awaited = plan.content.awaited
        if not (gap["can_wait"] and plan.content.present) or (awaited and self._request["is_incident"]):
            return False
        return plan.file.option == "ca_file" or not any(entry.has_expired for entry in awaited)

    def _examine_crls(self, plan: _Plan, entries: Sequence[Entry]) -> None:
        """Return the dates of the file's CRLs, and report those that are expired, overdue or incomplete."""
        content = plan.content
        dates: dict[str, protocol.CrlDates] = {}
        crls = _load_crls(entries)
        messages.report(*shared_issuer_names.check_shared_names(_load_crls(content.present), crls, plan.file.path))
        problems = shared_issuer_names.list_hidden_revocations(crls, plan.file.path)
        of_former_keys = {offered["crl"] for offered in self._request["crls"] if offered["is_former"]}
        for entry, crl in zip(entries, crls):
            is_former = entry in content.former
            if entry.ca_id and not is_former:
                dates.setdefault(entry.ca_id, crl_sets.read_dates(crl))
            # The hosts for which the controller explains an entry may have been deleted.
            if content.problems or (is_former and entry.ca_id in self._request["explained"]):
                continue
            if entry.has_expired and entry in content.current:
                error = StateError(f"{entry.description} has expired", crl_sets.offer_renewal())
                self._fail(plan.file, error.build_row())
            elif crl_sets.is_overdue(crl) and entry.text not in of_former_keys:
                problems.append(_explain_overdue(plan.file.path, entry, crl, is_former))
        messages.report(*problems)
        for key in plan.file.keys:
            self._rows[key.item["key"]]["crls"] = dates

    def _check_path(self, file: _File) -> None:
        items = self._task.params["keys"]
        taken = set(certificate_copies.count_paths(items))
        for item in items:
            other = item["ca_file"] if file.option == "crl_file" else item["crl_file"]
            taken.update(os.path.realpath(path) for path in (other, item["request"]) if path)
        if not os.path.isabs(file.path) or os.path.realpath(file.path) in taken:
            raise OptionError("give an absolute path that is not used for another kind of file")

    def _write(self, plan: _Plan, entries: Sequence[Entry]) -> None:
        file = plan.file
        old = plan.old
        text = "".join(entry.text for entry in entries)
        if old and old.content == text.encode():
            return
        safe_files.check_target(file.path, created=safe_directories.list_missing_parents(file.path))
        dropped = [
            entry for entry in trust_entries.list_missing(plan.content.present, entries) if not entry.has_expired
        ]
        if old and dropped:
            self._keep_copy(file, old, dropped)
        if not self._task.check_mode:
            for key in file.keys:
                service_updates.mark_pending(key, self._task, self._state_dir)
            safe_files.create_missing_parents(file.path)
            protection = choose_next_protection(old, None, None, None, _MODE, _MODE)
            new = safe_files.NewFile(file.path, text.encode(), **protection, needs_attributes=True)
            safe_files.replace_all([new], [old])
        self._report_change(file, old, text)

    def _keep_copy(self, file: _File, old: safe_files.ExistingFile, dropped: Sequence[Entry]) -> None:
        """Name the entries that a file loses, and copy it to where no service looks for roots."""
        names = ", ".join(entry.description for entry in dropped)
        correction = "add it to keyops_trusted_roots"
        if file.option == "crl_file":
            correction = "remove crl_ca" if file.keys[0].item["crl_ca"] else "add it to keyops_crls"
        cause = f"{file.path} would lose {names}"
        if not self._task.check_mode:
            directory = os.path.join(self._state_dir, "dropped")
            path = os.path.join(directory, f"{canonical.hash_bytes(old.content)[:32]}.pem")
            safe_files.create_private_directory(directory)
            safe_files.replace(safe_files.NewFile(path, old.content))
            cause = f"{file.path} no longer has {names}; the former file is in {path}"
        remedy = Remedy(f"If that is not intended, {correction}")
        messages.report(Message("dropped-trust-entry", cause, remedy, place=file.path))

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
            steps = remedies.list_steps([remedies.read(row["error"] or {}), remedies.read(error)])
            joined: ErrorRow = {"class": error["class"], "message": earlier + message}
            if steps:
                joined["remedies"] = steps
            row["error"] = joined


def _offer_replacement() -> Remedy:
    return offer(f"Run {APPLY.name} to replace the certificates that depend on it", "run", playbook="apply")


def _explain_kept(path: str, entry: Entry) -> Message:
    cause = f"{path} keeps {entry.description}, which its CA no longer reports, because valid certificates depend on it"
    remedy = _offer_replacement() + (
        "; to drop it now, remove the file. If job slicing has removed that CA from the inventory, give each job the "
        "whole inventory and a limit instead"
    )
    return Message("kept-trust-entry", cause, remedy, place=path)


def _explain_namesake(path: str, root: Entry) -> Message:
    cause = (
        f"{path} keeps {root.description}, because valid certificates depend on it. "
        "The CA of that name in keyops_trusted_roots has another key and location"
    )
    remedy = _offer_replacement() + ". To distrust it now, delete it from the file"
    return Message("unlisted-root-still-trusted", cause, remedy, path, root.key_id)


def _explain_overdue(path: str, entry: Entry, crl: x509.CertificateRevocationList, is_former: bool) -> Message:
    cause = f"{path}: {entry.description} is overdue, and valid only until {crl_sets.read_dates(crl)['next_update']}"
    if is_former:
        return Message("overdue-trusted-crl", f"{cause}. Its CA no longer reports it", _offer_replacement(), path)
    return Message("overdue-trusted-crl", cause, crl_sets.offer_renewal(), path)


def _explain_foreign_root(path: str, root: Entry) -> Message:
    cause = f"{path} keeps {root.description}, which is not in keyops_trusted_roots and may have been added by hand"
    remedy = offer("Add it to keyops_trusted_roots, or delete it from the file", "correct")
    return Message("foreign-trusted-root", cause, remedy, path, root.key_id)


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


def _parse(content: bytes, parse: Callable[[bytes], list[_Signed]]) -> list[_Signed]:
    """Return the roots or CRLs in a file's content, which may be empty."""
    try:
        return parse(content) if content else []
    except FormatError as error:
        raise FileError(f"its content cannot be read ({error}); remove it, and run again") from error


def _load_crls(entries: Sequence[Entry]) -> list[x509.CertificateRevocationList]:
    return [crl_sets.parse(entry.text.encode())[0] for entry in entries]


def _list_serials(content: trust_contents.Content, ca_id: str) -> list[str]:
    """Return the serial numbers in the CRLs of one CA key, which has several if they differ in name or scope."""
    entries = [entry for entry in content.list_entries([ca_id]) if entry.ca_id == ca_id]
    serials: set[str] = set()
    for crl in _load_crls(entries):
        serials.update(map(str, crl_sets.list_serials(crl)))
    return sorted(serials)


def _describe_former_entries(plans: Sequence[_Plan]) -> list[protocol.FormerEntry]:
    described: list[protocol.FormerEntry] = []
    for plan in plans:
        own_ids: set[str] = set()
        for key in plan.file.keys if plan.content.former else ():
            own_ids.update(trusted_cas.read_issuer_identifier(x509_loading.load_certificate(der)) for der in key.ders)
        for entry in plan.content.former:
            former = protocol.FormerEntry(
                ca_id=entry.ca_id,
                name=entry.name,
                key_id=entry.key_id,
                is_own=entry.ca_id in own_ids,
                file=plan.file.path,
                serials=[] if entry.key_id else _list_serials(plan.content, entry.ca_id),
            )
            described.append(former)
    return described
