# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host without a recovery group gets no decryption key, unless the key's item declines the archive."""

from pathlib import Path

from plays import problem_ends
from simulation.player import playbooks
from simulation.player.runs import Run

NO_GROUPS = {"keyops_recovery_groups": []}


def play(simulation, playbook, variables=None, check_mode=False):
    return playbooks.play(simulation.world.build_site(), Run(playbook, variables or {}, check_mode=check_mode))


def test_key_is_generated_and_certified_only_with_the_waiver(simulation):
    items = simulation.world.add_host("api", "backup").items
    for check_mode in (True, False):
        outcome = play(simulation, "provision", NO_GROUPS, check_mode)
        assert not outcome.succeeded and "backup.key was not generated" in outcome.message
    assert not Path(items["backup"]["key"]).exists()
    assert Path(items["api"]["certificate"]).exists()

    items["backup"]["archive"] = False
    assert play(simulation, "provision", NO_GROUPS).succeeded
    assert Path(items["backup"]["certificate"]).exists()


def test_existing_key_is_a_problem_and_keeps_a_valid_certificate(simulation):
    item = simulation.world.add_host("backup").items["backup"]
    assert play(simulation, "provision").succeeded
    key, certificate = Path(item["key"]), Path(item["certificate"])
    old_key, old_certificate = key.read_bytes(), certificate.read_bytes()
    assert "unarchivable-key" in str(play(simulation, "provision", NO_GROUPS).problems)

    simulation.world.clock.advance(days=80)
    assert "unarchivable-key" in str(play(simulation, "rotate", NO_GROUPS).problems)
    assert key.read_bytes() == old_key and certificate.read_bytes() != old_certificate

    variables = dict(NO_GROUPS)

    def provision(added):
        return play(simulation, "provision", {**variables, **added})

    problem_ends.check("unarchivable-key", provision, "keyops_recovery_groups", lambda _problem: variables.clear())


def test_archive_fails_only_for_an_item_without_a_usage(simulation):
    items = simulation.world.add_host("api", "backup").items
    assert play(simulation, "provision").succeeded
    del items["api"]["usage"]
    outcome = play(simulation, "archive")
    assert not outcome.succeeded and "api.key: usage is missing" in outcome.message

    items["api"]["archive"] = False
    assert play(simulation, "archive").succeeded
