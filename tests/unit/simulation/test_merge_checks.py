# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The simulation notices a merge that loses something in silence, or that brings back what was destroyed."""

import copy
import json
from dataclasses import replace

import pytest
from simulation import history, runner
from simulation.checks import merges
from simulation.checks.transition import Broken
from simulation.choices import Choices
from simulation.clock import Clock
from simulation.ledger import Told
from simulation.player import playbooks
from simulation.player.runs import Outcome

HISTORY = """
fleet
add_key host=host1 item=backup provision=yes
rotate key=key2
request_decision key=key4 approved=yes carry_out=yes
hold key=key5
steal_key key=key1
retire_host host=host2
restore_and_merge age=0
"""


@pytest.fixture(name="merge", scope="module")
def _merge():
    """A real merge, which has passed all checks."""
    with history.create_directory() as directory, runner.start(directory, Clock(), playbooks.play, print) as simulation:
        for command in history.parse(HISTORY):
            obstacle = history.take_step(simulation, command.step, Choices(given=command.arguments), history.Result())
            assert obstacle is None
        assert simulation.last.is_success_of("merge")
        return simulation.last


def replace_objects(merge, objects):
    """Return the merge as if it had left these objects in the vault."""
    vault = copy.copy(merge.after.vault)
    vault.objects = objects
    return replace(merge, after=replace(merge.after, vault=vault))


def omit(merge, prefix):
    """Return the merge as if it had restored nothing under this prefix."""
    kept = {path: content for path, content in merge.after.vault.objects.items() if not path.startswith(prefix)}
    return replace_objects(merge, {**merge.before.vault.objects, **kept})


def test_the_checks_demand_as_much_as_before_the_restore(merge):
    (rollback,) = merge.ledger.rollbacks

    assert not merges.list_differences(merge, rollback.newer)
    assert merge.ledger.told == rollback.newer_told != rollback.backup_told
    assert merge.ledger.revoked == rollback.revoked
    assert not merge.ledger.has_unmerged_rollback


@pytest.mark.parametrize(
    ("prefix", "topic"),
    [
        ("places/", "holders"),
        ("signing/certificate/", "holders"),
        ("signing/installed/", "holders"),
        ("signing/revoked/", "standing"),
        ("freezes/ban/", "standing"),
        ("freezes/host/", "standing"),
        ("holds/", "standing"),
        ("destroyed/", "standing"),
        ("sealed/", "recoverability"),
        ("shares/", "recoverability"),
    ],
)
def test_a_silent_loss_is_caught(merge, prefix, topic):
    with pytest.raises(Broken, match=f"merge: {topic} lost"):
        list(merges.check_differences_are_named(omit(merge, prefix)))


def test_only_the_loss_that_is_named_is_accepted(merge):
    (stolen,) = merge.ledger.told.stolen
    output = json.dumps({"not_restored": [{"paths": [f"freezes/ban/{stolen}"]}]})
    named = replace(omit(merge, "freezes/ban/"), outcome=Outcome(output=output, screen="NOT restored: ban of key"))

    assert list(merges.check_differences_are_named(named)) == ["merge: a difference in standing is named"]
    with pytest.raises(Broken, match="merge: standing lost"):
        list(merges.check_differences_are_named(omit(named, "freezes/host/")))


def test_a_killed_merge_must_keep_only_what_the_vault_had(merge):
    killed = replace(merge, outcome=Outcome(succeeded=False, was_killed=True))

    assert list(merges.check_differences_are_named(omit(killed, "freezes/")))
    with pytest.raises(Broken, match="overwritten"):
        list(merges.check_differences_are_named(replace_objects(killed, {})))


def test_a_destroyed_share_that_comes_back_is_caught(merge):
    (rollback,) = merge.ledger.rollbacks
    share = min(path for path in rollback.newer.destroyed if path.startswith("shares/"))

    with pytest.raises(Broken, match="destroyed, and back"):
        list(merges.check_nothing_comes_back(replace_objects(merge, {**merge.after.vault.objects, share: b"share"})))


def test_what_was_told_after_the_restore_overrides_the_newer_file():
    backup = Told(owners={"a": "ann", "b": "ann"}, departed={"ann"}, holds={"a": "first"})
    newer = Told(owners={"a": "bob", "b": "bob", "c": None}, departed={"bob"})
    told = Told(owners={"a": "ann", "b": "eve"}, departed={"ann", "eve"}, holds={"a": "first"})

    told.merge(backup, newer)

    assert told == Told(owners={"a": "bob", "b": "eve", "c": None}, departed={"bob", "eve"})
