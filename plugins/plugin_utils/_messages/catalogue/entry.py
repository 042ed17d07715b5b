# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The type of the catalogue's entries."""

from __future__ import annotations

import enum
from dataclasses import dataclass


class Kind(enum.Enum):
    """What a message means for the run."""

    #: The result is right. The message is a warning.
    ADVICE = "advice"
    #: What was asked for is not done, or will break unless a person acts. The run does all other work, and then fails.
    PROBLEM = "problem"
    #: A step that cannot be undone, or that exposes a secret, is in doubt. It does not happen for that key.
    REFUSAL = "refusal"


@dataclass(frozen=True)
class Entry:
    """A kind of message.

    Attributes:
        id: The name that users write in ``keyops_audit_accepted``.
        title: What has happened, in one sentence without a full stop.
        remedy: What ends it. A message may word that for its own key. Only advice may leave nothing to do.
        is_acceptable: False if an acceptance would waive a rule that never bends, or if an option states the intention.
        is_about_host: False for a message that is the same for all hosts. It names none, and is displayed once.
    """

    id: str
    kind: Kind
    title: str
    remedy: str = ""
    is_acceptable: bool = True
    is_about_host: bool = True
