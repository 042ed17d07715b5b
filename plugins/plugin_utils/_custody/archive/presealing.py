# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Tell a host how to seal the keys that pass through its memory into a token, which never releases them again."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ....module_utils._base import option_specs
from ....module_utils._base.formats import times
from ....module_utils._base.formats.record import Record
from ....module_utils._custody.sealing.groups import parse_groups
from ....module_utils._protocol.common import Presealing
from ..._ansible import validation


def build(groups: Sequence[Any] | None, owners: Mapping[str, str]) -> Presealing | None:
    """Validate the groups, and return them with the owners by location; None if either is empty."""
    if not groups or not owners:
        return None
    options, _advice = validation.read(option_specs.RECOVERY_GROUPS, {"recovery_groups": list(groups)})
    parse_groups(options["recovery_groups"], 1, times.now())
    return Presealing(recovery_groups=options["recovery_groups"], owners=dict(owners))


def has_other_groups(revisions: Sequence[Record], host: str, groups: Iterable[Mapping[str, Any]]) -> bool:
    """Return whether a group was added, removed or has lost its quorum since a host archived a key.

    A handover makes the other changes.
    """
    own = [revision for revision in revisions if revision.host == host]
    archive = own[-1] if own else revisions[0]
    declared = {str(group.get("name")): group for group in groups}
    if {group.name for group in archive.groups} != declared.keys():
        return True
    for group in archive.groups:
        lost = declared[group.name].get("lost")
        lost_names = lost if isinstance(lost, list) else [lost]
        remaining = [agent for agent in group.agents if agent.name not in lost_names]
        if len(remaining) < group.threshold:
            return True
    return False
