# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the letters that wait on a vault server, so that an agent can tell them apart."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.approvals import mailbox
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from keyops_agent import listings, wording
from keyops_agent.questions import OPENING_LINES, read_question


def format_letters(vault: Vault, waiting: Sequence[mailbox.SentLetter]) -> Iterator[str]:
    """Yield a line with each letter's ID and state, followed by indented lines from its question."""
    covered_ids: set[str] = set()
    for joint in (sent for sent in waiting if sent.letter.is_joint):
        covered = mailbox.select_covered(joint.letter, waiting)
        covered_ids.update(sent.letter_id for sent in (joint, *covered))
        yield f"{joint.letter_id[:12]}  {mailbox.format_status_line(joint.describe())}. With one code, it answers:"
        for line in _format_singles(vault, covered):
            yield f"    {line}"
    yield from _format_singles(vault, [sent for sent in waiting if sent.letter_id not in covered_ids])


def _format_singles(vault: Vault, waiting: Sequence[mailbox.SentLetter]) -> Iterator[str]:
    summaries = [_summarize(vault, sent) for sent in waiting]
    for sent, summary in zip(waiting, summaries):
        yield f"{sent.letter_id[:12]}  {mailbox.format_status_line(sent.describe())}"
        for line in _select_lines(summary, summaries):
            yield f"    {line}"


def _summarize(vault: Vault, sent: mailbox.SentLetter) -> list[str]:
    """Return what ``answer`` would show of a letter, or why it cannot be answered. That hides no other letter."""
    try:
        question = read_question(vault, sent.letter)
    except KeyopsError as error:
        return [f"It cannot be answered: {wording.explain(error)}"]
    return listings.summarize(question.lines).lines


def _select_lines(summary: list[str], summaries: Sequence[list[str]]) -> list[str]:
    """Return the opening and deadline of a summary, and where it differs from others with the same opening."""
    opening = summary[:OPENING_LINES]
    similar = [other for other in summaries if other[:OPENING_LINES] == opening]
    differences = []
    for line in summary[OPENING_LINES:]:
        if line.startswith("Deadline: ") or any(line not in other for other in similar):
            differences.append(line)
    return opening + differences
