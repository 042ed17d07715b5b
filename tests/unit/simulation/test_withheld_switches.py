# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A key whose replacement is refused still gets its due certificate in that run, unless the key cannot stay."""

import errno
import os
import subprocess
from pathlib import Path

import pytest
from plays import problem_ends
from simulation.player.runs import Run
from simulation.runner import Manner
from simulation.steps.ssh import add_ssh_files


def provision(simulation, is_ca_on_controller=True):
    simulation.world.is_ca_on_controller = is_ca_on_controller
    item = simulation.world.add_host("www").items["www"]
    assert simulation.run(Run("provision")).succeeded
    simulation.settle()
    return item


def read_pair(item):
    return Path(item["key"]).read_bytes(), Path(item["certificate"]).read_bytes()


def assert_only_renewed(simulation, item, run, problem, manner=None):
    """Let the certificate become overdue, and assert that the run renews it, has it served, and fails."""
    key, certificate = read_pair(item)
    simulation.world.clock.advance(days=85)

    outcome = simulation.run(run, manner)

    assert problem in outcome.message
    assert len(outcome.failures) == 1, outcome.message
    assert read_pair(item)[0] == key and read_pair(item)[1] != certificate
    assert simulation.world.hosts[0].manager.get_served_path("www").read_bytes() == read_pair(item)[1]


@pytest.mark.parametrize("is_ca_on_controller", [True, False])
def test_a_loss_that_only_the_successor_shows(simulation, monkeypatch, is_ca_on_controller):
    def refuse(*_arguments):
        raise PermissionError(errno.EPERM, os.strerror(errno.EPERM))

    item = provision(simulation, is_ca_on_controller)
    key = read_pair(item)[0]
    os.setxattr(item["key"], "user.reader", b"app")
    with monkeypatch.context() as patch:
        patch.setattr(os, "setxattr", refuse)
        assert_only_renewed(simulation, item, Run("rotate"), "less-usable-key-refused")
        assert "cannot get the ACL" in simulation.run(Run("rotate")).message

    assert simulation.run(Run("rotate")).succeeded
    assert read_pair(item)[0] != key and os.getxattr(item["key"], "user.reader") == b"app"


def link(path):
    other = Path(path).with_name(f"link-{Path(path).name}")
    other.hardlink_to(path)
    return other


def test_an_obstacle_to_the_switch(simulation):
    item = provision(simulation)
    Path(item["key"]).chmod(0o644)

    assert_only_renewed(simulation, item, Run("rotate", skips_roles=True), "every user", Manner(is_previewed=True))


@pytest.mark.parametrize(("option", "playbook"), [("key", "apply"), ("certificate", "rotate")])
def test_a_pair_with_a_hard_link_keeps_its_key_and_is_renewed_under_all_names(simulation, option, playbook):
    item = provision(simulation, is_ca_on_controller=playbook == "rotate")
    key, certificate = read_pair(item)
    other = link(item[option])
    simulation.world.clock.advance(days=80)

    outcome = simulation.run(Run(playbook, skips_roles=True), Manner(is_previewed=True))

    assert outcome.succeeded, outcome.message
    assert read_pair(item)[0] == key and read_pair(item)[1] != certificate
    assert other.samefile(item[option])
    assert simulation.world.hosts[0].manager.get_served_path("www").read_bytes() == read_pair(item)[1]


def test_a_named_key_with_a_hard_link_is_renewed_and_fails_the_run(simulation):
    item = provision(simulation)
    link(item["certificate"])
    run = Run("rotate", {"keyops_rotate_key_ids": [simulation.state.find_key(item["key"]).key_id]})

    assert_only_renewed(simulation, item, run, "hard link")


def test_a_linked_file_with_other_content_is_replaced_only_once_it_is_overdue(simulation):
    item = provision(simulation)
    path = Path(item["certificate"])
    path.write_bytes(b"# a comment\n" + path.read_bytes())
    other = link(path)
    pair = read_pair(item)

    simulation.world.clock.advance(days=65)
    assert "other hard links" in simulation.run(Run("rotate")).message
    assert read_pair(item) == pair

    simulation.world.clock.advance(days=20)
    assert "other hard links" in simulation.run(Run("rotate")).message
    assert (read_pair(item)[0], other.read_bytes()) == pair and read_pair(item) != pair


def test_a_banned_key_is_replaced_despite_a_hard_link(simulation):
    item = provision(simulation)
    stolen = simulation.state.find_key(item["key"])
    pair = read_pair(item)
    others = link(item["key"]), link(item["certificate"])

    outcome = simulation.run(Run("compromise", {"keyops_compromised_keys": [stolen.key_id], "keyops_reason": "stolen"}))

    (problem,) = [found for found in outcome.problems if found.id == "less-usable-key-in-use"]
    assert "other hard links" in problem.text
    assert not outcome.succeeded and simulation.state.find_key(item["key"]) is not stolen
    assert tuple(other.read_bytes() for other in others) == pair


def test_a_banned_key_is_replaced_despite_a_loss(simulation):
    item = provision(simulation)
    stolen = simulation.state.find_key(item["key"])
    public, _certificate = add_ssh_files(item["key"])

    outcome = simulation.run(Run("compromise", {"keyops_compromised_keys": [stolen.key_id], "keyops_reason": "stolen"}))

    (problem,) = outcome.problems
    assert problem.id == "less-usable-key-in-use" and "lacks an SSH certificate" in problem.text
    assert not outcome.succeeded and simulation.state.find_key(item["key"]) is not stolen
    derived = subprocess.run(["ssh-keygen", "-y", "-f", item["key"]], capture_output=True, text=True, check=True)
    assert public.read_text().split() == derived.stdout.split()


def test_a_key_without_its_ssh_certificate_fails_only_the_run_that_has_replaced_it(simulation):
    item = provision(simulation)
    incident = {"keyops_reason": "stolen"}
    is_signed_by_hand = []

    def report_theft(added):
        """The problem is about one replacement, so each run needs another theft."""
        if not is_signed_by_hand:
            add_ssh_files(item["key"])
            incident["keyops_compromised_keys"] = [simulation.state.find_key(item["key"]).key_id]
        return simulation.run(Run("compromise", {**incident, **added}))

    def sign_by_hand(_problem):
        is_signed_by_hand.append(add_ssh_files(item["key"]))

    problem_ends.check("less-usable-key-in-use", report_theft, "by hand", sign_by_hand)
