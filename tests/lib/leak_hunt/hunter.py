# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The search itself: all haystacks, as they are and without white space, in one pass over all needles.

ripgrep looks for thousands of them at once in a quarter of grep's time.
"""

from __future__ import annotations

import bisect
import os
import re
import stat
import subprocess
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from leak_hunt.needles import Secret, needles

#: White space as it is escaped in JSON, in JSON within JSON, and in Python literals. It is looked for at the begin of a
#: run of backslashes only: from each of its places, a long run in anybody's file would take hours.
_ESCAPED_SPACE = re.compile(rb"(?<!\\)\\+[nrt]")
_SPACE = b" \t\n\r\f\v"


@dataclass(frozen=True)
class Haystack:
    """Something to search: where it was found, and its bytes."""

    place: str
    data: bytes = field(repr=False)


@dataclass(frozen=True, order=True)
class Hit:
    """One secret in one place in one encoding; ``before`` is what stands there before it, to find the leak."""

    place: str
    secret: str
    encoding: str
    before: str = field(compare=False, default="")


def search(haystacks: Iterable[Haystack], secrets: Iterable[Secret], work: Path) -> list[Hit]:
    """Every secret that is in a haystack, once per place and encoding.

    Args:
        haystacks: what to search; each is copied below ``work``.
        secrets: what to search for.
        work: an existing folder for the copies, which hold whatever leaked.
    """
    known: dict[bytes, set[tuple[str, str]]] = defaultdict(set)
    for secret in secrets:
        for needle, encoding in needles(secret):
            known[needle].add((secret.name, encoding))
    # Where several begin, the longest is the match.
    needles_as_patterns = (
        "".join(f"\\x{byte:02x}" for byte in needle) for needle in sorted(known, key=len, reverse=True)
    )
    (work / "needles").write_text("\n".join(needles_as_patterns) + "\n")
    starts, places = _pile(haystacks, work / "pile")
    hits = set()
    pile = (work / "pile").open("rb")
    with pile:
        for offset, match in _find(work):
            place = places[bisect.bisect_right(starts, offset) - 1]
            pile.seek(max(0, offset - 80))
            before = pile.read(min(80, offset)).decode("ascii", "replace")
            hits |= {Hit(place, name, encoding, before) for name, encoding in known[match]}
    return sorted(hits)


def _pile(haystacks: Iterable[Haystack], path: Path) -> tuple[list[int], list[str]]:
    starts, places = [], []
    with path.open("wb") as pile:
        for haystack in haystacks:
            for data in (haystack.data, _ESCAPED_SPACE.sub(b"", haystack.data).translate(None, _SPACE)):
                starts.append(pile.tell())
                places.append(haystack.place)
                pile.write(data + b"\n")
    return starts, places


def _find(work: Path) -> Iterator[tuple[int, bytes]]:
    """Each match with its offset."""
    command = ["rg", "--no-config", "--text", "--no-unicode", "--only-matching", "--byte-offset", "--no-line-number"]
    command += ["--no-filename", "--regex-size-limit=1G", "--dfa-size-limit=1G", "-f", work / "needles", work / "pile"]
    done = subprocess.run(command, capture_output=True, check=False)
    assert done.returncode in (0, 1), done.stderr
    for line in done.stdout.split(b"\n")[:-1]:
        offset, match = line.split(b":", 1)
        yield int(offset), match


def files_below(folder: Path, shown: str, since: float = 0.0, without: Path | None = None) -> Iterator[Haystack]:
    """All files below a folder, and the names of all that is there: names leak too.

    Args:
        folder: where to begin; links are not followed.
        shown: what stands in the places instead of the folder.
        since: only files whose content or inode changed after this time.
        without: a folder that is left out.
    """
    names = []
    for parent, folders, files in os.walk(folder):
        # A chroot may have procfs mounted, in which reading kmsg blocks for ever.
        if "kmsg" in files and os.path.ismount(parent):
            folders.clear()
            continue
        # What pytest keeps of other tests: many files, and none of the story's processes knows of them.
        folders[:] = [name for name in folders if not name.startswith("pytest-of-") and Path(parent, name) != without]
        names += [os.path.join(parent, name) for name in (*folders, *files)]
        for name in files:
            path = os.path.join(parent, name)
            try:
                status = os.lstat(path)
                if not stat.S_ISREG(status.st_mode) or max(status.st_mtime, status.st_ctime) < since:
                    continue
                data = Path(path).read_bytes()
            except (FileNotFoundError, PermissionError):
                continue  # gone meanwhile, or another user's pseudo file
            yield Haystack(f"{shown}/{os.path.relpath(path, folder)}", data)
    yield Haystack(f"{shown}: names", "\n".join(names).encode("utf-8", "surrogateescape"))
