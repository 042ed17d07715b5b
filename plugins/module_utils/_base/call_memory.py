# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Do slow work only once in a call to a host, although several steps or keys ask for it.

Nothing is remembered outside a call, or beyond its end. So the values may be secret, such as keys derived from a
passphrase. They are found only by all arguments of their computation: another passphrase or salt never matches.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Hashable, Iterator
from dataclasses import dataclass, field
from typing import Any, TypeVar

_Value = TypeVar("_Value")


@dataclass
class _Call:
    """``values`` is None outside a call."""

    values: dict[Hashable, Any] | None = field(default=None, repr=False)


_call = _Call()


@contextlib.contextmanager
def use() -> Iterator[None]:
    """Remember values for the duration of the block, which is one call."""
    _call.values = {}
    try:
        yield
    finally:
        _call.values = None


def recall(name: Hashable, compute: Callable[[], _Value]) -> _Value:
    """Return the value that this call has under a name, or else compute it. An exception is not remembered."""
    values = _call.values
    if values is None:
        return compute()
    if name not in values:
        values[name] = compute()
    value: _Value = values[name]
    return value


def compute_once(function: Callable[..., _Value], *arguments: Hashable, **keywords: Hashable) -> _Value:
    """Return the result of a pure function, which runs once in a call for the same arguments."""
    return recall((function, arguments, tuple(keywords.items())), lambda: function(*arguments, **keywords))
