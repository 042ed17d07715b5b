# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether certificates may be issued for drafts: CSRs that the host has signed, but not yet written.

That saves a call, because the host then writes receipts, CSRs and certificates together. If it cannot write the CSRs,
the certificates are discarded. Drafts are therefore used only where a certificate costs nothing and replaces nothing.

Invariant: the draft of a nonsigning key is used only after this task has stored the key's archive.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from ....module_utils._base.errors import FormatError, OptionError
from ....module_utils._base.formats import canonical
from ....module_utils._protocol import csr, key_certificate
from ..._ansible.host_reply import HostReply, explain_malformed_reply
from ..._certificates.issuer_kinds import registry

_Prediction = HostReply[csr.DraftReply | None, csr.Row]
_Inspection = HostReply[None, key_certificate.InspectionRow]


@dataclass(frozen=True)
class Drafts:
    """CSRs that may be certified before they are written.

    Attributes:
        csrs: By path, each CSR as PEM.
        written: The reply of csr once they are written.
        inspection: The inspection of key_certificate once they are written.
    """

    csrs: dict[str, str] = field(repr=False)
    written: HostReply[None, csr.Row]
    inspection: _Inspection = field(repr=False)


def suit_issuers(items: Sequence[key_certificate.KeyItem]) -> bool:
    """Return whether there are certificates to obtain, and all come from file CAs on the controller."""
    try:
        issuers = [registry.load(item["issuer"]) for item in items]
        return bool(issuers) and all(issuer.has_own_records and not issuer.needs_tasks() for issuer in issuers)
    except OptionError:  # key_certificate reports it
        return False


def select(
    prediction: _Prediction | None,
    inspection: _Inspection | None,
    items: Sequence[key_certificate.KeyItem],
    archived_usages: Mapping[str, str],
) -> Drafts | None:
    """Return the drafts in the host's prediction for csr, or None if the CSRs must be written first.

    Args:
        inspection: The host's report on ``items``, from the same call.
        archived_usages: By key ID, the usage of each key whose archive this task has stored.
    """
    if prediction is None or not prediction.relay or inspection is None or len(inspection.results) != len(items):
        return None
    draft = prediction.relay
    with explain_malformed_reply("its CSRs"):
        canonical.check_fields(draft, {"csrs": dict, "rows": list, "to_archive": dict}, "the drafts")
        if not all(isinstance(text, str) for text in draft["csrs"].values()):
            raise FormatError("a draft is not text")
        if not draft["to_archive"].items() <= archived_usages.items():
            return None

        rows = []
        for item, row in zip(items, inspection.results):
            text = draft["csrs"].get(os.path.normpath(item["path"]))
            if text is None:
                rows.append(row)
            elif _is_first_request(row):
                rows.append({**row, "request": text})
            else:
                return None

    # The messages of the prediction are about the missing receipts, and are left out.
    written = HostReply(True, draft["rows"], None, {**prediction.raw, "results": draft["rows"]})
    return Drafts(draft["csrs"], written, replace(inspection, results=rows))


def _is_first_request(row: key_certificate.InspectionRow) -> bool:
    """Return whether an item has neither files nor problems, so that a CSR changes nothing else in its inspection."""
    return not (row["request"] or row["certificate"] or row["issued"] or row["error"] or row["target_error"])
