# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Destroy the archive of keys when a quorum of their agents has decided so. old_shares.py covers the other purposes.

1. For every revision in use, m agents of a group have approved this decision. A key that has since been archived again,
   or put on hold, is kept. So is a disk key that is in use again, as after the restore of a header.
2. Each key is marked as destroyed, then its holds are checked, and then its sealed keys and shares are destroyed.
   Records, the event log, decisions and approvals remain: they show what was destroyed, and who decided it.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Mapping, Sequence, Set
from dataclasses import replace
from typing import Any

from ...module_utils._base import messages, remedies
from ...module_utils._base.errors import OptionError, RequestExpired
from ...module_utils._base.formats import paths
from ...module_utils._base.formats.names import join_first
from ...module_utils._base.formats.record import Record, check_id
from ...module_utils._base.fs import safe_files
from ...module_utils._base.messages import Message
from ...module_utils._lifecycle.key_access.key_files import read_private_key
from ...module_utils._pki.statements import decision_statement
from ...module_utils._pki.statements.codec import Head
from ...module_utils._pki.statements.decision_statement import SHARE_PURPOSES, Decision, Target
from ...module_utils._pki.statements.quorum import Poll
from ...module_utils._protocol import key_destruction as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.archive import key_summary
from .._custody.disks import keys_in_use
from .._custody.retention import destruction_certificate, old_shares, owner_holds, unfinished_decisions
from .._state.ledger import current_revisions, decisions, destroyed_archives, records, stored_shares
from .._state.log import event_log, known_heads
from .._state.vault.contract import Vault
from .._state.vault.predicted import PredictedVault


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Destroy archived keys or obsolete secret shares, as a quorum of recovery agents has approved.

    For archived keys, a signed certificate of destruction is written if the option ``certificate`` is set.
    """
    task.vault.require_every_read()
    if task.check_mode:
        task = replace(task, vault=PredictedVault.of(task.vault))
    decision_id = check_id(task.params["decision_id"], "decision_id")
    decision = decisions.read(task.vault, decision_id)
    purpose = task.params["purpose"]
    if decision.purpose != purpose:
        raise OptionError(
            f"decision_id: the purpose of this decision is {decision.purpose}, but the option purpose is {purpose}"
        )
    # A vault that was migrated or rolled back may lack a later hold.
    event_log.require_not_migrated(task.vault)
    known_heads.require_current(task.vault, read_expected_heads(task.params))
    pages = _choose_targets(task.vault, decision_id, decision)

    path = task.params["certificate"]
    signing_key = None
    if path and purpose == "destroy":
        signing_key = _prepare_certificate(task.params)

    erasure = contextlib.nullcontext() if task.check_mode else task.vault.destroying()
    with erasure:
        if purpose in SHARE_PURPOSES:
            result = _destroy_old_shares(task, decision_id, decision)
        else:
            rows: list[protocol.Row] = []
            key_ids = [target.key_id for page in pages for target in page]
            held_with_owner = owner_holds.find_covered(task.vault, key_ids).keys()
            for page in pages:
                rows += _destroy(task, decision_id, page, decision, held_with_owner)
            rows += _list_expired(task.vault, decision, rows)
            result = _build_result(task, rows)

    if path and signing_key and not task.check_mode:
        certificate = destruction_certificate.build(task.vault, path, decision_id, decision.reason, result["results"])
        if certificate:
            safe_files.replace_all([safe_files.NewFile(path, certificate.sign(signing_key), mode=0o644)])

    states = {}
    for row in result["results"]:
        if row["changed"] and task.check_mode:
            states[row["key_id"]] = "would be " + row["state"]
        else:
            states[row["key_id"]] = row["state"]
    left = unfinished_decisions.list_remaining_steps(purpose, result["results"])
    if purpose == "destroy":
        left += unfinished_decisions.list_begun_destructions(task.vault, result["results"])
    summary = key_summary.summarize(task.vault, states)
    return {**result, "left": [line.text for line in left], "summary": summary, **remedies.build_member(left)}


def _prepare_certificate(params: protocol.Options) -> Any:
    """Check that the certificate of destruction can be written, and return the private key that will sign it.

    Raises:
        OptionError: The certificate could not be written. This is checked before anything is destroyed.
    """
    path = params["certificate"] or ""
    if not params["signing_key"] or not os.path.isabs(path):
        raise OptionError("certificate: must be an absolute path, and requires signing_key")
    destruction_certificate.check_path(path, params["decision_id"])
    return read_private_key(params["signing_key"], params["signing_key_passphrase"], "signing_key")


def _destroy_old_shares(
    task: ControllerTask[protocol.Options], decision_id: str, decision: Decision
) -> protocol.Result:
    """Log and destroy the secret shares that the recovery agents voted to destroy, and return the task's result.

    These are shares that were replaced, or that lack post-quantum encryption.
    """
    shares = old_shares.OldShares(task.vault, decision_id, decision, task.params["recovery_groups"])
    for batch in shares.walk():
        if not batch.paths:
            continue
        if not task.check_mode:
            keys = [(key_id, batch.description) for key_id in sorted(batch.key_ids)]
            task.log.write(decision.purpose, "success", keys, f"decision {decision_id}: {decision.reason}")
        task.vault.destroy(batch.paths)
    return shares.build_result()


def read_expected_heads(params: protocol.ExpectedHeadOptions) -> list[Head]:
    """Parse the option ``expected_heads``: the numbers and digests of events that the vault's log must contain."""
    return [Head(item["number"], check_id(item["digest"], "expected_heads")) for item in params["expected_heads"]]


def _choose_targets(vault: Vault, decision_id: str, decision: Decision) -> list[list[Target]]:
    """Return, in batches, the archived keys named in a decision that the recovery agents vote on.

    If the decision has expired, return only the keys whose destruction has already begun under it.

    Raises:
        RequestExpired: The decision has expired, and there are no such keys.
    """
    pages = list(decisions.read_targets(vault, decision))
    try:
        decision_statement.require_unexpired(decision)
    except RequestExpired:
        key_ids = []
        for page in pages:
            key_ids += [target.key_id for target in page]
        decision_by_key = destroyed_archives.read_decision_ids(vault, key_ids)

        started_pages = []
        for page in pages:
            started_pages.append([target for target in page if decision_by_key.get(target.key_id) == decision_id])
        if decision.purpose != "destroy" or not any(started_pages):
            raise
        return started_pages
    return pages


def _list_expired(vault: Vault, decision: Decision, rows: Sequence[protocol.Row]) -> list[protocol.Row]:
    """Return result entries for the keys that were skipped because the agents' vote to destroy them has expired.

    These are the keys of ``decision`` that ``rows`` lacks.
    """
    processed = {row["key_id"] for row in rows}
    expired = []
    for page in decisions.read_targets(vault, decision):
        for target in page:
            if target.key_id not in processed:
                expired.append(_build_row(target, "expired"))
    return expired


def _build_row(target: Target, state: str, changed: bool = False, missing: str = "") -> protocol.Row:
    """Return the entry of the module's ``results`` for one archived key (``target``) that was to be destroyed.

    ``state`` is the outcome, such as ``destroyed`` or ``not approved``. ``missing`` describes the recovery agents'
    approvals that are still needed.
    """
    return protocol.Row(key_id=target.key_id, key_owner=target.key_owner, changed=changed, state=state, missing=missing)


def _build_result(task: ControllerTask[protocol.Options], results: list[protocol.Row]) -> protocol.Result:
    """Return the task's result, and report the keys not destroyed, missing approvals and copies held in escrow."""
    kept = []
    for row in results:
        if row["state"] not in ("destroyed", "gone"):
            kept.append(f"{row['key_id']} ({row['state']})")
    if kept:
        messages.report(
            Message("archives-not-destroyed", f"{len(kept)} keys were not destroyed: {join_first(kept, 20)}")
        )

    missing_approvals = list(dict.fromkeys(row["missing"] for row in results if row["missing"]))
    for agents in missing_approvals[:5]:
        messages.report(Message("decision-lacks-approvals", f"the decision needs the approval of {agents}"))
    if len(missing_approvals) > 5:
        cause = f"{len(missing_approvals) - 5} more sets of agents must approve; the results name them"
        messages.report(Message("decision-lacks-approvals", cause))

    if results:
        deposit_paths = task.vault.list(paths.DEPOSITS, limit=100)
        if any(not path.startswith(paths.MERGED_LOGS) for path in deposit_paths):
            cause = "escrow agencies have deposits, which may still hold these keys (docs/reference/vault.md#escrow)"
            messages.report(Message("deposits-keep-destroyed-keys", cause))
    return {"changed": any(row["changed"] for row in results), "results": results}


def _destroy(
    task: ControllerTask[protocol.Options],
    decision_id: str,
    page: list[Target],
    decision: Decision,
    held_with_owner: Set[str],
) -> list[protocol.Row]:
    """Destroy the encrypted copies and secret shares of a batch of archived keys; return a result entry for each key.

    A key is kept unless a quorum of recovery agents has approved ``decision`` for it, and no legal hold protects it.
    """
    in_use = current_revisions.read_current(task.vault, [target.key_id for target in page])
    poll = decisions.read_poll(task.vault, decision_id, decision, in_use)
    states = {target.key_id: _evaluate_target(target, in_use[target.key_id], poll) for target in page}  # 1
    states.update(dict.fromkeys(_find_disk_keys_in_use(task.vault, in_use), "in use"))
    states.update(dict.fromkeys(states.keys() & held_with_owner, "held"))
    approved = [target for target in page if states[target.key_id] == "destroyed"]

    held = decisions.find_protected_by_holds(task.vault, approved)
    if not task.check_mode and approved:  # 2
        keys_to_mark = [target.key_id for target in approved if target.key_id not in held]
        destroyed_archives.mark(task.vault, keys_to_mark, decision_id)
        # Check again, because a hold may have been added before the mark existed.
        held = decisions.find_protected_by_holds(task.vault, approved)
    for key_id in held:
        states[key_id] = "held"

    keys_to_destroy = [target.key_id for target in approved if target.key_id not in held]
    revisions_by_key = records.read_revisions(task.vault, keys_to_destroy)
    key_id_by_path = _list_object_paths(revisions_by_key)
    existing = task.vault.exists(key_id_by_path)
    changed = {key_id_by_path[path] for path in existing}
    if existing and not task.check_mode:
        keys = [(key_id, "sealed keys and shares") for key_id in sorted(changed)]
        task.log.write("destroy", "success", keys, f"decision {decision_id}: {decision.reason}")
        # Sealed keys are destroyed first: without them a key counts as destroyed, even if this run is interrupted.
        for prefix in (paths.SEALED_KEYS, paths.SHARES, paths.LAYERED_SHARES):
            task.vault.destroy([path for path in existing if path.startswith(prefix)])

    rows = []
    for target in page:
        state = states[target.key_id]
        missing = ""
        if state == "not approved":
            missing = decisions.describe_missing_approvals(poll, in_use[target.key_id])
        if target.key_id in revisions_by_key and target.key_id not in changed:
            state = "gone"
        rows.append(_build_row(target, state, target.key_id in changed, missing))
    return rows


def _find_disk_keys_in_use(vault: Vault, revisions_by_key: Mapping[str, Sequence[Record]]) -> set[str]:
    """Return those of the keys that a volume depends on, unless their destruction has already begun."""
    key_ids = set(keys_in_use.find_among(vault, revisions_by_key))
    if key_ids:
        key_ids -= destroyed_archives.find_marked(vault, key_ids)
    return key_ids


def _list_object_paths(revisions_by_key: Mapping[str, Sequence[object]]) -> dict[str, str]:
    """Map every storage path that an encrypted copy or secret share of these keys can have to its key ID.

    Invalid revisions of the archive records are skipped.
    """
    key_id_by_path = {}
    for key_id, revisions in revisions_by_key.items():
        for revision in revisions:
            if not isinstance(revision, Record):
                continue
            for path in stored_shares.include_layered_paths(records.list_object_paths(revision)):
                key_id_by_path[path] = key_id
    return key_id_by_path


def _evaluate_target(target: Target, in_use: list[Record], poll: Poll) -> str:
    """Decide whether an archived key may be destroyed, and return the state to report. Nothing is destroyed here.

    The state is ``destroyed`` if a quorum of recovery agents has approved, ``not approved`` if not, or
    ``archived anew`` if the key has an encrypted copy that their approval does not cover. ``in_use`` has the key's
    current archive records, and ``poll`` the agents' approvals.
    """
    if decisions.is_archived_anew(target, in_use):
        return "archived anew"
    if not decisions.is_decided(poll, in_use):
        return "not approved"
    return "destroyed"
