# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Let a rotation pass without an offline CA: skip its own key, and postpone the renewals that it must sign."""

from __future__ import annotations

from collections.abc import Callable

from ....module_utils._base import messages
from ....module_utils._base.errors import KeyNotFound
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ..._certificates import absent_cas, due_reasons
from .actions import NextStep
from .rotation_state import RotationState


def skip_absent_keys(state: RotationState, is_offline: Callable[[str, str], bool]) -> None:
    """Stop the absent keys of offline CAs without a failure, unless they are named, banned or expired."""
    host = state.host
    named = {*state.criteria.key_ids, *state.criteria.compromised}
    for key, item in state.items.rotated.items():
        progress = state.progress.of(key)
        if item["usage"] != "certificate_signing" or not _is_absent(state, key):
            continue
        if not is_offline(host.name, key):
            if progress.error:
                progress.error["message"] += f". {absent_cas.OPTION_HINT}"
            continue

        # The vault keeps what it knows of the key.
        state.planned.pop(key, None)
        state.inspections.rows.pop(key, None)
        progress.error = None
        progress.is_stopped = True
        state.progress.outdated = [other for other in state.progress.outdated if other != key]
        if state.params["only"] or not absent_cas.may_stay_absent(host.vault, host.name, key, named):
            state.progress.fail(key, KeyNotFound(f"{key} is absent. {absent_cas.NEEDED}, and repeat this command"))
        else:
            host.show(escape_controls(f"{host.name}: {key} is skipped, because its CA is offline."))


def _is_absent(state: RotationState, key: str) -> bool:
    progress = state.progress.of(key)
    if progress.error:
        return progress.error["class"] in absent_cas.KEY_ERRORS
    return not progress.is_stopped and key in state.planned and state.planned[key].row["key_id"] is None


def is_waiting(state: RotationState, key: str) -> bool:
    """Return whether a key got no certificate because its offline CA is absent."""
    return absent_cas.NEEDED in (state.progress.of(key).refusal or "")


def postpone_renewals(state: RotationState) -> None:
    """Stop the keys that wait for an offline CA. That fails those that are named or lack a usable certificate."""
    criteria = state.criteria
    for key in state.list_open(state.planned):
        if not is_waiting(state, key):
            continue
        planned = state.planned[key]
        progress = state.progress.of(key)
        is_named = str(planned.row["key_id"]).startswith(tuple(criteria.key_ids))
        is_requested = is_named or (criteria.before is not None and planned.plan.step is not NextStep.CERTIFY)
        is_renewal_requested = bool(due_reasons.select(planned.plan.reasons, [due_reasons.Check.INSTALLED_BEFORE]))
        if is_requested or is_renewal_requested or planned.plan.is_urgent or not planned.row["not_after"]:
            state.progress.fail(key, progress.explain_refusal())
            continue
        progress.is_stopped = True
        cause = (
            f"the certificate of {key} is due, and expires at {planned.row['not_after']}. Its offline CA is needed now"
        )
        remedy = absent_cas.offer_ceremony(state.host.inventory)
        if any(reason.is_overdue for reason in planned.plan.reasons):
            cause = escape_controls(f"{state.host.name}: {cause}")
            messages.report(Message("overdue-offline-ca", cause, remedy, place=key.partition("?")[0]))
        else:
            messages.report(Message("renewal-awaits-offline-ca", escape_controls(cause), remedy, place=key))
