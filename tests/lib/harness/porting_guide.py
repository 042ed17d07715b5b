# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the porting guide, which is in the changelog's fragments before a release, and in the changelog after it."""

from __future__ import annotations

import re
from pathlib import Path

import yaml
from packaging.version import Version

_CHECKOUT = Path(__file__).resolve().parents[3]


def read_porting_guide() -> str:
    """Return the entries that are newer than the last release in tests/released, each from the start of a line."""
    readme = (_CHECKOUT / "tests/released/README.md").read_text()
    recorded = Version(re.findall("is release ([0-9.]+[0-9])", readme)[0])
    releases = yaml.safe_load((_CHECKOUT / "changelogs/changelog.yaml").read_text())["releases"]
    changes = [release["changes"] for version, release in releases.items() if Version(version) > recorded]
    changes += [yaml.safe_load(path.read_text()) for path in _CHECKOUT.glob("changelogs/fragments/*.yml")]
    return "\n".join(entry for sections in changes for entry in sections.get("breaking_changes", []))
