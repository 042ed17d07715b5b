# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host with another host's keys causes a failure or a warning, whose command gives it its own."""

import contextlib
import json
import re
from pathlib import Path
from unittest import mock

import pytest
from plays import problem_ends
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.steps.sharing import declare_address

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultUnavailable
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.provisioning import cloned_keys

COMMAND = re.compile(r"keyops\.lifecycle\.apply -e keyops_rotate_key_ids=(\w+) --limit (\w+),")


def run(simulation, playbook, limit=None, **variables):
    outcome = simulation.run(Run(playbook, variables, limit))
    assert outcome.succeeded, outcome.message
    return outcome.screen


def find_commands(simulation, limit=None, check_mode=False):
    """Provision with a clone, which fails, and return the printed commands."""
    outcome = simulation.run(Run("provision", limit=limit, check_mode=check_mode))
    assert not outcome.succeeded
    return set(COMMAND.findall(outcome.screen))


def add_original(simulation, name):
    simulation.world.variables["keyops_strict"] = True
    original = simulation.world.add_host(name)
    run(simulation, "provision")
    return original


def add_clone(simulation, original, name):
    clone = simulation.world.add_host()
    clone.copy_key(original, name)
    clone.shared_signing_keys.clear()
    original.shared_signing_keys.clear()
    if name == "mail":
        clone.items[name]["request"]["subject_alt_name"] = [f"email:{clone.name}@example.com"]
    return clone


def read_key(host, name):
    return Path(host.items[name]["key"]).read_bytes()


def audit_copies(simulation):
    simulation.run(Run("audit"))
    (report,) = [content for path, content in simulation.last.after.files.items() if path.endswith("/audit.json")]
    return [finding["severity"] for finding in json.loads(report)["findings"] if finding["id"] == "KL009"]


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize(
    ("name", "severity", "is_ca_on_controller"),
    [("mail", "medium", False), ("mail", "medium", True), ("www", "high", True)],
)
def test_the_command_separates_a_clone_and_spares_the_original(simulation, name, severity, is_ca_on_controller):
    simulation.world.is_ca_on_controller = is_ca_on_controller
    original = add_original(simulation, name)
    key = read_key(original, name)
    clone = add_clone(simulation, original, name)

    ((key_id, limit),) = find_commands(simulation, clone.name)
    assert audit_copies(simulation) == [severity]
    run(simulation, "rotate", limit, keyops_rotate_key_ids=key_id)
    assert read_key(original, name) == key != read_key(clone, name)
    assert "clone," not in run(simulation, "provision")
    assert audit_copies(simulation) == []

    run(simulation, "rotate", keyops_rotate_key_ids=key_id)
    assert read_key(original, name) != key


@pytest.mark.full
def test_clones_are_compared_with_each_other_once_the_original_has_a_new_key(simulation):
    original = add_original(simulation, "www")
    first = add_clone(simulation, original, "www")
    second = add_clone(simulation, original, "www")
    commands = find_commands(simulation, check_mode=True)
    assert {limit for _key_id, limit in commands} == {first.name, second.name}

    key_id = min(commands)[0]
    run(simulation, "rotate", original.name, keyops_rotate_key_ids=key_id)
    assert find_commands(simulation) == {(key_id, second.name)}


@pytest.mark.full
def test_the_original_of_a_decryption_key_is_not_split_from_its_copy(simulation):
    original = add_original(simulation, "mail")
    add_clone(simulation, original, "mail")
    key_id, _limit = min(find_commands(simulation))
    outcome = simulation.run(Run("rotate", {"keyops_rotate_key_ids": key_id}, original.name))
    assert "also in use on" in outcome.message


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("name", ["www", "mail"])
def test_the_comparison_costs_the_original_nothing_and_each_clone_the_same(simulation, monkeypatch, name):
    original = add_original(simulation, name)
    find = cloned_keys._find_clones
    counts = {}

    def count_reads(context, *arguments):
        spies = {method: mock.Mock(wraps=getattr(context.vault, method)) for method in ("_read", "_exists", "_list")}
        with mock.patch.multiple(context.vault, **spies):
            found = find(context, *arguments)
        assert not spies["_list"].called
        calls = spies["_read"].call_args_list + spies["_exists"].call_args_list
        counts[context.name] = counts.get(context.name, 0) + sum(len(call.args[0]) for call in calls)
        return found

    monkeypatch.setattr(cloned_keys, "_find_clones", count_reads)
    first = add_clone(simulation, original, name)
    find_commands(simulation)
    cost = counts[first.name]
    add_clone(simulation, original, name)
    last = add_clone(simulation, original, name)
    find_commands(simulation)
    assert counts[original.name] == 0
    assert 0 < counts[last.name] <= cost


def test_hosts_with_a_common_address_share_their_key(simulation):
    original = add_original(simulation, "mail")
    sharer = add_clone(simulation, original, "mail")
    key_id, _limit = min(find_commands(simulation))
    simulation.world.clock.advance(days=1)
    declare_address(original)
    declare_address(sharer)
    assert "clone," not in run(simulation, "provision")
    outcome = simulation.run(Run("rotate", {"keyops_rotate_key_ids": key_id}, sharer.name))
    assert "also in use on" in outcome.message


@pytest.mark.parametrize("change", ["no certificate", "other names"])
def test_a_cloned_signing_key_is_not_certified_until_it_is_replaced(simulation, change):
    clone = add_clone(simulation, add_original(simulation, "www"), "www")
    certificate = Path(clone.items["www"]["certificate"])
    copied = certificate.read_bytes()
    if change == "no certificate":
        certificate.unlink()
        assert "gets no new certificate" in simulation.run(Run("rotate", limit=clone.name)).message
    else:
        clone.items["www"]["request"]["subject_alt_name"] = ["DNS:clone.example.com"]

    for check_mode in (True, False):
        outcome = simulation.run(Run("provision", limit=clone.name, check_mode=check_mode))
        assert [failure["error_class"] for failure in outcome.failures] == ["SharingRefused"]
    assert not certificate.exists() or certificate.read_bytes() == copied

    ((key_id, limit),) = set(COMMAND.findall(outcome.screen))
    run(simulation, "rotate", limit, keyops_rotate_key_ids=key_id)
    run(simulation, "provision", limit)


def test_a_cloned_signing_key_is_still_renewed_and_can_be_accepted(simulation):
    clone = add_clone(simulation, add_original(simulation, "www"), "www")
    item = clone.items["www"]
    item["reuse_key"] = True
    copied = Path(item["certificate"]).read_bytes()
    simulation.world.clock.advance(days=65)

    outcome = simulation.run(Run("rotate", limit=clone.name))
    assert {problem.id for problem in outcome.problems} == {"cloned-signing-key"}
    assert Path(item["certificate"]).read_bytes() != copied

    clone.shared_signing_keys.add(item["key"])
    run(simulation, "provision", clone.name)


def test_a_vault_that_fails_during_the_comparison_is_a_problem(simulation):
    add_original(simulation, "www")
    simulation.world.add_host()
    outage = VaultUnavailable("it does not answer")

    def provision(added):
        return playbooks.play(simulation.world.build_site(), Run("provision", added, "host1"))

    with contextlib.ExitStack() as fault:
        fault.enter_context(mock.patch.object(cloned_keys, "_find_originals", side_effect=outage))
        problem_ends.check("keys-not-compared", provision, "Run this again", lambda _problem: fault.close())


def test_a_cloned_decryption_key_is_a_problem_until_the_clone_has_its_own(simulation):
    clone = add_clone(simulation, add_original(simulation, "mail"), "mail")

    def provision(variables):
        return simulation.run(Run("provision", variables, clone.name))

    def replace_key(problem):
        ((key_id, limit),) = COMMAND.findall(problem.text)
        run(simulation, "rotate", limit, keyops_rotate_key_ids=key_id)

    problem_ends.check("cloned-decryption-key", provision, "give it its own key", replace_key)
