# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""How a message names the run that provisions or rotates a key.

The playbooks provision and rotate do not see the items that a play passes to the role apply. Under apply, a message
therefore names that play, which does the work of both. An action decides this for its task, and passes it on with each
call to a host.

Word a message when it is needed: a constant is evaluated before the task is known. test_playbook_names.py checks both.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass

_THIS_PLAY = "this play"

_is_apply = False


@contextlib.contextmanager
def use(is_apply: bool) -> Iterator[None]:
    """Word the messages of a block for apply, or for any other caller."""
    global _is_apply  # noqa: PLW0603 - each task and each call on a host has its own process
    previous = _is_apply
    _is_apply = is_apply
    try:
        yield
    finally:
        _is_apply = previous


def is_apply() -> bool:
    """Return whether this process works for the role or the playbook apply."""
    return _is_apply


def choose(usual: str, under_apply: str) -> str:
    """Return one of two texts, where another name alone would not make the message true."""
    return under_apply if _is_apply else usual


@dataclass(frozen=True)
class Playbook:
    """A playbook whose work apply does too."""

    _name: str

    @property
    def name(self) -> str:
        """Its name in a sentence, as in "run rotate"."""
        return choose(self._name, _THIS_PLAY)

    @property
    def playbook(self) -> str:
        """The long form, as in "run the playbook rotate"."""
        return choose(f"the playbook {self._name}", _THIS_PLAY)


PROVISION = Playbook("provision")
ROTATE = Playbook("rotate")
#: The names of both, as a remedy has them.
NAMES = ("provision", "rotate")
