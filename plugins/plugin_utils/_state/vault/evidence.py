# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a task knows about its vault's log from outside the vault. _state/log/known_heads.py evaluates the heads."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ....module_utils._base.messages import Message
    from ....module_utils._pki.statements.codec import Head


@dataclass
class RollbackEvidence:
    """The sources of heads in addition to the controller's state. Only a task that checks for a rollback reads them.

    Attributes:
        read_expected: Returns the heads that the operator expects in this vault, or raises OptionError.
        read_receipted: Returns the heads in those receipts of the task's host whose archives the vault lacks.
        is_first_contact: The controller remembered no head of this vault until this task stored one.
        announce_first_contact: Reports that to the run's other tasks, before they can find the stored head.
        last_seen: The last head that this task has written or checked, which is evidence for later jobs.
        last_remembered: The number of the last head that this task has stored, and the digest of its log's first event.
        vanished_event: The number of an event that the log has lost during this run, or 0.
        is_authentic: Returns whether a stored event has a known signature, or needs none.
        other_vault: Why no key is sealed: the task's host has archived its other keys elsewhere (vault_guard.py).
        announce_other_vault: Called once that is known, before the host has run any step.
    """

    read_expected: Callable[[], Sequence[Head]] = tuple
    read_receipted: Callable[[], Sequence[Head]] = tuple
    is_first_contact: bool = False
    announce_first_contact: Callable[[], None] = lambda: None
    last_seen: Head | None = None
    last_remembered: tuple[int, str] | None = None
    vanished_event: int = 0
    is_authentic: Callable[[bytes], bool] = lambda _event: True
    other_vault: Message | None = None
    announce_other_vault: Callable[[Message], None] = lambda _message: None
