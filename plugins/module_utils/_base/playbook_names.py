# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""How a message names the run that makes a host match its keys.

That is the playbook apply, and none of its restrictions. But the playbook does not see the items that a play passes to
the role apply. Under apply, a message therefore names the running play. An action decides this for its task, and passes
it on with each call to a host.

Word a message when it is needed: a constant is evaluated before the task is known. test_playbook_names.py checks both.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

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


class _Apply:
    """The words for a run of apply."""

    @property
    def name(self) -> str:
        """Its name in a sentence, as in "run apply"."""
        return choose("apply", _THIS_PLAY)

    @property
    def playbook(self) -> str:
        """The long form, as in "run the playbook apply"."""
        return choose("the playbook apply", _THIS_PLAY)


APPLY = _Apply()
