# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The tools' lists of paths name only what exists, so that no entry lapses when a file moves."""

from __future__ import annotations

import runpy
from pathlib import Path

import pytest

CHECKOUT = Path(__file__).parents[3]
IGNORE_FILES = [CHECKOUT / ".ansible-lint-ignore", *sorted(CHECKOUT.glob("tests/sanity/ignore-*.txt"))]


def list_missing(names):
    return [name for name in names if not (CHECKOUT / name).exists()]


@pytest.mark.parametrize("file", IGNORE_FILES, ids=lambda file: file.name)
def test_each_ignored_file_exists(file):
    entries = [line.split()[0] for line in file.read_text().splitlines() if not line.startswith("#")]
    assert entries
    assert list_missing(entries) == []


def test_changed_tests_names_existing_sources_and_tests():
    readers = runpy.run_path(str(CHECKOUT / "tests/tools/changed-tests"))["READERS"]
    for source, tests in readers.items():
        assert list_missing([source, *tests]) == []
