# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Under apply, no message names the playbooks provision and rotate, or the inventory's line."""

import ast
import re
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import playbook_names, remedies
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import apply_calls
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import commands

PLUGINS = Path(__file__).parents[2] / "plugins"
#: The verb is allowed where an object follows, as in "rotate the key".
PLAYBOOK = re.compile(r"(?<![\w/-])(provision|rotate)(?![\w-]| (the|a|it|to)\b)|\{role: ")
LINE_ADVICE = {"DECLARE_ROLE", "DECLARE_OTHER_ROLE", "ROLE_LINE"}
#: The files and directories whose messages may name them, by the reason.
EXCEPTIONS = {
    "apply does not run it": (
        "plugin_utils/_oversight/audit/",
        "plugin_utils/_oversight/status/",
        "plugin_utils/_workflows/incidents/",
        "plugin_utils/_workflows/people/",
        "plugin_utils/_workflows/letters/",
        "plugin_utils/_custody/approvals/disk_requests.py",
        "plugin_utils/_custody/owners/export_owners.py",
        "plugin_utils/_custody/retention/unfinished_decisions.py",
        "plugin_utils/_tasks/_validate_inventory.py",
        "plugin_utils/_tasks/decision_request.py",
        "plugin_utils/_tasks/host_retirement.py",
        "plugin_utils/_tasks/key_export.py",
        "plugin_utils/_tasks/lost_key_info.py",
        "module_utils/_lifecycle/export/",
        "module_utils/_stores/proposals.py",
    ),
    "apply makes the change itself, or runs the tasks": (
        "plugin_utils/_lifecycle/rotation/left_out.py",
        "plugin_utils/_lifecycle/rotation/rotation_results.py",
    ),
    "its texts are for the manual": (
        "plugin_utils/_ansible/guards.py",
        "plugin_utils/_items/key_schema.py",
        "plugin_utils/_messages/catalogue/rotation.py",  # a message that names a playbook has its own remedy
        "plugin_utils/_state/ledger/risks.py",
    ),
}


def is_call_of(node, name):
    return isinstance(node, ast.Call) and ast.unparse(node.func).rpartition(".")[2] == name


def names_playbook(node):
    if isinstance(node, ast.Constant):
        return isinstance(node.value, str) and " " in node.value and bool(PLAYBOOK.search(node.value))
    if is_call_of(node, "format_command"):
        return any(getattr(argument, "value", None) in playbook_names.NAMES for argument in node.args)
    return isinstance(node, ast.Name) and node.id in LINE_ADVICE


def find_fixed_names(node):
    """Yield the lines that name a playbook whoever the caller is."""
    if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):  # a docstring
        return
    if names_playbook(node):
        yield node.lineno
    for child in node.args[1:] if is_call_of(node, "choose") else ast.iter_child_nodes(node):
        yield from find_fixed_names(child)


def find_early_choices(node):
    """Yield the lines that choose a name when their file is imported."""
    if isinstance(node, (ast.FunctionDef, ast.Lambda)):
        return
    is_name = isinstance(node, ast.Attribute) and ast.unparse(node.value).endswith(("PROVISION", "ROTATE"))
    if (is_name and node.attr in ("name", "playbook")) or is_call_of(node, "choose"):
        yield node.lineno
    for child in ast.iter_child_nodes(node):
        yield from find_early_choices(child)


@pytest.fixture(scope="module")
def trees():
    """The code that may break a rule, by path."""
    found = {}
    for directory in ("action", "module_utils", "plugin_utils"):
        for path in (PLUGINS / directory).rglob("*.py"):
            text = path.read_text()
            if re.search(r"\b(provision|rotate|playbook_names)\b|\{role: ", text):
                found[str(path.relative_to(PLUGINS))] = ast.parse(text)
    return found


def test_every_message_that_apply_can_print_uses_playbook_names(trees):
    excepted = tuple(path for paths in EXCEPTIONS.values() for path in paths)
    checked = {path: tree for path, tree in trees.items() if not path.startswith(excepted)}
    assert [f"{path}:{line}" for path, tree in checked.items() for line in find_fixed_names(tree)] == []


def test_no_constant_has_chosen_a_name(trees):
    assert [f"{path}:{line}" for path, tree in trees.items() for line in find_early_choices(tree)] == []


@pytest.mark.parametrize(
    ("code", "is_found"),
    [
        ('f"{key} is due. Run the playbook rotate"', True),
        ('warn("remove it, and run provision")', True),
        ('format_command(inventory, "rotate")', True),
        ('f"Add it. {DECLARE_ROLE}"', True),
        ('choose("run rotate", "run provision")', True),
        ('choose("run rotate", "run this play")', False),
        ('warn("otherwise rotate the key")', False),
    ],
)
def test_the_search_finds_a_fixed_name(code, is_found):
    assert bool(list(find_fixed_names(ast.parse(code)))) == is_found


def test_the_play_is_named_only_under_apply():
    with playbook_names.use(True):
        assert (playbook_names.ROTATE.name, playbook_names.PROVISION.playbook) == ("this play", "this play")
        command = commands.format_key_run(["hosts"], "rotate", "keyops_rotate_key_ids=ab", limit=["web1"])
        assert command == "this play with -e keyops_rotate_key_ids=ab --limit web1,"
    assert (playbook_names.ROTATE.name, playbook_names.PROVISION.playbook) == ("rotate", "the playbook provision")
    assert commands.format_key_run([], "rotate") == "ansible-playbook keyops.lifecycle.rotate"


def test_a_program_is_told_to_repeat_the_play():
    with playbook_names.use(True):
        replace = remedies.offer("replace it", "run", playbook="rotate", keyops_rotate_key_ids="ab")
        merge = remedies.offer("merge them", "run", playbook="merge")
    assert remedies.list_steps([replace, merge]) == [
        {"text": "replace it", "action": "repeat", "keyops_rotate_key_ids": "ab"},
        {"text": "merge them", "action": "run", "playbook": "merge"},
    ]


@pytest.mark.parametrize(
    ("variables", "is_apply"),
    [
        ({"ansible_role_name": "keyops.lifecycle.apply"}, True),
        (
            {"ansible_role_name": "keyops.lifecycle.recovery", "ansible_parent_role_names": ["keyops.lifecycle.apply"]},
            True,
        ),
        ({"__keyops_role": "apply"}, True),
        ({"ansible_role_name": "keyops.lifecycle.rotate", "ansible_parent_role_names": ["apply"]}, False),
        ({}, False),
    ],
)
def test_the_tasks_of_apply_are_recognized(variables, is_apply):
    assert apply_calls.is_task_of_apply(variables) == is_apply
