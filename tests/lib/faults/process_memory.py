# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Search a stopped process's memory: everything that a core dump would hold, and the pages that a dump excludes."""

from __future__ import annotations

import os
import re
import signal
from collections.abc import Iterator
from pathlib import Path

_CHUNK_SIZE = 1 << 22
#: These mappings belong to the kernel, not to the process.
_NOT_READABLE = ("[vvar]", "[vvar_vclock]", "[vsyscall]")


def search(pid: int, needles: dict[str, bytes]) -> set[str]:
    """Return the names of the byte strings that occur in a test process's memory. The process is stopped meanwhile."""
    os.kill(pid, signal.SIGSTOP)
    try:
        longest = max(len(needle) for needle in needles.values())
        found: set[str] = set()
        for chunk in _read_memory_chunks(pid, longest):
            found |= {name for name, needle in needles.items() if needle in chunk}
        return found
    finally:
        os.kill(pid, signal.SIGCONT)


def _read_memory_chunks(pid: int, overlap: int) -> Iterator[bytes]:
    """Yield a process's readable memory in chunks. Within a mapping, the chunks overlap by ``overlap`` bytes."""
    with Path(f"/proc/{pid}/mem").open("rb", buffering=0) as memory:
        for line in Path(f"/proc/{pid}/maps").read_text().splitlines():
            start, end, permissions, name = re.match(r"(\w+)-(\w+) (\S+) \S+ \S+ \S+ *(.*)", line).groups()  # type: ignore[union-attr]
            if permissions[0] != "r" or name in _NOT_READABLE:
                continue
            tail = b""
            for address in range(int(start, 16), int(end, 16), _CHUNK_SIZE):
                memory.seek(address)
                chunk = memory.read(min(_CHUNK_SIZE, int(end, 16) - address))
                yield tail + chunk
                tail = chunk[-overlap:]
