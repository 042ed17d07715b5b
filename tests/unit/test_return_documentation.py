# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A module can fail before it has any result, so only the members of a return value are always returned."""

from __future__ import annotations

from pathlib import Path

MODULES = Path(__file__).parents[2] / "plugins" / "modules"


def test_no_return_value_is_documented_as_always_returned() -> None:
    assert [path.name for path in MODULES.glob("*.py") if "\n  returned: always\n" in path.read_text()] == []
