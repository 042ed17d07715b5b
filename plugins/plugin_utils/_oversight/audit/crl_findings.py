# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the CRLs that have expired or soon will.

A CRL can be signed without the vault, so a date in the vault may be outdated. Only a CRL that this audit has read, or
one in a ``crl_file``, which only runs write, can have a severity above ``medium``.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from ....module_utils._base.formats import canonical, times
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._pki.ca import crl_dates
from ....module_utils._protocol.archive_status import CaRow
from ....module_utils._protocol.revoked_certificates import CaDates
from ..._certificates import due_dates
from ..._state.ledger import certificates_in_use, member_crls
from ..._state.ledger.certificates_in_use import CertificateInUse, names_crl
from ..._state.ledger.entries import observed_keys
from ..._state.ledger.observed_standing import WITHDRAWN, NotedStates
from ..._state.vault.contract import Vault
from ..host_survey.survey import ObservedKey
from ..status import certificate_states
from . import finding_kinds
from .fleet_facts import Finding

_UNSEEN_SEVERITY = "medium"


def find(
    vault: Vault,
    keys: Sequence[ObservedKey],
    recorded: Mapping[str, observed_keys.ObservedKeys],
    delivered: Sequence[CertificateInUse],
    ca_files: Mapping[str, CaDates],
) -> list[Finding]:
    """Return the findings about the CRLs that the recorded keys and the delivered certificates need.

    Args:
        ca_files: By key identifier, the dates in the files of the CAs on the controller.
    """
    noted = NotedStates(vault, recorded)
    in_use = [*certificates_in_use.list_on_hosts(recorded, noted), *delivered]
    by_file: dict[str, list[CertificateInUse]] = {}  # under "", those of all other CAs
    for certificate in in_use:
        ca_id = certificate.cas.ca_id
        by_file.setdefault(ca_id if ca_id in ca_files else "", []).append(certificate)

    used = _find_crl_issuers(keys, in_use)
    findings = list(_find_expired_files(keys, recorded, noted))
    for ca_id, issued in by_file.items():
        for ca in certificate_states.describe_cas(vault, issued):
            findings += _evaluate(ca, ca_files.get(ca_id), ca["name"] in used)
    return findings


def build_expired_file_finding(host: str, location: str, expiry: str, is_declared: bool) -> Finding:
    """Build the finding that a key's ``crl_file`` has an expired CRL, so that its service rejects that CA's peers."""
    kind = finding_kinds.CRL_EXPIRED if is_declared else finding_kinds.UNDECLARED_CRL_DUE
    return Finding(kind, host, location, detail=f"a CRL in its crl_file expired on {expiry}", severity="high")


def _find_expired_files(
    keys: Sequence[ObservedKey], recorded: Mapping[str, observed_keys.ObservedKeys], noted: NotedStates
) -> Iterator[Finding]:
    """Yield a finding for each declared ``crl_file`` that was last seen with a CRL that has now expired."""
    now = times.now()
    members = {key.host for key in keys if key.declared.options.get("crl_file")}
    declared = {(key.host, key.location) for key in keys}
    for host in sorted(members):
        for location, observed in recorded[host].items():
            expiry = member_crls.find_expiry(observed, now)
            if expiry and (host, location) in declared and noted.find_state(host, observed) != WITHDRAWN:
                yield build_expired_file_finding(host, location, expiry, is_declared=True)


def _evaluate(ca: CaRow, in_files: CaDates | None, is_used: bool) -> Iterator[Finding]:
    """Yield a finding if a CA's CRL is expired or overdue."""
    # A PKI engine renews its CRL without a run, so the recorded dates prove nothing.
    if ca["mount"] or not ca["crl_expires"]:
        return
    is_seen = False
    # An older CRL in the files is a leftover: the CA now keeps its records elsewhere.
    if in_files and times.parse(in_files["next_update"]) >= times.parse(ca["crl_expires"]):
        is_seen = True
        ca = _update_row(ca, in_files)

    name = escape_controls(ca["name"])
    end = ca["crl_expires"] or ""
    if ca["crl_state"] == "expired" and is_seen:
        finding = Finding(finding_kinds.CRL_EXPIRED, location=name, detail=f"its CRL expired on {end}", subject=end)
    elif ca["crl_state"] == "expired":
        detail = f"the last CRL that the vault knows of expired on {end}. The audit cannot read the CA's present one"
        finding = Finding(
            finding_kinds.CRL_EXPIRED, location=name, detail=detail, subject=end, severity=_UNSEEN_SEVERITY
        )
    elif ca["crl_state"] == "overdue" or _is_ceremony_overdue(ca):
        finding = Finding(finding_kinds.CRL_EXPIRING, location=name, detail=f"its CRL expires on {end}", subject=end)
    else:
        return
    # Every CA signs a CRL, even if nothing reads it.
    yield finding if is_used or ca["needed_from"] else replace(finding, severity="info")


def _update_row(ca: CaRow, in_files: CaDates) -> CaRow:
    """Return a CA's row with the CRL in its files, in place of the recorded one."""
    start = times.parse(in_files["this_update"])
    end = times.parse(in_files["next_update"])
    is_overdue = due_dates.compute_overdue_time(start, end, due_dates.DEFAULT_AHEAD) <= times.now()
    updated = ca.copy()
    updated["crl_expires"] = in_files["next_update"]
    if end <= times.now():
        updated["crl_state"] = "expired"
    elif is_overdue and not ca["needed_from"]:  # an offline CA has its own notice
        updated["crl_state"] = "overdue"
    else:
        updated["crl_state"] = "valid"
    return updated


def _is_ceremony_overdue(ca: CaRow) -> bool:
    """Return whether an offline CA is needed, and its CRL is about to expire."""
    if not ca["needed_from"] or not ca["crl_expires"]:
        return False
    due_time = times.parse(ca["needed_from"])
    return crl_dates.compute_ceremony_overdue_time(due_time, times.parse(ca["crl_expires"])) <= times.now()


def _find_crl_issuers(keys: Sequence[ObservedKey], in_use: Sequence[CertificateInUse]) -> set[str]:
    """Return the names of the CAs whose CRLs are known to be used. A ``crl_file`` may have that of any CA."""
    has_members = any(key.declared.options.get("crl_file") for key in keys)
    digests = {canonical.hash_bytes(found.der) for key in keys for found in key.certificates if names_crl(found.der)}
    samples = {sample for sample in {item.sample for item in in_use} if sample and names_crl(sample)}
    return {item.cas.issuer for item in in_use if has_members or item.digest in digests or item.sample in samples}
