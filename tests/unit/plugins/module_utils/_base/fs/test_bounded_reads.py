# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A read reserves memory for the bytes that exist, and not for its limit."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import bounded_reads, safe_files

#: No machine can reserve this much.
HUGE = 1 << 60
CONTENT = bytes(range(251)) * 1000
#: A read whose size is a variable that is named like a limit. ``min(...)`` with a chunk's size does not match.
RESERVING_READ = re.compile(r"\.(?:p?read1?|recv)\((?:[\w.]+, )?[\w.]*(?:limit|LIMIT|max_size|remaining)\b")


def test_a_small_file_is_read_with_a_huge_limit(tmp_path: Path) -> None:
    (tmp_path / "file").write_bytes(CONTENT)
    assert safe_files.read_file(str(tmp_path / "file"), HUGE) == CONTENT


@pytest.mark.parametrize("limit", [0, 1, 65536, 65537, len(CONTENT), HUGE])
def test_a_read_ends_at_the_limit_or_the_end(tmp_path: Path, limit: int) -> None:
    (tmp_path / "file").write_bytes(CONTENT)
    with (tmp_path / "file").open("rb") as file:
        assert bounded_reads.read_at(file.fileno(), 7, limit) == CONTENT[7:][:limit]
        assert bounded_reads.read_descriptor(file.fileno(), limit) == CONTENT[:limit]


def test_no_source_file_reads_its_limit_at_once() -> None:
    collection = Path(bounded_reads.__file__).parents[4]
    sources = [*collection.glob("plugins/**/*.py"), *collection.glob("agent/keyops_agent/*.py")]
    assert sources
    assert [str(path) for path in sources if RESERVING_READ.search(path.read_text(encoding="utf-8"))] == []
