# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and return values of lifecycle_log_info, which runs on the controller."""

from __future__ import annotations

from typing import TypedDict

from .common import LogHead


class Options(TypedDict):
    """The options of lifecycle_log_info."""

    expected_heads: list[LogHead]
    signing_certificates: list[str]
    known_problems: list[str]
    since: int
    fail_on_problems: bool


class ProblemRow(TypedDict):
    """An item of the return value ``problems``."""

    kind: str
    number: int
    text: str
    mark: str | None
    known: bool


class EventKeyRow(TypedDict):
    """A key that an event names."""

    key_id: str
    detail: str


class EventRow(TypedDict):
    """An item of the return value ``events``."""

    number: int
    previous: str
    time: str
    actor: str
    host: str
    action: str
    outcome: str
    detail: str
    signed_by: str
    #: Not ``keys``, which would be the dictionary's method in Jinja.
    on_keys: list[EventKeyRow]
