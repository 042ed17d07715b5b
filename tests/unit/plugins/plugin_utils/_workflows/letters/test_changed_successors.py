# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No successor gets a second share of a key if the inventory changes during a handover."""

from __future__ import annotations

from unittest import mock

import pytest
from agents.post import Post

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.letters import agenda


@pytest.fixture(name="post")
def _post(firm):
    """ben has sent his shares to dora, and carl his to emil. Both have accepted them, but then pia replaces dora."""
    post = Post(firm)
    firm.members["office"] = ["anna", "dora", "emil"]
    post.converge(until="take_over")
    post.answer_all(post.run())
    firm.members["office"] = ["anna", "emil", "pia"]
    return post


def test_a_successor_stays_paired_with_the_agent_whose_shares_were_sent(post):
    lines = "\n".join(post.run()["lines"])
    assert "ben hands over, then pia takes over" in lines
    assert "ben hands over, then emil" not in lines
    post.converge()


def test_declared_pairs_that_would_give_a_successor_two_shares_lead_to_a_resharing(post):
    post.extra = {"successors": {"ben": "emil", "carl": "pia"}}
    lines = "\n".join(post.run()["lines"])
    assert "reshare to 2 of 3" in lines
    assert "hands over" not in lines
    post.converge()


def test_the_change_ends_if_an_earlier_release_has_sent_two_shares_to_one_successor(post):
    with mock.patch.object(agenda._AgendaBuilder, "_mark_sent_shares"):
        post.converge(until="take_over")
        post.answer_all(post.run())
    post.converge()
