# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record in the vault when each of the user's own CAs and its CRL expire, for the status.

As in observed_keys.py, nothing else depends on these claims, and a failure to write is only a warning.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import cast

from .....module_utils._base import messages
from .....module_utils._base.errors import FormatError, VaultError
from .....module_utils._base.formats import canonical, paths, times
from .....module_utils._base.messages import Message
from .....module_utils._base.playbook_names import APPLY
from .....module_utils._protocol.revoked_certificates import CaDates
from ...vault import journal
from ...vault.contract import Vault
from ...vault.open import EmptyVault

_FIELDS = dict.fromkeys(CaDates.__annotations__, str)
_MAX_ID_LENGTH = 128


def read_all(vault: Vault, ca_ids: Iterable[str]) -> dict[str, CaDates]:
    """Return the dates of those CAs that have valid ones, by key identifier."""
    found = {}
    for table in journal.read(vault, paths.observed_ca, map(_hash, ca_ids)).values():
        dates = _parse(table.entries.get("ca"))
        if dates:
            found[dates["id"]] = dates
    return found


def record(vault: Vault | None, reported: object) -> None:
    """Store the dates that a CA has reported, if they have changed. Report a failure."""
    if vault is None or isinstance(vault, EmptyVault) or reported is None:
        return
    dates = _parse(reported)
    if dates is None:
        cause = "the status may be out of date for a CA, which has reported malformed dates"
        messages.report(Message("vault-not-updated", cause))
        return

    def revise(table: journal.Table) -> journal.Entries:
        merged = dates.copy()
        previous = _parse(table.entries.get("ca"))
        if previous and not dates["next_update"]:  # the CA has lost its CRL, and the published one still expires
            merged["this_update"] = previous["this_update"]
            merged["next_update"] = previous["next_update"]
        return {"ca": merged}

    try:
        journal.update(vault, paths.observed_ca, _hash(dates["id"]), revise)
    except VaultError as error:
        cause = f"the status may be out of date for a CA until {APPLY.playbook} records its dates: {error.cause}"
        messages.report(Message("vault-not-updated", cause, error.remedy))


def _hash(ca_id: str) -> str:
    return canonical.hash_bytes(ca_id.encode("utf-8", "surrogatepass"))


def _parse(members: object) -> CaDates | None:
    """Return a CA's dates, or None if they are malformed."""
    try:
        canonical.check_fields(members, _FIELDS, "a CA")
        dates = cast(CaDates, members)
        times.parse(dates["not_after"])
        times.parse(dates["notice"])
        if dates["this_update"] or dates["next_update"]:
            times.parse(dates["this_update"])
            times.parse(dates["next_update"])
    except FormatError:
        return None
    return dates if len(dates["id"]) <= _MAX_ID_LENGTH else None
