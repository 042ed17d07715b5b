# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Every action declares its guards (guards.py), and every declared guard stops its action.

Each row of tests/lib/guarded/ prepares a task. That task must do nothing while the guard applies, and must then
succeed without the obstacle, which shows that the row reaches the guard. A row may name a scope of applied_keys in
place of an action.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from unittest import mock

import pytest
import yaml
from guarded import losses, rules, wrong_vaults
from guarded.bench import Attempt, Bench, read_messages
from plays.story import Scene
from simulation.player.modules import load_action

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import guards, run_problems
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.actions import SCOPES
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.routines.step_action import CallingAction

ROOT = Path(__file__).resolve().parents[2]
ACTIONS = sorted(path.stem for path in ROOT.glob("plugins/action/*.py"))
#: By file, why its tasks do not pass keyops_policy to actions that check a policy.
WITHOUT_POLICY = {
    "playbooks/agents.yml": "the action reads each host's variable",
    "playbooks/drill.yml": "a drill is exempt: its key encrypts nothing",
    "roles/data_recovery/tasks/ask.yml": "a data recovery is exempt: its keys are only in memory",
    "roles/recovery/tasks/create_request.yml": "the action reads the variable, so that a missing file only warns",
    "roles/recovery/tasks/recover.yml": "the action reads the variable, so that a missing file only warns",
    "roles/recovery/tasks/requester.yml": "a policy never stands between a quorum and its data",
    "roles/testing/tasks/make.yml": "throwaway agents",
    "roles/testing/tasks/ca.yml": "a throwaway CA",
}


def _list_declared(kind: type) -> set[tuple[str, object]]:
    declared = set()
    for action in ACTIONS:
        own = load_action(action).declared_guards
        declared.update((action, guard) for guard in (*own.destroys, *own.policy) if isinstance(guard, kind))
    return declared


def _name_action(name: str) -> str:
    return "applied_keys" if name in SCOPES else name


def _parametrize(rows: dict):
    names = {guard: name for name, guard in vars(guards).items() if name.isupper()}
    ids = [f"{action}-{names[guard]}" for action, guard in rows]
    return pytest.mark.parametrize(("action", "guard"), rows, ids=ids)


@pytest.fixture(name="bench")
def _bench(tmp_path):
    return Bench(tmp_path)


@pytest.mark.parametrize("action", ACTIONS)
def test_the_action_itself_declares_its_guards(action):
    assert isinstance(vars(load_action(action)).get("declared_guards"), guards.Guards)


def test_the_rows_are_the_declared_guards():
    assert _list_declared(guards.GuardedLoss) == {(_name_action(name), guard) for name, guard in losses.ROWS}
    assert _list_declared(guards.PolicyCheck) == {(_name_action(name), guard) for name, guard in rules.ROWS}
    assert {action for action in ACTIONS if load_action(action).vault_guard} == set(
        map(_name_action, wrong_vaults.ROWS)
    )


def test_only_an_action_that_changes_no_key_takes_a_policy_without_a_check():
    with_option = {action for action in ACTIONS if "policy" in load_action(action).argument_spec}
    with_check = {action for action, _guard in _list_declared(guards.PolicyCheck)}
    # These only pass the policy to the modules that they run.
    calling = {action for action in ACTIONS if issubclass(load_action(action), CallingAction)}
    assert with_option - with_check - calling == {"fleet_audit", "key_rotation_info"}


def _assert_stopped(bench: Bench, action: str, attempt: Attempt, cause: str, **options: object) -> None:
    result = bench.run(action, {**attempt.options, **options})
    assert not attempt.is_done()
    assert cause in read_messages(result)


@_parametrize(losses.ROWS)
def test_a_stale_vault_destroys_nothing(bench, action, guard):
    attempt = losses.ROWS[action, guard](bench)

    bench.roll_back()
    _assert_stopped(bench, action, attempt, "keyops_accept_rollback")

    bench.succeed("vault_merge", accept_rollback="a test")
    new_path = bench.migrate()
    _assert_stopped(bench, action, attempt, "migrated")

    bench.vault_path = new_path
    result = bench.succeed(action, **attempt.options)
    assert attempt.is_done(), read_messages(result)


@_parametrize(rules.ROWS)
def test_a_violated_rule_stops_the_action(bench, action, guard):
    attempt = rules.ROWS[action, guard](bench)
    violated = attempt.rules
    if not attempt.is_partial:
        violated = {rule: rules.VIOLATED[rule] for rule in guard.rules if rule in rules.VIOLATED} | attempt.rules
    assert violated.keys() <= set(guard.rules)

    for rule, value in violated.items():
        policy = {"usages": {attempt.usage: {rule: value}}} if attempt.usage else {"all_usages": {rule: value}}
        if guard.refuses:
            _assert_stopped(bench, action, attempt, f".{rule}", policy=policy)
        else:
            assert f".{rule}" in read_messages(bench.succeed(action, **attempt.options, policy=policy))

    bench.succeed(action, **attempt.options)
    assert attempt.is_done()


@pytest.mark.parametrize("action", wrong_vaults.ROWS)
def test_another_vault_than_the_host_s_is_noticed(bench, action):
    bench.firm.archive("mail1")
    options = wrong_vaults.ROWS[action](bench)
    other = Scene(bench.directory / "other")
    other.folder.mkdir()
    other.generate(other.machine("first"), usage="signature")

    with mock.patch.object(run_problems, "add") as add_problem:
        result = bench.run(action, {**options, "vault": {"path": str(other.vault_path), "create": True}})

    if action in wrong_vaults.ONLY_REPORT:
        problems = {call.args[1].id for call in add_problem.call_args_list}
        assert problems - {"import-has-refused-keys"} == {"host-has-another-vault"}  # the import's key is refused
    else:
        assert result.get("error_class") == "WrongVault", read_messages(result)


def _walk_tasks(value: object) -> Iterator[dict]:
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    if isinstance(value, list):
        for item in value:
            yield from _walk_tasks(item)


def test_roles_and_playbooks_pass_the_policy_to_every_check():
    checking = {f"keyops.lifecycle.{action}" for action, _guard in _list_declared(guards.PolicyCheck)}
    omitting = set()
    for path in (*ROOT.glob("roles/*/*/*.yml"), *ROOT.glob("playbooks/**/*.yml")):
        for task in _walk_tasks(yaml.load(path.read_text(), yaml.CSafeLoader)):
            if any(task[action].get("policy") is None for action in checking.intersection(task)):
                omitting.add(str(path.relative_to(ROOT)))
    assert omitting == WITHOUT_POLICY.keys()
