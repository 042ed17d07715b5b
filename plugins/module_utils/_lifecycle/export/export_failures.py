# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect the errors of individual exports, so that a failed export does not stop the others."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterator, Mapping, Sequence

from ..._base import remedies
from ..._base.errors import KeyopsError
from ..._base.remedies import Remedy
from ..._protocol.key_export import ExportItem, FailedExport, Failures


class ExportFailures:
    """The errors of a task's exports, by position in the option ``exports``."""

    def __init__(self, items: Sequence[ExportItem], skipped: Collection[int] = ()) -> None:
        """Begin without errors. The exports at the positions ``skipped`` have failed in an earlier step."""
        self.errors: dict[int, KeyopsError] = {}
        self._items = items
        self._skipped = frozenset(skipped)

    def __contains__(self, position: int) -> bool:
        """Return whether an export has failed, in this step or an earlier one."""
        return position in self.errors or position in self._skipped

    @contextlib.contextmanager
    def catch(self, *positions: int) -> Iterator[None]:
        """Record an error of the ``with`` block for these exports, and continue after the block."""
        try:
            yield
        except KeyopsError as error:
            for position in positions:
                self.errors.setdefault(position, error)

    def report(self) -> Failures:
        """Return the errors for the controller. If all exports have failed, raise one with the class of the first."""
        if not self.errors:
            return {}
        if len(self._items) == 1:
            raise self.errors[0]
        if len(self.errors) == len(self._items):
            messages = {position: str(error) for position, error in self.errors.items()}
            steps = remedies.list_steps(error.remedy for error in self.errors.values())
            raise type(self.errors[0])(join_messages(self._items, messages), Remedy(steps=tuple(steps)))
        failed = []
        for position, error in self.errors.items():
            failed.append(FailedExport(position=position, error=error.build_row()))
        return {"failed": failed}


def join_messages(items: Sequence[ExportItem], messages: Mapping[int, str]) -> str:
    """Return one message for the exports at these positions, in which each is named."""
    names_by_message: dict[str, list[str]] = {}
    for position, message in sorted(messages.items()):
        dest = items[position]["dest"]
        names = names_by_message.setdefault(message, [])
        if dest not in message and len(items) > 1:
            names.append(dest if dest.startswith("/") else f"export {position + 1}")  # a refused URI may have a PIN
    return ". ".join(f"{', '.join(names)}: {text}" if names else text for text, names in names_by_message.items())
