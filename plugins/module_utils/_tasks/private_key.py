# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The private keys of one host: generated, kept, replaced or removed, in one pass.

1. Read and check every option.
2. Look at every place: the files (keys_in_files.py), the tokens (keys_on_tokens.py).
3. Decide for every key (key_plan.py).
4. Ask the controller about keys that may go only when their archive is confirmed (key_removal.py); until it has
   answered, nothing at all is changed.
5. Generate what is missing, and write: each key whole or not at all. Tokens first, since they refuse more often.
6. Report from what is then there.

A killed run leaves a part of 5, and the next run goes on. Of two runs at once, one creates a key, the other finds it.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, TypeVar

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._generation import key_report as report
from ansible_collections.keyops.lifecycle.plugins.module_utils._generation.key_plan import (
    Decision,
    ExistingKey,
    Wish,
    add_removals,
    decide,
    read_wishes,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._generation.keys_in_files import Files
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import AnyFlowResult, FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import Receipt
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import private_key as protocol

_Item = TypeVar("_Item", Wish, Decision)
_Result = TypeVar("_Result")


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """The whole process; _protocol/private_key.py describes the steps and their relays.

    Raises:
        KeyopsError: as the functions below; nothing was changed unless the disk or a token failed.
    """
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    wishes = read_wishes(task.params["keys"])  # 1
    with contextlib.ExitStack() as stack:
        only_looks = task.check_mode or task.step == protocol.PROVE.name
        places = _Places(wishes, state_dir, only_looks, stack)
        if task.step == protocol.PROVE.name:
            request = task.read_relay(protocol.PROVE)
            return FlowResult(False, [], relay=protocol.ProveReply(proofs=_prove(wishes, places, request["prove"])))
        return _provision(task, wishes, places, state_dir)


def _provision(
    task: HostTask[protocol.Options], wishes: list[Wish], places: _Places, state_dir: str
) -> FlowResult[protocol.ProvisionReply | None, protocol.Row]:
    existing: list[ExistingKey | None] = places.each(wishes, lambda place, mine: place.survey(mine))  # 2
    request = task.read_relay(protocol.PROVISION)
    relay: protocol.ProvisionRequest = request if isinstance(request, dict) else {}
    missing = [wish.key for wish, key in zip(wishes, existing) if key is None]
    receipts, warnings = _receipts.read_all(state_dir) if missing else ([], [])
    receipted = _receipts.find_expected(receipts, missing)
    belongs = {*relay.get("belongs", ()), *receipted}
    decisions = [decide(wish, key, places.of(wish), wish.key in belongs) for wish, key in zip(wishes, existing)]  # 3
    decisions = add_removals(decisions, state_dir)
    for decision in decisions:
        if decision.action not in ("none", "lose"):
            places.of(decision.wish).check(decision)
    question = _ask_for_locations(decisions, receipts) if relay.get("locate") else None
    question = question or _ask_for_confirmation(decisions, task.step)  # 4
    if question:
        return FlowResult(False, [report.report_unchanged(decision) for decision in decisions], relay=question)
    decisions = [_add_permit(decision, relay.get("confirmed", {})) for decision in decisions]
    if relay.get("announce") and not task.check_mode:
        predicted = [report.report_predicted(decision).row for decision in decisions]
        if any(row["changed"] for row in predicted):
            return FlowResult(False, predicted, relay=protocol.ProvisionReply(announced=True))
    proofs: dict[str, str] = {}
    if task.check_mode:
        outcomes = [report.report_predicted(decision) for decision in decisions]
    else:
        ends = places.each(decisions, lambda place, mine: _carry_out(place, mine, proofs))  # 5
        outcomes = [report.report_done(decision, key) for decision, key in ends]  # 6
        _release_receipts(decisions, receipts, state_dir)
    warnings += [decision.warning for decision in decisions if decision.warning]
    warnings += places.warnings()
    certificates = _read_certificates(decisions) if relay.get("locate") else []
    answer = protocol.ProvisionReply()
    if proofs:
        answer["proofs"] = proofs
    if receipted:
        answer["receipted"] = receipted
    if certificates:
        answer["certificates"] = certificates
    return replace(report.make_result(outcomes, warnings), relay=answer or None)


def _read_certificates(decisions: Sequence[Decision]) -> list[str]:
    """Base64 of the certificates of the keys that stay. The vault needs them once the host is not believed."""
    kept = [each for each in decisions if each.action in ("keep", "adjust") and each.wish.certificate]
    if not kept:
        return []
    # Not at the top: many keys name no certificate.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import certificate_files

    return [
        canonical.encode(certificate.der)
        for each in kept
        for certificate in certificate_files.read_own(
            each.wish.certificate, each.present_key.facts.key_id, each.wish.passphrase
        )
    ]


def _ask_for_locations(decisions: Sequence[Decision], receipts: Sequence[Receipt]) -> protocol.ProvisionReply | None:
    """Version 1 receipts name no location: any of them may be of a key that is about to be generated again."""
    usages = {decision.wish.usage for decision in decisions if decision.action == "create"}
    present = {decision.existing.facts.key_id for decision in decisions if decision.existing}
    unlocated = {
        receipt.key_id: receipt.usage
        for receipt in receipts
        if receipt.place is None and receipt.usage in usages and receipt.key_id not in present
    }
    return {"unlocated": unlocated} if unlocated else None


def _release_receipts(decisions: Sequence[Decision], receipts: Sequence[Receipt], state_dir: str) -> None:
    """A key that was removed or replaced on purpose is not lost. Removing a copy of it changes nothing."""
    freed = [decision for decision in decisions if decision.action in ("create", "replace", "remove", "none")]
    gone = {decision.existing.facts.key_id for decision in freed if decision.existing}
    if gone:
        receipts = _receipts.read_all(state_dir)[0]
    keys = {_receipts.normalize_place(decision.wish.key) for decision in freed}
    released = [each for each in receipts if each.place in keys or (each.place is None and each.key_id in gone)]
    _receipts.relocate(state_dir, [(receipt, "") for receipt in released])


class _Places:
    """Where the keys are: in files and, only where an item names one, on tokens."""

    def __init__(self, wishes: Sequence[Wish], state_dir: str, only_looks: bool, stack: contextlib.ExitStack) -> None:
        self._files = Files(state_dir, only_looks)
        self._tokens = None
        on_tokens = [wish for wish in wishes if wish.token is not None]
        if on_tokens:
            # Not at the top: keys in files need nothing of tokens.
            from ansible_collections.keyops.lifecycle.plugins.module_utils._generation.keys_on_tokens import Tokens

            self._tokens = stack.enter_context(Tokens(on_tokens, state_dir, only_looks))

    def of(self, wish: Wish) -> Any:
        return self._files if wish.token is None else self._tokens

    def warnings(self) -> list[str]:
        """About keys on tokens that are kept."""
        return list(self._tokens.warnings) if self._tokens else []

    def each(self, items: Sequence[_Item], work: Callable[[Any, list[_Item]], Sequence[_Result]]) -> list[_Result]:
        """What ``work`` gives for each item, each place with all its items at once; wishes or decisions."""
        results: dict[int, _Result] = {}
        for place in filter(None, (self._tokens, self._files)):
            numbers = [number for number, item in enumerate(items) if self.of(_get_wish(item)) is place]
            if numbers:
                results.update(zip(numbers, work(place, [items[number] for number in numbers])))
        return [results[number] for number in range(len(items))]


def _get_wish(item: Wish | Decision) -> Wish:
    return item.wish if isinstance(item, Decision) else item


def _carry_out(
    place: Any, decisions: list[Decision], proofs: dict[str, str]
) -> list[tuple[Decision, ExistingKey | None]]:
    ends, new_proofs = place.carry_out(decisions)
    proofs.update(new_proofs)
    return ends


def _prove(wishes: Sequence[Wish], places: _Places, key_ids: list[str]) -> dict[str, str]:
    """The statements of existing keys; only the controller knows which of them it needs."""
    proofs = {}
    for wish, key in zip(wishes, places.each(wishes, lambda place, mine: place.survey(mine))):
        if key is not None and key.facts.key_id in key_ids:
            proof = places.of(wish).prove(wish, key)
            if proof is not None:
                proofs[key.facts.key_id] = canonical.encode(proof)
    return proofs


def _ask_for_confirmation(decisions: Sequence[Decision], step: str | None) -> protocol.ProvisionReply | None:
    """Return the relay that asks the controller about archives, or None if no answer is needed."""
    if step == protocol.CONFIRMED.name:
        return None
    if step is not None:
        raise OptionError("step: is internal and set by the collection only; leave it out")
    unconfirmed = [_describe_removal(each.removal) for each in decisions if each.removal and each.removal.needs_archive]
    return {"unconfirmed": unconfirmed} if unconfirmed else None


def _describe_removal(removal: key_removal.Removal) -> protocol.UnconfirmedRemoval:
    return protocol.UnconfirmedRemoval(
        key=removal.key,
        key_id=removal.key_id,
        reason=removal.reason,
        sealed_key=removal.sealed_key,
        is_signing_key=removal.is_signing_key,
        is_waived=removal.is_waived,
    )


def _add_permit(decision: Decision, confirmed: Mapping[str, str]) -> Decision:
    if decision.removal is None:
        return decision
    return replace(decision, permit=key_removal.authorize(decision.removal, confirmed))
