# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the step that wraps a task's first call, to compare the vault with the host's receipts."""

from __future__ import annotations

from typing import TypedDict

from .step import Step


class WrappedStep(TypedDict):
    """The step to run if the vault matches."""

    step: str | None
    relay: object


class MatchRequest(TypedDict):
    """A sample of the vault's archives, the task's key locations, and the step to run."""

    archives: dict[str, list[str]]  # the digests of the sealed keys, by key ID
    locations: list[str] | None  # normalized; "" stands for the keys without one, and None for all keys of the host
    wrapped: WrappedStep | None  # None requests only the event log heads of the receipts


class ReportedReceipt(TypedDict):
    """A recent receipt. Every reply to this step lists some in the return value ``recent_receipts``."""

    place: str
    key_id: str
    sealed_key: str
    head: tuple[int, str]


class MatchReply(TypedDict):
    """The reply if the wrapped step did not run. Otherwise the host returns that step's reply."""

    unmatched_heads: list[tuple[int, str]]  # event number and digest; JSON turns each pair into a list
    are_of_task: bool  # if false, the task's locations have no receipts, and the heads are those of other keys


MATCH_VAULT: Step[MatchRequest, MatchReply, None] = Step("match_vault")
