# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks select keys and recovery requests by shortened IDs, and keys by email address."""

import json
from pathlib import Path

import pytest
from simulation.player import playbooks, real_ansible
from simulation.player.runs import Run
from simulation.steps import agents

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import ObjectNotFound, OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive import short_ids
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import MemoryVault

REQUEST = {"keyops_host": "host1", "keyops_reason": "a test"}


def read_key_id(simulation, name):
    return simulation.ledger.observe().find_key(simulation.world.hosts[0].items[name]["key"]).key_id


def test_a_key_is_requested_and_recovered_by_short_ids(simulation):
    host = simulation.world.add_host("backup")
    simulation.run(Run("provision"))
    key_id = read_key_id(simulation, "backup")
    Path(host.items["backup"]["key"]).unlink()

    selection = {"keyops_request_key_ids": f"{key_id[:16]}...", "keyops_key_owner": "backup@example.com"}
    assert simulation.run(Run("request", REQUEST | selection)).succeeded
    request_id = simulation.read_last_id("request_id")
    assert request_id in simulation.run(Run("status")).screen
    agents.exchange_letters(simulation, rounds=1)

    assert simulation.run(Run("recover", {"keyops_host": "host1", "keyops_request_id": request_id[:8]})).succeeded
    assert read_key_id(simulation, "backup") == key_id


@pytest.mark.parametrize("has_vault", [True, False])
def test_a_key_is_rotated_once_by_its_short_id(simulation, has_vault):
    simulation.world.add_host("api")
    simulation.world.add_host("smtp")
    site = simulation.world.build_site()
    if not has_vault:
        del site.shared["keyops_vault"], site.shared["keyops_recovery_groups"]
    playbooks.play(site, Run("provision"))
    key_id = read_key_id(simulation, "api")

    run = Run("rotate", {"keyops_rotate_key_ids": [f"{key_id[:16]}..."]})
    assert playbooks.play(site, run).succeeded and read_key_id(simulation, "api") != key_id
    repeated = playbooks.play(site, run)
    assert repeated.succeeded and not repeated.changed
    assert "has the key" in playbooks.play(site, Run("rotate", {"keyops_rotate_key_ids": ["a" * 16]})).message


def test_a_ban_refuses_a_short_id_and_shows_the_full_one(simulation):
    simulation.world.add_host("api")
    simulation.run(Run("provision"))
    key_id = read_key_id(simulation, "api")

    ban = Run("compromise", {"keyops_compromised_keys": [key_id[:16]], "keyops_reason": "stolen"})
    for run in (ban, Run("status", {"keyops_find": f"{key_id[:16]}..."})):
        outcome = playbooks.play(simulation.world.build_site(), run)
        assert not outcome.succeeded and not outcome.changed and key_id in outcome.message


def test_only_an_unambiguous_id_is_expanded():
    first = "abcdef01" + "1" * 56
    second = "abcdef01" + "2" * 56
    vault = MemoryVault()
    vault.create({f"records/{first}/{number}": b"" for number in range(1, 50)})
    vault.create({f"records/{second}/1": b""})

    assert short_ids.expand_key_id(vault, "ABCDEF012\u2026", "keys") == second
    with pytest.raises(OptionError, match=f"ambiguous.*{first}, {second}"):
        short_ids.expand_key_id(vault, "abcdef01", "keys")
    with pytest.raises(OptionError, match="not a valid ID"):
        short_ids.expand_key_id(vault, "abcdef0", "keys")
    with pytest.raises(ObjectNotFound):
        short_ids.expand_live_key_id(vault, "abcdef013", "keys")


def test_a_request_selects_a_station_s_keys_by_email_address(simulation):
    host = simulation.world.add_host("alice", "backup")
    for name, item in host.items.items():
        del item["key_owner"]
        item["request"]["subject_alt_name"] = [f"email:{name}@example.com"]
    assert simulation.run(Run("provision")).succeeded

    outcome = simulation.run(Run("request", {**REQUEST, "keyops_request_email": "alice@example.com"}))
    assert outcome.succeeded and outcome.screen.count(": requested") == 1
    assert f"{read_key_id(simulation, 'alice')[:16]}: requested" in outcome.screen

    case = {
        "keyops_data_owner": host.name,
        "keyops_request_email": "backup@example.com",
        "keyops_requester_key": str(host.disk / "case.key"),  # the real play does not have the simulated clock
        "keyops_requester_certificate": str(host.disk / "case.pem"),
        "keyops_data_folder": str(host.disk / "case"),
        "keyops_data_sources": [{"src": str(host.disk / "mail"), "dest": "mail"}],
    }
    outcome = real_ansible.play(simulation.world.build_site(), Run("recover_data", {**REQUEST, **case}))
    assert outcome.succeeded and outcome.output.count(": requested") == 1, outcome.output
    assert f"{read_key_id(simulation, 'backup')[:16]}: requested" in outcome.output


def test_a_second_request_in_one_run_summarizes_only_its_own_keys(simulation, tmp_path):
    host = simulation.world.add_host("alice", "backup")
    simulation.run(Run("provision"))
    for item in host.items.values():
        Path(item["key"]).unlink()

    play = {"ansible.builtin.import_playbook": str(playbooks.COLLECTION / "playbooks/request.yml")}
    second_play = {**play, "vars": {"keyops_request_places": [host.items["alice"]["key"]]}}
    (tmp_path / "twice.yml").write_text(json.dumps([play, second_play]))
    outcome = simulation.run(Run(str(tmp_path / "twice"), REQUEST))
    assert outcome.succeeded and outcome.screen.count(": requested") == 2 + 1
