# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Letters finish a change for which a vault has the agents' statements, but no letters.

Agents once signed these statements directly in the vault, and chose the recipient and the prover themselves.
"""

from __future__ import annotations

from functools import partial

import pytest
from agents import company
from agents.post import Post

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.freeze import compute_freeze_id
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


def begin(steps, count):
    for step in steps[:count]:
        assert not step().get("failed")


def finish(post, new_quorum, old_quorum):
    """Exchange all letters, and return those that have moved shares."""
    letters = " ".join(post.converge()).split()
    firm = post.firm
    assert firm.recover(firm.path, "mail2", new_quorum)
    assert not firm.recover(firm.path, "mail2", old_quorum)
    return [letter for letter in letters if not letter.endswith((":prove", ":decide"))]


@pytest.mark.parametrize("count", [1, 2, 3])
def test_a_handover_continues(firm, count):
    carl, dora = firm.people["carl"], firm.people["dora"]
    firm.replace("office", "carl", "dora")
    steps = [
        partial(carl.hand_over, firm.path, dora),
        partial(dora.take_over, firm.path, carl),
        partial(firm.complete, agent="carl"),
    ]
    begin(steps, count)
    assert finish(Post(firm), ["dora", "ben"], ["carl", "ben"]) == ["dora:take_over"][count - 1 :]


def begin_repair(firm, count):
    """Restore carl's shares on ben's machine. Letters would choose anna's."""
    anna, ben, carl, dora = (firm.people[name] for name in ("anna", "ben", "carl", "dora"))
    firm.replace("office", "carl", "dora")
    steps = [
        partial(anna.repair, firm.path, carl, ben, dora),
        partial(ben.repair, firm.path, carl, ben, dora),
        partial(dora.take_over, firm.path, carl),
        partial(firm.complete, agent="carl"),
    ]
    begin(steps, count)
    post = Post(firm)
    post.extra = {"lost": ["carl"], "successors": {"carl": "dora"}}
    return post


@pytest.mark.parametrize("count", [1, 2, 3, 4])
def test_a_repair_continues_with_its_recipient(firm, count):
    post = begin_repair(firm, count)
    post.extra["recipient"] = "ben"
    assert finish(post, ["dora", "ben"], ["carl", "ben"]) == ["ben:repair", "dora:take_over"][count - 1 :]


@pytest.mark.parametrize("count", [1, 2, 3, 4])
def test_a_repair_is_finished_with_another_recipient(firm, count):
    finish(begin_repair(firm, count), ["dora", "ben"], ["carl", "ben"])


def begin_resharing(firm, count):
    """Reshare with the recipient carl and the prover emil. Letters would choose ben and carl."""
    ben, carl, dora, emil = (firm.people[name] for name in ("ben", "carl", "dora", "emil"))
    firm.members["office"] = ["ben", "carl", "dora", "emil"]
    steps = [partial(agent.reshare, firm.path, firm.group("office"), carl, emil) for agent in (ben, carl)]
    steps += [partial(agent.take_new_share, firm.path) for agent in (ben, carl, dora, emil)]
    begin([*steps, partial(firm.complete, group="office")], count)
    return Post(firm)


@pytest.mark.parametrize("count", range(1, 8))
def test_a_resharing_continues_with_its_recipient_and_prover(firm, count):
    post = begin_resharing(firm, count)
    post.extra = {"recipient": "carl", "prover": "emil"}
    letters = ["carl:reshare", *(f"{name}:take_new_shares" for name in firm.members["office"])]
    assert finish(post, ["dora", "emil"], ["anna", "ben"]) == letters[count - 1 :]


@pytest.mark.parametrize("options", [{}, {"prover": "emil"}, {"recipient": "carl"}], ids=str)
@pytest.mark.parametrize("count", range(1, 7))
def test_a_resharing_is_finished_with_another_recipient_or_prover(firm, count, options):
    post = begin_resharing(firm, count)
    post.extra = options
    finish(post, ["dora", "emil"], ["anna", "ben"])


def test_copies_without_the_added_layer_are_destroyed(tmp_path):
    firm = company.Company(tmp_path, company.enrol(tmp_path / "people"))
    firm.archive("mail1")
    for name in firm.members["office"]:
        firm.people[name].make_post_quantum_key()
    assert firm.controller.run("share_protection", recovery_groups=firm.groups())["changed"]

    Post(firm).converge()
    with open_vault({"path": str(firm.path)}) as vault:
        assert not vault.read(vault.list("shares/"))
    assert firm.recover(firm.path, "mail1", ["anna", "ben"])


def test_an_approval_to_unfreeze_still_counts(firm, post):
    key_id = firm.key_ids["mail1"]
    with open_vault({"path": str(firm.path)}) as vault:
        freezes.freeze(vault, key_id, "it seemed to sign")
        freeze_id = compute_freeze_id(key_id, freezes.read_contents(vault, [key_id])[key_id])
    firm.people["anna"].lift(firm.path, key_id, freeze_id)

    ben, _carl = post.run(unfreeze=key_id, reason="the evidence was forged")["results"]
    post.answer_all({"results": [ben]})
    assert post.run()["converged"]
    assert firm.recover(firm.path, "mail1", ["anna", "ben"])


def test_a_key_that_was_archived_after_the_handover_is_handed_over_too(firm):
    firm.people["carl"].hand_over(firm.path, firm.people["dora"])
    firm.archive("late")
    firm.replace("office", "carl", "dora")
    assert finish(Post(firm), ["dora", "ben"], ["carl", "ben"]) == ["carl:hand_over", "dora:take_over"]
    assert firm.recover(firm.path, "late", ["dora", "ben"])


def test_a_change_that_has_lost_its_votes_begins_again_with_new_keys(firm):
    post = begin_repair(firm, 3)
    with open_vault({"path": str(firm.path)}) as vault:
        vault.destroy(vault.list(paths.SUCCESSIONS))
    result = post.run()
    for _round in range(3):
        post.answer_all(result)
        result = post.run()
    (problem,) = result["problems"]
    assert "Cannot complete" in problem and "enrol with new keys" in problem

    firm.replace("office", "dora", "emil")
    post.extra["successors"] = {"carl": "emil"}
    finish(post, ["emil", "ben"], ["dora", "ben"])
