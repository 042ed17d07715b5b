# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The longest files come first, so that none is left running alone at the end."""

from __future__ import annotations

import pytest

_LONGEST = [
    "test_openbao_faults",
    "test_token_life",
    "test_rotation",
    "test_tutorial",
    "test_schedule",
    "test_simulation",
    "test_released_archive",
    "test_certificates",
]


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Files keep their order but for the longest."""
    items.sort(key=lambda item: _LONGEST.index(item.path.stem) if item.path.stem in _LONGEST else len(_LONGEST))
