# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Every promise has one class of harm, and the simulation reports the classes of its failures."""

import ast
import multiprocessing.dummy
import sys
from pathlib import Path
from unittest import mock

import pytest
from simulation import __main__ as command
from simulation import harms, history, vault_facts

TOPICS = (vault_facts.HOLDERS, vault_facts.STANDING, vault_facts.RECOVERABILITY)
#: By function, the position of the argument that names the promise.
POSITIONS = {"require": 1, "Broken": 0}


def list_promises(source):
    """Yield the name of each promise that the source can break."""
    nodes = list(ast.walk(ast.parse(source)))
    for node in nodes:
        function = ast.unparse(node.func).rpartition(".")[2] if isinstance(node, ast.Call) else None
        if function in POSITIONS:
            yield from resolve(node.args[POSITIONS[function]], nodes)


def resolve(argument, nodes):
    """Return the values that an argument can have. What cannot be resolved is returned as code, which has no class."""
    if isinstance(argument, ast.Constant):
        return [argument.value]
    code = ast.unparse(argument)
    if isinstance(argument, ast.JoinedStr):
        template = ast.literal_eval(code.removeprefix("f"))
        return [template.replace("{topic}", topic) for topic in TOPICS]
    values = []
    for node in nodes:
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == code:
            values += resolve(node.value, nodes)
    return values or [code]


def test_every_promise_has_exactly_one_class():
    promises = set()
    for path in Path(harms.__file__).parent.rglob("*.py"):
        source = path.read_text()
        if path.name != "transition.py" and any(f"{function}(" in source for function in POSITIONS):
            promises.update(list_promises(source))
    classified = [promise for names in harms.PROMISES.values() for promise in names]

    assert promises - set(classified) == set(), "add these promises to tests/lib/simulation/harms.py"
    assert set(classified) - promises == set(), "no check has these promises"
    assert len(classified) == len(promises), "a promise is listed twice"


def test_a_crash_counts_as_harmful():
    summary = harms.summarize(["KeyError", "1: no loss", "7: dead end"])

    assert summary == "Failures: 2 harmful (1 of them unclassified), 1 not harmful."


@pytest.mark.parametrize(
    ("options", "counts"),
    [
        (["--keep-going"], "Failures: 0 harmful (0 of them unclassified), 2 not harmful."),
        ([], "Failures: 0 harmful (0 of them unclassified), 1 not harmful."),
    ],
)
def test_a_run_prints_each_class_and_both_counts(monkeypatch, capsys, options, counts):
    failure = history.Result(promise="7: dead end")
    monkeypatch.setattr(history, "draw", lambda *_arguments: failure)
    monkeypatch.setattr(command, "_announce_missing_tokens", lambda: True)
    monkeypatch.setattr(command, "gc", mock.Mock())  # its settings would outlast the test
    monkeypatch.setattr(command, "multiprocessing", mock.Mock(get_context=lambda _method: multiprocessing.dummy))
    monkeypatch.setattr(sys, "argv", ["simulation", "--histories", "2", "--jobs", "1", "--shrink", "0", *options])

    assert command.main() == 1

    output = capsys.readouterr().out
    assert ": 7: dead end [not harmful] (" in output
    assert output.splitlines()[-1] == counts


def test_a_replay_prints_the_class(monkeypatch, capsys, tmp_path):
    path = tmp_path / "history.txt"
    path.write_text("fleet")
    monkeypatch.setattr(history, "replay", lambda _commands: history.Result(promise="2: plaintext"))
    monkeypatch.setattr(sys, "argv", ["simulation", "--replay", str(path)])

    assert command.main() == 1
    assert "# [harmful: key exposed]" in capsys.readouterr().out
