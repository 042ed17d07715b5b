# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The catalogue of findings, and the folders that the role searches."""

from __future__ import annotations

from pathlib import Path

import yaml

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import finding_kinds

ROLE = Path(__file__).parents[6] / "roles" / "audit"


def test_ids_are_in_order_and_slugs_differ() -> None:
    assert [kind.id for kind in finding_kinds.KINDS] == [
        f"KL{number:03}" for number in range(1, len(finding_kinds.KINDS) + 1)
    ]
    assert len({kind.slug for kind in finding_kinds.KINDS}) == len(finding_kinds.KINDS)


def test_the_usual_paths_are_the_default() -> None:
    """Of the default, folders that are missing on a host are no finding; of a user's own list, they are."""
    default, usual = (yaml.safe_load((ROLE / name / "main.yml").read_text()) for name in ("defaults", "vars"))
    assert usual["__keyops_audit_usual_paths"] == default["keyops_audit_paths"]
