# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse to change a host's keys through a vault other than the one that their receipts name.

Invariant: if a task's key locations have receipts, the host is changed only if the vault has at least one of the events
or archives that they name, or if the vault's log records that a rollback or a new vault was accepted. A missing vault
is never created for such a task. If only the receipts of other locations do not match, no key is sealed, and all other
work goes on. A sealed key's receipt would match this vault, and so silence the check for good. A host that uses two
vaults on purpose needs an acceptance. If a role passes on one of the inventory's lists, the keys of all those lists
count as the task's.

The check travels with the task's first call (module_utils/_vault_match.py), so it normally costs no call of its own.
The reply also has the newest receipts, as evidence for the task's later checks for a rollback
(_state/log/known_heads.py).
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from ....module_utils import _vault_match
from ....module_utils._base import messages, sync_points
from ....module_utils._base.errors import FormatError, WrongVault
from ....module_utils._base.formats import age_locations, paths, record
from ....module_utils._base.formats.canonical import check_digest
from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._pki.statements.codec import Head
from ....module_utils._protocol.vault_match import MATCH_VAULT, MatchRequest, WrappedStep
from ....module_utils._vault_match import identify_location
from ..._ansible.host_reply import AnyHostReply, SendStep, explain_malformed_reply
from ..._state.ledger import location_notes, prefetching
from ..._state.ledger.commands import format_command
from ..._state.log import acceptances, event_log, known_heads
from ..._state.vault.contract import Vault
from ..._state.vault.open import EmptyVault

#: The maximum number of revisions of the sampled key that the host compares with its receipt.
_MAX_SAMPLED_REVISIONS = 16
#: The name of an event has twelve digits.
_EVENT_LIMIT = 10**12
#: The options whose items have a key location in ``key``.
_KEY_OPTIONS = ("keys", "certify")


class OtherVaultFound(Exception):
    """Ends a call that the host has not run, so that its caller can leave out the keys that cannot be archived."""

    def __init__(self, message: Message) -> None:
        """Keep the reason why no key is sealed."""
        super().__init__()
        self.message = message


@contextlib.contextmanager
def interrupt_for_other_vault(vault: Vault | None) -> Iterator[None]:
    """Raise OtherVaultFound if the task's first call is in this block, and shows that no key may be sealed."""
    if vault is None:
        yield
        return

    def interrupt(message: Message) -> None:
        raise OtherVaultFound(message)

    former = vault.evidence.announce_other_vault
    vault.evidence.announce_other_vault = interrupt
    try:
        yield
    finally:
        vault.evidence.announce_other_vault = former


class VaultGuard:
    """Wraps ``ControllerTask.send`` for one task on one host, to check that the host's receipts match the vault."""

    #: Whether the receipts of keys that have left the host must be in the vault too.
    _owns_all_receipts = False

    def __init__(self, call: SendStep, host: str, inventory: Sequence[str], params: Mapping[str, Any]) -> None:
        """Prepare to check that the receipts of a task's keys match its vault.

        ``call`` runs the task's module on the host. ``inventory`` has the ``-i`` values for commands in error messages,
        and ``params`` the task's options.
        """
        self._call = call
        self._host = host
        self._inventory = inventory
        self._locations = None if self._owns_all_receipts else _list_locations(params)
        self._unchecked_vault: Vault | None = None
        self._archives: dict[str, list[str]] = {}
        self._expected: Mapping[str, str] = {}

    def include(self, keys: Sequence[str]) -> None:
        """Treat the receipts of these other keys of the host like those of the task's keys."""
        if self._locations is not None:
            self._locations = sorted({*self._locations, *map(_normalize, keys)})

    def require_no_receipts(self, path: str) -> None:
        """Raise WrongVault if the task's key locations have receipts; call before creating a vault at ``path``."""
        reply = self._send(MATCH_VAULT.name, MatchRequest(archives={}, locations=self._locations, wrapped=None), False)
        if not _read_heads(reply):
            return
        if _are_of_task(reply):
            raise _explain_mismatch(self._host, self._inventory, f"there is no vault at {path}")
        messages.report(self._explain_other_vault(path))

    def watch(self, vault: Vault) -> None:
        """Make the next module run on the host check that the host archived its keys in this vault, not another.

        The vault caches its reads from now on, because the guard sees every call to the host.
        """
        vault.cache_reads()
        prefetching.fetch_locations(vault, self._host)
        expected = location_notes.find_expected(vault, self._host)
        self._expected = expected
        self._unchecked_vault = vault
        locations = set(map(identify_location, self._locations or ()))
        of_task = [key_id for key, key_id in expected.items() if identify_location(key) in locations]
        sampled_key_ids = (of_task or list(expected.values()))[-1:]
        self._archives = _sample_archives(vault, sampled_key_ids)

    def call(
        self, step: str | None, relay: object = None, predicting: bool = False, **option_overrides: object
    ) -> AnyHostReply:
        """Run a step of the task's module on the host, and return its reply.

        The first call also checks that the host's receipts for archived keys match the vault. ``relay`` is the step's
        input, and ``predicting`` forces check mode.

        Raises:
            WrongVault: This is the first call, and the vault does not match. The host was not changed.
        """
        vault = self._unchecked_vault
        if vault is None:
            return self._send(step, relay, predicting, **option_overrides)

        archives = self._choose_archives(vault, option_overrides)
        wrapped = WrappedStep(step=step, relay=relay)
        request = MatchRequest(archives=archives, locations=self._locations, wrapped=wrapped)
        reply = self._send(MATCH_VAULT.name, request, predicting, **option_overrides)
        returned = dict(reply.raw)
        read_receipted = partial(self._read_receipted, vault, returned.pop(_vault_match.RECENT, []))
        heads = _read_heads(reply)
        if heads:
            self._compare_heads(vault, heads, _are_of_task(reply))

        self._unchecked_vault = None
        vault.evidence.read_receipted = read_receipted
        if not heads:  # the host has run the wrapped step
            return replace(reply, raw=returned)
        if vault.evidence.other_vault:
            vault.evidence.announce_other_vault(vault.evidence.other_vault)
        return self._send(step, relay, predicting, **option_overrides)

    def _send(self, step: str | None, relay: object, predicting: bool, **option_overrides: object) -> AnyHostReply:
        with sync_points.afterwards():
            return self._call(step, relay, predicting, **option_overrides)

    def _compare_heads(self, vault: Vault, heads: Sequence[Head], are_of_task: bool) -> None:
        """Raise WrongVault if the vault has none of these events, or only stop sealing if they are of other keys."""
        if are_of_task:
            _require_match(vault, heads, self._host, self._inventory)
        elif not _has_any(vault, heads) and not acceptances.is_recorded(vault):
            doubts = known_heads.list_doubts(vault)
            message = self._explain_other_vault(_get_location(vault), doubts)
            messages.report(message)
            is_restored = any(doubt.id == "vault-rolled-back" for doubt in doubts)  # then it is the right vault
            if not is_restored and not messages.is_accepted(message):
                vault.evidence.other_vault = message

    def _read_receipted(self, vault: Vault, receipts: object) -> list[Head]:
        """Return the heads of the reported receipts whose archives the vault should have, and lacks.

        A location that neither the task nor the vault names may belong to another vault. A receipt whose archive exists
        may have the head of a copy, from which the key was recovered.
        """
        locations = set(map(identify_location, [*(self._locations or ()), *self._expected]))
        archives = {}
        with explain_malformed_reply("its receipts"):
            if not isinstance(receipts, list) or len(receipts) > _vault_match.MAX_RECENT:
                raise FormatError("the receipts are not a short list")
            for receipt in receipts:
                if not isinstance(receipt, dict):
                    raise FormatError("a receipt is not an object")
                if self._owns_all_receipts or identify_location(str(receipt.get("place"))) in locations:
                    key_id = check_digest(str(receipt.get("key_id")))
                    archives[_read_head(receipt.get("head"))] = (key_id, receipt.get("sealed_key"))

        heads = []
        for head in event_log.find_missing_heads(vault, archives):
            key_id, sealed_key = archives[head]
            if sealed_key not in _sample_archives(vault, [key_id])[key_id]:
                heads.append(head)
        return heads

    def _choose_archives(self, vault: Vault, options: Mapping[str, object]) -> dict[str, list[str]]:
        """Return the sealed keys, by key ID, that the host compares with its receipts in a call with these options."""
        return self._archives

    def _explain_other_vault(self, location: str, doubts: Sequence[Message] = ()) -> Message:
        """Return the message that the vault lacks the host's other keys. A known rollback has its own remedy."""
        cause = (
            f"{escape_controls(self._host)} has archived other keys in a different vault, or this one has lost them. "
            f"This task uses the vault at {location}"
        )
        remedy = _describe_remedies(self._inventory)
        if doubts:
            cause += f", and {doubts[0].cause}"
            remedy = doubts[0].remedy
        return Message("host-has-another-vault", cause, remedy, place=location)


class StationVaultGuard(VaultGuard):
    """The guard for people. Their keys have left the station, and another vault would give everyone new ones."""

    _owns_all_receipts = True


def _list_locations(params: Mapping[str, Any]) -> list[str] | None:
    """Return the key locations in a task's options, in the form of ``MatchRequest``."""
    if "host" in params:  # a retirement concerns all keys of its host
        return None
    items = []
    for options in (params, *(params.get("exports") or ())):
        for name in _KEY_OPTIONS:
            if isinstance(options.get(name), list):  # some modules have yet to validate their lists
                items += options[name]

    locations = set()
    for item in items:
        if isinstance(item, Mapping) and item.get("match") is not None:  # its keys' locations are not known yet
            return None
        if isinstance(item, Mapping) and item.get("key"):
            locations.add(_normalize(str(item["key"])))
    if params.get("disks"):
        locations.add("")
    return sorted(locations)


def _normalize(key: str) -> str:
    return location_notes.normalize(age_locations.get_file(key))


def _get_location(vault: Vault) -> str:
    """Return a vault's address without the name of its backend."""
    _backend, _space, location = vault.address.partition(" ")
    return location


def _has_any(vault: Vault, heads: Sequence[Head]) -> bool:
    """Return whether the vault's log has at least one of these events."""
    # The oldest or the newest event almost always matches, which saves reading the others from a server.
    oldest_and_newest = {heads[0], heads[-1]}
    for candidates in (oldest_and_newest, set(heads)):
        if len(event_log.find_missing_heads(vault, candidates)) < len(candidates):
            return True
    return False


def _require_match(vault: Vault, heads: Sequence[Head], host: str, inventory: Sequence[str]) -> None:
    """Raise WrongVault unless the vault's log has one of the events that receipts name, or an operator accepted it."""
    if isinstance(vault, EmptyVault):
        raise _explain_mismatch(host, inventory, f"there is no vault at {_get_location(vault)}")
    if _has_any(vault, heads):
        return

    doubts = known_heads.list_doubts(vault)
    if doubts:
        raise WrongVault(
            f"vault: it has none of the events that the receipts of {escape_controls(host)} name: {doubts[0].cause}",
            doubts[0].remedy,
        )
    if not acceptances.is_recorded(vault):
        raise _explain_mismatch(host, inventory, f"the vault ({vault.address}) has none of the events that they name")


def _explain_mismatch(host: str, inventory: Sequence[str], finding: str) -> WrongVault:
    """Return the error for keys that were archived in another vault, with the command to accept this one.

    ``finding`` is a clause that says what is wrong with this vault.
    """
    return WrongVault(
        f"vault: {escape_controls(host)} has receipts for archived keys, but {finding}",
        _describe_remedies(inventory),
    )


def _describe_remedies(inventory: Sequence[str]) -> Remedy:
    """Return what to do about a vault that lacks a host's archived keys."""
    command = format_command(inventory, "merge", "keyops_accept_new_vault=REASON")
    correct = offer("If keyops_vault is wrong, correct it", "correct")
    accept = offer("accept this vault", "run", playbook="merge", keyops_accept_new_vault="REASON")
    archive = offer(f"then run {APPLY.playbook}", "run", playbook="apply")
    merge = (
        ". If a backup was restored and a newer copy exists, merge that first (docs/how-to/restore-a-backup.md). If "
        "the vault is right, because the other vault is lost or was created by mistake, or because this is an older "
        "backup, "
    )
    return correct + merge + accept + " and " + archive + f": {command}"


def require_known_receipts(
    vault: Vault, heads: Sequence[tuple[object, str]], host: str, inventory: Sequence[str]
) -> None:
    """Raise WrongVault if the receipts of the keys that a host has read name events, and the vault has none of them.

    This covers the keys whose receipts do not name their location: moved ones, and those in PKCS#12 files.
    """
    plausible_heads = _list_plausible_heads(heads)
    if plausible_heads:
        _require_match(vault, plausible_heads, host, inventory)


def _list_plausible_heads(heads: Sequence[tuple[object, str]]) -> list[Head]:
    """Return the events that a host reports. It must not cause the controller to read arbitrary objects, or many."""
    plausible_heads = []
    for number, digest in heads[: _vault_match.MAX_HEADS]:
        if isinstance(number, int) and 0 < number < _EVENT_LIMIT:
            plausible_heads.append(Head(number, digest))
    return plausible_heads


def report_lost_heads(vault: Vault, heads: Sequence[tuple[object, str]]) -> None:
    """Report if the vault's log lacks events that a host noted in its receipts when it archived keys.

    An acceptance cannot name the heads of receipts, so it covers all up to the latest that it knew to be lost.

    Args:
        heads: The number and digest of each such event, as the host has reported them.
    """
    lost = event_log.find_missing_heads(vault, _list_plausible_heads(heads))
    if not lost:
        return
    accepted_number = acceptances.find_accepted_number(vault)
    doubts = known_heads.list_doubts(vault)
    messages.report(*doubts)  # the receipts may be the first evidence that this run has
    if lost[-1].number <= accepted_number and not doubts:
        return

    numbers = join_first([str(event.number) for event in lost], 1)
    cause = (
        f"this host's receipts refer to events that are not in this vault's log (event {numbers}): the "
        "vault has lost or rewritten part of its log, or the keys were archived in a different vault"
    )
    if not accepted_number and not any(doubt.id == "vault-rolled-back" for doubt in doubts):
        text = "Run the playbook merge with any newer copy and -e keyops_accept_rollback=REASON"
        merge = offer(text, "run", playbook="merge", keyops_vault_copy="FILE", keyops_accept_rollback="REASON")
        messages.report(Message("vault-rolled-back", cause, merge, place=vault.address))
        return
    if accepted_number:
        cause += ". This is expected if their loss is the one that was already accepted"
    messages.report(Message("receipts-name-missing-events", cause, place=_get_location(vault)))


def _sample_archives(vault: Vault, key_ids: Sequence[str]) -> dict[str, list[str]]:
    """Return, by key ID, the digests of the encrypted keys that the first few archive records of each key name."""
    archives: dict[str, list[str]] = {}
    for key_id in key_ids:
        archives[key_id] = []
        record_paths = vault.list(paths.records_of(key_id), limit=_MAX_SAMPLED_REVISIONS)
        for content in vault.read(record_paths).values():
            with contextlib.suppress(FormatError):  # the task reports objects that are not records
                archives[key_id].append(record.parse(content).sealed_key)
    return archives


def _are_of_task(reply: AnyHostReply) -> bool:
    """Return whether the events in a host's reply are those of the receipts of the task's own key locations."""
    return reply.relay.get("are_of_task") is not False


def _read_heads(reply: AnyHostReply) -> list[Head]:
    """Return the log events (number and digest) that a host reports when it suspects that the vault is the wrong one.

    The host noted these events of the vault's log when it archived keys. The list is empty if the host found no
    mismatch, in which case it has already run any requested module step.
    """
    if not isinstance(reply.relay, dict):
        return []
    listed = reply.relay.get(_vault_match.UNMATCHED, [])
    with explain_malformed_reply("its receipts"):
        if not isinstance(listed, list) or len(listed) > _vault_match.MAX_HEADS:
            raise FormatError("the heads are not a short list")
        return [_read_head(pair) for pair in listed]


def _read_head(pair: object) -> Head:
    """Validate and return the number and digest with which a host refers to an event in the vault's log."""
    if not isinstance(pair, list) or len(pair) != 2:
        raise FormatError("a head is not a pair")
    number, digest = pair
    if not isinstance(number, int) or not 0 < number < _EVENT_LIMIT:
        raise FormatError("a head has an invalid number")
    return Head(number, check_digest(digest))
