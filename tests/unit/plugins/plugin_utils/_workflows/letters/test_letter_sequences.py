# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Letters and replies are lost, repeated and reordered while the inventory changes, and the officer's run is killed.

After every step the status agrees with a real recovery, the people who still have their keys can recover every key, and
a run that has not converged says who is awaited. With a reliable post it then converges, and former agents are retired.
"""

from __future__ import annotations

import contextlib
import shutil
import tempfile
from pathlib import Path
from unittest import mock

import pytest
from agents import company
from agents.post import Post
from harness import soak
from hypothesis import HealthCheck, Phase, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule, run_state_machine_as_test

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

PEOPLE = ["anna", "ben", "carl", "dora", "emil", "pia"]


class Killed(BaseException):
    pass


class Correspondence(RuleBasedStateMachine):
    def __init__(self, people, parent):
        super().__init__()
        self.firm = company.Company(Path(tempfile.mkdtemp(dir=parent)), people)
        self.firm.archive("mail1")
        self.post, self.letters, self.replies, self.lost = Post(self.firm), [], [], None

    @initialize(data=st.data())
    def begin(self, data):
        """At most one agent is lost, so a quorum always remains."""
        if data.draw(st.booleans()):
            self.lost, self.post.extra = "carl", {"lost": ["carl"], "successors": {"carl": None}}
        self.edit_inventory(data)

    @rule(data=st.data())
    def edit_inventory(self, data):
        size, threshold = data.draw(st.sampled_from([(3, 2), (3, 2), (4, 2), (4, 3), (2, 2)]))
        members = data.draw(st.permutations([name for name in PEOPLE if name != self.lost]))[:size]
        self.firm.members["office"], self.firm.thresholds["office"] = members, threshold
        self.run()

    @rule(host=st.sampled_from(["mail1", "mail2"]))
    def archive(self, host):
        self.firm.archive(host)

    def run(self):
        result = self.post.run()
        assert not result["problems"] and (result["converged"] or result["results"]), result["lines"]
        assert self.lost not in [row["agent"] for row in result["results"]]
        return result

    @rule(data=st.data(), rounds=st.integers(1, 4))
    def correspond(self, data, rounds):
        for _round in range(rounds):
            for row in self.run()["results"]:
                self.letters.append(shutil.copy(row["files"][0], self.post.desk))
                fate = data.draw(st.sampled_from(["arrives"] * 4 + ["reply lost", "letter lost"]))
                if fate == "letter lost":
                    Path(row["files"][0]).unlink()
                else:
                    self.answer(self.letters[-1], fate == "arrives")
        self.check()

    def answer(self, letter, arrives):
        replies = self.post.answer([letter]).replies
        self.replies += replies
        self.post.deliver(replies if arrives else [])

    @precondition(lambda self: self.replies)
    @rule(data=st.data())
    def old_mail_arrives(self, data):
        self.answer(self.letters[data.draw(st.integers(0, 999)) % len(self.letters)], True)
        self.post.deliver(
            [self.replies[index % len(self.replies)] for index in data.draw(st.lists(st.integers(0, 999)))]
        )
        self.run()
        self.check()

    @rule(writes=st.integers(0, 8))
    def killed_run(self, writes):
        left = iter(range(writes))

        def dying(method):
            def call(*arguments):
                if next(left, None) is None:
                    raise Killed
                return method(*arguments)

            return call

        patched = {name: dying(getattr(SqliteVault, name)) for name in ("_create", "_destroy")}
        with mock.patch.multiple(SqliteVault, **patched), contextlib.suppress(Killed):
            self.post.run()
        self.check()

    def check(self):
        firm, rows = self.firm, self.firm.read_status()["keys"]
        for host, key_id in firm.key_ids.items():
            is_recovered = firm.recover(firm.path, host, firm.list_present())
            assert rows[key_id]["recoverable"] == is_recovered
            assert is_recovered or firm.recover(firm.path, host, [name for name in PEOPLE if name != self.lost])

    def teardown(self):
        firm, members, threshold = self.firm, self.firm.members["office"], self.firm.thresholds["office"]
        self.post.converge()
        former = [name for name in PEOPLE if name not in members]
        for host in firm.key_ids:
            assert firm.recover(firm.path, host, members[:threshold])
            assert not firm.recover(firm.path, host, [*former, *members[: threshold - 1]])
        shutil.rmtree(firm.directory)


@pytest.mark.full
def test_it_converges_or_says_who_is_awaited(people, tmp_path):
    limits = settings(
        max_examples=soak.times(8, 60),
        stateful_step_count=8,
        deadline=None,
        database=None,
        phases=[Phase.generate],  # keys and IDs differ in every run, so shrinking takes long and gains little
        suppress_health_check=list(HealthCheck),
    )
    run_state_machine_as_test(lambda: Correspondence(people, tmp_path), settings=limits)
