# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the handovers and takeovers in a copy of the vault that would mean something else in the vault.

These statements name a revision only by its number, and a vault that was restored from a backup uses the lost numbers
again. The controller cannot decrypt a share, so it would put a share of one sealed key into a revision of another.

Invariant: a vault gets such a statement only if each number in it means the revision that it was signed for, or a
repeated one (colliding_revisions.py). A merge must check this. A reply need not, because it counts only in a vault
that has its letter, and so its revisions.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable

from .....module_utils._base.errors import FormatError
from .....module_utils._base.formats import paths
from .....module_utils._pki.statements.handover_statement import Handover
from .....module_utils._pki.statements.successors import NewGroup
from .....module_utils._pki.statements.takeover_statement import Takeover
from ...vault.contract import Vault


def find(copy: Vault, statement_paths: Iterable[str], has_revisions: Callable[[set[str]], bool]) -> set[str]:
    """Return the paths of those of the copy's statements that must not be merged, because the revisions differ."""
    diverged = set()
    paths_by_new_group: dict[str, set[str]] = {}
    for path in statement_paths:
        statement = _parse(copy.read([path])[path])
        if statement is None:
            continue
        if not has_revisions(_list_revisions(statement)):
            diverged.add(path)
        group_id = _get_new_group_id(statement)
        if group_id:
            paths_by_new_group.setdefault(group_id, set()).add(path)

    # A resharing is skipped as a whole: an agent whose takeover is stored releases nothing to the prover again.
    for resharing_paths in paths_by_new_group.values():
        if resharing_paths & diverged:
            diverged |= resharing_paths
    return diverged


def list_named_revisions(envelope: bytes) -> set[str]:
    """Return the paths of the revisions that a handover or takeover names; none for another statement."""
    statement = _parse(envelope)
    return _list_revisions(statement) if statement else set()


def _list_revisions(statement: Handover | Takeover) -> set[str]:
    return {paths.record(share.key_id, share.record) for share in statement.shares}


def _parse(envelope: bytes) -> Handover | Takeover | None:
    """Return the handover or takeover in an envelope, or None for a statement of another type."""
    with contextlib.suppress(FormatError):
        return Handover.read_unverified(envelope)
    with contextlib.suppress(FormatError):
        return Takeover.read_unverified(envelope)
    return None


def _get_new_group_id(statement: Handover | Takeover) -> str | None:
    """Return the ID of the new group if the statement is part of a resharing."""
    if isinstance(statement, Handover):
        return statement.agent_id if isinstance(statement.successor, NewGroup) else None
    has_new_shares = any(share.share_digests for share in statement.shares)
    return statement.predecessor_id if has_new_shares else None
