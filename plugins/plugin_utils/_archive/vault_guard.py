# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse to change a host through a vault other than the one that the host's receipts name.

Invariant: a host with receipts is changed only if the vault has at least one of the events or archives that they name,
or if the vault's log records that a rollback or a new vault was accepted. A missing vault is never created for such a
host.

The check travels with the task's first call (module_utils/_vault_match.py), so it normally costs no call of its own.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils import _vault_match
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, WrongVault
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import record
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.canonical import check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.vault_match import (
    MATCH_VAULT,
    MatchRequest,
    WrappedStep,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import (
    AnyHostReply,
    SendStep,
    explain_malformed_reply,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import location_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import acceptances, event_log, known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing.commands import format_command
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.open import EmptyVault

#: The maximum number of revisions of the sampled key that the host compares with its receipt.
_MAX_SAMPLED_REVISIONS = 16
#: The name of an event has twelve digits.
_EVENT_LIMIT = 10**12


class VaultGuard:
    """Wraps ``ControllerTask.send`` for one task on one host, to check that the host's receipts match the vault."""

    def __init__(self, call: SendStep, host: str, inventory: Sequence[str]) -> None:
        """Prepare to check that a host's receipts for archived keys match the task's vault.

        ``call`` runs the task's module on the host. ``inventory`` has the ``-i`` values for commands in error messages.
        """
        self._send = call
        self._host = host
        self._inventory = inventory
        self._unchecked_vault: Vault | None = None
        self._archives: dict[str, list[str]] = {}

    def require_no_receipts(self, path: str) -> None:
        """Raise WrongVault if the host has receipts for archived keys; call before creating a vault at ``path``."""
        reply = self._send(MATCH_VAULT.name, MatchRequest(archives={}, wrapped=None), False)
        if _read_heads(reply):
            raise self._explain_mismatch(f"there is no vault at {path}")

    def watch(self, vault: Vault) -> Mapping[str, str]:
        """Make the next module run on the host check that the host archived its keys in this vault, not another.

        Returns:
            The IDs of the archived keys that the vault expects on the host, by path or PKCS#11 URI.
        """
        expected = location_notes.find_expected(vault, self._host)
        self._unchecked_vault = vault
        sampled_key_ids = list(expected.values())[-1:]
        self._archives = _sample_archives(vault, sampled_key_ids)
        return expected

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
        request = MatchRequest(archives=archives, wrapped=WrappedStep(step=step, relay=relay))
        reply = self._send(MATCH_VAULT.name, request, predicting, **option_overrides)
        heads = _read_heads(reply)
        if not heads:  # the host has run the wrapped step
            self._unchecked_vault = None
            return reply

        self._require_match(vault, heads)
        self._unchecked_vault = None
        return self._send(step, relay, predicting, **option_overrides)

    def _choose_archives(self, vault: Vault, options: Mapping[str, object]) -> dict[str, list[str]]:
        """Return the sealed keys, by key ID, that the host compares with its receipts in a call with these options."""
        return self._archives

    def _require_match(self, vault: Vault, heads: Sequence[Head]) -> None:
        """Raise WrongVault unless this is the vault in which the host archived its keys, or an operator accepted it.

        ``heads`` are the log events that the host's archive receipts name. The vault's log must contain at least one.
        """
        if isinstance(vault, EmptyVault):
            _backend, _space, address = vault.address.partition(" ")
            raise self._explain_mismatch(f"there is no vault at {address}")

        # The oldest or the newest event almost always matches, which saves reading the others from a server.
        oldest_and_newest = {heads[0], heads[-1]}
        for candidates in (oldest_and_newest, set(heads)):
            if len(event_log.find_missing_heads(vault, candidates)) < len(candidates):
                return

        if known_heads.list_warnings(vault):
            raise self._explain_rollback(vault)
        if not acceptances.is_recorded(vault):
            raise self._explain_mismatch(f"the vault ({vault.address}) has none of the events that they name")

    def _explain_mismatch(self, finding: str) -> WrongVault:
        """Return the error for a host whose keys were archived in another vault, with the command to accept this one.

        ``finding`` is a clause that says what is wrong with this vault.
        """
        command = format_command(self._inventory, "merge", "keyops_accept_new_vault=REASON")
        correct = offer("If keyops_vault is wrong, correct it", "correct")
        accept = offer("accept this vault", "run", playbook="merge", keyops_accept_new_vault="REASON")
        archive = offer("then run the playbook archive", "run", playbook="archive")
        return WrongVault(
            f"vault: {escape_controls(self._host)} has receipts for archived keys, but {finding}. Nothing was "
            f"changed. {correct}. If it is right, because the other vault is lost or was created by mistake, or "
            f"because this is an older backup, {accept} and {archive}: {command}"
        )

    def _explain_rollback(self, vault: Vault) -> WrongVault:
        """Return the error for a vault whose event log has lost events that the controller saw earlier."""
        return WrongVault(
            f"vault: it has none of the events that the receipts of {escape_controls(self._host)} name, so nothing "
            f"was changed: {known_heads.list_warnings(vault)[0]}"
        )


def warn_of_lost_heads(vault: Vault, heads: Sequence[tuple[object, str]]) -> list[str]:
    """Return a warning if the vault's log lacks events that a host noted in its receipts when it archived keys.

    Args:
        heads: The number and digest of each such event, as the host has reported them.
    """
    # The host must not cause the controller to read arbitrary objects, or very many.
    plausible_heads = []
    for number, digest in heads[: _vault_match.MAX_HEADS]:
        if isinstance(number, int) and 0 < number < _EVENT_LIMIT:
            plausible_heads.append(Head(number, digest))

    lost = event_log.find_missing_heads(vault, plausible_heads)
    if not lost:
        return []
    more = f" and {len(lost) - 1} more" if len(lost) > 1 else ""
    return [
        f"this host's receipts refer to events that are not in this vault's log (event {lost[0].number}{more}): the "
        "vault has lost or rewritten part of its log, or the keys were archived in a different vault. Check it with "
        "lifecycle_log_info and against copies kept elsewhere."
    ]


def _sample_archives(vault: Vault, key_ids: Sequence[str]) -> dict[str, list[str]]:
    """Return, by key ID, the digests of the encrypted keys that the first few archive records of each key name."""
    archives: dict[str, list[str]] = {}
    for key_id in key_ids:
        archives[key_id] = []
        record_paths = vault.list(f"records/{key_id}/", limit=_MAX_SAMPLED_REVISIONS)
        for content in vault.read_ahead(record_paths).values():
            with contextlib.suppress(FormatError):  # the task reports objects that are not records
                archives[key_id].append(record.parse(content).sealed_key)
    return archives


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
