# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Verify a joint letter, and describe its recovery requests.

1. The one code is computed here, from the complete ID of every request that the letter lists.
2. Each single letter must ask the same agent to approve one of those requests. So the code covers all that is signed.
3. Each request is verified against its ID, and shown with its owner, its reason and its warnings. No summary omits one.

A letter may list more requests than it contains: the agent may have approved some, or hold no share of their keys.
"""

from __future__ import annotations

import posixpath
from collections.abc import Collection, Sequence
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    KeyopsError,
    OptionError,
    RequestMismatch,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import spoken_code
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.request_statement import RecoveryRequest
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.approvals import stored_requests
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.owner_spellings import normalize
from keyops_agent import wording
from keyops_agent.answering import ReceivedLetter
from keyops_agent.listings import Line
from keyops_agent.questions import OPENING_LINES, REQUESTER, Question, read_question


@dataclass(frozen=True)
class Member:
    """A single letter in a joint letter, with its verified request, and its question or the reason why it has none."""

    received: ReceivedLetter
    request: RecoveryRequest
    question: Question | KeyopsError

    @property
    def destinations(self) -> set[tuple[str, str]]:
        """The host and the directories to which the keys go. All requests for one person have the same."""
        return {(self.request.host, posixpath.dirname(location)) for location in self.request.places if location}


@dataclass(frozen=True)
class JointQuestion:
    """The requests that an agent is asked to approve. ``lines`` and ``codes`` are as in a Question."""

    members: Sequence[Member]
    lines: Sequence[Line]
    codes: Sequence[tuple[str, str]]


def read(joint: ReceivedLetter, left_out_owners: Collection[str] = ()) -> JointQuestion:
    """Prepare a joint letter for the agent's consent, without the people who would get the keys of these owners."""
    request_ids = set(joint.letter.step.request_ids)
    codes = [(REQUESTER, spoken_code.hash_requests(request_ids))]  # 1
    members = _verify_members(joint)
    left_out = _find_left_out(members, left_out_owners)
    chosen = [member for member in members if member not in left_out]
    if not chosen:
        raise OptionError("--leave-out: no request remains. To refuse them all, use --decline REASON alone")

    lines: list[Line] = [f"One code covers {len(request_ids)} requests. This letter asks you for {len(members)}."]
    lines += _describe(chosen)
    lines += [f"LEFT OUT: the keys of {member.request.key_owner} ({member.request.reason})" for member in left_out]
    return JointQuestion(chosen, lines, codes)


def _verify_members(joint: ReceivedLetter) -> list[Member]:
    if not joint.singles or not all(joint.letter.covers(single.letter) for single in joint.singles):  # 2
        raise RequestMismatch(
            "this letter was tampered with: its contents are not what its code covers. Nothing was signed; tell the "
            "officer"
        )
    return sorted(map(_read_member, joint.singles), key=lambda member: member.request.key_owner)


def _read_member(single: ReceivedLetter) -> Member:
    request = stored_requests.read_verified(single.vault, single.letter.step.subject_id)  # 3
    try:
        return Member(single, request, read_question(single.vault, single.letter))
    except KeyopsError as error:  # such as an expiry, which must not hold up the other requests
        return Member(single, request, error)


def _find_left_out(members: Sequence[Member], owners: Collection[str]) -> list[Member]:
    """Return the requests for these owners' keys, and all others for the same people."""
    named: list[Member] = []
    for owner in owners:
        own = [member for member in members if normalize(member.request.key_owner) == normalize(owner)]
        if not own:
            known = ", ".join(member.request.key_owner for member in members)
            raise OptionError(f"--leave-out: this letter has no key owner {owner!r}. Name one of {known}")
        named += own
    destinations = {destination for member in named for destination in member.destinations}
    return [member for member in members if member in named or member.destinations & destinations]


def _describe(members: Sequence[Member]) -> list[Line]:
    """Return the lines of each request, and then once those that all of them have."""
    descriptions = [_describe_one(member) for member in members]
    common = [line for line in descriptions[0][OPENING_LINES:] if all(line in other for other in descriptions)]
    lines: list[Line] = []
    for member, description in zip(members, descriptions, strict=True):
        lines += ["", f"Key owner {member.request.key_owner}:", *(line for line in description if line not in common)]
    return [*lines, "", "For each of these requests:", *common] if common else lines


def _describe_one(member: Member) -> Sequence[Line]:
    if isinstance(member.question, KeyopsError):
        return [f"It cannot be answered: {wording.explain(member.question)}"]
    return member.question.lines
