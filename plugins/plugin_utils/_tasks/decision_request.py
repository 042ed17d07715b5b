# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of decision_request: ask the agents of some keys for a decision.

The decision destroys the archived keys, destroys their shares that lack a post-quantum layer, or releases their holds.
"""

from __future__ import annotations

from collections.abc import Sequence

from ...module_utils._base import messages
from ...module_utils._base.errors import FormatError, ObjectNotFound, OptionError
from ...module_utils._base.formats import periods, times
from ...module_utils._base.formats.names import escape_controls, join_first
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import offer
from ...module_utils._custody.sealing.agent_certificate import read_certificate
from ...module_utils._lifecycle.key_access.key_files import read_private_key
from ...module_utils._pki.statements import decision_statement
from ...module_utils._pki.statements.decision_statement import Target
from ...module_utils._protocol import decision_request as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.archive import key_history, key_summary
from .._custody.disks import keys_in_use
from .._custody.retention import layer_coverage, owner_holds
from .._custody.retention.replaced_shares import DecisionShares
from .._state.ledger import current_revisions, decisions, destroyed_archives, records, write_offs
from .._state.vault.contract import Vault

#: How many keys' records are read at once.
_KEYS_PER_BATCH = 500

_HELD = "held: "
_IN_USE = "the only copy of the disk key of "


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Sign and store a decision about archived keys, which takes effect once enough recovery agents approve it.

    The option ``purpose`` selects the decision: to destroy the archived keys, to destroy their secret shares that lack
    post-quantum encryption, or to release their legal holds.
    """
    params = task.params
    purpose = params["purpose"]
    key_ids = _choose_keys(task)
    targets = _build_targets(task.vault, key_ids, purpose)
    if not any(target.sealed_keys for target in targets):
        raise OptionError(
            "purpose: no share of these keys can be destroyed yet; run the playbook agents first, which adds the "
            "missing layers (docs/reference/agents.md explains which shares are kept)"
        )

    try:
        certificate = read_certificate(params["signing_certificate"], "signing_certificate", times.now())
        lifetime = periods.parse_duration(params["expires_in"], "expires_in")
        expires = times.format_time(times.now() + lifetime)
        decision = decision_statement.build(purpose, targets, params["reason"], expires, certificate)
    except FormatError as error:
        raise OptionError(str(error)) from error
    signing_key = read_private_key(params["signing_key"], params["signing_key_passphrase"], "signing_key")
    decision_id = decision.compute_id()
    envelope = decision.sign(signing_key)
    decision_statement.verify(envelope, decision_id)  # fails unless the certificate belongs to the signing key

    if not task.check_mode:
        event_keys = [(target.key_id, "asked for") for target in targets]
        detail = f"decision {decision_id}: {params['reason']}"
        task.log.write(purpose, "success", event_keys, detail)
        decisions.create(task.vault, decision_id, envelope, targets)

    owners = sorted({target.key_owner for target in targets})
    return {
        "changed": True,
        "decision_id": None if task.check_mode else decision_id,
        "key_count": len(targets),
        "key_owners": owners,
        "summary": key_summary.summarize(task.vault, dict.fromkeys(key_ids, purpose)),
    }


def _build_targets(vault: Vault, key_ids: Sequence[str], purpose: str) -> list[Target]:
    """Return one entry per key for a decision that the recovery agents vote on, such as destroying archived keys.

    An entry has the key's owner, the length of its history of legal holds, and the digests of its encrypted copies. If
    ``purpose`` is ``protect``, the digests are instead those of the secret shares to destroy for lack of post-quantum
    encryption.
    """
    targets: list[Target] = []
    share_finder = DecisionShares(vault) if purpose == "protect" else None
    for start in range(0, len(key_ids), _KEYS_PER_BATCH):
        valid, current = current_revisions.read_valid_and_current(vault, key_ids[start : start + _KEYS_PER_BATCH])
        hold_counts = decisions.count_holds(vault, current)
        share_digests = share_finder.find(valid, current) if share_finder else {}

        for key_id, revisions in current.items():
            if not revisions:
                remedy = offer("look it up with the playbook status", "correct")
                raise ObjectNotFound(f"keys: the vault has no valid record of key {key_id}", remedy)
            if share_finder:
                digests = share_digests[key_id]
            else:
                digests = tuple(sorted({revision.sealed_key for revision in revisions}))
            targets.append(Target(key_id, revisions[-1].key_owner, digests, hold_counts[key_id]))
    return targets


def _choose_keys(task: ControllerTask[protocol.Options]) -> list[str]:
    """Return the IDs of the archived keys that the recovery agents are asked to vote on.

    The options ``keys`` and ``key_owner`` select the keys. Keys of the owner to which the vote cannot apply are left
    out, with a warning.

    Raises:
        OptionError: The vote cannot cover a key that ``keys`` lists, or any of the owner's keys.
    """
    listed_ids = task.params["keys"]
    owner = task.params["key_owner"]
    if task.params["purpose"] == "protect" and not listed_ids and not owner:
        return _list_keys_to_protect(task.vault)

    selected = key_history.read_selected_keys(task.vault, listed_ids, owner)
    key_ids = sorted(selected)
    reasons = _find_exclusion_reasons(task, key_ids)
    if not listed_ids:
        for key_id in write_offs.read(task.vault, records.read_valid(task.vault, key_ids)):
            reasons[key_id] = "written off, so no quorum can decide about it"

    chosen = [key_id for key_id in key_ids if key_id not in reasons]
    left_out = [f"{key_id} ({reason})" for key_id, reason in reasons.items()]
    if not left_out:
        return chosen
    if listed_ids or not chosen:
        text = f"keys: the decision cannot include {len(left_out)} of these keys: {join_first(left_out, 5)}"
        remedy = offer("Leave them out", "correct")
        if any(reason.startswith(_HELD) for reason in reasons.values()):
            remedy += ", or " + offer("release their holds first", "request_decision", purpose="lift_hold")
        if any(reason.startswith(_IN_USE) for reason in reasons.values()):
            remedy += ". To end the use of a disk key, rotate it, retire its host, or run apply with retired: true"
        raise OptionError(text, remedy)
    cause = f"{len(left_out)} keys are left out: {join_first(left_out, 20)}"
    messages.report(Message("keys-left-out-of-decision", cause))
    return chosen


def _find_exclusion_reasons(task: ControllerTask[protocol.Options], key_ids: Sequence[str]) -> dict[str, str]:
    """Return, by key ID, why a key cannot be part of the recovery agents' vote that this task requests.

    The key's archive may be destroyed already, a volume may depend on it, a legal hold may forbid its destruction, or
    it may have no hold to release.
    """
    purpose = task.params["purpose"]
    held = decisions.find_held(task.vault, key_ids)
    if purpose == "lift_hold":
        return {key_id: "there is no hold on it" for key_id in key_ids if key_id not in held}

    if purpose == "destroy":
        held = {**owner_holds.find_covered(task.vault, key_ids), **held}

    reasons = {}
    if purpose != "protect":  # protect keeps the archived key, so neither its use nor a hold prevents it
        for key_id, volume in _find_disk_keys_in_use(task.vault, key_ids).items():
            reasons[key_id] = _IN_USE + escape_controls(volume)
        for key_id, hold_reasons in held.items():
            reasons[key_id] = _HELD + "; ".join(hold_reasons)
    for key_id in sorted(destroyed_archives.find(task.vault, key_ids)):
        reasons[key_id] = "already destroyed"
    return reasons


def _find_disk_keys_in_use(vault: Vault, key_ids: Sequence[str]) -> dict[str, str]:
    """Return, by key ID, the volume that depends on each of these keys that has one."""
    in_use = {}
    for start in range(0, len(key_ids), _KEYS_PER_BATCH):
        valid = records.read_valid(vault, key_ids[start : start + _KEYS_PER_BATCH])
        in_use.update(keys_in_use.find_among(vault, valid))
    return in_use


def _list_keys_to_protect(vault: Vault) -> list[str]:
    """Return the IDs of the archived keys whose secret shares are not all protected by post-quantum encryption.

    These are the keys that can be recovered without a post-quantum key, and the keys that still have obsolete shares
    without that encryption. The latter are included because one stored document may contain shares of keys of both
    kinds.

    Raises:
        ObjectNotFound: No key can be recovered without a post-quantum key.
    """
    coverage = layer_coverage.Coverage(vault)
    share_finder = DecisionShares(vault)
    unprotected: set[str] = set()
    with_obsolete_shares: set[str] = set()
    for all_valid, current in current_revisions.iterate_valid_and_current(vault):
        valid = {key_id: all_valid[key_id] for key_id in current}
        unprotected.update(coverage.find_unprotected_keys(valid))
        for key_id, share_digests in share_finder.find(valid, current).items():
            if share_digests:
                with_obsolete_shares.add(key_id)

    if not unprotected:
        raise ObjectNotFound("purpose: every key is already protected")
    return sorted(unprotected | with_obsolete_shares)
