# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare what the controller and a host exchange about logins to tokens, besides any step (rejected_pins.py)."""

from __future__ import annotations

from typing import TypedDict


class Scope(TypedDict):
    """The tokens of a host, or one token of a shared HSM."""

    #: The values of ``label`` and ``serial`` that a token must have.
    selectors: dict[str, str]
    is_shared: bool
    #: The secret key of the digests, which is valid for one run.
    key: str
    #: The values of ``Verdict.login`` that were rejected.
    rejected: list[str]


class Verdict(TypedDict):
    """A token's latest answer to one PIN."""

    #: The index of the token's scope.
    scope: int
    #: The digest of the token, the type of user and the PIN.
    login: str
    is_accepted: bool
