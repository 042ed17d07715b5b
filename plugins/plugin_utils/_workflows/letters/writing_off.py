# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write off archived keys that cannot be recovered, and end outdated write-offs (see _state/ledger/write_offs.py)."""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils._base.errors import ObjectNotFound, OptionError
from ....module_utils._base.remedies import offer
from ....module_utils._pki.statements.codec import check_reason
from ..._custody.recoverability import assessment, explanations
from ..._custody.recoverability.assessment import Recoverability
from ..._custody.recoverability.survey import Survey
from ..._oversight.status import key_lookup
from ..._state.ledger import write_offs
from ..._state.log import known_heads
from ..._state.log.task_log import TaskLog
from ..._state.vault.contract import Vault


def write_off(vault: Vault, log: TaskLog, survey: Survey, selectors: Sequence[str], reason: str | None) -> list[str]:
    """Record the operator's statement that the selected archived keys are beyond recovery. Nothing is destroyed.

    Matching keys that can still be recovered are skipped. A sentence is returned for each newly recorded key.

    Args:
        survey: The recoverability of all archived keys.
        selectors: Key IDs, owners, hosts, or anything else by which the playbook ``status`` finds keys.

    Raises:
        OptionError: The reason is missing, or a selector matches only keys that can still be recovered.
        ObjectNotFound: A selector matches no key.
        VaultRolledBack: The vault was rolled back, so a newer copy may have the missing objects.
    """
    if not reason:
        raise OptionError("reason: is required with write_off; add -e keyops_reason=REASON")
    check_reason(reason)
    known_heads.require_current(vault, outcome="nothing was written off")

    new_keys = {}
    for selector in selectors:
        for status in _find_unrecoverable_keys(survey, selector):
            if not status.is_written_off:
                new_keys[status.key.key_id] = status.key

    if new_keys and not log.check_mode:
        log.write("write_off", "success", [(key_id, "") for key_id in new_keys], reason)
    revisions = {key_id: key.revisions for key_id, key in new_keys.items()}
    write_offs.add(vault, revisions, reason)

    messages = []
    for key_id, key in new_keys.items():
        messages.append(f"Wrote off {explanations.format_key_name(key)} (key {key_id[:16]}).")
    return messages


def end_outdated(vault: Vault, log: TaskLog, survey: Survey) -> list[str]:
    """Withdraw the operator's statement that an archived key is beyond recovery, if the key is recoverable again.

    Return a message for each such key. ``survey`` has the recoverability of all keys. The withdrawal is stored in the
    vault, because modules that do not know the current recovery agents cannot tell that the statement is outdated.
    """
    recoverable = {}
    for key_id, status in survey.keys.items():
        if status.key.write_off and not status.is_written_off and not status.key.is_destroyed:
            recoverable[key_id] = status.key

    if recoverable and not log.check_mode:
        logged_keys = [(key_id, "ended") for key_id in recoverable]
        log.write("write_off", "success", logged_keys, "the keys can be recovered again")
    revisions = {key_id: key.revisions for key_id, key in recoverable.items()}
    write_offs.add(vault, revisions, "")

    messages = []
    for key_id, key in recoverable.items():
        messages.append(f"Ended the write-off of {explanations.format_key_name(key)} (key {key_id[:16]}).")
    return messages


def _find_unrecoverable_keys(survey: Survey, selector: str) -> list[Recoverability]:
    """Return the archived keys that match a selector and cannot be recovered. Raise an error if there is none.

    ``selector`` is a search term, such as a key ID, owner or host. ``survey`` has the recoverability of all keys.
    """
    try:
        matches = key_lookup.find_keys(survey, selector)
    except ObjectNotFound as error:
        raise ObjectNotFound(f"write_off: {error.cause.removeprefix('find: ')}", error.remedy) from error

    unrecoverable = [status for status in matches if assessment.is_beyond_recovery(status.key, survey.roster)]
    if not unrecoverable:
        raise _explain_refusal(survey, selector, matches)
    return unrecoverable


def _explain_refusal(survey: Survey, selector: str, matches: Sequence[Recoverability]) -> OptionError:
    """Return why none of the keys that match a selector can be written off, and what to do instead."""
    refusal = f"write_off: no key of {selector!r} is beyond recovery, so nothing was written off"
    blocked = [status for status in matches if status.needs_attention]
    if not blocked:
        remedy = offer("Name only keys that the playbook status lists as not recoverable", "correct")
        lost = offer("If agents have lost their keys, first list them in the group's lost", "replace_agent")
        return OptionError(f"{refusal}: each is recoverable or destroyed", remedy + ". " + lost)

    first = blocked[0]
    cause = explanations.explain_obstacle(first, survey.roster)
    problem = f"{explanations.format_key_name(first.key)}: {cause.text}"
    if first.obstacle == assessment.APPROVED_FOR_DESTRUCTION:
        refusal = "write_off: nothing was written off, because a destruction must be completed instead"
        return OptionError(f"{refusal}. {problem}", cause.remedy)
    text = "If former agents cannot hand over their shares, list them in the group's lost and successors"
    return OptionError(f"{refusal}. {problem}", cause.remedy + " " + offer(text, "replace_agent"))
