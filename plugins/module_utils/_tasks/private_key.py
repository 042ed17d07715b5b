# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of private_key: generate, keep, replace or remove a host's keys in one pass.

1. Validate every option.
2. Have each store find its existing keys (_lifecycle/generation/store.py).
3. Decide what to do with each key (key_plan.py).
4. Ask the controller about keys that may be destroyed only if their archive is confirmed, or only if no other host
   uses them (questions.py, key_removal.py). Nothing is changed until it has answered. A key without a permit stays
   (permits.py).
5. Generate and write each missing key completely or not at all. Tokens come first, since they refuse more often.
6. Report the keys that then exist.

The next run continues after one that was killed in 5. Of two concurrent runs, one creates a key and the other finds it.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace

from .._base import messages, receipt_files
from .._base.errors import KeyExists, KeyopsError
from .._base.formats import canonical
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.locations import spellings
from .._base.locations.batches import StoreContext, group_by_kind, map_by_kind
from .._base.locations.location import KeyLocation, StoreKind
from .._base.messages import Message
from .._base.model import Receipt
from .._lifecycle.generation import key_report, permits, questions
from .._lifecycle.generation.key_plan import add_removals, decide, read_key_specs
from .._lifecycle.generation.store import AppliedDecision, ExistingKey, GeneratingStore, KeySpec, PlannedAction
from .._protocol import private_key as protocol
from .._stores.openers.generation import open_store

_Stores = Mapping[StoreKind, GeneratingStore]


@dataclass(frozen=True)
class _Inspection:
    """What the host has before anything changes.

    Attributes:
        keys: Each spec, with its existing key or None.
        receipts: The host's archive receipts. They are read only if a key is missing.
        receipted: By location, the ID of each missing key that a receipt, or a CA's own certificate, expects.
        declared: The locations of the task, the host's other declared ones, and ``namesakes``.
        namesakes: The undeclared locations that the task's keys would have on other attached tokens.
    """

    keys: Sequence[tuple[KeySpec, ExistingKey | None]]
    receipts: Sequence[Receipt]
    receipted: dict[str, str]
    declared: Sequence[str]
    namesakes: list[str]


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Generate, keep, replace or remove the host's keys; or have signing keys sign a proof of possession.

    Raises:
        KeyopsError: Nothing was changed, unless the disk or a token failed.
    """
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    items = task.params["keys"]
    read_only = task.check_mode or task.step == protocol.PROVE.name
    with contextlib.ExitStack() as stack:
        stores = {}
        for kind, group in group_by_kind(items, lambda item: KeyLocation.of_item(item).kind).items():
            stores[kind] = open_store(kind, StoreContext(group, state_dir, read_only, stack))
        specs = read_key_specs(items, stores)  # 1
        if task.step == protocol.PROVE.name:
            request = task.read_relay(protocol.PROVE)
            return FlowResult(False, [], relay=_build_signing_proofs(specs, stores, request["prove"]))
        return _provision(task, specs, stores, state_dir)


def _provision(
    task: HostTask[protocol.Options], specs: list[KeySpec], stores: _Stores, state_dir: str
) -> FlowResult[protocol.ProvisionReply | None, protocol.Row]:
    """Generate, keep, replace or remove private keys, or change nothing and ask the controller first.

    It may have to confirm that keys are archived, locate archived keys, or check the policy.
    """
    relay = task.read_relay(protocol.PROVISION)
    request: protocol.ProvisionRequest = relay if isinstance(relay, dict) else {}

    specs = _complete_specs(specs, stores, request)
    found = _inspect(task.params["keys"], specs, stores, request, state_dir)  # 2
    found = replace(found, keys=[_ask_archive_rules(task, spec, key, stores, request) for spec, key in found.keys])
    decisions = _decide(found, stores, request, state_dir)  # 3

    question = questions.ask_for_locations(decisions, found.receipts, found.receipted, found.namesakes, request)  # 4
    if question is not None:
        return FlowResult(False, [key_report.report_unchanged(decision) for decision in decisions], relay=question)
    _require_secret_sharing(decisions, set(request.get("to_split", ())))
    _require_archivable(decisions, request.get("to_archive", {}))
    question = questions.ask_for_confirmation(decisions, task.step, request)
    if question is not None:
        return FlowResult(False, _report_pending(decisions, request), relay=question)
    decisions = _obtain_permits(decisions, request)
    if request.get("announce") and not task.check_mode:
        rows = [key_report.report_predicted(decision).row for decision in decisions]
        if any(row["changed"] for row in rows):
            return FlowResult(False, rows, relay=protocol.ProvisionReply(announced=True))

    proofs: dict[str, str] = {}
    if task.check_mode:
        outcomes = [key_report.report_predicted(decision) for decision in decisions]
    else:
        applied = _apply_decisions(decisions, stores)  # 5
        proofs = _list_new_proofs(applied)
        outcomes = [key_report.report_applied(decision, key) for decision, key in applied]  # 6
        _release_receipts(decisions, found.receipts, found.declared, state_dir)
    messages.report(*(message for decision in decisions for message in decision.advice))
    reply = _build_reply(decisions, proofs, found.receipted, request)
    return replace(key_report.build_result(outcomes), relay=reply)


def _complete_specs(specs: Sequence[KeySpec], stores: _Stores, request: protocol.ProvisionRequest) -> list[KeySpec]:
    """Return the specs of all keys that the items stand for, with what the controller adds about their archiving."""
    if "banned" in request:
        specs = [replace(spec, banned=frozenset(request["banned"])) for spec in specs]
    specs = _expand_specs(specs, stores, set(request.get("belongs", ())))
    if "to_archive" in request:
        specs = [replace(spec, is_archived_next=spec.key in request["to_archive"]) for spec in specs]
    if "presealing" in request:
        specs = [replace(spec, presealing=request["presealing"]) for spec in specs]
    return specs


def _ask_archive_rules(
    task: HostTask[protocol.Options],
    spec: KeySpec,
    key: ExistingKey | None,
    stores: _Stores,
    request: protocol.ProvisionRequest,
) -> tuple[KeySpec, ExistingKey | None]:
    """Return a spec and its key. For another program's key that the task archives, add whether that is allowed."""
    archived = request.get("archived_files", {})
    if key is None or spec.key not in archived or not stores[spec.kind].list_protection_differences(spec, key):
        return spec, key
    # Imported here: the keys that this collection generates need no evidence.
    from .._lifecycle.archiving import adopted_keys
    from .._stores.openers.sealing import open_store as open_sealing_store

    refusal = adopted_keys.find_refusal(task, spec, archived[spec.key], open_sealing_store)
    return spec, replace(key, is_archivable=refusal is None, archive_refusal=refusal)


def _inspect(
    items: Sequence[protocol.KeyItem],
    specs: Sequence[KeySpec],
    stores: _Stores,
    request: protocol.ProvisionRequest,
    state_dir: str,
) -> _Inspection:
    """Find the existing keys, and the host's own evidence that a missing key has existed."""
    keys = list(zip(specs, _find_keys(specs, stores)))
    missing = [spec.key for spec, key in keys if key is None]
    receipts: list[Receipt] = []
    if missing:
        receipts, unread = receipt_files.read_all(state_dir)
        messages.report(*(Message("unread-receipt", cause) for cause in unread))
    declared = [*(spec.key for spec in specs), *request.get("others", ())]
    namesakes = _find_namesakes(specs, stores, declared)
    declared += namesakes
    receipted = receipt_files.find_expected_keys(receipts, missing, declared)
    receipted.update(_find_certified_ca_keys(items, missing))
    return _Inspection(keys, receipts, receipted, declared, namesakes)


def _decide(
    found: _Inspection, stores: _Stores, request: protocol.ProvisionRequest, state_dir: str
) -> list[PlannedAction]:
    """Return the planned action for each key, after its store has checked that it can carry it out."""
    expected_locations = {*request.get("belongs", ()), *found.receipted}
    decisions = [decide(spec, key, stores[spec.kind], spec.key in expected_locations) for spec, key in found.keys]
    decisions = add_removals(decisions, state_dir)
    decisions = [permits.spare_if_unchecked(decision, request) for decision in decisions]
    for decision in decisions:
        if decision.action not in ("none", "lose", "leave"):
            stores[decision.spec.kind].check_decision(decision)
    return decisions


def _obtain_permits(decisions: Sequence[PlannedAction], request: protocol.ProvisionRequest) -> list[PlannedAction]:
    """Return the planned actions with their permits. A key that gets none, or that other hosts may use, stays."""
    if "unshared" in request:
        decisions = [_spare_if_shared(decision, request["unshared"]) for decision in decisions]
    shared_files = request.get("shared_files", ())
    decisions = [_leave(item) if item.removal and item.removal.key in shared_files else item for item in decisions]
    return [permits.add_permit(decision, request) for decision in decisions]


def _build_reply(
    decisions: Sequence[PlannedAction],
    proofs: dict[str, str],
    receipted: dict[str, str],
    request: protocol.ProvisionRequest,
) -> protocol.ProvisionReply | None:
    """Return what the controller needs apart from the result rows, or None if there is nothing."""
    reply = protocol.ProvisionReply()
    if proofs:
        reply["proofs"] = proofs
    if receipted:
        reply["receipted"] = receipted
    if "belongs" in request:
        certificates = _read_certificates(decisions)
        if certificates:
            reply["certificates"] = certificates
    return reply or None


def _require_secret_sharing(decisions: Sequence[PlannedAction], locations: Collection[str]) -> None:
    """Raise MissingLibrary if a key would be generated at one of these locations, and could then not be archived."""
    for decision in decisions:
        if decision.action in ("create", "replace") and decision.spec.key in locations:
            # Not at the top: it loads Cryptodome, which a run without new keys does not need.
            from .._custody.sealing import shares_split

            shares_split.require_library(decision.spec.key)


def _require_archivable(decisions: Sequence[PlannedAction], to_archive: Mapping[str, Sequence[str]]) -> None:
    """Raise the error of a key that would be generated, and that this host would then refuse to archive."""
    for decision in decisions:
        key = decision.spec.key
        if decision.action in ("create", "replace") and key in to_archive:
            # Not at the top: a run without new keys needs no evidence.
            from .._lifecycle.archiving import examined_keys

            try:
                examined_keys.check_future_key(key, to_archive[key])
            except KeyopsError as error:
                cause = f"{key} was not generated, because it could not be archived: {error.cause}"
                raise type(error)(cause, error.remedy) from error


def _find_namesakes(specs: Sequence[KeySpec], stores: _Stores, declared: Collection[str]) -> list[str]:
    """Return the undeclared locations that have the identity of a task's key, but are in another attached store."""
    locations = set()
    for spec in specs:
        locations.update(stores[spec.kind].list_namesakes(spec))
    return sorted(locations.difference(declared))


def _find_certified_ca_keys(items: Sequence[protocol.KeyItem], missing: Collection[str]) -> dict[str, str]:
    """Return, by location, the ID of each missing key of a CA whose certificate shows that it has existed."""
    key_ids = {}
    for item in items:
        path = item["certificate"]
        if not (item["certificate_authority"] and path and item["state"] == "present" and item["key"] in missing):
            continue
        # Not at the top: few keys are a CA's.
        from .._lifecycle.certification import certificate_files

        file = certificate_files.read(path, item["passphrase"])
        if file and file.certificates:
            key_ids[item["key"]] = file.certificates[0].key_id
    return key_ids


def _read_certificates(decisions: Sequence[PlannedAction]) -> list[str]:
    """Return in base64 the certificates of the keys that stay, to be stored centrally in case of a host compromise."""
    certificates = []
    for decision in decisions:
        spec = decision.spec
        if decision.action not in ("keep", "adjust") or not spec.certificate:
            continue
        # Not at the top: many keys name no certificate.
        from .._lifecycle.certification import certificate_files

        key_id = decision.required_key.facts.key_id
        for certificate in certificate_files.read_key_certificates(spec.certificate, key_id, spec.passphrase):
            certificates.append(canonical.encode_base64(certificate.der))
    return certificates


def _release_receipts(
    decisions: Sequence[PlannedAction], receipts: Sequence[Receipt], declared: Sequence[str], state_dir: str
) -> None:
    """Clear the path in the host's notes of archived keys that were removed or replaced, lest they count as lost.

    Removing a copy at another location changes no note.
    """
    freed = [decision for decision in decisions if decision.action in ("create", "replace", "remove", "none", "leave")]
    destroyed_ids = {decision.existing.facts.key_id for decision in freed if decision.existing}
    if destroyed_ids:
        receipts, _unread = receipt_files.read_all(state_dir)

    matches = spellings.match(declared, receipt_files.map_locations(receipts))
    locations = {matches[decision.spec.key] for decision in freed if decision.spec.key in matches}
    moves = []
    for receipt in receipts:
        if receipt.place in locations or (receipt.place is None and receipt.key_id in destroyed_ids):
            moves.append((receipt, ""))
    receipt_files.update_locations(state_dir, moves)


def _expand_specs(specs: Sequence[KeySpec], stores: _Stores, expected: Collection[str]) -> list[KeySpec]:
    """Return one spec for each item, and then those of the further keys that items stand for."""
    expanded = map_by_kind(
        specs, lambda spec: spec.kind, lambda kind, group: stores[kind].expand_specs(group, expected)
    )
    all_specs = [of_item[0] for of_item in expanded]
    for of_item in expanded:
        all_specs += of_item[1:]
    return all_specs


def _find_keys(specs: Sequence[KeySpec], stores: _Stores) -> list[ExistingKey | None]:
    """Return the existing key, or None, for each spec."""
    return map_by_kind(specs, lambda spec: spec.kind, lambda kind, group: stores[kind].find_existing_keys(group))


def _apply_decisions(decisions: Sequence[PlannedAction], stores: _Stores) -> list[AppliedDecision]:
    """Have each store carry out the planned actions on its keys."""
    return map_by_kind(decisions, lambda item: item.spec.kind, lambda kind, group: stores[kind].apply_decisions(group))


def _list_new_proofs(applied: Sequence[AppliedDecision]) -> dict[str, str]:
    """Return, by key ID, the base64 proofs of possession of the new signing keys."""
    proofs = {}
    for _decision, key in applied:
        if key is not None and key.signing_proof is not None:
            proofs[key.facts.key_id] = canonical.encode_base64(key.signing_proof)
    return proofs


def _build_signing_proofs(specs: Sequence[KeySpec], stores: _Stores, key_ids: list[str]) -> protocol.ProveReply:
    """Return, for the existing keys with these IDs, each key's signed statement that it is a signing key."""
    reply = protocol.ProveReply(proofs={}, public_keys={})
    for spec, key in zip(specs, _find_keys(specs, stores)):
        if key is not None and key.facts.key_id in key_ids:
            proof = stores[spec.kind].build_signing_proof(spec, key)
            if proof is not None:
                reply["proofs"][key.facts.key_id] = canonical.encode_base64(proof)
                reply["public_keys"][key.facts.key_id] = canonical.encode_base64(key.facts.public_key)
    return reply


def _report_pending(decisions: Sequence[PlannedAction], request: protocol.ProvisionRequest) -> list[protocol.Row]:
    """Return the rows that accompany a request for confirmation. The next call may apply what they announce."""
    if request.get("announce"):
        return [key_report.report_predicted(decision).row for decision in decisions]
    return [key_report.report_unchanged(decision) for decision in decisions]


def _spare_if_shared(decision: PlannedAction, unshared: Sequence[str]) -> PlannedAction:
    """Return the planned action, unless it destroys a key that may be shared and is not among ``unshared``."""
    may_be_shared = decision.spec.kind.capabilities.can_be_shared_by_hosts
    if decision.removal is None or not may_be_shared or decision.removal.key_id in unshared:
        return decision
    if decision.action == "replace":  # the controller refuses to replace a shared key, so it has seen another one
        raise KeyExists(f"{decision.spec.key}: another run has changed this key meanwhile; run again")
    return _leave(decision)


def _leave(decision: PlannedAction) -> PlannedAction:
    return PlannedAction(decision.spec, decision.existing, "leave")
