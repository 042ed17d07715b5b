# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The source gives today's reasons. It cites no commit, and keeps nothing only for the plays of an old release.

The comment of a reader of old data names the stored format, or what that format lacks.
"""

from __future__ import annotations

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SEARCHED = ("plugins", "agent/keyops_agent", "roles", "playbooks")
SUFFIXES = (".py", ".yml", ".j2", ".md", ".txt")

#: Tests and their data name a commit by seven digits. Eight are as likely to be the start of a key ID.
COMMIT = r"\bcommit [0-9a-f]{7,40}\b|\b(?!ed25519)(?=[0-9a-f]{7}\b)(?=\d*[a-f])[a-f]*\d"
OLD_PLAYS = r"\b[Rr]eleased[\s#:]+plays?\b"
HISTORY = re.compile(f"{COMMIT}|{OLD_PLAYS}")


@pytest.mark.parametrize(
    "text", ["up to 0a87812", "a03f6f0 wrote", "commit 11b9bc5f", "Released plays", "a released\n    # play"]
)
def test_commits_and_old_plays_are_recognized(text: str) -> None:
    assert HISTORY.search(text)


@pytest.mark.parametrize("text", ["ed25519-cert", "1000000", "defaced", "key 3fa9c2d1", "a released share"])
def test_other_text_is_allowed(text: str) -> None:
    assert not HISTORY.search(text)


@pytest.mark.parametrize("directory", SEARCHED)
def test_source_cites_no_commit_and_no_old_plays(directory: str) -> None:
    paths = [path for path in (ROOT / directory).rglob("*") if path.suffix in SUFFIXES]
    assert paths

    found = []
    for path in paths:
        text = path.read_text(encoding="utf-8")
        for match in HISTORY.finditer(text):
            line_number = text.count("\n", 0, match.start()) + 1
            found.append(f"{path.relative_to(ROOT)}:{line_number}")
    assert found == []
