# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the owner who receives each export."""

from __future__ import annotations

from collections.abc import Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_export import Options
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger import standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import departures
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


def read(options: Options) -> dict[str, str]:
    """Return each export's owner, or "", by its destination. Raise OptionError if its keys have several owners."""
    key_owners = options["key_owners"]
    owners = {}
    for export in options["exports"]:
        names = {str(key_owners[key["key"]]) for key in export["keys"] if key_owners.get(key["key"])}
        if len(names) > 1:
            remedy = offer("Give each owner an export of their own", "correct")
            raise OptionError(f"{export['dest']}: its keys belong to {' and '.join(sorted(names))}. {remedy}")
        owners[export["dest"]] = names.pop() if names else options["key_owner"] or ""
    return owners


def find_withheld(vault: Vault | None, owners: Mapping[str, str]) -> dict[str, str]:
    """Return a warning by the destination of each export whose owner has left."""
    departed = standing.find_departed_owners(vault, filter(None, owners.values()))
    warnings = {}
    for dest, owner in owners.items():
        if departures.normalize(owner) in departed:
            warnings[dest] = escape_controls(
                f"{dest} is skipped, because {owner} has left. Remove the export, or name its recipient as key_owner"
            )
    return warnings
