# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Long lists in messages are shortened in one way, by ``join_first`` and ``list_first``."""

from __future__ import annotations

import re
from pathlib import Path

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.names import join_first, list_first

ROOT = Path(__file__).parents[6]
#: A bare count at the end of a list. A sentence that goes on to state what it counts, or where to see all, is not one.
HAND_WRITTEN = re.compile(r"""(\}|%[ds]|["']) more["'.,)]""")


def test_names_beyond_the_limit_are_counted() -> None:
    assert join_first([], 2) == ""
    assert join_first(["a", "b"], 2) == "a, b"
    assert join_first(["a", "b", "c"], 2) == "a, b and 1 more"
    assert join_first(["a", "b", "c"], 2, "; ") == "a; b; and 1 more"
    assert join_first(["a"], 2, total=5) == "a and 4 more"


def test_lines_beyond_the_limit_are_counted() -> None:
    assert list_first(["a", "b"], 2, " keys") == ["a", "b"]
    assert list_first(["a", "b", "c", "d"], 2, " keys") == ["a", "b", "and 2 more keys"]


def test_no_source_shortens_a_list_by_hand() -> None:
    """The scheduled job's script is not searched, because it cannot import the collection."""
    assert HAND_WRITTEN.search('text += f" and {len(names) - 5} more"')
    paths = [*ROOT.glob("plugins/**/*.py"), *ROOT.glob("agent/keyops_agent/*.py")]
    assert paths

    found = []
    for path in paths:
        text = path.read_text(encoding="utf-8")
        if " more" in text and HAND_WRITTEN.search(text):
            found.append(str(path.relative_to(ROOT)))
    assert found == [], "use join_first or list_first"
