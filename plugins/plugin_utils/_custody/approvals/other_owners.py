# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Point out another owner's archive of a key whose recovery lacks a quorum.

Hosts that share a key each archive it for their own key owner, and a recovery request opens only one owner's archives.
The status counts all of them, so it does not show that one owner's archives have lost their agents.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from ....module_utils._base import remedies
from ....module_utils._base.errors import FormatError, ObjectNotFound, QuorumNotReached, RecoveryError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.remedies import Remedy, offer
from ..._ansible.host_reply import HostFailed
from ..._state.ledger import records
from ..._state.ledger.records import RevisionsByKey
from ..._state.vault.contract import Vault
from . import stored_requests


@contextlib.contextmanager
def suggest_on_failure(vault: Vault, request_id: str, revisions_by_key: RevisionsByKey) -> Iterator[None]:
    """If the ``with`` block fails for lack of approvals, add the advice to request a key for another owner."""
    try:
        yield
    except HostFailed as error:
        if error.result.get("error_class") != QuorumNotReached.__name__:
            raise
        try:
            request = stored_requests.read_verified(vault, request_id)
        except ObjectNotFound, RecoveryError, FormatError:  # the host has its own copy, and needs none in the vault
            raise error from None
        advice = _suggest_owner(request.key_owner, revisions_by_key)
        if not advice:
            raise
        steps = remedies.list_steps([error.remedy, advice])
        raise HostFailed({**error.result, "msg": f"{error}. {advice.text}", "remedies": steps}) from None


def _suggest_owner(key_owner: str, revisions_by_key: RevisionsByKey) -> Remedy | None:
    """Return advice about the first key whose latest revision has another owner, and agents whom this owner's lack."""
    for key_id, series in revisions_by_key.items():
        revisions = records.list_valid(series)
        own_revisions = [revision for revision in revisions if revision.key_owner == key_owner]
        if records.collect_agent_ids(revisions[-1:]) <= records.collect_agent_ids(own_revisions):
            continue
        owner = revisions[-1].key_owner
        text = "request it with that name in keyops_key_owner"
        remedy = offer(text, "request_again", key_id=key_id, keyops_key_owner=owner)
        return (
            f"Key {key_id[:16]}... is also archived for '{escape_controls(owner)}', to other agents. If too few of "
            "its first agents remain, "
        ) + remedy
    return None
