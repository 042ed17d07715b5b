# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the owner who receives each export."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ....module_utils._base.errors import BannedRefused, OptionError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.formats.record import Record
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import offer
from ....module_utils._pki.usage import usages
from ....module_utils._protocol.key_export import ExportItem, FactsRow, Options
from ..._state.ledger import owner_spellings, standing
from ..._state.vault.contract import Vault


def read(options: Options) -> dict[str, str]:
    """Return each export's owner by its destination; "" if it has none, or several."""
    owners = {}
    for export in options["exports"]:
        names = _list_key_owners(options, export) or [options["key_owner"] or ""]
        owners[export["dest"]] = names[0] if len(names) == 1 else ""
    return owners


def require_one_owner(options: Options, export: ExportItem) -> None:
    """Raise OptionError if the keys of an export have several owners."""
    names = _list_key_owners(options, export)
    if len(names) > 1:
        remedy = offer("Give each owner an export of their own", "correct")
        raise OptionError(f"{export['dest']}: its keys belong to {' and '.join(names)}", remedy)


def _list_key_owners(options: Options, export: ExportItem) -> list[str]:
    key_owners = options["key_owners"]
    return sorted({str(key_owners[key["key"]]) for key in export["keys"] if key_owners.get(key["key"])})


def check_banned_key(export: ExportItem, key: FactsRow, owner: str, revisions: Sequence[Record]) -> None:
    """Raise BannedRefused unless a banned key only decrypts, and its export returns it to its owner on purpose."""
    subject = escape_controls(f"a key for {key['dest']} (key {key['key_id'][:16]}...)")
    problem = f"{subject}: reported as compromised, and permanently banned"
    rotate = offer(f"run {APPLY.playbook}", "run", playbook="apply")
    if key["usage"] not in usages.NONSIGNING:
        raise BannedRefused(problem, "Replace it: for keys in keyops_keys, " + rotate)
    if not export["allow_banned"]:
        allow = offer("add allow_banned: true to this export", "correct")
        replacement = ". Otherwise replace it: for keys in keyops_keys, " + rotate
        raise BannedRefused(problem, "To return it to its owner for reading old mail, " + allow + replacement)
    if revisions and owner_spellings.normalize(revisions[-1].key_owner) != owner_spellings.normalize(owner):
        remedy = offer("If the export is for that owner, name them as key_owner (keyops_key_owner)", "correct")
        raise BannedRefused(f"{problem}. It goes back only to {escape_controls(revisions[-1].key_owner)}", remedy)


def find_withheld(vault: Vault | None, owners: Mapping[str, str]) -> dict[str, Message]:
    """Return a message by the destination of each export whose owner has left."""
    departed = standing.find_departed_owners(vault, filter(None, owners.values()))
    withheld = {}
    for dest, owner in owners.items():
        if owner_spellings.normalize(owner) in departed:
            cause = escape_controls(f"{dest} is skipped, because {owner} has left")
            withheld[dest] = Message("export-for-leaver", cause, place=dest)
    return withheld
