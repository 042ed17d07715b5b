# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Messages name apply, and none of its restrictions. Under apply, they name the running play."""

import ast
import itertools
import re
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import playbook_names, remedies
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import apply_calls
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.status import screen
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import commands

PLUGINS = Path(__file__).parents[2] / "plugins"
RESTRICTIONS = ("provision", "rotate", "archive")
#: "rotate" is allowed as a verb with an object. "archive" is also a noun and an option, so it needs a word before it.
RESTRICTION = re.compile(
    r"(?<![\w/-])(provision|rotate)(?![\w-]| (the|a|any|it|to|these)\b)|\b(Provision|Rotate)\b(?! it\b)"
    r"|(\b[Rr]un `?|\bplaybook `?|\blifecycle\.)archive\b|\{role: "
)
APPLY = re.compile(r"(?<!unless you )\b([Rr]un|playbook) apply\b")
LINE_ADVICE = {"DECLARE_ROLE", "DECLARE_OTHER_ROLE", "ROLE_LINE"}
#: The words with which a message may name a restriction, by the reason.
ALLOWED_WORDS = {
    "only archive accepts a decryption key's keystore": (
        "the playbook archive has archived the key",
        "the playbook archive also archives it from the keystore",
        "Run the playbook archive",
    ),
    "the restriction is the cause": ("rotate does not apply that change",),
    "it is another program's command": ("sops rotate",),
}
#: The files and directories whose messages apply never prints, so that they have its name as a constant.
OUTSIDE_APPLY = (
    "plugin_utils/_oversight/audit/",
    "plugin_utils/_oversight/status/",
    "plugin_utils/_workflows/incidents/",
    "plugin_utils/_workflows/people/",
    "plugin_utils/_workflows/letters/",
    "plugin_utils/_custody/approvals/disk_requests.py",
    "plugin_utils/_lifecycle/loop/left_out.py",
    "plugin_utils/_messages/catalogue/vault.py",
    "plugin_utils/_state/migration/",
    "plugin_utils/_tasks/decision_request.py",
    "plugin_utils/_tasks/escrow_deposit.py",
    "plugin_utils/_tasks/key_export.py",
    "plugin_utils/_tasks/lost_key_info.py",
    "plugin_utils/_tasks/vault_merge.py",
    "module_utils/_lifecycle/archiving/imported_keys.py",
)
NAMING_FILES = ("module_utils/_base/playbook_names.py", "plugin_utils/_state/ledger/commands.py")


def is_call_of(node, name):
    return isinstance(node, ast.Call) and ast.unparse(node.func).rpartition(".")[2] == name


def read_sentence(node):
    """Return a node's text, or "" unless it is a string of several words."""
    is_sentence = isinstance(node, ast.Constant) and isinstance(node.value, str) and " " in node.value
    return node.value if is_sentence else ""


def list_playbooks(node):
    """Return the constants that a call may give as the playbook of a command or of a step."""
    if not isinstance(node, ast.Call):
        return []
    arguments = [keyword.value for keyword in node.keywords if keyword.arg == "playbook"]
    if any(is_call_of(node, name) for name in ("format_command", "_Step", "_Run", "choose")):
        arguments += node.args
    return [getattr(argument, "value", None) for argument in arguments]


def names_restriction(node):
    text = read_sentence(node)
    for words in itertools.chain(*ALLOWED_WORDS.values()):
        text = text.replace(words, "")
    is_allowed_step = is_call_of(node, "define") and read_sentence(node.args[0]) == "Run the playbook archive"
    has_step = not is_allowed_step and any(name in RESTRICTIONS for name in list_playbooks(node))
    return bool(RESTRICTION.search(text)) or has_step or (isinstance(node, ast.Name) and node.id in LINE_ADVICE)


def names_apply(node):
    is_command = is_call_of(node, "format_command") and "apply" in list_playbooks(node)
    return is_command or bool(APPLY.search(read_sentence(node)))


def find_lines(node, is_wrong):
    """Yield the lines of the nodes that break a rule, except for docstrings."""
    if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
        return
    if is_wrong(node):
        yield node.lineno
    for child in ast.iter_child_nodes(node):
        yield from find_lines(child, is_wrong)


def find_early_choices(node):
    """Yield the lines that choose a name when their file is imported."""
    if isinstance(node, (ast.FunctionDef, ast.Lambda)):
        return
    is_name = isinstance(node, ast.Attribute) and ast.unparse(node.value).endswith("APPLY")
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
            if re.search(
                r"(?i)\b(apply|provision|rotate|playbook_names)\b|(run|playbook).{,2}archive\b|\{role: ", text
            ):
                found[str(path.relative_to(PLUGINS))] = ast.parse(text)
    return found


def test_no_message_names_a_restriction(trees):
    assert [f"{path}:{line}" for path, tree in trees.items() for line in find_lines(tree, names_restriction)] == []


def test_every_message_that_apply_can_print_uses_playbook_names(trees):
    checked = {path: tree for path, tree in trees.items() if not path.startswith((*OUTSIDE_APPLY, *NAMING_FILES))}
    assert [f"{path}:{line}" for path, tree in checked.items() for line in find_lines(tree, names_apply)] == []


def test_no_constant_has_chosen_a_name(trees):
    assert [f"{path}:{line}" for path, tree in trees.items() for line in find_early_choices(tree)] == []


@pytest.mark.parametrize(
    ("code", "is_found"),
    [
        ('f"{key} is due. Run the playbook rotate"', True),
        ('warn("remove it, and run provision")', True),
        ('format_command(inventory, "rotate")', True),
        ('f"Add it. {DECLARE_ROLE}"', True),
        ('offer("archive it again", "run", playbook="archive")', True),
        ('_Step("Replace the disk keys.", "rotate")', True),
        ('warn("then run the playbook archive")', True),
        ('choose("rotate", "this play")', True),
        ('choose("apply", "the play that declares it")', False),
        ('log.write("rotate", "success")', False),
        ('warn("otherwise rotate the key")', False),
    ],
)
def test_the_search_finds_a_restriction(code, is_found):
    assert bool(list(find_lines(ast.parse(code), names_restriction))) == is_found


def test_the_play_is_named_only_under_apply():
    with playbook_names.use(True):
        assert (playbook_names.APPLY.name, playbook_names.APPLY.playbook) == ("this play", "this play")
        command = commands.format_key_run(["hosts"], "keyops_rotate_key_ids=ab", limit=["web1"])
        assert command == "this play with -e keyops_rotate_key_ids=ab --limit web1,"
    assert (playbook_names.APPLY.name, playbook_names.APPLY.playbook) == ("apply", "the playbook apply")
    assert commands.format_key_run([]) == "ansible-playbook keyops.lifecycle.apply"


def test_the_status_prints_the_command_of_apply_once():
    command = commands.format_command(["hosts"], "apply")
    steps = [{"text": "Enrol.", "command": command}, {"text": "Renew.", "command": command}]
    steps.append({"text": "Replace.", "command": f"{command} -e keyops_rotate_key_ids=ab"})
    assert screen._format_next_steps(steps) == [
        "Enrol.",
        f"  {command}",
        "Renew.",
        "Replace.",
        f"  {steps[2]['command']}",
    ]


def test_a_program_is_told_to_repeat_the_play():
    with playbook_names.use(True):
        replace = remedies.offer("replace it", "run", playbook="apply", keyops_rotate_key_ids="ab")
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
