# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Histories can be reproduced, and one that breaks a promise is shrunk."""

import ast
import json

import pytest
from simulation import history
from simulation.choices import Choices, Command, NotApplicable
from simulation.player.templating import COLLECTION
from simulation.remedies import HANDLERS

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.provisioning import issuer_upkeep


def test_a_seed_and_its_commands_both_reproduce_a_history():
    first = history.draw("any seed", 5)
    second = history.draw("any seed", 5)
    replayed = history.replay(history.parse("\n".join(map(str, first.commands))))

    assert first.promise is None
    assert first.commands == second.commands == replayed.commands
    assert first.ending == second.ending == replayed.ending


def test_a_fault_of_the_product_is_found_and_shrunk(monkeypatch):
    monkeypatch.setattr(issuer_upkeep, "renew_crls", lambda *_arguments: None)
    commands = history.parse("fleet short_retention=yes\n back_up\n wait days=35\n rotate limit=host2")

    shrunk = history.shrink(history.replay(commands), seconds=600)

    assert shrunk.promise == "3: CRL"
    assert list(map(str, shrunk.commands)) == ["fleet", "wait days=35", "rotate"]


@pytest.mark.parametrize(
    ("text", "cause"),
    [("", "begins with"), ("rotate", "begins with"), ("fleet\nrotat", "no step"), ("fleet --check", "NAME=VALUE")],
)
def test_a_malformed_history_is_refused(text, cause):
    with pytest.raises(ValueError, match=cause):
        history.parse(text)


def test_a_replay_names_what_it_leaves_out():
    result = history.replay(history.parse("fleet\n wait days=30\n back_up age=1"))

    assert result.omissions[0].startswith("wait days=30: days must be one of: 0.2, 2,")
    assert result.omissions[1].startswith("back_up age=1: age is not used")


def test_a_choice_that_no_longer_exists_makes_a_step_inapplicable():
    choices = Choices(given=Command.parse("rotate host=host1 kill=3").arguments)

    assert choices.maybe("kill", range(5), probability=0) == 3
    assert not choices.flag("repeat", probability=1)
    with pytest.raises(NotApplicable):
        choices.one("host", ["host2"])


def test_the_schema_has_every_action_that_the_product_offers_and_the_operator_can_follow_it():
    offered = set()
    for path in (COLLECTION / "plugins").rglob("*.py"):
        source = path.read_text()
        for node in ast.walk(ast.parse(source)) if "offer(" in source else ():
            is_offer = isinstance(node, ast.Call) and ast.unparse(node.func).rpartition(".")[2] == "offer"
            if is_offer and len(node.args) == 2 and isinstance(node.args[1], ast.Constant):
                offered.add(node.args[1].value)
    schema = json.loads((COLLECTION / "schemas/remedy.schema.json").read_text())
    documented = [name for action in schema["properties"]["action"]["oneOf"] for name in action["enum"]]

    assert offered and offered <= HANDLERS.keys()
    assert sorted(documented) == sorted(HANDLERS)
