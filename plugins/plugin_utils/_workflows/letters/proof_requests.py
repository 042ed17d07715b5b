# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Follow the officer's request that every agent gives a new proof, for a chosen number of shares.

The letters are the only record of a request. They all have the same step, with a random ID and the size of the sample.
Only an agent's signed answer to such a letter satisfies the request, so an earlier proof never does.

A run that names the size of the latest request continues it while it is open, and for a week after its last answer.
So the officer can repeat one command until it passes, and it then keeps passing.
"""

from __future__ import annotations

import datetime
import os
import re
from collections.abc import Sequence
from dataclasses import dataclass

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats import times
from ....module_utils._base.remedies import offer
from ....module_utils._pki.statements.letter_statement import ALL_SHARES, DONE, Step
from ..._custody.approvals import mailbox
from ..._custody.approvals.mailbox import SentLetter
from ..._state.vault.contract import Vault

#: For how long after its last answer the same size still means the same request.
_REPETITION_PERIOD = datetime.timedelta(days=7)


@dataclass(frozen=True)
class ProofRequest:
    """A request for proofs, with the letters that earlier runs have written for it."""

    step: Step
    letters: Sequence[SentLetter] = ()

    def read_proven_ids(self, vault: Vault) -> set[str]:
        """Return the IDs of the agents who have given the requested proof. A run may have just stored a reply."""
        current = (mailbox.read_letter(vault, sent.letter_id) for sent in self.letters)
        return {sent.letter.to.agent_id for sent in current if sent and sent.state == DONE}

    def describe_sample(self) -> str:
        """Return the size of the sample, as in "all shares"."""
        return "all shares" if self.step.sample == ALL_SHARES else f"{self.step.sample} share(s)"

    def describe_completion(self) -> str:
        """Return a note that no proof is outstanding. It has the request's date, because the request may be old."""
        if not self.letters:
            return "No agent was asked for a proof, because none has a share."
        requested = min(sent.letter.created for sent in self.letters)
        return (
            f"The agents have given the proofs for {self.describe_sample()} that were requested on {requested[:10]}. "
            f"To ask again within {_REPETITION_PERIOD.days} days, set keyops_proof_sample to another number."
        )


def parse_sample(option: str | None) -> int | None:
    """Return the number of shares that the option ``proof_sample`` asks for, or None if it is not set."""
    if option is None:
        return None
    if option == "all":
        return ALL_SHARES
    if not re.fullmatch(r"[1-9][0-9]{0,8}", option):
        remedy = offer("Give a number of shares from 1 to 999999999, or the word all", "correct")
        raise OptionError(f"proof_sample: {option!r} is not a valid size of a sample", remedy)
    return int(option)


def read(vault: Vault, sample: int | None, last_round: Sequence[SentLetter]) -> ProofRequest | None:
    """Return the request that this run continues or begins, or None.

    Args:
        sample: The size that this run asks for. Without one, only an open request is continued.
        last_round: The letters that the last run has left open.
    """
    open_step = _find_latest_step(last_round)
    if sample is None and open_step is None:
        return None

    history = mailbox.read_history(vault)
    step = open_step or _find_latest_step(history)
    if step and sample in (None, step.sample):
        letters = [sent for sent in history if sent.letter.step == step]
        if open_step or any(map(_is_answered_recently, letters)):
            return ProofRequest(step, letters)
    return ProofRequest(Step("prove", os.urandom(32).hex(), sample=sample)) if sample else None


def _find_latest_step(letters: Sequence[SentLetter]) -> Step | None:
    """Return the step of the last letter that belongs to a request for proofs."""
    return next((sent.letter.step for sent in reversed(letters) if sent.letter.step.sample), None)


def _is_answered_recently(sent: SentLetter) -> bool:
    # The agent's clock dates the answer. One that is far ahead must not keep the request alive.
    return sent.answer is not None and abs(times.now() - times.parse(sent.answer.created)) < _REPETITION_PERIOD
