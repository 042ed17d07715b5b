# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Destroy the archive of keys when a quorum of their agents has decided that; old_shares.py is for the other purposes.

1. For every revision that is in use, m agents of a group have approved this decision. What was archived or held since
   is kept.
2. Each key is marked as destroyed; then its holds are looked for; then sealed keys and shares are destroyed. Records,
   the log, decisions and approvals stay: they say what was destroyed, and who decided it.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Sequence
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError, RequestExpired
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, check_id
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import read_private_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_destruction as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import decision_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.decision_statement import (
    SHARE_PURPOSES,
    Decision,
    Target,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import Poll
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import decisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    current_revisions,
    destroyed_archives,
    key_summary,
    records,
    stored_shares,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._retention import destruction_certificate, old_shares
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Carry out a decision to destroy."""
    decision_id = check_id(task.params["decision_id"], "decision_id")
    decision = decisions.read(task.vault, decision_id)
    purpose = task.params["purpose"]
    if decision.purpose != purpose:
        raise OptionError(
            f"decision_id: the purpose of this decision is {decision.purpose}, but the option purpose is {purpose}"
        )
    known_heads.require_current(task.vault, read_expected_heads(task.params))  # it may lack a later hold
    pages = _choose_targets(task.vault, decision_id, decision)
    path = task.params["certificate"]
    signing_key = _prepare_certificate(task.params) if path and purpose == "destroy" else None
    with contextlib.nullcontext() if task.check_mode else task.vault.destroying():
        if purpose in SHARE_PURPOSES:
            result = _destroy_old_shares(task, decision_id, decision)
        else:
            rows = [row for page in pages for row in _destroy(task, decision_id, page, decision)]
            result = _describe(task, [*rows, *_list_expired(task.vault, decision, rows)])
    if path and signing_key and not task.check_mode:
        made = destruction_certificate.make(task.vault, path, decision_id, decision.reason, result["results"])
        if made:
            safe_files.replace_all([safe_files.NewFile(path, made.sign(signing_key), mode=0o644)])
    would = "would be " if task.check_mode else ""
    states = {row["key_id"]: (would if row["changed"] else "") + row["state"] for row in result["results"]}
    return {**result, "summary": key_summary.summarize(task.vault, states)}


def _prepare_certificate(params: protocol.Options) -> Any:
    """The signing key. Raises OptionError, before anything is destroyed, if the certificate could not be written."""
    path = params["certificate"] or ""
    if not params["signing_key"] or not os.path.isabs(path):
        raise OptionError("certificate: must be an absolute path, and requires signing_key")
    destruction_certificate.check_path(path, params["decision_id"])
    return read_private_key(params["signing_key"], params["signing_key_passphrase"], "signing_key")


def _destroy_old_shares(
    task: ControllerTask[protocol.Options], decision_id: str, decision: Decision
) -> protocol.Result:
    shares = old_shares.OldShares(task.vault, decision_id, decision, task.params["recovery_groups"])
    for batch in shares.walk():
        if batch.paths and not task.check_mode:
            keys = [(key_id, batch.what) for key_id in sorted(batch.key_ids)]
            task.log.write(decision.purpose, "success", keys, f"decision {decision_id}: {decision.reason}")
            task.vault.destroy(batch.paths)
    return shares.make_result()


def read_expected_heads(params: protocol.ExpectedHeadOptions) -> list[Head]:
    """Return the option ``expected_heads``."""
    return [Head(item["number"], check_id(item["digest"], "expected_heads")) for item in params["expected_heads"]]


def _choose_targets(vault: Vault, decision_id: str, decision: Decision) -> list[list[Target]]:
    """All pages. Once the decision has expired, only the keys whose destruction has begun under it.

    Raises:
        RequestExpired: there are none.
    """
    pages = list(decisions.read_targets(vault, decision))
    try:
        decision_statement.require_open(decision)
    except RequestExpired:
        marks = destroyed_archives.read_marks(vault, (target.key_id for page in pages for target in page))
        pages = [[target for target in page if marks.get(target.key_id) == decision_id] for page in pages]
        if decision.purpose != "destroy" or not any(pages):
            raise
    return pages


def _list_expired(vault: Vault, decision: Decision, rows: Sequence[protocol.Row]) -> list[protocol.Row]:
    """Rows for the targets that ``_choose_targets`` has left out."""
    done = {row["key_id"] for row in rows}
    return [
        {"key_id": target.key_id, "key_owner": target.key_owner, "changed": False, "state": "expired", "missing": ""}
        for page in decisions.read_targets(vault, decision)
        for target in page
        if target.key_id not in done
    ]


def _describe(task: ControllerTask[protocol.Options], results: list[protocol.Row]) -> protocol.Result:
    kept = [f"{row['key_id'][:16]}... ({row['state']})" for row in results if row["state"] not in ("destroyed", "gone")]
    warnings = [f"{len(kept)} keys were not destroyed: {', '.join(kept[:20])}"] if kept else []
    missing = dict.fromkeys(row["missing"] for row in results if row["missing"])
    warnings += [f"the decision needs the approval of {agents}" for agents in list(missing)[:5]]
    listed = task.vault.list("deposits/", limit=100) if results else []
    copies = [path for path in listed if not path.startswith("deposits/log/")]
    if copies:
        warnings.append("escrow agencies have deposits, which may still hold these keys (docs/reference/escrow.md)")
    return {"changed": any(row["changed"] for row in results), "results": results, "warnings": warnings}


def _destroy(
    task: ControllerTask[protocol.Options], decision_id: str, page: list[Target], decision: Decision
) -> list[protocol.Row]:
    present = current_revisions.read_present(task.vault, [target.key_id for target in page])
    poll = decisions.read_poll(task.vault, decision_id, decision, present)
    states = {target.key_id: _judge(target, present[target.key_id], poll) for target in page}
    condemned = [target for target in page if states[target.key_id] == "destroyed"]
    held = _find_held(task, condemned)
    if not task.check_mode and condemned:
        destroyed_archives.mark(task.vault, [each.key_id for each in condemned if each.key_id not in held], decision_id)
        held = _find_held(task, condemned)  # again: a hold may have come before the mark was there
    states.update(dict.fromkeys(held, "held"))
    walked = records.walk(task.vault, [target.key_id for target in condemned if target.key_id not in held])
    parts = {
        path: key_id
        for key_id, series in walked.items()
        for revision in series
        if isinstance(revision, Record)
        for path in stored_shares.list_names(records.parts_of(revision))
    }
    existing = task.vault.exists(parts)
    changed = {parts[path] for path in existing}
    if existing and not task.check_mode:
        keys = [(key_id, "sealed keys and shares") for key_id in sorted(changed)]
        task.log.write("destroy", "success", keys, f"decision {decision_id}: {decision.reason}")
        # Sealed keys go first: without them a key counts as destroyed, also when this run ends here.
        for folder in ("sealed/", "shares/", "layered/"):
            task.vault.destroy([path for path in existing if path.startswith(folder)])
    return [
        {
            "key_id": target.key_id,
            "key_owner": target.key_owner,
            "changed": target.key_id in changed,
            "state": "gone" if target.key_id in walked and target.key_id not in changed else states[target.key_id],
            "missing": decisions.describe_missing(poll, present[target.key_id])
            if states[target.key_id] == "not approved"
            else "",
        }
        for target in page
    ]


def _find_held(task: ControllerTask[protocol.Options], targets: Sequence[Target]) -> set[str]:
    """Those with a hold, and those that had any since the agents were asked."""
    key_ids = [target.key_id for target in targets]
    series = decisions.read_holds(task.vault, key_ids)
    return {target.key_id for target in targets if len(series[target.key_id]) != target.holds} | set(
        decisions.find_held(task.vault, key_ids)
    )


def _judge(target: Target, present: list[Record], poll: Poll) -> str:
    # A restored backup may have fewer sealed keys than the agents have decided to destroy.
    if not {revision.sealed_key for revision in present} <= set(target.sealed_keys):
        return "archived anew"
    return "destroyed" if decisions.is_decided(poll, present) else "not approved"
