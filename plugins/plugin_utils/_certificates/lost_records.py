# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Notice that a CA's records are missing, or that it has had to start them anew.

The vault gets the dates of a CA's first CRL. So if it has any, new records are not those of a first use. The run that
starts them fails for that.
"""

from __future__ import annotations

from typing import cast

from ...module_utils._base import messages
from ...module_utils._base.errors import VaultError
from ...module_utils._base.formats import canonical
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import offer
from ...module_utils._protocol.revoked_certificates import StartedRecords
from .._ansible import run_notes
from .._ansible.host_reply import explain_malformed_reply
from .._state.ledger import known_cas
from .._state.ledger.entries import observed_cas
from .._state.ledger.obligations import Kind, Obligation
from .._state.vault.contract import Vault

_TOPIC = "lost CA records"


def check(vault: Vault | None, reported: object, check_mode: bool, is_crl_ordered: bool) -> None:
    """Compare a CA's result ``started_records`` with the vault, before its dates are recorded.

    Args:
        is_crl_ordered: Whether the operator has asked only for a CRL, which is how to go on without the records.
    """
    if vault is None or not isinstance(reported, list):
        return
    for item in reported:
        with explain_malformed_reply("its CA's records"):
            canonical.check_fields(item, {"path": str, "dates": dict}, "started_records")
        started = cast(StartedRecords, item)
        try:
            crl_times = known_cas.list_crl_times(vault, str(started["dates"].get("id")))
        except VaultError as error:
            path = escape_controls(started["path"])
            cause = f"It is unknown whether a CA has lost its records, which are new in {path}: {error}"
            messages.report(Message("uncompared-ca-records", cause, place=path))
            continue
        if crl_times:
            run_notes.add(_TOPIC, escape_controls(started["path"]))
        # On a first use, a parallel task may already have reported the CRL of the new records.
        new_crl_time = started["dates"].get("this_update")
        is_withheld = not (new_crl_time or check_mode)  # the CA reports that problem itself
        if crl_times - {new_crl_time} and not (is_withheld or is_crl_ordered):
            messages.report(_explain_restart(escape_controls(started["path"])))
        if not check_mode:
            observed_cas.record(vault, started["dates"])


def _explain_restart(path: str) -> Message:
    cause = f"The vault shows that a CA had records, but they were missing from {path}, so its CRL may lack revocations"
    remedy = (
        "Copy them back from a backup; in AWX or CI, set the CA's option records to a persistent directory. "
    ) + offer("Then, or if no copy is left, run this again.", "repeat")
    return Message("restarted-ca-records", cause, remedy, place=path)


def report_if_lost(vault: Vault | None, ca_id: str, certificate: str, path: str) -> bool:
    """Report a problem if a CA without records at ``path`` has had a CRL, and return whether it has."""
    if vault is None or not known_cas.has_had_crl(vault, ca_id):
        return False
    cause = escape_controls(f"The CA {certificate} has signed CRLs, but its records are missing from {path}")
    remedy = offer("Restore that directory from a backup", "restore_file", path=path) + (
        "; in AWX or CI, set the CA's option records to a persistent directory. Without a backup, copy the last "
        "published CRL into the directory of the CA certificate, and run the module revoked_certificates."
    )
    messages.report(Message("missing-ca-records", cause, remedy, place=certificate))
    return True


def list_obligations() -> list[Obligation]:
    """Return an obligation for each CA whose records this run has found missing."""
    problems = map(_explain_restart, sorted(run_notes.read(_TOPIC)))
    return [
        Obligation(Kind.RESTORE_CA_RECORDS, location=problem.place, cause=problem.cause, remedy=problem.remedy)
        for problem in problems
    ]
