# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The operation of private_key: generate, keep, replace or remove keys.

1. Refuse a vault that is not writable, before the host generates a key. Send the host the locations at which archived
   keys are expected: a key that is missing there is lost, and no other key is generated for it (lost_keys.py).
   The same applies to some keys without an archive (unarchived_keys.py), and to shared keys (hsm_sharers.py).
   A key is also lost if a former key is back in its place (displaced_keys.py), and a root if its item has moved
   without it (undeclared_roots.py).
2. Refuse what the policy forbids, before anything changes. The host then does its work in one pass.
3. The host leaves unchanged, and reports, the keys to remove or replace that may have encrypted data. They are
   destroyed, in one more call, only if the current agents can recover them (removal_check.py). So are keys on tokens,
   only if no other host uses them (token_removal.py). A host gives up its keys with ``state: absent`` before that
   check, so that of several hosts that do so at once, the last finds no other user.
4. Add the signing keys to the signing register, on every run, since an earlier run may have been killed. Each key
   proves that it signs, so that no host can register another host's key. Then search the vault for an archive of the
   same key, and raise an alarm if there is one. Registering and archiving both write first and check second.
5. Write one event for the generated, replaced and removed keys, and note that no archived key is expected there now.
6. Store the keys' certificates in the vault. Warn of a key that a rotation has replaced, and fail for a banned key.
7. Fail for the keys that step 1 calls lost.

This file reads and writes. What follows from the facts is decided in generation_plans.py.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, cast

from ....module_utils._base import messages, remedies
from ....module_utils._base.errors import (
    BannedRefused,
    FormatError,
    KeyLost,
    KeyopsError,
    PolicyRefused,
    RecoveryGroupRefused,
    SigningRegisterRefused,
)
from ....module_utils._base.formats import canonical, times
from ....module_utils._base.formats.canonical import check_digest
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy
from ....module_utils._custody.sealing.groups import parse_groups
from ....module_utils._lifecycle.key_access import removal_evidence
from ....module_utils._lifecycle.key_access.key_removal import Removal
from ....module_utils._pki.keys import post_quantum
from ....module_utils._protocol import private_key as protocol
from ....module_utils._protocol.common import Presealing
from ....module_utils._protocol.removal import CheckedKey
from ....module_utils._stores.age import item_options as age_options
from ..._ansible import agent_doubts, hsm_keys, stray_secrets
from ..._ansible.failures import Failure
from ..._ansible.host_reply import HostReply, explain_malformed_reply, hold_messages
from ..._ansible.managed_host import KeyJob, ManagedHost, Placement
from ..._ansible.outcomes import Outcome
from ..._custody.archive import displaced_keys, lost_keys
from ..._custody.membership import absence_recording, allowed_groups
from ..._state.ledger import holdings, overwrites, replaced_keys, signing_register, standing
from ..._state.ledger.commands import format_rotation_option
from ..._state.ledger.entries import item_descriptions, key_notes, observed_keys, token_users
from ..._state.ledger.known_roots import KnownRoot
from ..._state.ledger.signing_conflicts import require_not_archived
from ..._state.ledger.signing_register import SIGNING_USAGES, SigningKey
from ..removal import derived_removals, token_removal
from ..removal.derived_removals import DerivedRemoval
from . import extractable_keys, former_names, generation_plans, hsm_sharers, unarchived_keys, undeclared_roots
from .batch_steps import StepCall
from .generation_plans import Findings, KnownKeys

_Reply = HostReply[protocol.ProvisionReply | None, protocol.Row]
#: Their failure includes the outcome of the host's work, because no later run repeats it.
_LATE_REFUSALS = (BannedRefused, SigningRegisterRefused)


@dataclass(frozen=True)
class Generation(KeyJob[protocol.KeyItem]):
    """The keys to generate, keep, replace or remove.

    Attributes:
        recovery_groups: Today's agents, who must be able to recover a decryption key before it is removed.
        refusals: By location, why no key may be generated there, such as that it could not be archived.
        retiring: The hosts that this run retires. They keep no key on a token, even before that is recorded.
        derived: By location, the checked keys of items that a run has derived; None if the operator has written them.
        knows_namesakes: ``placement`` has the keys' locations on the other attached tokens with the same label.
        presealing: How the host seals the keys that it generates in memory.
        to_archive: By location, the option ``certificates`` of the keys that the task must archive next.
        to_split: The locations whose keys the task archives next with secret sharing.
        archived_files: By path, ``accept_declared_usage`` of the key files that are kept if they may be archived.
        roots: The roots among the keys; None if the task does not know their names.
        is_rotation: The new keys are successors, whose plans have decided whether their passphrases may be used.
    """

    recovery_groups: Sequence[Any]
    placement: Placement
    refusals: Mapping[str, KeyopsError] = field(default_factory=dict)
    retiring: Collection[str] = ()
    derived: Mapping[str, DerivedRemoval] | None = None
    knows_namesakes: bool = False
    presealing: Presealing | None = field(default=None, repr=False)
    to_archive: Mapping[str, list[str]] = field(default_factory=dict)
    to_split: Collection[str] = ()
    archived_files: Mapping[str, bool] = field(default_factory=dict)
    roots: undeclared_roots.DeclaredRoots | None = None
    is_rotation: bool = False


class _NamesakesFound(Exception):
    """The host has changed nothing, because the keys that are expected may be those of these other locations."""

    def __init__(self, locations: Sequence[str]) -> None:
        super().__init__()
        self.locations = locations


def generate(job: Generation) -> Outcome[protocol.Row]:
    """Have the host generate, keep, replace or remove its keys, and record the changes in the vault."""
    refusals = {**extractable_keys.find_refusals(job.host.policy, job.items), **job.refusals}
    items, ineffective = extractable_keys.restrict(job.host.policy, job.items)
    job = replace(job, items=items, refusals=refusals)
    try:
        outcome = _generate(job)
    except _NamesakesFound as found:
        placement = replace(job.placement, other_locations=[*job.placement.other_locations, *found.locations])
        outcome = _generate(replace(job, placement=placement, knows_namesakes=True))
    messages.report(*ineffective)
    return outcome


def build_first_call(job: Generation) -> StepCall:
    """Return, as a prediction, the call with which ``generate`` begins if no key is to be removed."""
    items, _ineffective = extractable_keys.restrict(job.host.policy, job.items)
    job = replace(job, items=items)
    request = _build_first_request(job, _read_known_keys(job).expected, _add_settings(job, {}))
    return StepCall(protocol.PROVISION, request, {"keys": list(items)}, predicting=True)


def _generate(job: Generation) -> Outcome[protocol.Row]:
    """Carry out the steps of this module."""
    host = job.host
    writes_vault = host.vault is not None and not host.check_mode
    _check_preconditions(job)  # 1
    known = _read_known_keys(job)
    waived = [item["key"] for item in job.items if item["state"] == "absent" and item["destroy_unarchived"]]
    known = replace(known, expected=_release_identities(host, waived, known.expected))
    if writes_vault:  # before the removal, so that a key does not count as lost after a kill
        token_users.record_files(
            host.vault, host.name, dict.fromkeys(unarchived_keys.list_released_files(job.items), "")
        )

    with host.log.refusals_recorded("provision", []):
        known = known.expect_files(_find_missing_registered_keys(job, known))
        expected = known.expected
        _refuse_new_keys(job, expected)
        _refuse_stray_secrets(job, expected)
        _refuse_doubtful_groups(job, expected)
        moved_roots = _find_moved_roots(job, expected)
        expected = generation_plans.expect_roots(expected, moved_roots)
        reply, expected = _change_keys(job, expected)  # 2, 3

    messages.report(*reply.messages)
    outcome: Outcome[protocol.Row] = Outcome.of_reply(reply)
    findings = _compare_with_vault(job, reply, known, expected)
    if writes_vault:
        _record_token_users(job, findings)
        token_users.record_files(host.vault, host.name, generation_plans.plan_files(job.items, findings, known))
    if host.vault is not None:
        try:
            _check_signing_keys(job, reply)  # 4
            if writes_vault:
                _record_changes(job, reply.results, findings, expected)  # 5
            _check_bans_and_replacements(host, reply)  # 6
        except _LATE_REFUSALS as error:
            return replace(outcome, failure=Failure.of_error(error))

    if findings.conflicts:  # 7
        return _fail_for_conflicts(host, findings, outcome)
    lost = expected.find_lost(reply.results)
    errors = generation_plans.explain_unarchived_losses(job.items, lost, known.unarchived, moved_roots)
    outcome = lost_keys.fail_if_any(host, "provision", lost, outcome, errors)
    return _fail_for_displaced(host, findings.refused, outcome)


def _check_preconditions(job: Generation) -> None:
    """Refuse invalid items, a vault that is not writable and a host that is out of service. Record absent agents."""
    host = job.host
    hsm_sharers.require_vault(host.vault, job.items)
    for item in job.items:
        age_options.check(item)
        if host.vault is not None and item["state"] == "present":  # the controller verifies the proof of possession
            post_quantum.require_library(item["algorithm"] or "", item["key"])
    if host.vault is not None and not host.check_mode:
        host.vault.require_writable()
        absence_recording.record_absent(host.vault, job.recovery_groups)
    if any(item["state"] == "present" for item in job.items):
        standing.require_in_service(host.vault, host.name)


def _read_known_keys(job: Generation) -> KnownKeys:
    """Return the keys that the vault knows at the task's locations."""
    host = job.host
    locations = [item["key"] for item in job.items]
    others = job.placement.other_locations
    archived = lost_keys.find_expected_keys(host, locations, job.placement)
    on_tokens = unarchived_keys.find_former(host.vault, host.name, job.items, others)
    in_files = unarchived_keys.find_former_files(host.vault, host.name, job.items, archived.in_task)
    if_missing = _find_conflicts(job, dict.fromkeys(locations))
    archived = archived.omit_banned(host.vault, if_missing)  # a sharer has replaced such a key, and its key is expected
    return generation_plans.combine_known_keys(job.items, archived, on_tokens, in_files, if_missing)


def _compare_with_vault(job: Generation, reply: _Reply, known: KnownKeys, expected: lost_keys.ExpectedKeys) -> Findings:
    """Compare the keys that the host has now with those that the vault knows."""
    host = job.host
    unarchived_keys.report_new_keys(reply.results, known.former)
    held = _list_held_keys(job, reply.results) if host.vault is not None else {}
    kept = _list_kept_keys(job, reply, held)
    kept_ids = {key.location.text: key.key_id for key in kept}
    former_names.report(host, kept_ids, known.recorded.values())

    findings = generation_plans.classify_held_keys(held, displaced_keys.find(host, kept, known.recorded))
    messages.report(*(found.explain_loss(host) for found in findings.rolled_back))

    conflicts = _find_conflicts(job, {location: key_id for location, key_id in findings.held.items() if key_id})
    for location in expected.find_lost(reply.results):
        if location in known.if_missing:
            conflicts[location] = known.if_missing[location]
    return replace(findings, conflicts=conflicts)


def _record_token_users(job: Generation, findings: Findings) -> None:
    """Record which keys on tokens the host has, and then list it as a sharer of those on a shared HSM."""
    host = job.host
    accepted = findings.accepted
    token_users.record(host.vault, host.name, accepted, _list_declared(job))
    for item in generation_plans.list_shared_items(job.items):
        if accepted.get(item["key"]):
            hsm_sharers.join(host, item)


def _record_changes(
    job: Generation, rows: Sequence[protocol.Row], findings: Findings, expected: lost_keys.ExpectedKeys
) -> None:
    """Write the event, and then the locations whose keys have changed or are gone."""
    host = job.host
    _write_event(host, rows, expected)
    locations = generation_plans.plan_locations(job.items, rows, findings, expected.on_host)
    lost_keys.record_locations(host.required_vault, host.name, locations, expected)
    accepted_losses = generation_plans.select_accepted_losses(job.items, findings)
    if accepted_losses:
        overwrites.give_up(host.required_vault, host.name, accepted_losses)
    removed = [row["key"] for row in rows if row["state"] == "absent"]
    observed_keys.forget(host.vault, host.name, removed, _list_declared(job))
    if not job.retiring:  # the later steps of a retirement still need them
        item_descriptions.record_removed(host.vault, host.name, removed)


def _list_declared(job: Generation) -> list[str]:
    """Return the task's locations, and the host's other declared ones."""
    return [*(item["key"] for item in job.items), *job.placement.other_locations]


def _fail_for_conflicts(host: ManagedHost, findings: Findings, outcome: Outcome[protocol.Row]) -> Outcome[protocol.Row]:
    """Return the outcome with the failure for the shared keys that the host does not have."""
    conflicts = findings.conflicts
    losses = [conflict.explain(findings.held.get(location)) for location, conflict in conflicts.items()]
    steps = remedies.list_steps(loss.remedy for loss in losses)
    error = KeyLost(remedies.join_failures([str(loss) for loss in losses]), Remedy(steps=tuple(steps)))
    host.log.record_refusal("provision", sorted({conflict.key_id for conflict in conflicts.values()}), error)
    return replace(outcome, failure=Failure.of_error(error))


def _find_moved_roots(job: Generation, expected: lost_keys.ExpectedKeys) -> dict[str, KnownRoot]:
    """Return, by location, the known roots in whose place the host would generate a key.

    The host is asked only about locations at which the vault expects no key, and the vault is searched only for those
    that are empty.
    """
    vault = job.host.vault
    if vault is None or job.roots is None:
        return {}
    unknown = {item["key"] for item in job.items}.intersection(job.roots.subjects).difference(expected.in_task)
    if not unknown:
        return {}
    return undeclared_roots.find(vault, job.roots, _select_empty(job, expected, unknown))


def _find_missing_registered_keys(job: Generation, known: KnownKeys) -> dict[str, str]:
    """Return, by path, the missing keys without a certificate that only the signing register knows."""
    host = job.host
    if host.vault is None:
        return {}
    unrecorded = unarchived_keys.list_unrecorded_files(host.vault, host.name, job.items, known.in_files)
    empty = _select_empty(job, known.expected, unrecorded) if unrecorded else []
    return holdings.find_registered_file_keys(host.vault, host.name, empty) if empty else {}


def _select_empty(job: Generation, expected: lost_keys.ExpectedKeys, locations: Collection[str]) -> list[str]:
    """Ask the host at which of these locations it would generate a key, because there is none."""
    reply, _expected = _call_host(job, expected, {"announce": True})
    return [row["key"] for row in reply.results if row["key"] in locations and row["action"] == "created"]


def _list_kept_keys(job: Generation, reply: _Reply, held: Mapping[str, str]) -> list[displaced_keys.FoundKey]:
    """Return those of the ``held`` keys that the host already had before this task."""
    certificates = key_notes.decode_certificates(
        job.host.name, _get_relay(reply).get("certificates"), set(held.values())
    )
    certified_ids = {certificate.key_id for certificate in certificates}
    keys = []
    for item, row in zip(job.items, reply.results):
        key_id = held.get(item["key"])
        if key_id and row["action"] in ("kept", "adjusted"):
            has_certificate = key_id in certified_ids if item["certificate"] else None
            is_accepted = item["lost"] == "replace"
            keys.append(displaced_keys.FoundKey(KeyLocation.of_item(item), key_id, has_certificate, is_accepted))
    return keys


def _fail_for_displaced(
    host: ManagedHost, refused: Collection[displaced_keys.Displacement], outcome: Outcome[protocol.Row]
) -> Outcome[protocol.Row]:
    """Add the keys whose place a former key has taken to an outcome's lost keys and to its failure."""
    if not refused:
        return outcome
    error = lost_keys.join_errors([found.explain_refusal(host) for found in refused])
    lost = {found.location.text: found.lost_id for found in refused}
    host.log.record_refusal("provision", sorted(lost.values()), error)
    failures = [Failure.of_error(error)]
    if outcome.failure:
        failures.append(outcome.failure)
    return replace(outcome, failure=Failure.join(failures), lost_keys={**outcome.lost_keys, **lost})


def _find_conflicts(job: Generation, found: Mapping[str, str | None]) -> dict[str, hsm_sharers.Conflict]:
    """Return, by location, the conflicts with the items' sharers.

    Args:
        found: By location, the ID of the key that the host finds there; None if it finds none.
    """
    items = [item for item in generation_plans.list_bound_items(job.items) if item["key"] in found]
    conflicts = [hsm_sharers.find_conflict(job.host, item, found[item["key"]]) for item in items]
    return {conflict.location: conflict for conflict in conflicts if conflict}


def _list_held_keys(job: Generation, rows: Iterable[protocol.Row]) -> dict[str, str]:
    """Return the ID of the key that the host now has at each of the task's locations; "" if it has given one up."""
    locations = {item["key"] for item in job.items}
    keys = {}
    with explain_malformed_reply("its keys"):
        for row in rows:
            if row["key"] not in locations:
                continue
            if row["state"] == "absent":
                keys[row["key"]] = ""
            elif row["key_id"]:
                keys[row["key"]] = check_digest(row["key_id"])
    return keys


def _get_relay(reply: _Reply) -> protocol.ProvisionReply:
    """Return the data that the host sent only for the controller, apart from the module's results; or an empty dict."""
    return reply.relay or {}


def _check_bans_and_replacements(host: ManagedHost, reply: _Reply) -> None:
    """Check the keys that a host reports against the central key archive, and store their certificates there.

    Report each key that is in use again although a rotation has replaced it.

    Raises:
        BannedRefused: A key is listed as compromised.
    """
    key_ids = {}
    for row in reply.results:
        if row["key_id"] and row["state"] == "present":
            key_ids[row["key"]] = row["key_id"]

    if not host.check_mode:
        encoded = _get_relay(reply).get("certificates")
        certificates = key_notes.decode_certificates(host.name, encoded, set(key_ids.values()))
        key_notes.add_certificates(host.required_vault, certificates)

    try:
        standing.require_not_banned(host.vault, key_ids)
    except BannedRefused:
        banned = standing.find_banned(host.vault, key_ids.values())
        with host.log.refusals_recorded("provision", sorted(banned)):
            raise
    created = {row["key"] for row in reply.results if row["action"] == "created"}
    found = {key: key_id for key, key_id in key_ids.items() if key not in created}
    for key_id, location in replaced_keys.find_reappeared(host.required_vault, host.name, found).items():
        cause = f"{location}: this key was replaced by a rotation and has reappeared, probably from a backup"
        remedy = Remedy(f"Replace it again with {APPLY.playbook} and {format_rotation_option(key_id)}")
        messages.report(Message("reappeared-replaced-key", cause, remedy, location, key_id))


def _refuse_new_keys(job: Generation, expected: lost_keys.ExpectedKeys) -> None:
    """Raise a refusal if the host would generate a key at a location that has one."""
    refusals = job.refusals
    if not any(item["key"] in refusals for item in job.items):
        return
    reply, _expected = _call_host(job, expected, {"announce": True})
    for row in reply.results:
        if row["key"] in refusals and row["action"] in ("created", "replaced"):
            raise refusals[row["key"]]


def _refuse_stray_secrets(job: Generation, expected: lost_keys.ExpectedKeys) -> None:
    """Raise WrongPassphrase if the host would encrypt a new key with a secret that is stored in the collection."""
    if job.is_rotation:
        return
    refusals = {item["key"]: stray_secrets.find_refusal(item["key"], item["passphrase"]) for item in job.items}
    if not any(refusals.values()):
        return
    reply, _expected = _call_host(job, expected, {"announce": True})
    for row in reply.results:
        refusal = refusals.get(row["key"])
        if refusal and row["action"] in ("created", "replaced"):
            raise refusal


def _refuse_doubtful_groups(job: Generation, expected: lost_keys.ExpectedKeys) -> None:
    """Raise RecoveryGroupRefused if the host would seal a key, as it generates it, to agents who may be wrong.

    Its token never releases such a key, so it could not be sealed to the right agents later.
    """
    vault = job.host.vault
    if vault is None or job.presealing is None:
        return
    locations = {item["key"] for item in job.items if item["key"] in job.presealing["owners"]}
    if locations.issubset(expected.in_task):
        return
    options = job.presealing["recovery_groups"]
    groups = parse_groups(options, 1, None)
    refusal = agent_doubts.find(options) or allowed_groups.find_refusal(vault, groups, (), job.host.inventory)
    if refusal is None:
        return
    reply, _expected = _call_host(job, expected, {"announce": True})
    for row in reply.results:
        if row["key"] in locations and row["action"] in ("created", "replaced"):
            cause = f"{row['key']} was not generated. {refusal.cause}"
            raise replace(refusal, cause=cause).build_error(RecoveryGroupRefused)


def _change_keys(job: Generation, expected: lost_keys.ExpectedKeys) -> tuple[_Reply, lost_keys.ExpectedKeys]:
    """Enforce the policy, and have the host generate, keep, replace or remove its keys.

    Returns:
        The host's last reply, and the archived keys that should be on the host.
    """
    host = job.host
    if host.policy is None:
        reply, expected = _call_host(job, expected, {})
        return _confirm_removals(job, reply, expected)
    # Not at the top: loading the policy code costs about 50 ms per run.
    from ..._policy import policy_enforcement

    items = job.items
    needs_prediction = policy_enforcement.needs_prediction(host.policy, items)
    try:
        violations = policy_enforcement.check_private_key(host.policy, items)
    except PolicyRefused:
        if not expected.in_task:
            raise
        needs_prediction = True  # the refused key may be lost; otherwise the next check refuses it again
    if needs_prediction:
        reply, expected = _call_host(job, expected, {"announce": True})
        violations = policy_enforcement.check_private_key(host.policy, items, reply)
        if "announced" in _get_relay(reply):
            reply, expected = _call_host(job, expected, {})
    else:
        reply, expected = _call_host(job, expected, {})

    reply, expected = _confirm_removals(job, reply, expected)
    messages.report(*violations, *policy_enforcement.check_existing_modes(host.policy, items, reply))
    return reply, expected


def _call_host(
    job: Generation, expected: lost_keys.ExpectedKeys, relay: protocol.ProvisionRequest
) -> tuple[_Reply, lost_keys.ExpectedKeys]:
    """Have the host generate, keep, replace or remove its keys, with ``relay`` as additional input.

    The call is repeated if the host first asks for the paths of keys that it has archived, or about missing keys.

    Returns:
        The host's last reply, and ``expected`` (the archived keys that should be on the host) with those keys added.
    """
    relay = _add_settings(job, relay)
    request = _build_first_request(job, expected, relay)
    reply = _provision(job, request)
    if request is None or job.host.vault is None:
        return reply, expected

    if "find_namesakes" in request and "namesakes" in _get_relay(reply):
        raise _NamesakesFound(_read_namesakes(reply))
    if "unlocated" in _get_relay(reply) or "missing" in _get_relay(reply):
        expected = _complete_expected(job, reply, expected)
        request = {**relay, "belongs": sorted(expected.in_task)}
        if expected.banned:
            request["banned"] = sorted(expected.banned)
        reply = _provision(job, request)
    return reply, expected


def _add_settings(job: Generation, relay: protocol.ProvisionRequest) -> protocol.ProvisionRequest:
    """Return the relay with what the host needs to know in each of the job's calls."""
    relay = relay.copy()
    if job.placement.other_locations:
        relay["others"] = list(job.placement.other_locations)
    if job.presealing:
        relay["presealing"] = job.presealing
    if job.to_archive:
        relay["to_archive"] = dict(job.to_archive)
    if job.to_split:
        relay["to_split"] = list(job.to_split)
    if job.archived_files:
        relay["archived_files"] = dict(job.archived_files)
    if job.derived is not None:
        relay["checked"] = _encode_derived(job, job.derived)
    may_be_shared = any(KeyLocation.of_item(item).capabilities.can_be_shared_by_hosts for item in job.items)
    if may_be_shared and job.host.vault is not None:
        relay["unshared"] = []
    return relay


def _build_first_request(
    job: Generation, expected: lost_keys.ExpectedKeys, relay: protocol.ProvisionRequest
) -> protocol.ProvisionRequest | None:
    """Return the request after which the host may still ask where the vault expects its keys."""
    if job.host.vault is None:
        return relay or None
    request: protocol.ProvisionRequest = {**relay, "belongs": sorted(expected.in_task), "locate": True}
    if "unshared" in request and not job.knows_namesakes:
        request["find_namesakes"] = True
    return request


def _complete_expected(job: Generation, reply: _Reply, expected: lost_keys.ExpectedKeys) -> lost_keys.ExpectedKeys:
    """Answer the host's question: add the keys that its receipts expect, and mark the missing ones that are banned."""
    host = job.host
    missing = _get_relay(reply).get("missing", [])
    with explain_malformed_reply("its keys"):
        if not isinstance(missing, list) or not all(isinstance(location, str) for location in missing):
            raise FormatError("missing is not a list of strings")
    located = lost_keys.locate_v1_receipts(host.required_vault, host.name, job.items, reply)
    expected = expected.merge_receipts({**located, **lost_keys.read_expected_by_receipts(reply)})
    return expected.mark_banned(host.vault, {*missing, *located})


def _provision(job: Generation, request: protocol.ProvisionRequest | None) -> _Reply:
    """Call the host, and hold its messages: a later call may supersede the reply."""
    return hold_messages(lambda: job.call(protocol.PROVISION, request))


def _encode_derived(job: Generation, derived: Mapping[str, DerivedRemoval]) -> dict[str, CheckedKey]:
    """Return the checked keys at the locations of the job's items."""
    locations = {item["key"] for item in job.items}
    return derived_removals.encode({key: removal for key, removal in derived.items() if key in locations})


def _read_namesakes(reply: _Reply) -> list[str]:
    """Return the locations that the task's keys would have on the host's other tokens with the same label."""
    locations = _get_relay(reply)["namesakes"]
    with explain_malformed_reply("its tokens"):
        if not isinstance(locations, list) or not all(isinstance(location, str) for location in locations):
            raise FormatError("namesakes is not a list of strings")
    return locations


def _confirm_removals(
    job: Generation, reply: _Reply, expected: lost_keys.ExpectedKeys
) -> tuple[_Reply, lost_keys.ExpectedKeys]:
    """If the host asks before destroying keys, check that they are unshared and recoverable, and let it continue.

    Returns:
        The host's last reply, and ``expected`` (the archived keys that should be on the host), extended by the missing
        keys that the host itself has recorded as archived.
    """
    host = job.host
    unconfirmed = _read_unconfirmed(reply)
    on_tokens = _read_token_removals(job, reply)
    on_volumes = _read_file_removals(job, reply)
    if unconfirmed or on_tokens or on_volumes:
        # Imported here: few runs remove a key, and it would add about 100 ms to every run of provision.
        from ..removal import file_removal, removal_check

        left = _find_keys_to_leave(job, on_tokens, _select_irreplaceable(job, reply, on_tokens))
        shared_files = file_removal.find_shared(host, on_volumes)
        unconfirmed = [removal for removal in unconfirmed if removal.key not in {*left, *shared_files}]
        dispensable = {derived.key_id for derived in (job.derived or {}).values() if derived.is_dispensable}
        archives = removal_check.confirm(
            host.vault, job.recovery_groups, host.read_inventory_groups, unconfirmed, dispensable, host.inventory
        )
        expected = _release_identities(host, [removal.key for removal in unconfirmed], expected)
        request = protocol.ProvisionRequest(
            belongs=sorted(expected.in_task), confirmed=removal_evidence.encode(archives)
        )
        if expected.banned:
            request["banned"] = sorted(expected.banned)
        if shared_files:
            request["shared_files"] = sorted(shared_files)
        if job.derived is not None:
            request["checked"] = _encode_derived(job, job.derived)
        if job.presealing:
            request["presealing"] = job.presealing
        if job.placement.other_locations:
            request["others"] = list(job.placement.other_locations)
        if host.vault is not None:
            request["unshared"] = [key_id for location, key_id in on_tokens.items() if location not in left]
        reply = hold_messages(lambda: job.call(protocol.CONFIRMED, request))
        messages.report(*(obstacle.explain_leaving() for obstacle in left.values()), *shared_files.values())
    return reply, expected.merge_receipts(lost_keys.read_expected_by_receipts(reply))


def _read_token_removals(job: Generation, reply: _Reply) -> dict[str, str]:
    """Return, by location, the IDs of the keys on tokens that the host will destroy only if they are unshared."""
    key_ids = _get_relay(reply).get("on_tokens", {})
    locations = {item["key"] for item in job.items}
    with explain_malformed_reply("the keys to remove"):
        if not isinstance(key_ids, dict) or not locations.issuperset(key_ids):
            raise FormatError("a key is not one of the task")
        return {location: check_digest(key_id) for location, key_id in key_ids.items()}


def _read_file_removals(job: Generation, reply: _Reply) -> dict[str, protocol.FileOnVolume]:
    """Return, by location, the key files that the host will remove unless other hosts may use them."""
    files = _get_relay(reply).get("on_volumes", {})
    with explain_malformed_reply("the keys to remove"):
        if not isinstance(files, dict) or (files and job.host.vault is None):
            raise FormatError("the key files were not asked for")
        for file in files.values():
            canonical.check_fields(file, {"key_id": str, "is_network_share": bool}, "a key file")
            check_digest(file["key_id"])
    return files


def _select_irreplaceable(job: Generation, reply: _Reply, locations: Iterable[str]) -> set[str]:
    """Return the locations of the irreplaceable keys, unless this run retires their host or names them as stolen."""
    if job.retiring:
        return set()
    reported = _get_relay(reply).get("irreplaceable", [])
    with explain_malformed_reply("the keys to remove"):
        if not isinstance(reported, list):
            raise FormatError("the irreplaceable keys are not a list")
    irreplaceable = {location for location in locations if location in reported or job.host.is_issuer(location)}
    stolen = {location for location, removal in (job.derived or {}).items() if removal.is_reported_stolen}
    return irreplaceable - stolen


def _find_keys_to_leave(
    job: Generation, on_tokens: Mapping[str, str], irreplaceable: Collection[str]
) -> dict[str, token_removal.Obstacle]:
    """Give up the keys on tokens that are to be removed, and return those that other hosts use, by location.

    Raises:
        RotationRefused: Such a key is to be replaced.
        VaultRolledBack, VaultMoved: The vault cannot name the users.
    """
    host = job.host
    absent = {item["key"] for item in job.items if item["state"] == "absent"}
    if host.check_mode:
        token_removal.predict_leaving(host.name, [on_tokens[location] for location in absent.intersection(on_tokens)])
    else:
        declared = _list_declared(job)
        token_users.record(host.vault, host.name, dict.fromkeys(absent.intersection(on_tokens), ""), declared)

    own = hsm_keys.read_items(job.items).union(host.read_shared_keys(host.name))
    declarations = token_removal.Declarations(own, host.read_shared_keys)
    obstacles = token_removal.find_obstacles(
        host.vault, [host.name, *job.retiring], host.all_names, on_tokens, declarations, host.check_mode, irreplaceable
    )
    for location, obstacle in obstacles.items():
        if obstacle.stale:
            raise obstacle.stale
        if location not in absent:
            raise obstacle.explain_refusal()
    return obstacles


def _release_identities(
    host: ManagedHost, keys: Iterable[str], expected: lost_keys.ExpectedKeys
) -> lost_keys.ExpectedKeys:
    """Stop expecting the age identities among the keys that are about to be removed; return what is still expected.

    Their file stays declared, so after a kill they would count as lost. Archiving notes one again that has remained.
    """
    identities = [key for key in keys if KeyLocation.parse(key).capabilities.holds_key_history]
    released = {key: "" for key in identities if key in expected.on_host}
    if not released or host.check_mode:
        return expected
    lost_keys.record_locations(host.required_vault, host.name, released, expected)
    remaining = {key: key_id for key, key_id in expected.on_host.items() if key not in released}
    return replace(expected, on_host=remaining)


def _read_unconfirmed(reply: _Reply) -> list[Removal]:
    """Return the keys that the host will remove only if the controller confirms that they are archived."""
    with explain_malformed_reply("the keys to remove"):
        try:
            removals = [Removal(**item) for item in _get_relay(reply).get("unconfirmed", [])]
        except TypeError as error:
            raise FormatError("a key has other members") from error
        for removal in removals:
            check_digest(removal.key_id)
            if not removal.needs_archive:
                raise FormatError("a key needs no confirmation")
    return removals


def _write_event(host: ManagedHost, rows: Iterable[protocol.Row], expected: lost_keys.ExpectedKeys) -> None:
    """Write one lifecycle event that lists the changed keys, if there are any."""
    changes = []
    for row in rows:
        if row["changed"]:
            changes.append((row["key_id"] or "", _describe_change(row, expected)))
    if changes:
        host.log.write("provision", "success", changes)


def _describe_change(row: protocol.Row, expected: lost_keys.ExpectedKeys) -> str:
    """Return the event log text for a key that the task changed: the action, the path or URI, and any key it replaces.

    It replaces a lost key if it was generated where ``expected`` says that an archived key should have been.
    """
    description = f"{row['action']}: {row['key']}"
    lost_key_id = expected.in_task.get(row["key"])
    if row["action"] == "created" and lost_key_id and row["key"] not in expected.banned:
        description += f" in place of the lost key {lost_key_id}"
    return description


def _check_signing_keys(job: Generation, reply: _Reply) -> None:
    """Register the host's signing keys, except in check mode, and raise an alarm for any of them that is archived."""
    host = job.host
    signing_keys = _find_signing_keys(job.items, reply.results)
    if not signing_keys:
        return
    if not host.check_mode:
        _register_signing_keys(job, reply, signing_keys)

    public_keys = {key_id: _decode_pem(cast(str, row["public_key"])) for key_id, (row, _usage) in signing_keys.items()}
    require_not_archived(host.required_vault, host.log, public_keys)


def _register_signing_keys(
    job: Generation, reply: _Reply, signing_keys: Mapping[str, tuple[protocol.Row, str]]
) -> None:
    """Add those of the host's signing keys to the signing register that it lacks."""
    host = job.host
    # Reading the entries leaves them in the cache for the search for clones.
    unregistered = signing_keys.keys() - signing_register.read_claimed_hosts(host.required_vault, signing_keys).keys()
    proofs = _gather_proofs(job, reply, sorted(unregistered))
    now = times.format_time(times.now())
    entries = []
    for key_id, proof in proofs.items():
        row, usage = signing_keys[key_id]
        entries.append(_build_register_entry(host.name, row, usage, now, proof))
    signing_register.register_and_log(host.required_vault, host.log, entries)


def _find_signing_keys(
    items: Iterable[protocol.KeyItem], rows: Sequence[protocol.Row]
) -> dict[str, tuple[protocol.Row, str]]:
    """Return, by key ID, the result entry and usage of each signing key.

    The usage stored in a key counts, or else the one in its options.
    """
    signing_keys = {}
    for item, row in zip(items, rows):
        usage = row["usage"] or item["usage"]
        if row["key_id"] and row["state"] == "present" and usage is not None and usage in SIGNING_USAGES:
            signing_keys[row["key_id"]] = (row, usage)
    return signing_keys


def _build_register_entry(host: str, row: protocol.Row, usage: str, created: str, proof: bytes) -> SigningKey:
    """Build the entry that registers an existing key as a signing key, with its proof of possession."""
    return SigningKey(
        key_id=cast(str, row["key_id"]),
        usage=usage,
        algorithm=cast(str, row["algorithm"]),
        host=host,
        place=row["key"],
        created=created,
        public_key=_decode_pem(cast(str, row["public_key"])),
        proof=proof,
    )


def _gather_proofs(job: Generation, reply: _Reply, key_ids: list[str]) -> dict[str, bytes]:
    """Return, by key ID, each key's signed statement that it is a signing key.

    The reply has the statements of new keys; one more call to the host fetches the others.
    """
    proofs = dict(_get_relay(reply).get("proofs", {}))
    missing = [key_id for key_id in key_ids if key_id not in proofs]
    if missing:
        proof_reply = job.call(protocol.PROVE, protocol.ProveRequest(prove=missing))
        proofs.update(proof_reply.relay["proofs"])
    return {key_id: canonical.decode_base64(proofs[key_id]) for key_id in key_ids if key_id in proofs}


def _decode_pem(pem: str) -> bytes:
    """Return the DER content of a PEM block."""
    lines = [line for line in pem.splitlines() if not line.startswith("-----")]
    return canonical.decode_base64("".join(lines))
