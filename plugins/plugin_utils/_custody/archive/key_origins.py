# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find out from its archive whether a key on a token was generated outside it.

Records are not authenticated, so this never decides what an agent releases: the agent's own share does (release.py).
"""

from __future__ import annotations

from collections.abc import Iterable

from ....module_utils._base.formats.record import Record
from ....module_utils._base.locations.location import KeyLocation


def was_generated_in_memory(revisions: Iterable[Record]) -> bool:
    """Return whether a key's first revision is that of a key on a token which the token has not wrapped."""
    first = min(revisions, key=lambda revision: revision.number, default=None)
    if first is None or first.wrapping:
        return False
    return KeyLocation.parse(first.place).capabilities.wraps_keys
