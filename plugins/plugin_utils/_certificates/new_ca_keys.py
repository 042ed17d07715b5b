# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remember the CA keys that this run has generated. They cannot have lost any records, so no warning asks for them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import cast

from ...module_utils._base import messages
from ...module_utils._base.formats import canonical
from ...module_utils._base.formats.names import escape_controls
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


def is_new(key_id: str) -> bool:
    """Return whether this run has generated a CA's key."""
    return key_id in run_notes.read(_TOPIC)


def report_new_records(reported: object, check_mode: bool) -> None:
    """Warn of a CA's result ``new_records``, if there is one, unless this run has generated its key."""
    if reported is None:
        return
    with explain_malformed_reply("its CA's records"):
        canonical.check_fields(reported, {"key_id": str, "path": str}, "new_records")
    new_records = cast(NewRecords, reported)
    if not is_new(new_records["key_id"]):
        # Not at the top: a run that only generates keys does not need the code of a CA.
        from ...module_utils._pki.ca.ca_records import describe_new_records

        messages.report(describe_new_records(escape_controls(new_records["path"]), check_mode))
