# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The PINs that tokens have rejected in this run, as one call to a host knows them.

The controller sends them with the call, and gets the call's own verdicts back (plugin_utils/_ansible/run_logins.py).
A PIN appears only as an HMAC whose key is never in a result or a file. Outside a module, nothing is remembered.
"""

from __future__ import annotations

import contextlib
import hmac
import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from .._protocol.logins import Scope, Verdict


class Token(Protocol):
    """What identifies a token."""

    @property
    def label(self) -> str:
        """The token's label."""

    @property
    def serial(self) -> str:
        """The token's serial number."""


@dataclass
class _Call:
    """A token belongs to the first of ``scopes`` that selects it. ``verdicts`` is by ``Verdict.login``."""

    scopes: Sequence[Scope] = field(default=(), repr=False)
    verdicts: dict[str, Verdict] = field(default_factory=dict)


_call = _Call()


@contextlib.contextmanager
def remembered(scopes: Sequence[Scope]) -> Iterator[dict[str, Verdict]]:
    """Remember the verdicts on the block's logins, and yield the dictionary that receives them."""
    _call.scopes = scopes
    try:
        yield _call.verdicts
    finally:
        _call.scopes = ()
        _call.verdicts = {}


def compute_digest(key: str, *values: str) -> str:
    """Return a digest that reveals nothing about the values without the key."""
    return hmac.digest(key.encode(), json.dumps(values).encode(), "sha256").hex()


def is_rejected(token: Token, user_type: str, pin: str) -> bool:
    """Return whether the token has rejected this PIN in this run, and has not been given it as its new PIN since."""
    login = _build_verdict(token, user_type, pin, is_accepted=False)
    if login is None:
        return False
    own = _call.verdicts.get(login["login"])
    if own:
        return not own["is_accepted"]
    return login["login"] in _call.scopes[login["scope"]]["rejected"]


def record(token: Token, user_type: str, pin: str, is_accepted: bool) -> None:
    """Record the result of a login. A PIN that has just been set counts as accepted."""
    verdict = _build_verdict(token, user_type, pin, is_accepted)
    if verdict:
        _call.verdicts[verdict["login"]] = verdict


def _build_verdict(token: Token, user_type: str, pin: str, is_accepted: bool) -> Verdict | None:
    """Return the verdict in the form of the token's scope, or None if it has none."""
    for index, scope in enumerate(_call.scopes):
        if all(getattr(token, name) == value for name, value in scope["selectors"].items()):
            serial = "" if scope["is_shared"] else token.serial  # the members of an HA group have different ones
            login = compute_digest(scope["key"], token.label, serial, user_type, pin)
            return Verdict(scope=index, login=login, is_accepted=is_accepted)
    return None
