# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An item's ``old_passphrase`` changes the encryption of its files, and loses no key."""

from __future__ import annotations

from collections.abc import Iterator

from cryptography.hazmat.primitives import serialization

from simulation import locations
from simulation.checks.transition import Transition, require


def has_passphrase(content: bytes, passphrase: str | None) -> bool:
    """Return whether a PEM key is encrypted with this passphrase; for none, whether it is unencrypted."""
    try:
        serialization.load_pem_private_key(content, passphrase.encode() if passphrase else None)
    except (TypeError, ValueError):
        return False
    return True


def check_changed_passphrases(step: Transition) -> Iterator[str]:
    """Require that one of the two passphrases opens each file, and that the key in use gets the new one last."""
    for host in step.list_hosts():
        for item in host.list_present_items().values():
            if "old_passphrase" in item:
                yield from _check_item(step, item)


def _check_item(step: Transition, item: dict) -> Iterator[str]:
    paths = [copy.path for copy in step.after.copies if locations.belongs_to(copy.path, item)]
    unchanged = [path for path in paths if not has_passphrase(step.after.files[path], item.get("passphrase"))]
    for path in unchanged:
        require(has_passphrase(step.after.files[path], item["old_passphrase"]), "1: locked key", path)
    yield "1: one of two passphrases opens each file"

    if item["key"] in paths and item["key"] not in unchanged:
        require(not unchanged, "2: old passphrase", f"{item['key']} has the new passphrase before {unchanged}")
        yield "2: the key in use gets its passphrase last"
    if step.is_success_of("provision", "rotate") and not step.is_skipped(item):
        require(not unchanged, "2: old passphrase", f"the run succeeds, but has not changed {unchanged}")
        yield "2: success means the new passphrase"
