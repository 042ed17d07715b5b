# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Whatever people do, in whatever order: the status says "recoverable" exactly when a real recovery by today's agents
succeeds, the same holds for the deposit, and no held key is destroyed.

``make soak`` runs 500 sequences; KEYOPS_SOAK=200 runs 10,000. With ``-s`` it prints what the sequences reached.
"""

import contextlib
import copy
import hashlib
import shutil
import sqlite3
import tempfile
from collections import Counter
from functools import partial
from pathlib import Path

import pytest
from agents import company
from harness import soak
from hypothesis import HealthCheck, seed, settings
from hypothesis import strategies as st
from hypothesis.stateful import (
    RuleBasedStateMachine,
    initialize,
    invariant,
    precondition,
    rule,
    run_state_machine_as_test,
)

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError

HOSTS = st.sampled_from(["mail1", "mail2"])
#: What a new recovery of a key without freezes and marks does not depend on.
UNREAD = ("events/", "decisions/", "approvals/", "holds/", "deposits/", "places/")
CANDIDATES = {"office": ["anna", "ben", "carl", "dora", "emil", "again/carl"], "notary": ["nina", "otto", "pia"]}


class Run:
    """What all sequences share: the people, the two states that they start from, and the recoveries tried so far."""

    def __init__(self, directory):
        self.directory, self.people = directory / "company", company.enrol(directory / "people")
        self.reached, self.recovered, self._starts = Counter(), {}, {}

    def start(self, escrow):
        """A company with one archived key and, with escrow, a deposit."""
        shutil.rmtree(self.directory, ignore_errors=True)
        kept = self.directory.with_name(f"start-{escrow}")
        if escrow in self._starts:
            shutil.copytree(kept, self.directory)
        else:
            self.directory.mkdir(mode=0o700)
            self._starts[escrow] = firm = company.Company(self.directory, self.people, escrow)
            firm.archive("mail1")
            if escrow:
                firm.write_deposit()
                firm.receive_deposit()
            shutil.copytree(self.directory, kept)
        return copy.deepcopy(self._starts[escrow])


class Life(RuleBasedStateMachine):
    def __init__(self, run):
        super().__init__()
        self.run, self.people, self.reached = run, run.people, run.reached
        self.dropped, self.held = set(), set()
        self.procedures, self.decisions, self.newer = [], [], []
        self.backup = self.received = None

    def attempt(self, name, step, *arguments, **options):
        """A step may be refused. Any other exception fails the test."""
        try:
            result = step(*arguments, **options)
        except KeyopsError as error:
            self.reached[f"{name}: {type(error).__name__}"] += 1
            return None
        failure = result["error_class"] if isinstance(result, dict) and result.get("failed") else None
        self.reached[f"{name}: {failure or 'done'}"] += 1
        return None if failure else result

    def copy(self, path):
        return Path(shutil.copy(path, tempfile.mkdtemp(dir=self.run.directory)))

    @initialize(escrow=st.booleans())
    def begin(self, escrow):
        self.reached["sequences"] += 1
        self.firm = self.run.start(escrow)
        self.received = self.copy(self.firm.deposit_path) if escrow else None
        self.back_up()

    @rule(host=HOSTS)
    def archive(self, host):
        if host not in self.dropped:
            self.attempt("archive", self.firm.archive, host)

    @rule(host=HOSTS)
    def drop_host(self, host):
        self.dropped.add(host)
        self.firm.controller.hosts = sorted({"mail1", "mail2"} - self.dropped)

    @rule(data=st.data())
    def report_lost(self, data):
        members = [member for group in self.firm.members.values() for member in group]
        self.firm.lost |= data.draw(st.sets(st.sampled_from(members), min_size=1, max_size=2))

    @rule(data=st.data())
    def replace_agent(self, data):
        firm = self.firm
        group = data.draw(st.sampled_from(list(firm.members)))
        leaving = data.draw(st.sampled_from(firm.members[group]))
        taken = {self.people[member].name for member in firm.members[group] if member != leaving}
        free = [name for name in CANDIDATES[group] if name != leaving and self.people[name].name not in taken]
        successor = data.draw(st.sampled_from(free))
        helpers = [member for member in firm.list_present(group) if member != leaving]
        old, new = self.people[leaving], self.people[successor]
        if leaving in firm.lost:
            steps = [partial(self.act, member, "repair", old, self.people[helpers[-1]], new) for member in helpers]
        else:
            steps = [partial(self.act, leaving, "hand_over", new)]
        steps += [partial(self.act, successor, "take_over", old)]
        self.procedures.append([*steps, partial(self.attempt, "complete", firm.complete, agent=old.name)])
        firm.replace(group, leaving, successor)
        self.take_steps(data, self.procedures[-1])

    @rule(
        members=st.lists(st.sampled_from(CANDIDATES["office"][:5]), min_size=3, max_size=4, unique=True),
        threshold=st.integers(2, 3),
        data=st.data(),
    )
    def change_group(self, members, threshold, data):
        firm, old = self.firm, self.firm.members["office"]
        firm.members["office"], firm.thresholds["office"] = members, threshold
        roles = (firm.group("office"), self.people[old[-1]], self.people[members[-1]])
        steps = [partial(self.act, member, "reshare", *roles) for member in old]
        steps += [partial(self.act, member, "take_new_share") for member in members]
        self.procedures.append([*steps, partial(self.attempt, "complete group", firm.complete, group="office")])
        self.take_steps(data, self.procedures[-1])

    def act(self, member, step, *arguments):
        if member not in self.firm.lost:
            self.attempt(step, getattr(self.people[member], step), self.firm.path, *arguments)

    @precondition(lambda self: self.procedures)
    @rule(data=st.data())
    def take_handover_steps(self, data):
        self.take_steps(data, self.procedures[-data.draw(st.integers(1, len(self.procedures)))])

    def take_steps(self, data, steps):
        """All in their order, or a few in any."""
        order = list(range(len(steps)))
        for number in data.draw(st.just(order) | st.lists(st.sampled_from(order), max_size=3)):
            self.status_is_true()
            steps[number]()

    @precondition(lambda self: "notary" in self.firm.members)
    @rule(is_received=st.booleans())
    def deposit(self, is_received):
        is_written = self.attempt("deposit", self.firm.write_deposit)
        if is_written and is_received and self.attempt("receipt", self.firm.receive_deposit):
            self.received = self.copy(self.firm.deposit_path)

    @rule(data=st.data())
    def hold(self, data):
        key_id = self.firm.key_ids[data.draw(st.sampled_from(list(self.firm.key_ids)))]
        if self.attempt("hold", self.firm.controller.run, "key_hold", keys=[key_id], reason="a lawsuit"):
            self.held.add(key_id)

    @rule(data=st.data(), at_once=st.booleans())
    def decide_destruction(self, data, at_once):
        key_id = self.firm.key_ids[data.draw(st.sampled_from(list(self.firm.key_ids)))]
        if decision_id := self.attempt("ask", self.firm.ask_decision, "destroy", key_id):
            self.decisions.append(decision_id)
            for member in self.firm.members["office"]:
                self.act(member, "decide", decision_id)
            if at_once:
                self.destroy()

    @precondition(lambda self: self.decisions)
    @rule()
    def destroy(self):
        for decision_id in self.decisions:
            self.attempt("destroy", self.firm.controller.run, "key_destruction", decision_id=decision_id)

    @rule()
    def back_up(self):
        self.backup = self.copy(self.firm.path), self.received

    @rule()
    def restore(self):
        self.newer.append(self.copy(self.firm.path))
        shutil.copy(self.backup[0], self.firm.path)
        self.received = self.backup[1]

    @rule()
    def merge(self):
        """The officer merges what the restores have replaced, and then accepts the rollback."""
        merge = partial(self.firm.controller.run, "vault_merge", recovery_groups=self.firm.groups())
        self.newer = [path for path in self.newer if not self.attempt("merge", merge, copy=str(path))]
        if not self.newer:
            self.attempt("accept", merge, accept_rollback="a test")

    @rule(data=st.data())
    def destroy_around_a_restore(self, data):
        """Single rules seldom bring all of these together."""
        decide, hold = partial(self.decide_destruction, data, at_once=False), partial(self.hold, data)
        steps = [decide, self.back_up, hold, self.restore, self.destroy, self.merge]
        for number in data.draw(st.permutations(range(len(steps)))):
            steps[number]()
            self.status_is_true()
        self.destroy()

    @invariant()
    def status_is_true(self):
        rows = self.firm.read_status()["keys"]
        for host, key_id in self.firm.key_ids.items():
            row = rows.get(key_id, {"recoverable": False, "obstacle": "not in the vault", "deposits": {}})
            self.reached[f"key: {row['obstacle'] or 'recoverable'}"] += 1
            assert row["recoverable"] == self.recover(self.firm.path, host, self.firm.list_present()), row
            assert not (key_id in self.held and row["obstacle"] in ("destroyed", "damaged")), row
            if state := row["deposits"].get("notary"):
                self.reached[f"key in the deposit: {state}"] += 1
                is_usable = self.recover(self.received, host, self.firm.list_present("notary"))
                assert (state in ("current", "outdated")) == is_usable, row

    def recover(self, vault, host, agents):
        """A recovery is repeated unless the agents and all objects that it reads are the same."""
        with contextlib.closing(sqlite3.connect(vault)) as connection:
            objects = connection.execute("SELECT path, content FROM object").fetchall()
        unread = "events/" if any(path.startswith("destroyed/") for path, dummy in objects) else UNREAD
        objects = [(path, content) for path, content in objects if not path.startswith(unread)]
        state = (hashlib.sha256(b"".join(path.encode() + content for path, content in objects)).digest(), host, *agents)
        if state not in self.run.recovered:
            self.reached["real recoveries"] += 1
            self.run.recovered[state] = self.firm.recover(vault, host, agents)
        return self.run.recovered[state]


@pytest.mark.full
def test_the_status_is_true_after_every_step(tmp_path, monkeypatch):
    run = Run(tmp_path)
    reached = run.reached
    monkeypatch.setenv("XDG_STATE_HOME", str(run.directory / "state"))  # each sequence has a new controller
    limits = settings(
        max_examples=soak.times(40, 500),
        stateful_step_count=10,
        deadline=None,
        database=None,
        suppress_health_check=list(HealthCheck),
    )
    run_state_machine_as_test(seed(soak.SEED)(lambda: Life(run)), settings=limits)
    print("", *(f"{count:7} {name}" for name, count in sorted(reached.items())), sep="\n")
    if soak.FACTOR > 1:  # a short run may miss one of them
        assert all(reached[f"key: {state}"] for state in ("recoverable", "no_quorum", "destroyed"))
