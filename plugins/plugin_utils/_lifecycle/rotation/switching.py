# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The operations of key_rotation: activate successor keys, and destroy old signing keys.

Read: the host describes its keys, and the vault returns its records of those that would change. Decide: a nonsigning
successor is activated only if its archive is confirmed. Write: the host switches the keys; then one event records that,
and the vault notes the new location of each archived key. The next run writes an event that a killed run has omitted.

With ``state: announced``, the services use the new keys, so the old signing keys are destroyed. A CA's stays
unless the run names it as stolen.

A key on a token that another host uses is neither replaced nor destroyed (token_removal.py), unless that host
takes part in the switch (switch_guard.py).
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import cast

from ....module_utils._base import messages, remedies
from ....module_utils._base.errors import FrozenRefused, NotArchivedRefused, RotationRefused
from ....module_utils._base.formats import times
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import AGE, KeyLocation
from ....module_utils._base.remedies import offer
from ....module_utils._lifecycle.key_access import removal_evidence, removal_reasons
from ....module_utils._lifecycle.key_access.removal_evidence import ProvenSuccessor, RemovalEvidence, ReportedTheft
from ....module_utils._pki.keys.containers import age
from ....module_utils._protocol import key_rotation as protocol
from ....module_utils._protocol.common import Diff, TaskResult
from ....module_utils._stores.age import item_options as age_options
from ..._ansible.host_reply import HostReply, hold_messages
from ..._ansible.managed_host import KeyJob, ManagedHost
from ..._ansible.outcomes import Outcome
from ..._certificates import early_members, known_revocations
from ..._custody.archive import confirmed_archives, lost_keys
from ..._custody.archive.confirmed_archives import ConfirmedArchives
from ..._state.ledger import ca_notes, host_claims, location_notes, records, standing
from ..._state.ledger.entries import ca_chains, key_notes, token_users
from ..._state.ledger.records import RevisionsByKey
from ..._state.log import rotation_events
from ..operations import hsm_sharers
from ..removal import derived_removals, token_removal
from . import key_losses, old_ca_keys, replacement_rows, rotation_diffs, rotation_rows, switch_guard
from .predecessor_plans import only_signs
from .rotation_rows import CheckedRow, get_key_ids, get_next_key_id

_InspectionReply = HostReply[protocol.InspectionReply, protocol.InspectionRow]


@dataclass(frozen=True)
class Switching(KeyJob[protocol.KeyItem]):
    """The keys whose successors are to be activated, or whose rotations are to be finished.

    Attributes:
        partners: By key reference, the other hosts that take part in the switch of a shared key.
        stolen: The IDs of the keys that this run bans, which check mode does not note in the vault.
        revoked: The keys whose certificates the caller knows to be revoked, perhaps from their CA's own records.
        has_weighed_losses: The planner has chosen these switches, so a key with a loss cannot stay (key_losses.py).
    """

    partners: Mapping[str, Collection[str]] = field(default_factory=dict)
    stolen: Collection[str] = ()
    revoked: Collection[str] = ()
    has_weighed_losses: bool = False


@dataclass(frozen=True)
class Switched(Outcome[protocol.Row]):
    """The outcome of these operations.

    Attributes:
        refused_certificates: The problems of the successors' certificates; None if they were not looked at.
    """

    refused_certificates: Sequence[str] | None = None

    def build_result(self) -> TaskResult:
        """Return the return values of key_rotation."""
        result = super().build_result()
        if self.refused_certificates is not None:
            result["refused_certificates"] = list(self.refused_certificates)
        return result


def switch(job: Switching, reply: _InspectionReply | None = None) -> Switched:
    """Replace keys with the successors that are ready. ``reply`` is a current inspection of these keys, if any."""
    reply, rows = _inspect(job, reply)
    return _add_verdicts(_switch(job, reply, rows), rows)


def finish(job: Switching, reply: _InspectionReply | None = None) -> Switched:
    """Finish the rotations, now that the services use the new keys. ``reply`` is as in ``switch``."""
    reply, rows = _inspect(job, reply)
    return _finish_rotations(job, reply, rows)


def _inspect(job: Switching, reply: _InspectionReply | None) -> tuple[_InspectionReply, list[CheckedRow]]:
    """Check the items, and return the host's inspection with its validated rows."""
    hsm_sharers.require_vault(job.host.vault, job.items)
    for item in job.items:
        age_options.check(item)
    if reply is None:
        reply = hold_messages(lambda: job.call(protocol.INSPECT, None))  # a change outdates them
    return reply, _check_inspection(job, reply)


def _check_inspection(job: Switching, reply: _InspectionReply) -> list[CheckedRow]:
    """Return the validated rows of an inspection. Neither a clock conflict nor a loss blocks a banned key's switch."""
    rows = rotation_rows.check_inspection_rows(job.items, job.host.policy, reply)
    return [_judge_successor(job, item, row) if "verdict" in row else row for item, row in zip(job.items, rows)]


def _judge_successor(job: Switching, item: protocol.KeyItem, row: CheckedRow) -> CheckedRow:
    """Compare a successor's certificate with the one in use. The vault is asked only if that would stop the switch."""
    host = job.host
    compared = replacement_rows.compare(item, row, False, host.read_trusted_roots, host.vault)
    if not (compared["verdict"].is_less_usable or rotation_rows.has_clock_conflict(row)):
        return compared
    banned = {*job.stolen, *standing.find_banned(host.vault, [str(row["key_id"])])}
    is_unusable = row["key_id"] in banned or row["key"] in job.revoked
    if row["leaf"] and not is_unusable:
        leaves = {row["key"]: known_revocations.read_leaf(row["leaf"], row["chain"])}
        is_unusable = bool(known_revocations.find(leaves, {}, host.vault))
    row = rotation_rows.waive_clock_conflict(row, banned)
    return replacement_rows.compare(item, row, is_unusable, host.read_trusted_roots, host.vault)


def agree(job: Switching, reply: _InspectionReply | None = None) -> Switched:
    """Check the successors of shared keys as for a switch, and have the host record that it is ready for them."""
    host = job.host
    _reply, rows = _inspect(job, reply)
    ready = [row for row in rows if row["state"] == "ready"]
    key_ids = [get_next_key_id(row) for row in ready]
    with host.log.refusals_recorded("rotate", key_ids):
        request = _check_successors(host, rows, _read_revisions(host, key_ids))
        request["bans"] = removal_evidence.encode(_check_old_keys(job, rows))
        agreed = job.call(protocol.AGREE, request)
    results = rotation_rows.check_result_rows(job.items, agreed)
    return _add_verdicts(replace(Switched.of_reply(agreed), rows=results), rows)


def _add_verdicts(outcome: Switched, rows: Iterable[CheckedRow]) -> Switched:
    """Return an outcome with the problems of the successors' certificates, and report the advice about them."""
    refused = []
    for row in rows:
        if "verdict" in row:
            messages.report(*row["verdict"].advice)
            if row["verdict"].problem:
                refused.append(row["verdict"].problem)
    return replace(outcome, refused_certificates=refused)


def _check_successors(
    host: ManagedHost, rows: Sequence[CheckedRow], revisions: RevisionsByKey
) -> protocol.SwitchRequest:
    """Refuse successors that are banned or lack an archive, store their certificates, and return the host's proof."""
    ready = [row for row in rows if row["state"] == "ready"]
    standing.require_not_banned(host.vault, {row["next"]: get_next_key_id(row) for row in ready})
    if host.vault and not host.check_mode:
        _store_certificates(host, ready)
    confirmed = _confirm_archives(host, [row for row in ready if row["needs_archive"]], revisions)
    verdicts = {}
    for row in rows:
        if "verdict" in row:
            verdict = row["verdict"]
            verdicts[row["key"]] = protocol.CertificateVerdict(digest=verdict.digest, problem=verdict.problem)
    return protocol.SwitchRequest(confirmed=confirmed, verdicts=verdicts, now=times.format_time(times.now()))


def _switch(job: Switching, reply: _InspectionReply, rows: list[CheckedRow]) -> Switched:
    """Have the host replace its keys with the new keys that are ready, and record the replacements.

    The new keys must not be banned, and must be archived where that is required. ``rows`` is the host's report on its
    keys.
    """
    host = job.host
    ready = [row for row in rows if row["state"] == "ready"]
    to_switch = [row for row in rows if row["state"] in ("ready", "switched")]
    diff = _build_switch_diffs(job, ready)
    if host.vault and to_switch and not host.check_mode:
        host.vault.require_writable()

    key_ids = []
    for row in to_switch:
        key_ids += [row["key_id"], row["next_key_id"], row["old_key_id"]]

    with host.log.refusals_recorded("rotate", [get_next_key_id(row) for row in ready]):
        revisions = _read_revisions(host, key_ids)
        _require_unshared(job, ready)
        _refuse_losses(job, ready)
        request = _check_successors(host, rows, revisions)
        request["bans"] = removal_evidence.encode(_check_old_keys(job, rows))
        if host.check_mode or not to_switch:
            messages.report(*reply.messages)
            predicted = [_predict_row(row) for row in rows]
            return replace(Switched.of_reply(reply), changed=bool(to_switch), rows=predicted, diff=diff)
        _index_banned_cas(job, ready)
        switch_reply = job.call(protocol.SWITCH, request)
        results = rotation_rows.check_result_rows(job.items, switch_reply)

    # This includes keys that an earlier run has switched, perhaps without its event: a duplicate is better than none.
    changed = [row for row in results if row["changed"]]
    outcome = replace(Switched.of_reply(switch_reply), changed=bool(changed), rows=results, diff=diff)
    if any(row["state"] == "ready" and result["state"] == "waiting" for row, result in zip(rows, results)):
        # The certificate has changed since its validation, as the row's problem states.
        outcome = replace(outcome, further_values={"remedies": remedies.list_steps([offer("run again", "repeat")])})
    for item, result in zip(job.items, results):
        if result["changed"] and item["certificate"]:
            early_members.report(host.name, item["key"], item["certificate"])
    if host.vault and changed:
        host.log.write("rotate", "success", _list_replacements(host, changed, revisions))
        key_notes.add_replacements(host.vault, host.name, _select_irreversible(job, changed, revisions))
        _record_token_keys(job, changed)
        _record_locations(job, changed, revisions)
        _show_recipients(job, changed, revisions)
    return outcome


def _index_banned_cas(job: Switching, rows: Sequence[CheckedRow]) -> None:
    """Finish the bans of these CAs' keys, so that what they have certified is replaced too.

    Members stop trusting a banned root once it has a successor. ``compromise`` indexes the keys that it names, but a
    stray ban or an interrupted run leaves no index.
    """
    unnamed = [row for row in rows if row["key_id"] not in job.stolen]
    certificates = {str(row["key_id"]): bytes.fromhex(row["leaf"]) for row in unnamed if row["leaf"]}
    if job.host.vault:
        ca_notes.record_banned(job.host.vault, certificates)


def _check_old_keys(job: Switching, rows: Sequence[CheckedRow]) -> list[RemovalEvidence]:
    """Refuse a switch that would destroy a CA's key without a reason; return the bans that the host needs.

    They are those of the keys that it may destroy, and of those that it may replace despite a hard link.
    """
    unkept = [row for row in rows if row["state"] == "ready" and row["is_lost_at_switch"]]
    key_ids = [str(row["key_id"]) for row in unkept]
    key_ids += [str(row["old_key_id"]) for row in rows if row["state"] == "switched"]
    key_ids += [str(row["key_id"]) for row in rows if row["state"] == "ready" and row["rename_obstacle"]]
    bans = derived_removals.find_bans(job.host.vault, key_ids, job.stolen)
    banned = {ban.key_id for ban in bans}

    items = {item["key"]: item for item in job.items}
    for row in unkept:
        refusal = old_ca_keys.find_switch_refusal(items[row["key"]], row, banned, job.stolen, job.host.is_issuer)
        if refusal:
            raise refusal
    return bans


def _refuse_losses(job: Switching, rows: Sequence[CheckedRow]) -> None:
    """Raise RotationRefused if a successor is less usable than a key in use that is not banned."""
    if job.has_weighed_losses:
        return
    for row in rows:
        refusal = key_losses.read_refusal(row)
        if refusal and not standing.find_banned(job.host.vault, [row["key_id"]]):
            raise refusal.build_error(RotationRefused)


def _require_unshared(job: Switching, rows: Sequence[CheckedRow]) -> None:
    """Raise RotationRefused if a switch would relabel or destroy a key on a token that another host may use."""
    host = job.host
    keys = {row["key"]: row["key_id"] for row in rows if row["key_id"]}
    obstacles = token_removal.find_obstacles(host.vault, [host.name], host.all_names, keys)
    items = {item["key"]: item for item in job.items}
    for row in rows:
        key = row["key"]
        if key in obstacles:
            remaining = switch_guard.narrow(obstacles[key], items[key], row, job.partners.get(key, ()))
            if remaining:
                raise remaining.explain_refusal()


def _record_token_keys(job: Switching, rows: Iterable[protocol.Row]) -> None:
    """Note the new keys on tokens, and those in files without a certificate.

    Until ``_record_finished``, only the location notes have the archived old keys.
    A key on a shared HSM is noted when its rotation is finished. Until then, no other host destroys the old one.
    """
    shared = _list_shared(job)
    keys = {}
    for row in rows:
        new_key_id, _old_key_id = get_key_ids(row)
        if row["key"] not in shared:
            keys[row["key"]] = new_key_id
    token_users.record(job.host.vault, job.host.name, keys)
    uncertified = [item["key"] for item in job.items if item["key"] in keys and not item["certificate"]]
    token_users.record_files(job.host.vault, job.host.name, {key: keys[key] for key in uncertified})


def _list_shared(job: Switching) -> set[str]:
    return {item["key"] for item in job.items if item["shared_hsm"]}


def _show_recipients(job: Switching, rows: Sequence[protocol.Row], revisions: RevisionsByKey) -> None:
    """Show the recipient of each new age identity that is archived. Only the operator can give it to the senders."""
    locations = _locate_keys(job)
    for row in rows:
        new_key_id, _old_key_id = get_key_ids(row)
        valid = records.list_valid(revisions.get(new_key_id, []))
        if valid and locations[row["key"]].kind is AGE:  # only this format has recipients
            recipient = age.encode_recipient(valid[-1].public_key)
            job.host.show(escape_controls(f"{job.host.name}: the recipient of {row['key']} is now {recipient}"))


def _select_irreversible(job: Switching, rows: Sequence[protocol.Row], revisions: RevisionsByKey) -> list[protocol.Row]:
    """Return the switches whose old key is never restored, because it is archived or banned, or its store cannot.

    The vault notes the others as replaced only when they are finished. A note is permanent, and a restored key that
    had one would be reported as having reappeared.
    """
    unarchived_ids = [row["old_key_id"] for row in rows if not revisions.get(row["old_key_id"] or "")]
    banned = standing.find_banned(job.host.vault, unarchived_ids)
    locations = _locate_keys(job)
    irreversible = []
    for row in rows:
        _new_key_id, old_key_id = get_key_ids(row)
        can_restore = locations[row["key"]].capabilities.can_restore_previous_key
        if revisions.get(old_key_id) or old_key_id in banned or not can_restore:
            irreversible.append(row)
    return irreversible


def _locate_keys(job: Switching) -> dict[str, KeyLocation]:
    """Return each item's location, by its option ``key``."""
    return {item["key"]: KeyLocation.of_item(item) for item in job.items}


def _store_certificates(host: ManagedHost, rows: Iterable[CheckedRow]) -> None:
    """Store the validated certificates of the successor keys in the vault."""
    certificates = []
    chains = []
    for row in rows:
        if "verdict" in row:
            certificate = key_notes.parse_certificate(host.name, row["verdict"].der)
            if certificate:
                certificates.append(certificate)
                chains.append([certificate.der, *row["verdict"].delivered_chain])
    key_notes.add_certificates(host.required_vault, certificates)
    ca_chains.add(host.required_vault, host.name, chains)


@dataclass(frozen=True)
class _OldKeys:
    """The keys that the finished rotations have replaced, and what the vault has about them.

    Attributes:
        replaced: Each old key, with the location at which it was in use.
        archived: The IDs of those that have archive records.
        obstacles: By location, why a signing key stays on its token.
    """

    replaced: Sequence[tuple[protocol.PredecessorRow, str]]
    bans: list[RemovalEvidence]
    revisions: RevisionsByKey
    archived: frozenset[str]
    obstacles: Mapping[str, token_removal.Obstacle]


def _finish_rotations(job: Switching, reply: _InspectionReply, rows: list[CheckedRow]) -> Switched:
    """Have the host finish its rotations and destroy the old signing keys, now that the services use the new keys.

    1. Read what the vault has about the old keys.
    2. Decide which of them the host will destroy. Check mode ends here.
    3. Record the replacements and the destructions in the vault, before any key is destroyed.
    4. Have the host finish.
    """
    host = job.host
    switched = [old_ca_keys.mark_predecessors(row, host.is_issuer) for row in rows if row["state"] == "switched"]
    old_keys = _read_old_keys(job, switched)  # 1

    destroyed = _select_destroyed(old_keys, job.stolen)  # 2
    diff = [_build_diff(old["key"], old["key_id"], None) for old, _location in destroyed]
    if host.check_mode or not switched:
        messages.report(*reply.messages)
        predicted = [_predict_row(row) for row in rows]
        return replace(Switched.of_reply(reply), changed=bool(switched), rows=predicted, diff=diff)

    _record_finished(job, switched, destroyed, old_keys)  # 3

    final_reply = job.call(protocol.ANNOUNCED, _build_announcement(old_keys))  # 4
    results = rotation_rows.check_result_rows(job.items, final_reply)
    return replace(Switched.of_reply(final_reply), rows=results, diff=diff)


def _read_old_keys(job: Switching, switched: Sequence[CheckedRow]) -> _OldKeys:
    """Read the bans, the archive records and the other users of the keys that these switches have replaced."""
    host = job.host
    bans = _check_old_keys(job, switched)
    replaced = []
    for row in switched:
        for old in row["old"]:
            if old["key_id"] == row["old_key_id"]:
                replaced.append((old, row["key"]))
    revisions = _read_revisions(host, [old["key_id"] for old, _location in replaced])
    archived = frozenset(key_id for key_id, series in revisions.items() if series)
    signing_keys = {old["key"]: old["key_id"] for old, _location in replaced if only_signs(old, archived)}
    obstacles = token_removal.find_obstacles(host.vault, [host.name], host.all_names, signing_keys)
    return _OldKeys(replaced, bans, revisions, archived, obstacles)


def _select_destroyed(old_keys: _OldKeys, stolen: Collection[str]) -> list[tuple[protocol.PredecessorRow, str]]:
    """Return the old keys that the host will destroy, each with the location at which it was in use."""
    destroyed = []
    for old, location in old_keys.replaced:
        if not only_signs(old, old_keys.archived) or not old["replaced"] or old["key"] in old_keys.obstacles:
            continue
        expected = [ProvenSuccessor, ReportedTheft] if old["key_id"] in stolen else [ProvenSuccessor]
        if removal_reasons.would_suffice(expected, is_ca=old["is_ca"], only_signs=True):
            destroyed.append((old, location))
    return destroyed


def _record_finished(
    job: Switching,
    switched: Sequence[CheckedRow],
    destroyed: Sequence[tuple[protocol.PredecessorRow, str]],
    old_keys: _OldKeys,
) -> None:
    """Note the replacements in the vault, if there is one, and log the keys that are about to be destroyed.

    An archived old key stays on its token, so the host's journal gets it, as it would from key_archive. An old signing
    key gets no entry, because that would keep the last host of a shared HSM from destroying it.
    """
    host = job.host
    if not host.vault:
        return
    key_notes.add_replacements(host.vault, host.name, [_describe_switch(row) for row in switched])
    shared = _list_shared(job)
    finished = {row["key"]: str(row["key_id"]) for row in switched if row["key"] in shared}
    kept = {old["key"]: old["key_id"] for old, _location in old_keys.replaced if old["key_id"] in old_keys.archived}
    token_users.record(host.vault, host.name, finished | kept)
    if destroyed:
        destructions = [(old["key_id"], f"destroyed: {location}") for old, location in destroyed]
        event_keys = host_claims.list_event_keys(host.vault, host.name, destructions, old_keys.revisions)
        host.log.write("rotate", "success", event_keys)


def _build_announcement(old_keys: _OldKeys) -> protocol.AnnouncedRequest:
    """Return the facts from which the host decides which old keys it destroys."""
    request = protocol.AnnouncedRequest(
        recorded=sorted(old_keys.archived),
        bans=removal_evidence.encode(old_keys.bans),
        ca_keys=[old["key_id"] for old, _location in old_keys.replaced if old["is_ca"]],
    )
    if old_keys.obstacles:
        request["shared"] = [obstacle.key_id for obstacle in old_keys.obstacles.values()]
    return request


def _read_revisions(host: ManagedHost, key_ids: Iterable[str | None]) -> RevisionsByKey:
    """Return all versions of these keys' records in the central key archive, by key ID; empty if the task has none."""
    if not host.vault:
        return {}
    unique_ids = {key_id for key_id in key_ids if key_id}
    return records.read_revisions(host.vault, sorted(unique_ids))


def _confirm_archives(
    host: ManagedHost, rows: Sequence[protocol.InspectionRow], revisions: RevisionsByKey
) -> dict[str, str]:
    """Check that the central archive has an encrypted copy of each new key, before a rotation activates the key.

    The copy must be the one whose digest the host noted when it archived the key. ``rows`` has the host's report on
    each key, and ``revisions`` the archive records.

    Returns:
        By key ID, the digest of that copy.
    """
    if not rows:
        return {}
    if host.vault is None:
        locations = ", ".join(row["next"] for row in rows)
        raise NotArchivedRefused(
            f"{locations}: a new nonsigning key is activated only after its archive is confirmed; set vault:, or "
            "archive: false for keys that are not archived"
        )

    key_ids = [get_next_key_id(row) for row in rows]
    _require_archived(rows, confirmed_archives.read(host.vault, key_ids, revisions))
    # _require_archived has refused any successor without a receipt.
    return {get_next_key_id(row): cast(str, row["next_archived"]) for row in rows}


def _require_archived(rows: Iterable[protocol.InspectionRow], archives: ConfirmedArchives) -> None:
    """Raise NotArchivedRefused if a rotation's new key is not archived, or FrozenRefused if its recovery is blocked."""
    for key_id, freeze in archives.frozen.items():
        raise FrozenRefused(
            f"the new key {key_id[:16]}... is frozen ({freeze.reason}); remove it with private_key and "
            "destroy_unarchived: true, which destroys its only usable copy, and generate another one"
        )

    unarchived = []
    for row in rows:
        if not archives.is_confirmed(get_next_key_id(row), row["next_archived"]):
            unarchived.append(row["next"])
    if unarchived:
        raise NotArchivedRefused(
            f"{', '.join(unarchived)}: not archived, or this host has no receipt for it; archive it with key_archive "
            "first"
        )


def _record_locations(job: Switching, rows: Sequence[protocol.Row], revisions: RevisionsByKey) -> None:
    """After a key rotation, record centrally the path or URI that each archived key now has.

    ``rows`` has the host's result for each rotation, which names the new and the old key.
    """
    host = job.host
    known = lost_keys.find_expected_keys(host, [])
    intruders = _list_unarchived_intruders(rows, revisions, known.on_host)
    if intruders:  # without this note, the successor would seem to have replaced the overwritten key
        lost_keys.record_locations(host.required_vault, host.name, intruders, known)
        known = lost_keys.find_expected_keys(host, [])

    locations = _locate_keys(job)
    key_ids_by_location = {}
    for row in rows:
        new_key_id, _old_key_id = get_key_ids(row)
        key_ids_by_location[locations[row["key"]].locate_key_in_use(new_key_id)] = new_key_id
    for row in rows:
        _new_key_id, old_key_id = get_key_ids(row)
        if row["old"]:
            key_ids_by_location[row["old"]] = old_key_id

    archived_ids = set(known.on_host.values())
    moved = {location: key_id for location, key_id in key_ids_by_location.items() if key_id in archived_ids}
    lost_keys.record_locations(host.required_vault, host.name, moved, known)


def _list_unarchived_intruders(
    rows: Sequence[protocol.Row], revisions: RevisionsByKey, expected: Mapping[str, str]
) -> dict[str, str]:
    """Return, by location, the replaced keys that had overwritten an archived key, and were never archived or noted."""
    intruders = {}
    for row in rows:
        new_key_id, old_key_id = get_key_ids(row)
        expected_id = expected.get(location_notes.normalize(row["key"]))
        if expected_id and expected_id not in (new_key_id, old_key_id) and not revisions.get(old_key_id):
            intruders[row["key"]] = old_key_id
    return intruders


def _list_replacements(
    host: ManagedHost, rows: Sequence[protocol.Row], revisions: RevisionsByKey
) -> list[tuple[str, str]]:
    """Return the new key's ID and the event log text for each key that a rotation has replaced.

    ``rows`` is the host's own report. The text is therefore labeled as unverified, unless the central key archive also
    shows that the old and the new key belong to this host.
    """
    key_ids: list[str] = []
    for row in rows:
        key_ids.extend(get_key_ids(row))
    own_ids = host_claims.find_keys_of_host(host.required_vault, host.name, key_ids, revisions)

    replacements = []
    for row in rows:
        new_key_id, old_key_id = get_key_ids(row)
        text = rotation_events.describe_replacement(old_key_id, row["key"])
        if new_key_id not in own_ids or old_key_id not in own_ids:
            text = host_claims.label_as_claim(text)
        replacements.append((new_key_id, text))
    return replacements


def _predict_row(row: protocol.InspectionRow) -> protocol.Row:
    """Return the entry of the module's ``results`` that rotating a key would give, from the host's report on the key.

    This is used in check mode, and if no key needs to be changed.
    """
    will_change = row["state"] in ("ready", "switched")
    return {
        "key": row["key"],
        "state": "switched" if will_change else row["state"],
        "changed": will_change,
        "problem": row["problem"],
        "key_id": row["next_key_id"] or row["key_id"],
        "old_key_id": None,
        "old": None,
        "certificate": None,
    }


def _describe_switch(row: protocol.InspectionRow) -> protocol.Row:
    """Return the result row of a key that is already switched."""
    return {**_predict_row(row), "key_id": row["key_id"], "old_key_id": row["old_key_id"]}


def _build_switch_diffs(job: Switching, ready: Iterable[CheckedRow]) -> list[Diff]:
    """Return the changes of the keys and their certificates."""
    items = {item["key"]: item for item in job.items}
    diffs = []
    for row in ready:
        diffs.append(_build_diff(row["key"], row["key_id"], row["next_key_id"]))
        diffs += rotation_diffs.build(items[row["key"]], row)
    return diffs


def _build_diff(location: str, before: str | None, after: str | None) -> Diff:
    """Build the diff that shows the key ID at a location before and after the task."""
    return Diff(before_header=location, after_header=location, before={"key_id": before}, after={"key_id": after})
