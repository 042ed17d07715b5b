# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the events that only a copy has: unverified, and separately from the vault's own hash chain."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from functools import partial

from .....module_utils._base.formats import canonical, paths
from ...log import event_log
from ...vault import paging
from ...vault.contract import Vault
from ..kinds import Kind
from .comparison import Comparison
from .outcomes import Outcome, Restoration

_FORMAT = "keyops-merged-log/1"
#: The maximum total size in bytes of the events in one object, so that their Base64 encoding fits any vault.
_MAX_PART_SIZE = 450_000


def find_diverged(copy: Vault, vault: Vault) -> range:
    """Return the numbers of the copy's events that the vault lacks. The range starts after the last common event."""

    def differs(number: int) -> bool:
        path = paths.event(number)
        return copy.read([path]) != vault.read([path])

    # The log is a hash chain, so every event after the first difference differs too.
    numbers = range(1, event_log.read_head(copy).number + 1)
    return numbers[bisect_left(numbers, True, key=differs) :]


def merge_events(both: Comparison, _kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Store the events in parts, which are named after the copy's last event."""
    head = event_log.read_head(both.copy)
    for number, part in enumerate(_split(paging.read_each(both.copy, differing)), start=1):
        path = paths.merged_log(head.digest, number)
        if not both.vault.exists([path]):
            events = [canonical.encode_base64(event) for event in part.values()]
            content = canonical.dumps({"format": _FORMAT, "events": events})
            yield Restoration(list(part), partial(both.vault.create, {path: content}))


def _split(events: Iterable[tuple[str, bytes]]) -> Iterator[dict[str, bytes]]:
    """Yield consecutive events by path, as many as fit one object."""
    part: dict[str, bytes] = {}
    size = 0
    for path, event in events:
        if part and size + len(event) > _MAX_PART_SIZE:
            yield part
            part = {}
            size = 0
        part[path] = event
        size += len(event)
    yield part
