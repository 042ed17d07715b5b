# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find and restore the bans, freezes, host states, departures and revocations that only a copy of the vault has.

These notes are unsigned, and a ban is permanent. A forged note could also put a compromised host back into service. So
the caller restores them only from a copy that the operator vouches for, and otherwise reports them.

A host or owner is never put back into service over a report that the vault has received since the copy diverged.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import freeze as freeze_format
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger import holdings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import (
    departures,
    freezes,
    host_states,
    key_notes,
    location_notes,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered, paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: What follows a prefix in the path of a single note, and in that of the first note of a series.
_SINGLE_NOTE = re.compile("([0-9a-f]{64})")
_FIRST_OF_SERIES = re.compile("([0-9a-f]{64})/1")


@dataclass(frozen=True)
class Loss:
    """One fact that the copy has and the vault lacks.

    Attributes:
        subject: The key ID, certificate digest, host or owner. Empty if a report is damaged.
        objects: The objects that restore it, by their path in the vault.
    """

    description: str
    subject: str
    objects: Mapping[str, bytes] = field(repr=False)


@dataclass(frozen=True)
class _ReportKind:
    """A kind of series whose last report is the state of a host or owner.

    Attributes:
        parse: Returns the name and the state in a report.
        in_service: The state that ends the restrictions of all others.
    """

    prefix: str
    noun: str
    path_of: numbered.PathBuilder
    parse: Callable[[bytes], tuple[str, str]]
    in_service: str


#: By prefix, what a message calls each note that is named after the key or certificate to which it applies.
_NOTE_NOUNS = {
    paths.BANS: "ban of key",
    paths.REVOKED: "revocation of certificate",
    paths.REPORTED_REVOCATIONS: "issuer's report of the revocation of certificate",
    paths.AFFECTED_CAS: "note about the banned or revoked CA",
    paths.TAINTED_CAS: "revocation for compromise of CA key",
    paths.DEPARTED_KEYS: "departure of the owner of key",
    paths.ALARMS: "alarm about key",
}
_REPORT_KINDS = (
    _ReportKind(paths.HOST_STATES, "host", paths.host_state, host_states.parse_report, host_states.REBUILT),
    _ReportKind(paths.OWNER_STATES, "owner", paths.owner_state, departures.parse_report, departures.RETURNED),
)


def find(copy: Vault, vault: Vault) -> list[Loss]:
    """Return what the copy knows about incidents and the vault does not. Nothing is written."""
    losses = []
    for report_kind in _REPORT_KINDS:
        losses += _find_reports(copy, vault, report_kind)
    losses += _find_freezes(copy, vault)
    for prefix in _NOTE_NOUNS:
        losses += _find_notes(copy, vault, prefix)
    return losses


def restore(copy: Vault, vault: Vault, losses: Sequence[Loss]) -> None:
    """Add the losses to the vault, after the notes on which they depend, so that a repeated run completes them."""
    certificates = [key_notes.parse_certificate("", der) for der in key_notes.read_revoked_certificates(copy)]
    key_notes.add_certificates(vault, filter(None, certificates))
    stolen = {*_list_subjects(losses, paths.BANS), *_list_subjects(losses, paths.TAINTED_CAS)}
    key_notes.add_certificates(vault, key_notes.read_certificates(copy, stolen))  # they verify the index of CAs

    owners = _list_subjects(losses, paths.OWNER_STATES)
    for owner in departures.list_unfinished(copy):
        if owner in owners:
            departures.set_unfinished(vault, owner, True)

    for host in _list_subjects(losses, paths.HOST_STATES):
        # The copy still expects keys on a host whose retirement is unfinished.
        if host_states.read(copy, host).is_out_of_service and not location_notes.find_expected(copy, host):
            holdings.release_all(vault, host)

    objects: dict[str, bytes] = {}
    for loss in losses:
        objects.update(loss.objects)
    vault.create(objects)


def _list_subjects(losses: Iterable[Loss], prefix: str) -> list[str]:
    """Return the subjects of the losses that are stored under this prefix."""
    return [loss.subject for loss in losses if min(loss.objects).startswith(prefix)]


def _list_names(copy: Vault, prefix: str, pattern: re.Pattern[str]) -> list[str]:
    """Return the digests in the paths that consist of this prefix and pattern."""
    matches = (pattern.fullmatch(path.removeprefix(prefix)) for path in paging.walk_paths(copy, prefix))
    return [match[1] for match in matches if match]


def _find_notes(copy: Vault, vault: Vault, prefix: str) -> list[Loss]:
    """Return the notes under this prefix that the vault lacks."""
    note_paths = {prefix + name for name in _list_names(copy, prefix, _SINGLE_NOTE)}
    missing = copy.read(note_paths - vault.exists(note_paths))
    losses = []
    for path, content in sorted(missing.items()):
        digest = path.removeprefix(prefix)
        losses.append(Loss(f"{_NOTE_NOUNS[prefix]} {digest}", digest, {path: content}))
    return losses


def _find_reports(copy: Vault, vault: Vault, kind: _ReportKind) -> list[Loss]:
    """Return, for each host or owner, the reports that the vault lacks."""
    digests = _list_names(copy, kind.prefix, _FIRST_OF_SERIES)
    copy_series = numbered.read(copy, kind.path_of, digests)
    vault_series = numbered.read(vault, kind.path_of, digests)

    losses = []
    for digest in digests:
        reports = _select_reports(kind, copy_series[digest], vault_series[digest])
        if not reports:
            continue
        objects = {}
        for number, report in enumerate(reports, start=len(vault_series[digest]) + 1):
            objects[kind.path_of(digest, number)] = report
        name, _state = kind.parse(reports[-1])
        states = [kind.parse(report)[1] for report in reports]
        description = f"{kind.noun} {escape_controls(name) or digest} ({', then '.join(states)})"
        losses.append(Loss(description, name, objects))
    return losses


def _select_reports(kind: _ReportKind, copy_reports: list[bytes], vault_reports: list[bytes]) -> list[bytes]:
    """Return the reports of one series to append to the vault's."""
    shared = 0
    for copy_report, vault_report in zip(copy_reports, vault_reports):
        if copy_report != vault_report:
            break
        shared += 1
    if shared in (len(copy_reports), len(vault_reports)):
        return copy_reports[shared:]

    # The vault's own reports are later. Add only a restriction that the operator has not repeated since.
    _name, last_state = kind.parse(copy_reports[-1])
    later_states = {kind.parse(report)[1] for report in vault_reports[shared:]}
    if last_state == kind.in_service or last_state in later_states:
        return []
    return copy_reports[-1:]


def _find_freezes(copy: Vault, vault: Vault) -> list[Loss]:
    """Return, for each key, the freezes that the vault lacks."""
    key_ids = _list_names(copy, paths.FREEZES, _FIRST_OF_SERIES)
    copy_series = freezes.read_contents(copy, key_ids)
    vault_series = freezes.read_contents(vault, key_ids)

    losses = []
    for key_id in key_ids:
        objects = _build_missing_freezes(key_id, copy_series[key_id], vault_series[key_id])
        if objects:
            losses.append(Loss(f"freeze of key {key_id}", key_id, objects))
    return losses


def _build_missing_freezes(key_id: str, copy_contents: list[bytes], vault_contents: list[bytes]) -> dict[str, bytes]:
    """Return a key's missing freezes by path.

    A freeze whose number is free keeps its bytes, so that the agents' approvals to unfreeze the key still apply.
    """
    known = set()
    for number, content in enumerate(vault_contents, start=1):
        stored = freeze_format.parse(key_id, number, content)
        known.add((stored.reason, stored.evidence))

    objects: dict[str, bytes] = {}
    for number, content in enumerate(copy_contents, start=1):
        freeze = freeze_format.parse(key_id, number, content)
        if content in vault_contents or (freeze.reason, freeze.evidence) in known:
            continue
        new_number = len(vault_contents) + len(objects) + 1
        renumbered = replace(freeze, number=new_number)
        objects[paths.freeze(key_id, new_number)] = freeze_format.dump(renumbered) if freeze.is_readable else content
    return objects
