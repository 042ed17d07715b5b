# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbook retire_host with the keys that rotations have left on a host."""

from pathlib import Path

from simulation.player.runs import Run


def test_an_item_without_its_key_still_has_the_passphrase_of_its_old_keys(simulation):
    host = simulation.world.add_host("mail")
    path = host.items["mail"]["key"]
    assert simulation.run(Run("provision")).succeeded
    key_id = simulation.state.find_key(path).key_id
    assert simulation.run(Run("rotate", {"keyops_rotate_key_ids": [key_id]})).succeeded
    old_key = Path(f"{path}.{key_id[:16]}")
    assert b"ENCRYPTED" in old_key.read_bytes()
    Path(path).unlink()

    outcome = simulation.run(Run("retire_host", {"keyops_host": host.name, "keyops_reason": "replaced"}))

    assert outcome.succeeded, outcome.message
    assert not old_key.exists()
