# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a flow gets and returns, whether Ansible or ``keyops-agent`` runs it."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any


@dataclass(frozen=True)
class HostTask:
    """What a flow gets.

    Attributes:
        params: validated options; secrets are among them.
        check_mode: change nothing, predict.
        step: the internal step that the action asks for, or None.
        relay: what the controller relays for this step (a JSON value), or None.
    """

    params: dict = field(repr=False)
    check_mode: bool = False
    step: str | None = None
    relay: Any = field(default=None, repr=False)


@dataclass(frozen=True)
class FlowResult:
    """What a flow returns; nothing in it is secret.

    Attributes:
        changed: whether the host was changed (or would be, in check mode).
        results: one dictionary per item of ``keys``.
        diff: ``{"before_header", "after_header", "before", "after"}`` of facts, or empty.
        relay: a JSON value for the controller, or None.
        warnings: for the user.
        extra: further return values of the module.
    """

    changed: bool
    results: list
    diff: list = field(default_factory=list)
    relay: object = None
    warnings: list = field(default_factory=list)
    extra: dict = field(default_factory=dict)
