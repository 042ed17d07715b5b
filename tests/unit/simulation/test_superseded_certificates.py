# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks can judge a key's older certificate, whose CA a person's file leaves out."""

import pytest
from simulation import history

pytestmark = pytest.mark.full

HISTORY = """
fleet
add_mesh
add_station private_ca=yes
renew_people days=400 full_disk=41
move_mesh_ca ca=intermediate files=later outage=ca
lose_mesh_ca ca=root disk=yes kill=58
overlap_order person=e001 kind=lost_device event=departure early=yes full_disk=1
rekey_mesh_ca ca=intermediate
"""


def test_a_root_is_lost_during_a_delivery():
    result = history.replay(history.parse(HISTORY))

    assert result.promise is None, "\n".join([*result.trace, result.detail])
