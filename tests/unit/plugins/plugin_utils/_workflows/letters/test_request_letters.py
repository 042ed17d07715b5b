# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A recovery stores the replies to its letters, unless an agent has withdrawn an approval."""

from __future__ import annotations

import datetime
import re
import shutil

import pytest
from agents.post import Post

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import QuorumNotReached
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.status import activity
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


class Recovery:
    """A request for the key of mail1, whose letters are in the outbox."""

    def __init__(self, firm):
        self.firm = firm
        self.post = Post(firm)
        self.host = firm.scene.machine("new")
        for suffix in ("key", "pem"):
            shutil.copy(
                firm.people["anna"].folder.parent / f"officer.{suffix}", self.host.folder / f"requester.{suffix}"
            )
        self.request_id = firm.scene.ask(self.host, [firm.key_ids["mail1"]], owner="owner", letters=True)
        self.post.codes["the requester"] = self.request_id

    def answer(self, name, *arguments):
        answered = self.post.answer(self.post.outbox.glob(f"{name}-approve-*"), *arguments)
        assert answered.exit_code == 0, answered.output
        self.post.deliver(answered.replies)

    def fail(self, text):
        with pytest.raises(QuorumNotReached, match=re.escape(text)):
            self.firm.scene.recover(self.host, self.request_id, self.firm.key_ids["mail1"], letters=True)

    def read_approvals(self):
        with open_vault({"path": str(self.firm.path)}, True) as vault:
            return activity.read_approvals(vault, self.request_id)


@pytest.fixture(name="recovery")
def _recovery(firm):
    return Recovery(firm)


def test_too_few_replies_are_stored_and_the_error_names_the_inbox(recovery):
    recovery.answer("anna")
    recovery.fail(f"run this again. Save the replies in {recovery.post.inbox}. ")
    assert recovery.read_approvals() and not list(recovery.post.inbox.iterdir())


def test_the_remedy_for_replies_in_the_outbox_is_to_move_them(recovery):
    inbox, outbox = recovery.post.inbox, recovery.post.outbox
    recovery.answer("anna")
    recovery.answer("ben")
    misplaced = [reply.rename(outbox / reply.name) for reply in sorted(inbox.iterdir())]

    recovery.fail(f"Remedy: Move the replies from {outbox} to {inbox}, and run this again. If they are too few, ")

    for reply in misplaced:
        reply.rename(inbox / reply.name)
    key_id = recovery.firm.key_ids["mail1"]
    assert recovery.firm.scene.recover(recovery.host, recovery.request_id, key_id, letters=True)["changed"]


def test_the_earlier_approval_of_an_agent_who_declines_is_not_stored(recovery, monkeypatch):
    recovery.answer("anna")
    later = times.now() + datetime.timedelta(minutes=1)
    monkeypatch.setattr(times, "now", lambda: later)
    recovery.answer("anna", "--decline", "wrong host")
    recovery.fail("anna approved, and then DECLINED: wrong host")
    assert not recovery.read_approvals() and len(list(recovery.post.inbox.iterdir())) == 2


def list_new_approvers(result):
    return [row["agent"] for row in result["results"] if row["step"] == "approve" and row["new"] and row["files"]]


def test_the_letters_of_a_request_are_new_in_one_real_run_of_recovery_agents(recovery):
    letters = sorted(recovery.post.outbox.glob("*-approve-*"))

    assert len(list_new_approvers(recovery.post.run(check_mode=True))) == 3
    assert len(list_new_approvers(recovery.post.run())) == 3
    assert not list_new_approvers(recovery.post.run())
    assert sorted(recovery.post.outbox.glob("*-approve-*")) == letters


@pytest.mark.parametrize("arguments", [(), ("--decline", "wrong host")])
def test_an_answered_letter_is_not_new(recovery, arguments):
    recovery.answer("anna", *arguments)

    names = list_new_approvers(recovery.post.run())
    assert len(names) == 2 and "anna" not in names
    assert not list(recovery.post.outbox.glob(".*"))
