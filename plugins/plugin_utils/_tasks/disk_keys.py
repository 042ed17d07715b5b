# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of disk_keys (_lifecycle/operations/disk_enrolment.py)."""

from __future__ import annotations

from ...module_utils._protocol import disk_keys as protocol
from ...module_utils._protocol.common import TaskResult
from ...module_utils._protocol.key_archive import ArchiveSettings
from .._ansible.controller_task import ControllerTask
from .._lifecycle.operations.disk_enrolment import DiskEnrolment, enrol


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Check and enrol the keys of the task's disks."""
    params = task.params
    settings = ArchiveSettings(
        recovery_groups=params["recovery_groups"],
        minimum_threshold=params["minimum_threshold"],
        key_owner=params["key_owner"],
        on_refusal="fail",
        vouched_certificates=[],
    )
    job = DiskEnrolment(task.describe_host(), params["disks"], settings, task.read_disk_credential)
    return enrol(job).report()
