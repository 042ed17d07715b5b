# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare a step: one call of a module on a host, with the types of what crosses the boundary.

The other files in this directory declare, for the module of the same name, its options, steps, relays and result rows.
Ansible ships them to hosts, so they contain declarations only. Hosts run Python 3.9 without ``typing_extensions``:
members that may be absent go in a base class with ``total=False``.

The types are not checked at run time. The receiver must still validate what it cannot trust.
"""

from __future__ import annotations

from typing import Any, Generic, TypeVar

RequestT = TypeVar("RequestT")
ReplyT = TypeVar("ReplyT")
RowT = TypeVar("RowT")


class Step(Generic[RequestT, ReplyT, RowT]):
    """A step, typed by the relay to the host, the relay from the host and the result row; each may be ``None``.

    Attributes:
        name: The value of the internal option ``step``, or None for the module's default step.
        module: The module that has the step, if other modules run it in their batches (batch.py); otherwise empty.
    """

    def __init__(self, name: str | None, module: str = "") -> None:
        """Declare one kind of call to a module on a host; ``name`` selects it, and None is the default call."""
        self.name = name
        self.module = module


AnyStep = Step[Any, Any, Any]
