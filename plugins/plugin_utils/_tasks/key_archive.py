# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of key_archive (_lifecycle/operations/archiving.py)."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from ...module_utils._protocol import key_archive as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._ansible.failures import Failure
from .._ansible.managed_host import Placement
from .._custody.archive.archive_results import Archived
from .._custody.archive.sealer import Sealer
from .._lifecycle.operations import isolation, undeclared_warnings
from .._lifecycle.operations.archiving import Archiving, archive
from .._state.ledger.undeclared_keys import Coverage


def run(
    task: ControllerTask[protocol.Options],
    signing_files: Sequence[str] = (),
    declared: Sequence[Coverage] | None = None,
) -> TaskResult:
    """Archive the task's keys. If a token fails, archive those in the other stores before the task fails.

    Args:
        signing_files: The paths of the host's declared signing keys.
        declared: The locations of all its items. Only the role knows them, so only it warns of the other keys.
    """
    host = task.describe_host()
    all_items = task.params["keys"]
    passphrases = {item["key"]: item["passphrase"] for item in task.params["other_keys"]}
    others = {path: passphrases.get(path) for path in signing_files}

    def archive_some(items: Sequence[protocol.KeyItem]) -> Archived:
        placement = Placement()
        if len(items) < len(all_items):
            placement = Placement(reserved_locations=[item["key"] for item in all_items])
        job = Archiving(
            host,
            [item for item in items if item.get("match") is None],
            task.params,
            placement,
            Sealer(host.connection),
            other_files=others,
            patterns=[item for item in items if item.get("match") is not None],
            reports_takeovers=True,
            requires_directories=declared is not None,
        )
        return archive(job)

    outcome = Archived()
    patterns = [item for item in all_items if item.get("match") is not None]
    if 0 < len(patterns) < len(all_items):
        outcome = Archived.attempt(lambda: isolation.run_by_store(Archived, all_items, archive_some))
        outcome = _add_matches_after_failure(outcome, lambda: archive_some(patterns))
    elif all_items or declared is None:
        outcome = isolation.run_by_store(Archived, all_items, archive_some)
    if declared is not None:
        found_ids = {row["key_id"] for row in outcome.rows if row["state"] != "lost"}
        groups = task.params["recovery_groups"] or []
        undeclared_warnings.report(host, declared, found_ids, groups)
    if outcome.lost_keys:
        return outcome.report()
    return outcome.build_result()


def _add_matches_after_failure(outcome: Archived, archive_matches: Callable[[], Archived]) -> Archived:
    """Archive the matches alone if a listed key has stopped the task, since their application may soon prune them."""
    if outcome.failure is None or outcome.matches or outcome.failure.is_any_of(*isolation.HOST_WIDE):
        return outcome
    matched = Archived.attempt(archive_matches)
    failures = [part.failure for part in (outcome, matched) if part.failure]
    return replace(outcome.merge(matched), failure=Failure.join(failures), further_values=outcome.further_values)
