# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Apply the requirement of the post-quantum layer (layer_requirement.py) to keys that are about to be archived."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from ....module_utils._base.errors import PostQuantumLayerRefused
from ....module_utils._custody.sealing.sealed_keys import RecoveryGroup
from ....module_utils._protocol.common import ErrorRow


def find_refusal(groups: Iterable[RecoveryGroup], layered_ids: Collection[str]) -> ErrorRow | None:
    """Return why no ML-KEM key can be sealed to these groups, or None.

    Args:
        layered_ids: The agents to whose shares this controller adds the layer.
    """
    # Imported here, because it loads the agents' statements, which archiving does not otherwise need.
    from ....module_utils._custody.sealing import layer_requirement

    try:
        layer_requirement.check_library()
        for group in groups:
            layer_requirement.check_group(group, layered_ids)
    except PostQuantumLayerRefused as error:
        return error.build_row()
    return None
