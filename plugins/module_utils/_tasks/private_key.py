# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of private_key: generate, keep, replace or remove a host's keys in one pass.

1. Validate every option.
2. Find the existing keys in files (keys_in_files.py, keys_in_age_files.py) and on tokens (keys_on_tokens.py).
3. Decide what to do with each key (key_plan.py).
4. Ask the controller about keys that may be destroyed only if their archive is confirmed, or only if no other host
   uses them (key_removal.py). Nothing is changed until it has answered.
5. Generate and write each missing key completely or not at all. Tokens come first, since they refuse more often.
6. Report the keys that then exist.

The next run continues after one that was killed in 5. Of two concurrent runs, one creates a key and the other finds it.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import TypeVar, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyExists, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._generation import key_report
from ansible_collections.keyops.lifecycle.plugins.module_utils._generation.key_plan import (
    AppliedDecision,
    ExistingKey,
    KeySpec,
    KeyStorage,
    PlannedAction,
    add_removals,
    decide,
    read_key_specs,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import AnyFlowResult, FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import Receipt
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import private_key as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.files.generation import FileStorage

_Item = TypeVar("_Item", KeySpec, PlannedAction)
_Result = TypeVar("_Result")


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Generate, keep, replace or remove the host's keys; or have signing keys sign a proof of possession.

    Raises:
        KeyopsError: Nothing was changed, unless the disk or a token failed.
    """
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    specs = read_key_specs(task.params["keys"])  # 1
    with contextlib.ExitStack() as stack:
        read_only = task.check_mode or task.step == protocol.PROVE.name
        storages = _KeyStorages(specs, state_dir, read_only, stack)
        if task.step == protocol.PROVE.name:
            request = task.read_relay(protocol.PROVE)
            proofs = _build_signing_proofs(specs, storages, request["prove"])
            return FlowResult(False, [], relay=protocol.ProveReply(proofs=proofs))
        return _provision(task, specs, storages, state_dir)


def _provision(
    task: HostTask[protocol.Options], specs: list[KeySpec], storages: _KeyStorages, state_dir: str
) -> FlowResult[protocol.ProvisionReply | None, protocol.Row]:
    """Generate, keep, replace or remove private keys, or change nothing and ask the controller first.

    It may have to confirm that keys are archived, locate archived keys, or check the policy.
    """
    relay = task.read_relay(protocol.PROVISION)
    request: protocol.ProvisionRequest = relay if isinstance(relay, dict) else {}

    expected_locations = set(request.get("belongs", ()))
    if storages.age:
        receipted = _receipts.read_expected_keys(state_dir, [spec.key for spec in specs if spec.is_age])
        specs = storages.age.expand(specs, expected_locations.union(receipted))
        expected_locations.update(storages.age.incomplete)
    existing_keys = storages.find_keys(specs)  # 2
    missing = [spec.key for spec, key in zip(specs, existing_keys) if key is None]
    receipts: list[Receipt] = []
    warnings: list[str] = []
    if missing:
        receipts, warnings = _receipts.read_all(state_dir)
    receipted = _receipts.find_expected_keys(receipts, missing)
    expected_locations.update(receipted)

    decisions = []
    for spec, key in zip(specs, existing_keys):
        decisions.append(decide(spec, key, storages.get_storage(spec), spec.key in expected_locations))  # 3
    decisions = add_removals(decisions, state_dir)
    for decision in decisions:
        if decision.action not in ("none", "lose"):
            storages.get_storage(decision.spec).check_decision(decision)

    question = _ask_for_locations(decisions, receipts) if request.get("locate") else None
    if question is not None:
        rows = [key_report.report_unchanged(decision) for decision in decisions]
        return FlowResult(False, rows, relay=question)
    question = _ask_for_confirmation(decisions, task.step, "unshared" in request)  # 4
    if question is not None:
        return FlowResult(False, _report_pending(decisions, request), relay=question)

    if "unshared" in request:
        decisions = [_spare_if_shared(decision, request["unshared"]) for decision in decisions]
    decisions = [_add_permit(decision, request.get("confirmed", {})) for decision in decisions]
    if request.get("announce") and not task.check_mode:
        rows = [key_report.report_predicted(decision).row for decision in decisions]
        if any(row["changed"] for row in rows):
            return FlowResult(False, rows, relay=protocol.ProvisionReply(announced=True))

    proofs: dict[str, str] = {}
    if task.check_mode:
        outcomes = [key_report.report_predicted(decision) for decision in decisions]
    else:
        applied = storages.map_by_storage(
            decisions, lambda storage, batch: _apply_decisions(storage, batch, proofs)
        )  # 5
        outcomes = [key_report.report_applied(decision, key) for decision, key in applied]  # 6
        _release_receipts(decisions, receipts, state_dir)
    warnings += [decision.warning for decision in decisions if decision.warning]
    warnings += storages.list_warnings()

    reply = protocol.ProvisionReply()
    if proofs:
        reply["proofs"] = proofs
    if receipted:
        reply["receipted"] = receipted
    if "belongs" in request:
        certificates = _read_certificates(decisions)
        if certificates:
            reply["certificates"] = certificates
    return replace(key_report.build_result(outcomes, warnings), relay=reply or None)


def _read_certificates(decisions: Sequence[PlannedAction]) -> list[str]:
    """Return in base64 the certificates of the keys that stay, to be stored centrally in case of a host compromise."""
    certificates = []
    for decision in decisions:
        spec = decision.spec
        if decision.action not in ("keep", "adjust") or not spec.certificate:
            continue
        # Not at the top: many keys name no certificate.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import certificate_files

        key_id = decision.required_key.facts.key_id
        for certificate in certificate_files.read_key_certificates(spec.certificate, key_id, spec.passphrase):
            certificates.append(canonical.encode_base64(certificate.der))
    return certificates


def _ask_for_locations(
    decisions: Sequence[PlannedAction], receipts: Sequence[Receipt]
) -> protocol.ProvisionReply | None:
    """Return a request that the controller look up the paths of archived keys, or None if there is no need.

    Old ``receipts`` (the host's notes of archiving) have no path, so a key to generate may hide a lost one.
    """
    usages = {decision.spec.usage for decision in decisions if decision.action == "create"}
    existing_ids = {decision.existing.facts.key_id for decision in decisions if decision.existing}
    unlocated = {}
    for receipt in receipts:
        if receipt.place is None and receipt.usage in usages and receipt.key_id not in existing_ids:
            unlocated[receipt.key_id] = receipt.usage
    return {"unlocated": unlocated} if unlocated else None


def _release_receipts(decisions: Sequence[PlannedAction], receipts: Sequence[Receipt], state_dir: str) -> None:
    """Clear the path in the host's notes of archived keys that were removed or replaced, lest they count as lost.

    Removing a copy at another location changes no note.
    """
    freed = [decision for decision in decisions if decision.action in ("create", "replace", "remove", "none", "leave")]
    destroyed_ids = {decision.existing.facts.key_id for decision in freed if decision.existing}
    if destroyed_ids:
        receipts, _warnings = _receipts.read_all(state_dir)

    locations = {_receipts.normalize_location(decision.spec.key) for decision in freed}
    moves = []
    for receipt in receipts:
        if receipt.place in locations or (receipt.place is None and receipt.key_id in destroyed_ids):
            moves.append((receipt, ""))
    _receipts.update_locations(state_dir, moves)


class _KeyStorages:
    """The storages of a task's keys: files, and tokens if an item names one."""

    def __init__(self, specs: Sequence[KeySpec], state_dir: str, read_only: bool, stack: contextlib.ExitStack) -> None:
        """Prepare access to the key files, and open the tokens that ``specs`` name; ``stack`` closes them."""
        self._files = FileStorage(state_dir, read_only)
        self.age = None
        if any(spec.is_age for spec in specs):
            # Not at the top: most hosts have no age identities.
            from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.age.generation import (
                AgeStorage,
            )

            self.age = AgeStorage(state_dir, read_only)
        self._tokens = None
        on_tokens = [spec for spec in specs if spec.token is not None]
        if on_tokens:
            # Not at the top: key files need no token code.
            from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens.generation import (
                TokenStorage,
            )

            self._tokens = stack.enter_context(TokenStorage(on_tokens, state_dir, read_only))

    def get_storage(self, spec: KeySpec) -> KeyStorage:
        """Return the storage that handles this key: the files or the tokens."""
        if spec.is_age:
            return cast(KeyStorage, self.age)
        if spec.token is None:
            return self._files
        return cast(KeyStorage, self._tokens)

    def list_warnings(self) -> list[str]:
        """Return the warnings about new key files, and about keys on tokens."""
        warnings = []
        for storage in (self._files, self.age, self._tokens):
            if storage:
                warnings += storage.warnings
        return warnings

    def find_keys(self, specs: Sequence[KeySpec]) -> list[ExistingKey | None]:
        """Return the existing key, or None, for each requested key."""
        return self.map_by_storage(specs, lambda storage, batch: storage.find_existing_keys(batch))

    def map_by_storage(
        self, items: Sequence[_Item], work: Callable[[KeyStorage, list[_Item]], Sequence[_Result]]
    ) -> list[_Result]:
        """Call ``work`` for the items on tokens, then for those in files; return the results in the items' order."""
        results: dict[int, _Result] = {}
        for storage in (self._tokens, self._files, self.age):
            if storage is None:
                continue
            indexes = [index for index, item in enumerate(items) if self.get_storage(_get_key_spec(item)) is storage]
            if indexes:
                batch_results = work(storage, [items[index] for index in indexes])
                results.update(zip(indexes, batch_results))
        return [results[index] for index in range(len(items))]


def _get_key_spec(item: KeySpec | PlannedAction) -> KeySpec:
    """Return a key's validated options, given either these or its planned action."""
    return item.spec if isinstance(item, PlannedAction) else item


def _apply_decisions(
    storage: KeyStorage, decisions: list[PlannedAction], proofs: dict[str, str]
) -> list[AppliedDecision]:
    """Carry out the planned actions on keys, and add new signing keys' proofs of possession to ``proofs``."""
    applied, new_proofs = storage.apply_decisions(decisions)
    proofs.update(new_proofs)
    return applied


def _build_signing_proofs(specs: Sequence[KeySpec], storages: _KeyStorages, key_ids: list[str]) -> dict[str, str]:
    """Return, for the existing keys with these IDs, each key's signed statement that it is a signing key."""
    proofs = {}
    for spec, key in zip(specs, storages.find_keys(specs)):
        if key is not None and key.facts.key_id in key_ids:
            proof = storages.get_storage(spec).build_signing_proof(spec, key)
            if proof is not None:
                proofs[key.facts.key_id] = canonical.encode_base64(proof)
    return proofs


def _ask_for_confirmation(
    decisions: Sequence[PlannedAction], step: str | None, checks_users: bool
) -> protocol.ProvisionReply | None:
    """Return a request that the controller confirm the destruction of keys, or None if needless.

    Args:
        checks_users: The controller can find out which other hosts have a key on a token.
    """
    if step == protocol.CONFIRMED.name:
        return None
    if step is not None:
        raise OptionError("step: is internal and set by the collection only; leave it out")

    question = protocol.ProvisionReply()
    for decision in decisions:
        removal = decision.removal
        if removal and removal.needs_archive:
            question.setdefault("unconfirmed", []).append(_describe_removal(removal))
        if removal and checks_users and decision.spec.token is not None:
            question.setdefault("on_tokens", {})[removal.key] = removal.key_id
    return question or None


def _report_pending(decisions: Sequence[PlannedAction], request: protocol.ProvisionRequest) -> list[protocol.Row]:
    """Return the rows that accompany a request for confirmation. The next call may apply what they announce."""
    if request.get("announce"):
        return [key_report.report_predicted(decision).row for decision in decisions]
    return [key_report.report_unchanged(decision) for decision in decisions]


def _spare_if_shared(decision: PlannedAction, unshared: Sequence[str]) -> PlannedAction:
    """Return the planned action, unless it destroys a key on a token that the controller has not found unshared."""
    if decision.removal is None or decision.spec.token is None or decision.removal.key_id in unshared:
        return decision
    if decision.action == "replace":  # the controller refuses to replace a shared key, so it has seen another one
        raise KeyExists(f"{decision.spec.key}: another run has changed this key meanwhile; run again")
    return PlannedAction(decision.spec, decision.existing, "leave")


def _describe_removal(removal: key_removal.Removal) -> protocol.UnconfirmedRemoval:
    """Describe a key to destroy, so that the controller can confirm that it is archived."""
    return protocol.UnconfirmedRemoval(
        key=removal.key,
        key_id=removal.key_id,
        reason=removal.reason,
        sealed_key=removal.sealed_key,
        is_signing_key=removal.is_signing_key,
        is_waived=removal.is_waived,
    )


def _add_permit(decision: PlannedAction, confirmed: Mapping[str, str]) -> PlannedAction:
    """Authorize a planned action that destroys a key; raise NotArchivedRefused if the key must be archived first.

    Other actions are returned unchanged. ``confirmed`` has the digests of verified archived copies, by key ID.
    """
    if decision.removal is None:
        return decision
    return replace(decision, permit=key_removal.authorize(decision.removal, confirmed))
