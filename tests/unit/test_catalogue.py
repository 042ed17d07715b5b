# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The catalogue has exactly the messages that the code reports."""

from __future__ import annotations

import ast
import re
from pathlib import Path

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages.catalogue import entries
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages.catalogue.entry import Kind
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import finding_kinds

PLUGINS = Path(__file__).parents[2] / "plugins"
TESTS = Path(__file__).parents[1]
#: Other files have their own class Message, such as that of a letter.
IMPORT = re.compile(r"^\s*from [\w.]+ import [^\n]*\bmessages\b|^    messages,$|\.messages import", re.MULTILINE)
#: It rebuilds the messages of a host, after it has looked up their IDs.
RELAY = PLUGINS / "plugin_utils/_ansible/task_messages.py"
#: They display the catalogue's advice, or pass on the result of an action that has it already.
PUBLISHERS = {"task_messages.py", "late_warnings.py", "lifecycle_action.py", "module_calls.py", "joined_results.py"}
#: They read the warnings of Ansible or of a vault server, or have a member of that name in their own data.
READERS = {
    *("host_output.py", "module_runner.py", "service_reloads.py"),
    *("pki_engine.py", "pki_revocation.py"),
    *("adoption_text.py", "job_inputs.py"),
}


def list_reported_ids(path):
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Call) and ast.unparse(node.func) in ("Message", "messages.Message"):
            if path == RELAY and ast.unparse(node.args[0]) == "row['id']":
                continue
            assert node.args and isinstance(node.args[0], ast.Constant), f"{path}:{node.lineno}: the ID is no literal"
            yield node.args[0].value


def test_each_message_has_an_entry_and_each_entry_a_message():
    reported = set()
    for path in PLUGINS.rglob("*.py"):
        if "Message(" in path.read_text() and IMPORT.search(path.read_text()):
            reported.update(list_reported_ids(path))
    assert reported == set(entries.BY_ID)


def test_ids_are_distinct_from_each_other_and_from_the_audits():
    assert len(entries.BY_ID) == len(entries.ENTRIES)
    assert not entries.BY_ID.keys() & finding_kinds.BY_NAME.keys()
    assert all(re.fullmatch("[a-z0-9]+(-[a-z0-9]+)+", name) for name in entries.BY_ID)


def list_checked_problems(path):
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Call) and ast.unparse(node.func) == "problem_ends.check":
            assert isinstance(node.args[0], ast.Constant), f"{path}:{node.lineno}: the ID is no literal"
            yield node.args[0].value


def test_each_problem_has_a_test_of_its_remedy():
    checked = set()
    for path in TESTS.rglob("test_*.py"):
        if "problem_ends" in path.read_text():
            checked.update(list_checked_problems(path))
    assert {entry.id for entry in entries.ENTRIES if entry.kind is Kind.PROBLEM} - checked == set()


def list_direct_warnings(path):
    """Yield the lines that display a warning, or put one into a result."""
    for node in ast.walk(ast.parse(path.read_text())):
        is_call = isinstance(node, ast.Call) and getattr(node.func, "attr", "") in ("warn", "_warn", "warning")
        is_member = isinstance(node, ast.Constant) and node.value == "warnings"
        if is_call or is_member:
            yield node.lineno


def test_code_cannot_warn_without_an_entry():
    warning_files = set()
    for path in PLUGINS.rglob("*.py"):
        if "warn" in path.read_text() and any(list_direct_warnings(path)):
            warning_files.add(path.name)
    assert warning_files == PUBLISHERS | READERS
