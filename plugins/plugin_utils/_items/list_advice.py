# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The advice for a key that none of a host's lists declares."""

from __future__ import annotations

from ...module_utils._base.playbook_names import choose

ROLE_LINE = "keyops_keys__ROLE: {role: ROLE}"
#: For a message that has already named the play. The line fails for a role that only passes its keys to apply.
DECLARE_OTHER_ROLE = (
    f"If a role declares it and does not call apply, add only this line to the host's inventory variables: {ROLE_LINE}"
)
DECLARE_ROLE = f"If a role passes it to the role apply, run the play with that role. {DECLARE_OTHER_ROLE}"
RECOVER_IN_PLAY = "run the play that declares the key, with -e keyops_apply_recover=true"
REPLACE_IN_PLAY = "If a play declares it with the role apply, run that play, which replaces the key"
_RUN_ALL_CALLS = "If a role declares it, run the play with that role, without skipping its tasks"


def advise_on_role() -> str:
    """Return ``DECLARE_ROLE``, except under apply, which needs no line."""
    return choose(DECLARE_ROLE, _RUN_ALL_CALLS)


def advise_on_other_role() -> str:
    """Return ``DECLARE_OTHER_ROLE``, except under apply, which needs no line."""
    return choose(DECLARE_OTHER_ROLE, _RUN_ALL_CALLS)
