# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Word the messages about decryption keys that are to be archived, but have no recovery group.

Such a key is not generated, and gets no successor. If it exists, it stays in use, and the run fails at its end.
"""

from __future__ import annotations

from ....module_utils._base import messages
from ....module_utils._base.errors import NotArchivedRefused
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer


def explain_not_generated(key: str, is_successor: bool = False) -> NotArchivedRefused:
    """Return the refusal to generate such a key, or its successor."""
    name = f"The successor of {key}" if is_successor else key
    cause = (
        f"{name} was not generated, because it is a decryption key, and the host has no recovery group to archive it"
    )
    return Message("unarchivable-new-key", cause, _offer_remedy(), place=key).build_error(NotArchivedRefused)


def report_existing(key: str) -> None:
    """Report the problem that such a key exists."""
    cause = f"{key} is a decryption key, but the host has no recovery group to archive it or a successor"
    messages.report(Message("unarchivable-key", cause, _offer_remedy(), place=key))


def _offer_remedy() -> Remedy:
    remedy = offer("Set keyops_vault and keyops_recovery_groups for the host", "correct")
    return remedy + ". If the data that is encrypted to the key may be lost with it, set archive: false in its item"
