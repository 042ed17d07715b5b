# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the host's half of a module answers."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, KeyopsError


class HostFailed(KeyopsError):
    """The module failed on its host; ``result`` is what it returned."""

    def __init__(self, result: dict) -> None:
        super().__init__(str(result.get("msg", "the module failed")))
        self.result = result


@dataclass(frozen=True)
class HostReply:
    """What one call of the module on the host returned, verified against its digest."""

    changed: bool
    results: list
    relay: Any
    raw: dict = field(repr=False)


@contextlib.contextmanager
def checked_form(what: str) -> Iterator[None]:
    """For the block that checks what a host says: a FormatError of it gets the remedy."""
    try:
        yield
    except FormatError as error:
        raise FormatError(
            f"the host's reply is malformed ({what}: {error}) and was discarded; check the host's Python interpreter, "
            "and run again"
        ) from error


def add_warnings(raw: Mapping[str, Any], more: Iterable[str]) -> dict:
    """What a module returned, with these warnings beside its own."""
    warnings = [*(raw.get("warnings") or []), *more]
    return {**raw, "warnings": warnings} if warnings else dict(raw)
