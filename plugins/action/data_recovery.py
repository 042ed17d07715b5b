# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of data_recovery."""

from __future__ import annotations

from ..modules.data_recovery import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks.data_recovery import run


class ActionModule(LifecycleAction):
    """Decrypt S/MIME messages, mailboxes and CMS files."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.DATA_RECOVERY,))
    path_options = ("agent_files", "letters_dir")
    process = staticmethod(run)
