# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Select the CRLs for a member's ``crl_file``.

1. Each CRL is signed by a CA under the trusted roots. Of several with the same CA and scope, the newest is used.
2. Each such CA has a CRL, unless it is expired, revoked or banned: verifiers reject its certificates anyway.
3. No CRL is older than the one that it replaces, and none of a declared CA lacks an earlier revocation.
4. No new CRL has expired, and none that is not valid yet replaces one that works.

Each CA is decided by itself: one that breaks a rule keeps the CRLs that the file has, and the others are updated.
"""

from __future__ import annotations

import datetime
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

from ..._base import remedies
from ..._base.errors import FormatError, StateError, record_missing_library
from ..._base.formats import lead_times, times, x509_loading
from ..._base.formats.serial_numbers import SerialNumber
from ..._base.playbook_names import APPLY, choose
from ..._base.remedies import Remedy, offer
from ..._protocol.key_services import CrlDates, SourcedCrl, TrustRequest
from ..keys import der, pem
from . import trusted_cas
from .authority import BACKDATING, get_utc_time
from .crl import read_number

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

LABEL = "X509 CRL"
MAX_FILE_SIZE = 64 * 1024 * 1024


@dataclass(frozen=True)
class _Verified:
    crl: x509.CertificateRevocationList
    ca: x509.Certificate
    origin: SourcedCrl

    def covers(self, other: x509.CertificateRevocationList) -> bool:
        """Return whether another CRL is of the same CA and scope."""
        return _read_scope(other) == _read_scope(self.crl) and trusted_cas.has_issued(self.ca, other)


@dataclass
class Selection:
    """The CRLs for a file, and why some are not the current ones.

    Attributes:
        lasting_problems: Those of the problems that no new CRL of a declared CA would solve.
    """

    crls: list[x509.CertificateRevocationList] = field(default_factory=list)
    problems: list[StateError] = field(default_factory=list)
    lasting_problems: list[StateError] = field(default_factory=list)


def parse(content: bytes) -> list[x509.CertificateRevocationList]:
    """Return the CRLs in DER or PEM, or raise FormatError if there is none, or one is damaged or a delta CRL."""
    is_der = der.looks_like_sequence(content) and not pem.looks_like_pem(content)
    blocks = [der.read_first(content).whole] if is_der else pem.read_contents(content, (LABEL,))
    with x509_loading.translate_errors():
        crls = [x509.load_der_x509_crl(block) for block in blocks]
        for crl in crls:
            if any(isinstance(extension.value, x509.DeltaCRLIndicator) for extension in crl.extensions):
                raise FormatError("it is a delta CRL")
    return crls


def expires_by(crl: x509.CertificateRevocationList, time: datetime.datetime) -> bool:
    """Return whether a CRL has expired at this time. One without nextUpdate never does."""
    return _has_next_update(crl) and get_utc_time(crl, "next_update") <= time


def is_overdue(crl: x509.CertificateRevocationList) -> bool:
    """Return whether a CRL should have been replaced by now."""
    if not _has_next_update(crl):
        return False
    validity = (get_utc_time(crl, "last_update"), get_utc_time(crl, "next_update"))
    return lead_times.compute_overdue_time(*validity, lead_times.DEFAULT_AHEAD) <= times.now()


def read_dates(crl: x509.CertificateRevocationList) -> CrlDates:
    """Return a CRL's validity period."""
    next_update = times.format_time(get_utc_time(crl, "next_update")) if _has_next_update(crl) else ""
    return CrlDates(this_update=times.format_time(get_utc_time(crl, "last_update")), next_update=next_update)


def is_edition(crl: x509.CertificateRevocationList, ca_id: str, this_update: str) -> bool:
    """Return whether a CRL has this date, and names no other CA's key identifier than this one in hexadecimal."""
    values = [extension.value for extension in crl.extensions]
    named = [value.key_identifier for value in values if isinstance(value, x509.AuthorityKeyIdentifier)]
    is_of_ca = all(identifier is None or identifier.hex() == ca_id for identifier in named)
    return is_of_ca and read_dates(crl)["this_update"] == this_update


def _has_next_update(crl: x509.CertificateRevocationList) -> bool:
    next_update = crl.next_update_utc if hasattr(crl, "next_update_utc") else crl.next_update
    return next_update is not None


def offer_renewal() -> Remedy:
    """Return the remedy for a CRL that expires."""
    renew = remedies.offer(f"Run {APPLY.name} with that CA online", "bring_ca_online")
    return renew + ", or update its file in keyops_crls"


def select(
    request: TrustRequest,
    own_chains: Mapping[str, Sequence[x509.Certificate]],
    present: Sequence[x509.CertificateRevocationList],
    replaced: Collection[str],
    has_gap: bool,
    kept_roots: Sequence[x509.Certificate] = (),
) -> Selection:
    """Return the CRLs of the CAs under the roots.

    Args:
        own_chains: By key ID, the member's own CA certificates, which its peers probably have too.
        replaced: The keys whose chains only check mode has left in place, and which need no CRLs.
        has_gap: Some CA has not answered, which explains what is missing. An optional gap explains only the CRLs
            that the file already has.
        kept_roots: The roots that stay in the member's ``ca_file`` although the request lacks them.
    """
    roots = trusted_cas.load(request["roots"])
    cas = trusted_cas.load(request["cas"])
    # Even without its root, a CA is known to be trusted if the file has a CRL with its signature.
    known = [ca for ca in cas if _may_lack_root(request, ca) and trusted_cas.is_proven(ca, present)]
    reported = list(cas)
    signers = list(cas)
    for key_id, chain in own_chains.items():
        signers += chain
        if key_id not in replaced:
            cas += chain
    trusted = trusted_cas.list_under([*roots, *kept_roots, *known], signers)
    selected, unverified = _verify(request["crls"], trusted)  # 1
    selected.sort(key=lambda found: trusted_cas.describe(found.ca))
    selection = _replace(selected, present)  # 3, 4
    gap = request["gaps"].get("crl_file")
    if has_gap and not (gap and gap["is_optional"]):
        return selection
    available = [found.crl for found in selected]
    if has_gap:
        available += present

    for origin in unverified:
        if not origin["is_declared"]:
            cause = f"no CA under keyops_trusted_roots has signed a CRL in {origin['source']}"
            remedy = Remedy("Remove it from keyops_crls, or list the certificate of its intermediate CA there too")
            selection.problems.append(StateError(cause, remedy))
    usable_roots = [root for root in roots if _is_usable(root, request["banned"], selected)]
    usable_cas = [ca for ca in cas if _is_usable(ca, request["banned"], selected)]
    for ca in trusted_cas.list_under(usable_roots, usable_cas):  # 2
        if not any(trusted_cas.has_issued(ca, crl) for crl in available):
            problem = _explain_missing_crl(ca, own_chains)
            selection.problems.append(problem)
            if ca not in roots and ca not in reported:
                selection.lasting_problems.append(problem)
            selection.crls += [crl for crl in present if trusted_cas.has_issued(ca, crl) and crl not in selection.crls]
    if not (available or selection.problems):
        renew = offer(
            f"Renew or replace the root with {choose('apply', 'the play that declares it')}", "run", playbook="apply"
        )
        remedy = renew + ", or add a valid one to keyops_trusted_roots"
        selection.problems.append(StateError("no CA under the trusted roots is usable", remedy))
    return selection


def select_for_ca(
    request: TrustRequest, certificates: Sequence[x509.Certificate], present: Sequence[x509.CertificateRevocationList]
) -> Selection:
    """Return the CRLs of one CA in the order of its certificates, so that the one of its present key is first."""
    ca = certificates[0]
    selected, _of_others = _verify(request["crls"], certificates)
    selected.sort(key=lambda found: certificates.index(found.ca))
    if selected and selected[0].ca == ca:
        return _replace(selected, present)
    cause = f"there is no CRL of {trusted_cas.describe(ca)}"
    remedy = Remedy("Add its file to keyops_crls, or name another CA in crl_ca")
    if trusted_cas.read_key_id(ca) in request["banned"]:
        cause += ". Its key is banned"
        remedy = offer(f"Run {APPLY.name} to replace it", "run", playbook="apply")
    return Selection(problems=[StateError(cause, remedy)])


def _may_lack_root(request: TrustRequest, ca: x509.Certificate) -> bool:
    """Return whether a CA may be under a root that the member keeps although the request lacks it."""
    return "ca_file" in request["gaps"] or trusted_cas.read_identifier(ca) in (request["needed"] or ())


def _replace(selected: Sequence[_Verified], present: Sequence[x509.CertificateRevocationList]) -> Selection:
    """Use each selected CRL if it may replace the file's earlier CRLs of that CA; otherwise keep those."""
    selection = Selection()
    for found in selected:
        predecessors = list(filter(found.covers, present))
        try:
            if found.crl not in predecessors:
                _check_not_older(found, predecessors)
                _check_validity(found, predecessors)
        except StateError as error:
            selection.problems.append(error)
            selection.crls += predecessors
        else:
            selection.crls.append(found.crl)
    return selection


def _explain_missing_crl(ca: x509.Certificate, own_chains: Mapping[str, Sequence[x509.Certificate]]) -> StateError:
    """Name the member's keys below the CA: they are not due if it has only a new name, or is under a new root."""
    rotations = [
        offer(f"run {APPLY.name} with -e keyops_rotate_key_ids={key_id}", "replace_key", key_id=key_id)
        for key_id, chain in own_chains.items()
        if key_id and ca in chain
    ]
    renew = offer(f"run {APPLY.name} to renew the certificates from it", "run", playbook="apply")
    first, *others = rotations or [renew]
    remedy = "Add its file to keyops_crls, or declare that CA. If it was replaced or renamed, " + first
    for rotation in others:
        remedy += ", and " + rotation
    return StateError(f"there is no CRL of {trusted_cas.describe(ca)}", remedy)


def _verify(offered: Sequence[SourcedCrl], cas: Sequence[x509.Certificate]) -> tuple[list[_Verified], list[SourcedCrl]]:
    """Return the newest CRL of each of these CAs and each scope, and the CRLs that none of them has signed."""
    verified = []
    unverified = []
    for origin in offered:
        crl = parse(origin["crl"].encode())[0]
        ca = next((ca for ca in cas if trusted_cas.has_issued(ca, crl)), None)
        if ca is None:
            unverified.append(origin)
        else:
            verified.append(_Verified(crl, ca, origin))

    newest: list[_Verified] = []
    for found in sorted(verified, key=lambda found: _rank(found.crl), reverse=True):
        if not any(other.covers(found.crl) for other in newest):
            newest.append(found)
    return newest, unverified


def _is_usable(ca: x509.Certificate, banned: Collection[str], crls: Sequence[_Verified]) -> bool:
    if trusted_cas.read_key_id(ca) in banned or get_utc_time(ca, "not_valid_after") <= times.now():
        return False
    return not any(
        ca.serial_number in list_serials(found.crl) for found in crls if trusted_cas.has_issued(found.ca, ca)
    )


def _check_not_older(found: _Verified, predecessors: Sequence[x509.CertificateRevocationList]) -> None:
    source = found.origin["source"]
    for old in predecessors:
        if _rank(found.crl) < _rank(old):
            raise StateError(
                f"the CRL from {source} is older than the one in the file. Supply the current CRL or the CA's latest "
                "records; to accept the older CRL, remove the file"
            )
        lost = list_serials(old) - list_serials(found.crl)
        if lost and found.origin["is_declared"]:
            raise StateError(
                f"the CRL from {source} no longer revokes the serial number {min(lost)}. Restore the CA's records; "
                "to accept that certificate again, remove the file"
            )


def _check_validity(found: _Verified, predecessors: Sequence[x509.CertificateRevocationList]) -> None:
    source = found.origin["source"]
    if expires_by(found.crl, times.now()):
        raise StateError(f"the CRL from {source} has expired", offer_renewal())
    # Verifiers reject every certificate of a CA until its CRL is valid, so only a file without a working one gets it.
    has_working_crl = any(not expires_by(old, times.now()) for old in predecessors)
    tolerance = datetime.timedelta() if has_working_crl else BACKDATING
    if get_utc_time(found.crl, "last_update") > times.now() + tolerance:
        remedy = offer("Correct the clock of this host or of the CA, and run again", "correct_clock")
        raise StateError(f"the CRL from {source} is not valid yet", remedy)


def _rank(crl: x509.CertificateRevocationList) -> tuple[int, datetime.datetime]:
    return read_number(crl), get_utc_time(crl, "last_update")


def _read_scope(crl: x509.CertificateRevocationList) -> list[x509.IssuingDistributionPoint]:
    """Return the extension that limits a CRL to some of its CA's certificates (RFC 5280 section 5.2.5), if any."""
    return [found.value for found in crl.extensions if isinstance(found.value, x509.IssuingDistributionPoint)]


def list_serials(crl: x509.CertificateRevocationList) -> set[SerialNumber]:
    """Return the serial numbers that a CRL revokes."""
    return {SerialNumber(entry.serial_number) for entry in crl}
