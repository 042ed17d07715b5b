# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate a disk's credential at the moment when one of its keyslots has to change."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from ....module_utils._base import messages, option_specs
from ....module_utils._base.errors import OptionError
from ....module_utils._base.remedies import Remedy, offer
from ..._ansible import disk_variable, validation
from . import declared_disks, disk_plans
from .host_disks import Disk


def require(disk: Disk, consequence: str, read: Callable[[str], Mapping[str, object]]) -> None:
    """Put the credential into a disk's item, or fail that disk alone.

    Args:
        consequence: What cannot be done without it.
        read: Returns the evaluated credential of a device, or raises OptionError.
    """
    if disk.item["passphrase"] == disk_variable.UNEVALUATED and not disk.error:
        device = disk.item["device"]
        try:
            item = {**disk.item, "passphrase": None, **read(device)}
            given = {option: value for option, value in item.items() if value is not None}
            validated, advice = validation.read(option_specs.DISKS, {"disks": [given]})
            messages.report(*advice)
            declared_disks.validate(validated["disks"])
        except OptionError as error:
            remedy = offer("Correct its item in keyops_disks, and run again", "set_credential", device=device)
            disk.fail(f"{consequence} without a credential. {error}", remedy=Remedy(steps=error.remedy.steps) + remedy)
            return
        [disk.item] = validated["disks"]
    disk_plans.require_credential(disk, consequence)
