# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Give a CA the vault's notes of revocations, which are read only if the CA asks for them.

The CA decides what follows from them (module_utils/_pki/ca/crl_update.py). It receives only certificates and key IDs.
"""

from __future__ import annotations

import contextlib
import contextvars
import re
from collections.abc import Callable, Iterator
from typing import Any

from ...module_utils._pki.keys import pem
from ...module_utils._protocol.revocation_notes import BANS_NEEDED, NOTES_NEEDED, Notes
from .._ansible import run_notes
from .._state.ledger import certificate_standing, standing, unexpired_certificates
from .._state.ledger.certificate_chains import Leaf
from .._state.ledger.entries import observed_cas
from .._state.vault.contract import Vault
from .._state.vault.open import EmptyVault
from . import late_revocations, lost_records


def compute_digest(vault: Vault | None) -> str:
    """Return the digest by which a CA recognizes the notes that it has compared already, or "" without any."""
    return "" if vault is None else certificate_standing.compute_revocations_digest(vault)


def index_revoked_serials(vault: Vault) -> dict[str, set[str]]:
    """Return, by the identifier of a CA's key, the serial numbers that its CRL must list according to the notes."""
    serials: dict[str, set[str]] = {}
    for certificate in unexpired_certificates.parse_unexpired(certificate_standing.list_noted_as_revoked(vault)):
        serials.setdefault(Leaf(certificate.der).ca_id, set()).add(str(certificate.serial))
    return serials


def list_expired_serials(vault: Vault) -> list[str]:
    """Return the serial numbers of the noted revocations whose certificates have expired."""
    revoked = certificate_standing.list_noted_as_revoked(vault)
    return [str(serial) for serial in unexpired_certificates.list_expired_serials(revoked)]


_withholds_crls = contextvars.ContextVar("withholds_crls", default=False)


@contextlib.contextmanager
def withhold_crls(is_wanted: bool) -> Iterator[None]:
    """Return a context in which an issuance signs no CRL, since that would lack the notes of a vault that is down."""
    with _withholds_crls.set(is_wanted):
        yield


def call_ca[OutcomeT](
    call: Callable[[Notes | None], OutcomeT], vault: Vault | None, check_mode: bool, digest: str | None = None
) -> OutcomeT:
    """Call a CA, and again with the notes if the ``relay`` of its outcome asks for them. Return the last outcome.

    Without a ``digest`` from ``compute_digest``, the CA asks only if a CRL is due. An empty one means that the vault
    has no notes, so that one call is enough, unless the CA needs a former key.
    """
    if _withholds_crls.get():
        return call(Notes(certificates=[], digest="", withholds_crl=True))
    if vault is None:
        return call(None)
    notes = Notes(certificates=[] if digest == "" else None, digest=digest or "")
    if isinstance(vault, EmptyVault) and not check_mode:  # in check mode, an earlier task may be about to create it
        notes["lacks_vault"] = True
    outcome = call(notes)
    relay = getattr(outcome, "relay", None)  # a failure has none
    if relay != NOTES_NEEDED and not _read_former_key_ids(outcome):
        return outcome

    notes = {**notes, "certificates": _list_revoked(vault)}
    if relay == NOTES_NEEDED:
        outcome = call(notes)
        if not _read_former_key_ids(outcome):  # a former key's CRL may have become due meanwhile
            return outcome
    banned = standing.find_banned(vault, _read_former_key_ids(outcome))
    return call({**notes, "banned": sorted(banned)})


def read_notes(vault: Vault | None) -> Notes | None:
    """Return all notes, for a plan that is made without ``call_ca``."""
    return None if vault is None else Notes(certificates=_list_revoked(vault), digest="")


def _list_revoked(vault: Vault) -> list[str]:
    return [pem.write("CERTIFICATE", der).decode() for der in certificate_standing.list_noted_as_revoked(vault)]


def _read_former_key_ids(outcome: object) -> list[str]:
    """Return the IDs of the keys whose bans a CA asks for, if it does."""
    relay = getattr(outcome, "relay", None)
    if not isinstance(relay, str) or not relay.startswith(BANS_NEEDED):
        return []
    return re.findall("[0-9a-f]{64}", relay)


def record_reply(vault: Vault | None, result: dict[str, Any], check_mode: bool, is_crl_ordered: bool = False) -> None:
    """Move what a CA's result has about its records and dates to the vault."""
    lost_records.check(vault, result.pop("started_records", None), check_mode, is_crl_ordered)
    late = result.pop("late_revocations", None)
    all_dates = [result.pop("ca_dates", None)]
    former_dates = result.pop("former_dates", None)
    if isinstance(former_dates, list):
        all_dates += former_dates
    for dates in all_dates:
        if isinstance(dates, dict) and dates.get("id"):
            run_notes.add(name_answer(str(dates["id"])), "reported")
    if not check_mode:
        late_revocations.record(vault, late)
        for dates in all_dates:
            observed_cas.record(vault, dates)


def name_answer(ca_id: str) -> str:
    """Return the topic of the run's note that the CA with this key identifier has reported its dates."""
    return f"dates of the CA {ca_id}"
