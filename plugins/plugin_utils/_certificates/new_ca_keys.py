# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remember the CA keys that this run has generated. They cannot have lost any records, so no warning asks for them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import cast

from ...module_utils._base.formats import canonical
from ...module_utils._protocol import private_key
from ...module_utils._protocol.signed_certificates import NewRecords
from .._ansible import run_notes
from .._ansible.host_reply import explain_malformed_reply

_TOPIC = "new CA keys"


def remember(rows: Iterable[private_key.Row]) -> None:
    """Note the CA keys that were generated according to these results."""
    for row in rows:
        if row["action"] in ("created", "replaced") and row["usage"] == "certificate_signing" and row["key_id"]:
            add(row["key_id"])


def add(key_id: str) -> None:
    """Note that this run has generated a CA's key."""
    run_notes.add(_TOPIC, key_id)


def warn_of_new_records(reported: object) -> list[str]:
    """Return the warnings in a CA's result ``new_records``, if any, unless this run has generated its key."""
    if reported is None:
        return []
    with explain_malformed_reply("its CA's records"):
        canonical.check_fields(reported, {"key_id": str, "warnings": list}, "new_records")
    new_records = cast(NewRecords, reported)
    if new_records["key_id"] in run_notes.read(_TOPIC):
        return []
    return [str(warning) for warning in new_records["warnings"]]
