# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The documented part of the result of the role provision, from which a caller writes its configuration."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypedDict

from ..._items.declarations import Declaration
from .pass_results import ProvisionedValues
from .provisioning_pass import NEW_KEY_ACTIONS


class ProvisionedKey(TypedDict):
    """One key after the role. In check mode, a key that would be generated has no ID."""

    key_id: str | None
    #: The path of its certificate, if its item has one.
    certificate: str | None
    key_changed: bool
    certificate_changed: bool
    changed: bool


def describe(values: ProvisionedValues, declared: Sequence[Declaration]) -> dict[str, ProvisionedKey]:
    """Return, by the option ``key`` of its item, each key that is to exist."""
    certificates = {row["key"]: row for row in values.get("certified", {}).get("results", [])}
    present = {item.key: item for item in declared if item.is_present}
    described = {}
    for row in values.get("generated", {}).get("results", []):
        if row["key"] not in present:
            continue
        certificate = certificates.get(row["key"])
        key_changed = row["action"] in NEW_KEY_ACTIONS
        certificate_changed = bool(certificate and certificate["changed"])
        described[row["key"]] = ProvisionedKey(
            key_id=row["key_id"],
            certificate=certificate["certificate"] if certificate else present[row["key"]].certificate,
            key_changed=key_changed,
            certificate_changed=certificate_changed,
            changed=key_changed or certificate_changed,
        )
    return described
