# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report a problem that may concern one person or thousands."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from ....module_utils._base import messages
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.messages import Message

_MAX_SEPARATE_MESSAGES = 10


def report(person_ids: Sequence[str], describe: Callable[[str], Message]) -> None:
    """Report a message for each person, so that each can be accepted; for many, one message for all unaccepted ones.

    Args:
        describe: Returns the message whose remedy names this ID. Its cause is to follow the people's IDs.
    """
    unaccepted = {}
    for person_id in person_ids:
        message = replace(describe(person_id), place=person_id)
        if not messages.is_accepted(message):
            unaccepted[person_id] = message

    if len(unaccepted) > _MAX_SEPARATE_MESSAGES:
        common = describe("ID")
        messages.report(
            replace(common, cause=f"{join_first(list(unaccepted), _MAX_SEPARATE_MESSAGES)}: {common.cause}")
        )
        return
    for person_id, message in unaccepted.items():
        messages.report(replace(message, cause=f"{person_id}: {message.cause}"))
