# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of fleet_report."""

from __future__ import annotations

from ..modules.fleet_report import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks.fleet_report import run


class ActionModule(LifecycleAction):
    """Write the last audit as an HTML report, SARIF and Prometheus metrics."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    path_options = ("audit_dir", "report_dir", "metrics_file")
    process = staticmethod(run)
    _requires_connection = False
