# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare a valid new certificate (issued.py) with the one that it is to replace. ``compare`` is pure.

| the new certificate                                            | is less usable if the one in use |
|----------------------------------------------------------------|----------------------------------|
| lacks a requested name                                         | has that name                    |
| lacks a requested purpose (extended key usage)                 | has it, or there is none         |
| lacks a requested limit of a CA                                | has that limit, or there is none |
| has no chain, and is from no known root                        | has a chain                      |
| is not under the system roots, and no move is ordered          | is under them                    |
| is not under the trusted roots                                 | is under them                    |
| is from another CA, which ca_moves.py forbids                  | is another tool's                |
| has a signature that the controller cannot verify              | lacks its algorithm              |
| names a host only in its common name                           | has alternative names            |

A less usable certificate is refused, unless the pair in use cannot stay. If that expires soon, only a loss of trust is
still refused. A certificate that is installed with a defect is a problem. A missing chain or root is a defect only in
the cases above. One acceptance ends both the refusal and the problem. reorders.py says when another is ordered.

operations/renewal_comparison.py applies this to a key that stays, and rotation/replacement_rows.py to all that is at
``*.next``.
"""

from __future__ import annotations

import datetime
import enum
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from ...module_utils._base import messages
from ...module_utils._base.errors import CertificateRefused, FormatError, record_missing_library
from ...module_utils._base.formats import times, x509_loading
from ...module_utils._base.messages import Message
from ...module_utils._base.option_specs import SELF_SIGNED
from ...module_utils._base.remedies import Remedy, offer
from ...module_utils._lifecycle.certification import kept_chains
from ...module_utils._pki.ca import ca_replies, trusted_cas
from ...module_utils._pki.discovery import describe
from ...module_utils._pki.keys import certificate_parts, root_certificates
from ...module_utils._pki.usage import ca_limits
from ...module_utils._pki.usage.csr_profiles import Content
from .._state.ledger import commands
from .._state.ledger.certificate_chains import read_ca_id
from . import ca_moves, foreign_certificates, issued, reorders, requested_extensions, server_names, system_roots
from .ca_moves import Move
from .issued import IssuedCertificate

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

#: A certificate that expires this soon is replaced even by a less usable one, if clients trust that.
LAST_RESORT = datetime.timedelta(days=2)
_UNVERIFIED_SIGNATURE = "unverified-signature"
_LOSSES_OF_TRUST = ("certificate-outside-trusted-roots", foreign_certificates.KEPT)


class Standing(enum.Enum):
    """Whether the pair in use can stay."""

    CAN_STAY = enum.auto()
    EXPIRES_SOON = enum.auto()
    #: Its key is banned, its certificate is revoked or not valid, or its switch has begun.
    CANNOT_STAY = enum.auto()


@dataclass(frozen=True)
class TrustedRoots:
    """The content of ``keyops_trusted_roots``.

    Attributes:
        certificates: The roots that the controller can read, in PEM.
        ca_ids: The key identifiers of the listed CAs on hosts, as far as they are known, including their former keys.
        unknown_cas: The listed CAs on hosts of which no key is known.
    """

    certificates: tuple[str, ...] = ()
    ca_ids: frozenset[str] = frozenset()
    unknown_cas: tuple[str, ...] = ()


@dataclass(frozen=True)
class Candidate:
    """A new certificate that has passed its validation.

    Attributes:
        path: Its file, for messages.
        place: The key that an acceptance names.
        requested: The content of its CSR; None if there is none.
        findings: The messages of its validation.
        issued_by: Its issuer's certificate in PEM, if the issuer has sent that apart from the chain.
        move: Whether it may be from another CA than the one in use.
    """

    certificate: IssuedCertificate
    path: str
    place: str
    requested: Content | None
    usage: str | None
    issuer_id: str | None
    findings: tuple[Message, ...] = ()
    issued_by: str | None = None
    move: Move = Move.NOT_ORDERED

    @property
    def is_from_own_ca(self) -> bool:
        """Whether its issuer is ``authority``, which omits no certificate but that of a root."""
        return (self.issuer_id or "").startswith("authority ")


@dataclass(frozen=True)
class Defect:
    """What is wrong with a new certificate, and whether that makes it less usable than the one in use."""

    message: Message
    is_loss: bool


def compare(new: Candidate, in_use: IssuedCertificate | None, roots: TrustedRoots) -> list[Defect]:
    """Return the defects of a new certificate. ``in_use`` is None for a first certificate."""
    if in_use and not _is_comparable(new, in_use):
        in_use = None
    defects = [*_compare_request(new, in_use), *_compare_signatures(new, in_use)]
    if in_use:
        defects += _compare_trust(new, in_use, roots)
    key_id = new.certificate.facts.key_id
    return [replace(defect, message=replace(defect.message, place=new.place, key_id=key_id)) for defect in defects]


def has_other_cas(new: Candidate, in_use: IssuedCertificate) -> bool:
    """Return whether the chains name different CAs. Otherwise ``compare`` needs no ``TrustedRoots.ca_ids``."""
    new_ders, old_ders = _list_installed_chains(new, in_use)
    return ca_moves.list_cas(new_ders) != ca_moves.list_cas(old_ders)


def find_refusal(
    defects: Iterable[Defect], is_ordered: bool, standing: Standing = Standing.CAN_STAY
) -> CertificateRefused | None:
    """Return the refusal for the first loss that is not accepted. ``is_ordered`` is true if the key has an issuer."""
    for defect in defects:
        is_untrusted = defect.message.id in _LOSSES_OF_TRUST
        counts = standing is Standing.CAN_STAY or (standing is Standing.EXPIRES_SOON and is_untrusted)
        if defect.is_loss and counts and not messages.is_accepted(defect.message):
            message = replace(defect.message, cause=f"{defect.message.cause}, so it is not used")
            if is_ordered:
                options = commands.format_renewal_options(message.place)
                remedy = message.remedy + f". Then, to order another at once, repeat this run with {options}"
                message = replace(message, cause=f"{message.cause}. {reorders.EXPLANATION}", remedy=remedy)
            return message.build_acceptable_error(CertificateRefused)
    return None


def list_advice(findings: Iterable[Message]) -> list[Message]:
    """Return those messages of a validation that ``compare`` does not turn into defects."""
    return [message for message in findings if message.id != _UNVERIFIED_SIGNATURE]


def list_problems(defects: Iterable[Defect]) -> list[Message]:
    """Return the problems of a certificate that is installed. One that had to be replaced has kept nothing."""
    return [defect.message for defect in defects if defect.message.id != foreign_certificates.KEPT]


def evaluate_expiry(in_use: IssuedCertificate, now: datetime.datetime) -> Standing:
    """Return whether a certificate and its chain last long enough to stay in use."""
    end = find_end(in_use)
    if end <= now:
        return Standing.CANNOT_STAY
    return Standing.EXPIRES_SOON if end <= now + LAST_RESORT else Standing.CAN_STAY


def find_end(certificate: IssuedCertificate) -> datetime.datetime:
    """Return the time from which clients reject a certificate, because it or its chain has expired."""
    _begin, end = certificate.validity
    chain_end = ca_replies.find_chain_expiry(certificate.parts)
    return min(end, times.parse(chain_end)) if chain_end else end


def list_missing_names(certificate: IssuedCertificate, requested: Content) -> list[str]:
    """Return the requested alternative names for which a certificate is not valid."""
    _subject, certified = certificate.names
    return [name for name in requested.alt_names if not server_names.is_covered(name, certified)]


def describe_missing_names(path: str, names: Sequence[str]) -> Message:
    """Return the message about a certificate that lacks requested names."""
    cause = f"{path}: the certificate lacks the requested {describe.escape_for_display(', '.join(sorted(names)))}"
    remedy = offer("Remove what the CA does not certify from the item", "correct")
    return Message("certificate-lacks-names", cause, remedy + ", or correct the CA and renew the certificate")


def describe_missing_purposes(path: str, purposes: Sequence[str]) -> Message:
    """Return the message about a certificate that lacks requested extended key usages."""
    names = ", ".join(purposes)
    remedy = offer(
        f"If the CA does not issue that, remove {names} from the key's request.extended_key_usage", "correct"
    )
    remedy += ", or change its purpose. Otherwise correct the CA and renew the certificate"
    return Message("certificate-lacks-names", f"{path}: the certificate lacks the requested purpose {names}", remedy)


def _is_comparable(new: Candidate, in_use: IssuedCertificate) -> bool:
    """Return whether the certificate in use sets a standard. A placeholder and an unparsable one do not."""
    try:
        _subject, _names = in_use.names
    except CertificateRefused:
        return False
    is_self_signed = root_certificates.is_root(in_use.facts.der)
    is_placeholder = is_self_signed and new.usage != "certificate_signing"
    return not is_placeholder or root_certificates.is_root(new.certificate.facts.der)


def _compare_request(new: Candidate, in_use: IssuedCertificate | None) -> Iterator[Defect]:
    requested = new.requested
    if requested is None:
        yield from _compare_names(new, in_use)
        return
    names = list_missing_names(new.certificate, requested)
    if names:
        is_loss = in_use is not None and not set(names).issubset(list_missing_names(in_use, requested))
        yield Defect(describe_missing_names(new.path, names), is_loss)

    purposes = issued.list_missing_purposes(new.certificate.facts, requested)
    if purposes:
        is_loss = in_use is None or not set(purposes).issubset(issued.list_missing_purposes(in_use.facts, requested))
        yield Defect(describe_missing_purposes(new.path, purposes), is_loss)

    limits = _list_missing_limits(new.certificate, requested)
    if limits:
        cause = f"{new.path}: the CA's certificate lacks the requested {' and '.join(limits)}"
        remedy = offer("Have its issuer grant these limits, or remove them from the item", "correct")
        is_loss = in_use is None or not set(limits).issubset(_list_missing_limits(in_use, requested))
        yield Defect(Message("certificate-lacks-ca-limits", cause, remedy), is_loss)

    for message in requested_extensions.check(new.certificate, requested, new.path):
        yield Defect(message, is_loss=False)

    _subject, alt_names = new.certificate.names
    for message in server_names.check_bare_host_name(requested, new.usage or "", alt_names, new.path):
        yield Defect(message, is_loss=in_use is not None and bool(in_use.names[1]))


def _compare_names(new: Candidate, in_use: IssuedCertificate | None) -> Iterator[Defect]:
    """Without a CSR, only the certificate in use shows which names clients need."""
    _subject, certified = new.certificate.names
    lost = [name for name in in_use.names[1] if not server_names.is_covered(name, certified)] if in_use else []
    if lost:
        cause = f"{new.path}: unlike the one in use, it lacks {describe.escape_for_display(', '.join(sorted(lost)))}"
        remedy = offer("Get a certificate with these names, or give the item a request without them", "correct")
        yield Defect(Message("certificate-lacks-names", cause, remedy), is_loss=True)


def _list_missing_limits(certificate: IssuedCertificate, requested: Content) -> list[str]:
    """Return the options of a CA's limits that a certificate lacks. A shorter path length is no lack."""
    wanted = requested.describe()["extensions"]
    granted = certificate_parts.read(certificate.facts.der, tolerant=True).extensions or {}
    missing = []
    if ca_limits.BASIC_CONSTRAINTS in wanted:
        length = _read_path_length(certificate)
        shorter = [ca_limits.encode_path_length(other) for other in range(min(length or 0, 256))]
        if length is None or wanted[ca_limits.BASIC_CONSTRAINTS] in shorter:
            missing.append("path_length")
    constraints = wanted.get(ca_limits.NAME_CONSTRAINTS)
    if constraints and granted.get(ca_limits.NAME_CONSTRAINTS, b"").hex() != constraints:
        missing.append("name_constraints")
    return missing


def _read_path_length(certificate: IssuedCertificate) -> int | None:
    for extension in certificate.chain[0].extensions:
        if isinstance(extension.value, x509.BasicConstraints):
            return extension.value.path_length
    return None


def _compare_signatures(new: Candidate, in_use: IssuedCertificate | None) -> Iterator[Defect]:
    """The issuer of the certificate in use may be unknown, so its algorithms show whether it had the same defect."""
    for message in new.findings:
        if message.id == _UNVERIFIED_SIGNATURE:
            is_loss = in_use is not None and not _list_algorithms(new.certificate) <= _list_algorithms(in_use)
            remedy = Remedy("Upgrade cryptography on the controller, or have the CA sign with another algorithm")
            yield Defect(replace(message, remedy=remedy), is_loss)


def _list_algorithms(certificate: IssuedCertificate) -> set[str]:
    return {part.signature_algorithm_oid.dotted_string for part in certificate.chain}


def _list_installed_chains(new: Candidate, in_use: IssuedCertificate) -> tuple[list[bytes], list[bytes]]:
    """Return the new and the old chain in DER. A leaf that comes alone keeps the old chain if that verifies it."""
    old_ders = [part.der for part in in_use.parts]
    return kept_chains.complete_chain([part.der for part in new.certificate.parts], old_ders), old_ders


def _compare_trust(new: Candidate, in_use: IssuedCertificate, roots: TrustedRoots) -> Iterator[Defect]:
    if root_certificates.is_root(new.certificate.facts.der) and root_certificates.is_root(in_use.facts.der):
        return  # nobody can list a new root before it exists
    new_ders, old_ders = _list_installed_chains(new, in_use)
    is_listed = _is_under(roots, new_ders)
    if new.move is Move.FORBIDDEN and not ca_moves.is_same_trust(new_ders, old_ders, new.issuer_id):
        yield Defect(foreign_certificates.explain_other_ca(new.place, in_use), is_loss=True)

    if len(old_ders) > 1 and len(new_ders) == 1 and not (is_listed or _needs_no_chain(new)):
        cause = f"{new.path}: the certificate came without a chain, and the old chain has expired or does not verify it"
        remedy = offer("Have the CA's reply include the certificates of its issuers", "correct")
        remedy += ". If a root has issued it, list that in keyops_trusted_roots"
        yield Defect(Message("certificate-lacks-chain", cause, remedy), is_loss=True)

    if not is_listed and _is_under(roots, old_ders):
        cause = f"{new.path}: unlike the one in use, the certificate does not verify against keyops_trusted_roots"
        remedy = offer("Add its root to keyops_trusted_roots once its peers trust it, or correct the issuer", "correct")
        if roots.unknown_cas:
            unknown = " or ".join(roots.unknown_cas)
            remedy += f". If its root is {unknown}, which this run has not seen, also list a copy of that as a file"
        yield Defect(Message("certificate-outside-trusted-roots", cause, remedy), is_loss=True)

    may_lose_trust = new.move is not Move.ORDERED and has_other_cas(new, in_use)
    if may_lose_trust and system_roots.verify(old_ders) and not system_roots.verify(new_ders):
        cause = f"{new.path}: unlike the one in use, the certificate does not verify against the controller's roots"
        remedy = offer("Correct the issuer or its chain", "correct")
        remedy += ". If clients trust its root, add that to the controller's system roots"
        yield Defect(Message("certificate-outside-trusted-roots", cause, remedy), is_loss=True)


def _needs_no_chain(new: Candidate) -> bool:
    """Return whether a certificate is known to be directly from a root, or is declared to be one."""
    if new.is_from_own_ca or new.issuer_id == SELF_SIGNED:
        return True
    return new.issued_by is not None and root_certificates.is_root(issued.read(new.issued_by).facts.der)


def _is_under(roots: TrustedRoots, ders: Sequence[bytes]) -> bool:
    """Return whether signatures lead from the first certificate, through the others, to one of the roots.

    A CA on a host is recognized by its key identifier. That detects a wrong CA, and makes no peer trust anything.
    """
    from_listed_cas = [der for der in ders if read_ca_id(der) in roots.ca_ids]
    if not (roots.certificates or from_listed_cas):
        return False
    try:
        with x509_loading.translate_errors():
            chain = [x509_loading.load_certificate(der) for der in ders]
            anchors = [*trusted_cas.load(roots.certificates), *map(x509_loading.load_certificate, from_listed_cas)]
            return chain[0] in trusted_cas.list_under(anchors, chain)
    except FormatError:  # a certificate that cannot be parsed proves nothing
        return False
