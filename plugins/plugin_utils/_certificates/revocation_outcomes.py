# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect what issuers report about revocations, in one row for each certificate.

A row is ``revoked`` only if an issuer reports that. A failure outranks ``unknown``, because the issuer that failed may
be the one that issued the certificate.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import TypedDict, cast

from ...module_utils._base import remedies
from ...module_utils._base.errors import FormatError, KeyopsError, NotRevoked, VaultUnavailable, record_missing_library
from ...module_utils._base.formats import x509_loading
from ...module_utils._base.remedies import Remedy
from ...module_utils._pki.keys import pem
from ...module_utils._protocol.common import TaskResult
from ...module_utils._protocol.issuer_types import RevocationRow
from .._ansible.failures import Failure

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

_STATES_BY_RANK = ("unknown", "failed", "revoked")


@dataclass(frozen=True)
class Outcome:
    """The outcome of one issuer's attempt to revoke one certificate."""

    state: str
    changed: bool = False
    problem: str | None = None
    #: The steps of the remedy in ``problem``.
    remedy: Remedy = remedies.NONE


class RevokedValues(TypedDict, total=False):
    """The return values of the modules that revoke."""

    results: list[RevocationRow]
    crl: str
    msg: str
    error_class: str
    #: The kind of the issuer, if only an errand or another module can ask it.
    waiting: str


class Attempt(TypedDict):
    """The PEM certificates that one CA was given, and its answer."""

    certificates: list[str]
    result: RevokedValues


def read_leaf(text: str) -> bytes:
    """Return the DER of the first certificate in PEM text, or raise FormatError if there is none."""
    try:
        return pem.read_contents(text.encode(), pem.CERTIFICATE)[0]
    except FormatError as error:
        raise FormatError(f"certificates: each item must be a certificate in PEM: {error}") from error


def revoke_each(certificates: Iterable[str], revoke: Callable[[x509.Certificate], Outcome]) -> TaskResult:
    """Call ``revoke`` for each PEM certificate, and return an Ansible module result that lists each outcome.

    One failure does not stop the other revocations, unless a vault server is unavailable. An ACME connection detects
    an outage itself.
    """
    ders = [read_leaf(text) for text in certificates]
    rows = []
    outage = None
    for der in ders:
        if outage is not None:  # each remaining certificate would wait for the whole timeout
            rows.append(_build_row(der, outage))
            continue
        try:
            outcome = _revoke_one(der, revoke)
        except KeyopsError as error:
            outcome = Outcome("failed", problem=str(error), remedy=error.remedy)
            if isinstance(error, VaultUnavailable):
                outage = outcome
        rows.append(_build_row(der, outcome))

    result = {"changed": any(row["changed"] for row in rows), "results": rows}
    problems = [row["problem"] for row in rows if row["state"] == "failed"]
    if not problems:
        return result
    message = f"{len(problems)} of {len(rows)} certificates were not revoked: {problems[0]}"
    steps = remedies.list_steps(map(remedies.read, rows))
    return {**result, **Failure(message, NotRevoked.__name__, remedies=steps).build_result()}


def _revoke_one(der: bytes, revoke: Callable[[x509.Certificate], Outcome]) -> Outcome:
    """Parse a DER certificate, call ``revoke`` for it, and return that call's report of whether it was revoked.

    For a malformed certificate, ``revoke`` is not called, and the report has the state ``unknown`` and the reason.
    """
    try:
        certificate = x509_loading.load_certificate(der)
    except FormatError:
        return Outcome("unknown", problem="the certificate is malformed")
    return revoke(certificate)


def merge(attempts: Iterable[Attempt]) -> list[RevocationRow]:
    """Merge the results of asking several CAs to revoke certificates, and return one outcome for each certificate.

    ``revoked`` takes precedence over ``failed``, and that over ``unknown`` (the CA does not know the certificate, or
    cannot revoke).
    """
    merged: dict[str, RevocationRow] = {}
    for attempt in attempts:
        result = attempt["result"]
        reported = {row["digest"]: row for row in result.get("results") or []}
        unreported = Outcome(
            "failed", problem=str(result.get("msg") or "the issuer reported nothing"), remedy=remedies.read(result)
        )

        for text in attempt["certificates"]:
            row = _build_row(read_leaf(text), unreported)
            digest = row["digest"]
            if digest in reported:
                row = cast(RevocationRow, dict(reported[digest]))
            if row["state"] == "revoked" and result.get("crl"):
                row.setdefault("crl", str(result["crl"]))
            earlier = merged.get(digest, row)
            best = max(earlier, row, key=_rank)  # on a tie, the earlier row wins
            merged[digest] = add_other_crls(best, [earlier, row])
    return list(merged.values())


def add_other_crls(row: RevocationRow, answers: Iterable[RevocationRow]) -> RevocationRow:
    """Return a row with the further CRLs that any answer about its certificate names."""
    paths: set[str] = set()
    for answer in answers:
        paths.update(map(str, answer.get("other_crls", ())))
    return {**row, "other_crls": sorted(paths)} if paths else row


def _rank(row: RevocationRow) -> tuple[int, bool, bool]:
    """Return a sort key that is greater for a more conclusive outcome of a certificate's revocation.

    ``revoked`` ranks above ``failed``, and that above ``unknown``. In a tie, an outcome that changed something wins,
    and then one with an error message.
    """
    return _STATES_BY_RANK.index(row["state"]), bool(row["changed"]), bool(row["problem"])


def _build_row(der: bytes, outcome: Outcome) -> RevocationRow:
    """Return one entry of the module's ``results``: a certificate's SHA-256 digest and its revocation outcome."""
    digest = hashlib.sha256(der).hexdigest()
    row = RevocationRow(digest=digest, state=outcome.state, changed=outcome.changed, problem=outcome.problem)
    if outcome.remedy.steps:
        row["remedies"] = remedies.list_steps([outcome.remedy])
    return row
