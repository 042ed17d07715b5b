# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Print the messages that the collection's code reports within a command or a step."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from keyops_agent import wording
from keyops_agent.dialogue import print_lines


@contextlib.contextmanager
def collect() -> Iterator[None]:
    """Print each distinct message of a block at its end, even if it fails. An agent has no list of acceptances."""
    with messages.collect() as collector:
        try:
            yield
        finally:
            _print(collector.reported)


def _print(reported: list[messages.Message]) -> None:
    if not reported:
        return
    # Not at the top: few commands have a message.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages.catalogue import entries

    for message in dict.fromkeys(reported):
        print_lines(f"Warning: {wording.reword(entries.complete(message).format())}")
