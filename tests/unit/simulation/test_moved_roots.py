# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A root whose item moves without its key is lost, and no second root gets its name."""

import shutil
from pathlib import Path

import pytest
from harness import prerequisites
from simulation.hosts import ROOT_KEY
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import known_roots


@pytest.fixture(name="first")
def _first(simulation):
    """Return a host whose root is provisioned."""
    host = simulation.world.add_host(ROOT_KEY)
    assert simulation.run(Run("provision")).succeeded
    return host


def move_item(simulation, source):
    del source.items[ROOT_KEY]
    return simulation.world.add_host(ROOT_KEY)


def copy_files(source, target):
    shutil.copytree(source.keys_dir, target.keys_dir, dirs_exist_ok=True)


def read_key_id(simulation, host):
    return simulation.state.find_key(host.items[ROOT_KEY]["key"]).key_id


def assert_lost(simulation, host, check_mode=False):
    outcome = simulation.run(Run("provision", limit=host.name, check_mode=check_mode))
    assert [failure["error_class"] for failure in outcome.failures] == ["KeyLost"]
    assert not host.has_key(host.items[ROOT_KEY]["key"])
    return outcome


def test_a_moved_root_is_lost(simulation, first):
    key_id = read_key_id(simulation, first)
    outcome = assert_lost(simulation, move_item(simulation, first))
    assert f"(key {key_id[:16]}...) at {first.keys_dir}/root.key on {first.name}" in outcome.message
    assert [remedy["action"] for remedy in outcome.remedies] == ["restore_file", "set_option"]


def test_a_moved_root_stays_lost_until_its_files_follow(simulation, first):
    key_id = read_key_id(simulation, first)
    second = move_item(simulation, first)
    second.add_item("api")
    for check_mode in (True, False, False):
        assert_lost(simulation, second, check_mode)
    assert Path(second.items["api"]["certificate"]).exists()

    shutil.move(first.keys_dir / "root.key", second.keys_dir)
    shutil.move(first.keys_dir / "root.pem", second.keys_dir)
    assert simulation.run(Run("provision")).succeeded
    assert read_key_id(simulation, second) == key_id

    simulation.world.add_host(ROOT_KEY)  # the root is declared again, so another may share its name
    assert simulation.run(Run("provision")).succeeded


def test_lost_replace_starts_another_root(simulation, first):
    key_id = read_key_id(simulation, first)
    second = move_item(simulation, first)
    assert_lost(simulation, second)
    second.items[ROOT_KEY]["lost"] = "replace"
    assert simulation.run(Run("provision")).succeeded
    assert read_key_id(simulation, second) != key_id

    del second.items[ROOT_KEY]["lost"]
    assert simulation.run(Run("provision")).succeeded


@pytest.mark.parametrize("is_rotated", [False, True])
def test_declared_roots_share_a_name(simulation, first, is_rotated):
    if is_rotated:
        assert simulation.run(Run("rotate", {"keyops_rotate_key_ids": [read_key_id(simulation, first)]})).succeeded
    second = simulation.world.add_host(ROOT_KEY)
    assert simulation.run(Run("provision", limit=second.name)).succeeded


def test_a_root_with_its_key_id_in_its_name_is_lost(simulation):
    first = simulation.world.add_host(ROOT_KEY)
    first.items[ROOT_KEY]["names"] = ["Lab Root {key_id}"]
    assert simulation.run(Run("provision")).succeeded
    second = move_item(simulation, first)
    second.items[ROOT_KEY]["names"] = ["Lab Root {key_id}"]
    assert_lost(simulation, second)


def test_a_root_of_another_name_is_generated(simulation, first):
    move_item(simulation, first).items[ROOT_KEY]["names"] = ["Second Root"]
    assert simulation.run(Run("provision")).succeeded


def test_the_latest_key_of_a_rotated_root_is_lost(simulation, first):
    assert simulation.run(Run("rotate", {"keyops_rotate_key_ids": [read_key_id(simulation, first)]})).succeeded
    key_id = read_key_id(simulation, first)
    assert key_id[:16] in assert_lost(simulation, move_item(simulation, first)).message


def test_a_banned_root_is_not_missed(simulation, first):
    variables = {"keyops_compromised_keys": [read_key_id(simulation, first)], "keyops_reason": "copied"}
    second = move_item(simulation, first)
    simulation.run(Run("compromise", variables))
    assert simulation.run(Run("provision", limit=second.name)).succeeded


def test_a_root_is_lost_at_another_path_of_its_host(simulation, first):
    first.items[ROOT_KEY].update(key=str(first.keys_dir / "new.key"), certificate=str(first.keys_dir / "new.pem"))
    assert_lost(simulation, first)


def test_the_root_of_a_host_outside_the_inventory_is_lost(simulation, first):
    simulation.world.hosts.remove(first)
    assert_lost(simulation, simulation.world.add_host(ROOT_KEY))


def test_the_root_of_a_retired_host_is_lost_although_its_item_remains(simulation, first):
    assert simulation.run(Run("retire_host", {"keyops_host": first.name, "keyops_reason": "old"})).succeeded
    simulation.world.hosts.append(first)
    assert_lost(simulation, simulation.world.add_host(ROOT_KEY))


def test_a_root_is_not_generated_on_a_token(simulation, first):
    prerequisites.require("softhsm2")
    second = move_item(simulation, first)
    second.add_token()
    second.items[ROOT_KEY]["key"] = second.locate(ROOT_KEY)
    second.write_uris()
    assert_lost(simulation, second)


def test_the_vault_is_searched_only_for_a_missing_root(simulation, first, monkeypatch):
    monkeypatch.delattr(known_roots, "list_current")
    second = move_item(simulation, first)
    copy_files(first, second)
    second.add_item("api")
    assert simulation.run(Run("provision")).succeeded
