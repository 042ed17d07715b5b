# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A due certificate replaces a host's decryption key only on request, so that stored data stays readable."""

from pathlib import Path

import pytest
from simulation.player.runs import Run


@pytest.mark.parametrize(
    ("name", "options", "is_kept"),
    [
        ("backup", {}, True),
        ("backup", {"reuse_key": False}, False),
        ("backup", {"algorithm": "ec-p384"}, False),
        ("api", {}, False),
    ],
    ids=["decryption", "without reuse", "new algorithm", "signing"],
)
def test_a_renewal_keeps_a_decryption_key(simulation, name, options, is_kept):
    item = simulation.world.add_host(name).items[name]
    item.pop("reuse_key", None)
    assert simulation.run(Run("apply")).succeeded
    key = simulation.state.find_key(item["key"])
    certificate = Path(item["certificate"]).read_bytes()
    item.update(options)
    simulation.world.clock.advance(days=70)

    assert simulation.run(Run("apply")).succeeded

    assert Path(item["certificate"]).read_bytes() != certificate
    assert (simulation.state.find_key(item["key"]) is key) == is_kept
