# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Install the certificate that the operator has saved at ``*.next`` for a key with ``reuse_key`` and no issuer.

It is validated like a successor's (successor_certificates.py). Its file is removed only once the services have it, so
that a later run can try it again after a rollback.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.formats import canonical, times
from ....module_utils._protocol.applied_keys import INSTALL_SUPPLIED, REMOVE_SUPPLIED, SuppliedRequest
from ....module_utils._protocol.key_rotation import KeyItem
from ....module_utils._protocol.step import Step
from ..._ansible.host_reply import explain_malformed_reply
from ..._ansible.outcomes import Outcome
from ..._state.ledger.entries import ca_chains, key_notes
from . import rotation_steps
from .actions import NextStep
from .planned_keys import PlannedKey
from .rotation_state import RotationState


def install(state: RotationState) -> None:
    """Install the supplied certificates that the plans call for, and add them to the keys' archive records."""
    planned = [key for key in state.select(NextStep.CERTIFY) if not key.inspected.options.can_certify]
    for key in planned:
        verdict = key.row["supplied"]
        messages.report(*verdict.advice)
        if not state.host.check_mode:
            _note_certificate(state, verdict.der, verdict.delivered_chain)  # first, so that a compromise finds it
            _run_step(state, key, INSTALL_SUPPLIED)
        state.mark_replaced(key.key, "renewed")
        state.end_step([key.key])
    if planned and not state.host.check_mode:
        algorithms = {key.key: key.row["algorithm"] for key in planned}
        rotation_steps.record_certificates(state, state.items.list_archive_items(algorithms))


def remove_installed(state: RotationState) -> None:
    """Remove the files of the supplied certificates that are installed, and that no service has yet to load."""
    for location in state.list_open(state.planned):
        key = state.planned[location]
        if not is_installed(key) or _awaits_services(state, location):
            continue
        if state.host.check_mode:
            state.changed = True
        else:
            _run_step(state, key, REMOVE_SUPPLIED)
            state.end_step([location])


def is_installed(key: PlannedKey) -> bool:
    """Return whether a key has a valid supplied certificate that is installed."""
    return key.row.get("is_supplied_installed", False) and not key.row["supplied"].problem


def _awaits_services(state: RotationState, key: str) -> bool:
    progress = state.progress.of(key)
    is_new = progress.outcome == "renewed" and not progress.is_served
    return key in state.items.served and (is_new or key in state.progress.outdated)


def _note_certificate(state: RotationState, der: bytes, chain: tuple[bytes, ...]) -> None:
    certificate = key_notes.parse_certificate(state.host.name, der)
    if state.host.vault is not None and certificate is not None:
        key_notes.add_certificates(state.host.vault, [certificate])
        ca_chains.add(state.host.vault, state.host.name, [[der, *chain]])


def _run_step(state: RotationState, key: PlannedKey, step: Step[SuppliedRequest, None, Any]) -> None:
    """Run a step for one key's supplied certificate, and stop the key if it fails."""
    now = times.format_time(times.now())
    request = SuppliedRequest(key_id=str(key.row["key_id"]), digest=key.row["supplied"].digest, now=now)

    def work(items: Sequence[KeyItem]) -> Outcome[Any]:
        return Outcome.of_reply(state.connection.call(step, request, keys=list(items)))

    state.begin_step([key.key])
    for row in state.run_isolated(state.list_items([key.key]), work):
        with explain_malformed_reply("its certificates"):
            canonical.check_fields(row, {"path": str, "replaced": str, "error": object}, "a row")
            if row["error"]:
                steps = {"remedies": list} if isinstance(row["error"], dict) and "remedies" in row["error"] else {}
                canonical.check_fields(row["error"], {"class": str, "message": str, **steps}, "an error")
                state.progress.fail(key.key, row["error"])
