# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find out whether the user's play has a handler for rotated keys.

Such a handler must run before an old key is destroyed, and Ansible can only run all pending handlers together. A play
without one therefore keeps its handlers pending, as it does on a day without a renewal.
"""

from __future__ import annotations

from . import ansible_internals, omitted_options

TOPIC = "keyops key rotated"


def has_any() -> bool:
    """Return whether a handler outside this collection listens. If that is unknown, one is assumed."""
    positions = ansible_internals.list_listeners(TOPIC)
    if positions is None:
        return True
    return not all(omitted_options.is_own_task(position.rpartition(":")[0]) for position in positions)
