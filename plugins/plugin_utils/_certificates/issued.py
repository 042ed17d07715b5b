# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate every new certificate, from an issuer or at ``*.next``, before it is used. A certificate is refused if:

1. it cannot be read, or is for another key;
2. it is not currently valid;
3. it has no key usage, or one that the CSR does not request, so an archived key never gets a signing certificate.
   A certificate for TLS alone may add what CAs commonly add (``usages.is_for_tls``);
4. it has an extended key usage that the key's usage does not allow, or none of those that the CSR requests
   (for encryption keys, see _pki/usage/usages.py);
5. it is a CA certificate, and none was requested;
6. its issuer has not signed it, where the issuer's certificate is known. An algorithm that the library cannot verify
   is left to replacements.py;
7. the policy forbids it.

Anything else may differ, because a CA has rules of its own. A warning names what the CA has changed or shortened.
replacements.py then compares the certificate with the one in use.
"""

from __future__ import annotations

import contextlib
import datetime
import functools
import itertools
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from ...module_utils._base.errors import CertificateRefused, FormatError, record_missing_library
from ...module_utils._base.formats import clocks, times, x509_loading
from ...module_utils._base.messages import Message
from ...module_utils._pki.ca import ca_replies, name_constraints
from ...module_utils._pki.discovery import describe
from ...module_utils._pki.keys import certificate_parts, certificate_signature
from ...module_utils._pki.keys import pem as pem_format
from ...module_utils._pki.keys.certificate_signature import Verification
from ...module_utils._pki.usage import certificate_reading, usages
from ...module_utils._pki.usage.csr_profiles import Content, list_alt_names
from ...module_utils._pki.usage.key_evidence import CertificateFacts
from ...module_utils._protocol.descriptions import CertificateDescription
from . import due_dates

try:
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
except ImportError as error:
    record_missing_library(error)

#: keyEncipherment or digitalSignature is enough (RFC 8550 section 4.4.2), and AD CS's templates grant no more.
_OPTIONAL_FOR_MAIL = frozenset({"dataEncipherment", "nonRepudiation"})
#: The refusal of ``require_currently_valid``. A host's note of a refusal keeps only this text.
_NOT_VALID = re.compile(r"it is not currently valid \(valid from ([-0-9T:]+Z) to ([-0-9T:]+Z)\)")


def is_obsolete_refusal(reason: str) -> bool:
    """Return whether an earlier release has refused a certificate for good, because it lacked a purpose."""
    return ", and lacks the requested " in reason


def is_valid_despite_refusal(reason: str, now: datetime.datetime) -> bool:
    """Return whether a certificate was refused for its dates, although it is valid at this time."""
    dates = _NOT_VALID.fullmatch(reason)
    if dates is None:
        return False
    try:
        begin, end = map(times.parse, dates.groups())
    except FormatError:  # a damaged note explains nothing
        return False
    return clocks.is_valid((begin, end), now, clocks.TOLERANCE)


@dataclass(frozen=True)
class IssuedCertificate:
    """A certificate and its chain, as the collection's own parser reads them.

    The library cryptography is stricter. Where it is needed, CertificateRefused is raised if it cannot parse them.

    Attributes:
        facts: The parsed facts of the certificate.
        description: The certificate as ``private_key_info`` describes it to users.
        parts: The certificate, followed by its chain.
        unused_subjects: The subjects of other certificates in the same reply that are not part of the chain.
    """

    facts: CertificateFacts
    description: CertificateDescription
    parts: tuple[CertificateFacts, ...] = field(repr=False)
    unused_subjects: str = ""

    @functools.cached_property
    def chain(self) -> tuple[x509.Certificate, ...]:
        """The certificate and its chain as the library's objects."""
        with _refuse_unreadable():
            return tuple(x509_loading.load_certificate(part.der) for part in self.parts)

    @property
    def pem(self) -> str:
        """The certificate and its chain as PEM."""
        return b"".join(pem_format.write("CERTIFICATE", part.der) for part in self.parts).decode()

    @property
    def names(self) -> tuple[str, tuple[str, ...]]:
        """The certificate's subject and subject alternative names."""
        leaf = self.chain[0]
        with _refuse_unreadable():
            return leaf.subject.rfc4514_string(), list_alt_names(leaf)

    @property
    def validity(self) -> tuple[datetime.datetime, datetime.datetime]:
        """The start and the end of the certificate's validity period (notBefore and notAfter)."""
        begin = times.parse(self.description["not_before"] or "")
        end = times.parse(self.description["not_after"] or "")
        return begin, end

    def require_currently_valid(self, host_time: datetime.datetime | None = None) -> None:
        """Raise CertificateRefused unless the certificate is currently valid, allowing for clock skew at its start.

        With ``host_time``, it is enough that its validity has begun on the host's clock.
        """
        now = times.now()
        begin = self.description["not_before"]
        end = self.description["not_after"]
        if not begin or not end or clocks.is_future(times.parse(begin), now, host_time) or times.parse(end) <= now:
            raise CertificateRefused(f"it is not currently valid (valid from {begin} to {end})")

    def is_due(self, ahead: datetime.timedelta) -> bool:
        """Return whether the certificate is due for renewal, which is at most ``ahead`` before it expires."""
        begin, end = self.validity
        return times.now() >= due_dates.compute_due_time(begin, end, ahead)


@dataclass(frozen=True)
class Requirements:
    """The requirements against which a certificate is validated.

    Attributes:
        requested: The content of the CSR.
        usage: The key's usage. Without one, steps 3, 4 and 7 do not apply.
        policy: The option ``policy`` as the user wrote it, or None.
        issued_by: The issuer's certificate in PEM, or None if it is unknown.
        may_exceed: Whether steps 3 and 4 only warn if the certificate allows more than was requested.
        allowed_bits: The key usage bits that step 3 allows, if not those of the CSR.
        days: The validity period that was requested, if any.
    """

    requested: Content
    usage: str | None
    policy: object = None
    issued_by: str | None = None
    may_exceed: bool = False
    allowed_bits: tuple[str, ...] = ()
    days: int | None = None

    @property
    def effective_allowed_bits(self) -> tuple[str, ...]:
        """The key usage bits that the certificate may have."""
        return self.allowed_bits or self.requested.key_usage


@contextlib.contextmanager
def _refuse_unreadable() -> Iterator[None]:
    """Translate the library's errors for a certificate that it cannot parse to CertificateRefused."""
    try:
        with x509_loading.translate_errors():
            yield
    except FormatError as error:
        cause = describe.escape_for_display(str(error))
        raise CertificateRefused(f"the library cryptography cannot parse it or its chain ({cause})") from error


def read(pem: str, key_id: str | None = None) -> IssuedCertificate:
    """Parse a certificate and its chain from PEM text.

    With ``key_id``, the SHA-256 digest of a public key, select that key's certification path from a CA's reply.

    Raises:
        CertificateRefused: The text has no certificate, or one that cannot be read.
    """
    parse = ca_replies.parse if key_id else certificate_reading.parse
    try:
        parts = parse(pem.encode(), "the issuer's answer")
        if any(part.kind != certificate_parts.CERTIFICATE for part in parts):
            raise FormatError("it contains a certificate request (CSR)")

        chain = ca_replies.build_path(parts, key_id) if key_id else parts
        description = describe.describe_certificate(chain[0])
        return IssuedCertificate(chain[0], description, chain, ca_replies.format_unused_subjects(parts, chain))
    except (FormatError, ValueError, UnsupportedAlgorithm) as error:
        raise CertificateRefused(f"it is not a readable certificate: {error}") from error


def validate(certificate: IssuedCertificate, terms: Requirements, path: str) -> list[Message]:
    """Check a new certificate's key, validity period, key usages, CA flag and signatures, and apply the key policy.

    ``terms`` has the content of the CSR and the user's policy. Return messages, such as for names that the CA has
    changed; each begins with ``path``, the certificate's file.

    Raises:
        CertificateRefused, PolicyRefused: One of these checks failed.
    """
    facts = certificate.facts
    requested = terms.requested
    if facts.key_id != requested.key_id:  # 1
        raise CertificateRefused(f"it is the certificate of another key ({facts.key_id[:16]}...)")
    certificate.require_currently_valid()  # 2

    _require_any_requested_purpose(facts, requested)  # 4
    excess_usages = []
    if terms.usage:
        excess_usages = _check_excess_usages(facts, terms, terms.usage)  # 3, 4
    if certificate.description["ca"] and not requested.certificate_authority:  # 5
        raise CertificateRefused("it is a CA certificate, which was not requested")
    found = _verify_signatures(certificate, terms.issued_by, path)  # 6

    differences = list(excess_usages)
    differences.extend(_list_content_differences(certificate, requested))
    differences.extend(_list_constraint_differences(certificate, terms, bool(excess_usages)))
    if differences:
        cause = f"{path}: the certificate differs from the CSR: {'; '.join(differences)}"
        found.append(Message("certificate-differs-from-csr", cause, place=path, key_id=facts.key_id))
    if certificate.unused_subjects:
        cause = f"{path}: ignored certificates in the reply that are not part of its chain: "
        found.append(Message("unused-certificates-in-reply", cause + certificate.unused_subjects, place=path))
    if terms.usage:
        found += _check_policy(terms.policy, path, terms.usage, certificate)  # 7
    return found


def list_missing_purposes(facts: CertificateFacts, requested: Content) -> list[str]:
    """Return the names of the requested extended key usages that a certificate lacks. Without any, it allows all."""
    granted = facts.extended_key_usage
    return [usages.format_extended_key_usage(oid) for oid in requested.purposes if granted and oid not in granted]


def _require_any_requested_purpose(facts: CertificateFacts, requested: Content) -> None:
    """Raise CertificateRefused if no client could use the certificate. replacements.py judges a partial loss."""
    missing = list_missing_purposes(facts, requested)
    if missing and len(missing) == len(requested.purposes):
        names = ", ".join(missing)
        raise CertificateRefused(
            f"it is only for {_format_purposes(facts.extended_key_usage or ())}, and not for the requested {names}. "
            "Correct the CA, or the key's purpose or request.extended_key_usage"
        )


def _format_purposes(oids: Iterable[str]) -> str:
    """Return the names of these extended key usages, separated by commas."""
    return ", ".join(usages.format_extended_key_usage(oid) for oid in oids)


def _check_excess_usages(facts: CertificateFacts, terms: Requirements, usage: str) -> list[str]:
    """Raise CertificateRefused if a certificate's key usage or extended key usage exceeds what its key is meant for.

    ``usage`` is the key's purpose, such as ``signature``. If ``terms.may_exceed`` is set, return the reason in a list
    instead of raising, unless the certificate has none of the allowed key usage bits.
    """
    try:
        _validate_key_usage(facts, terms.effective_allowed_bits, usage)
        _validate_extended_key_usage(facts, terms.requested, usage)
    except CertificateRefused as error:
        if not terms.may_exceed:
            raise
        if (
            terms.effective_allowed_bits
            and facts.key_usage
            and set(terms.effective_allowed_bits).isdisjoint(facts.key_usage)
        ):
            raise
        return [str(error)]
    return []


def _check_policy(policy: object, path: str, usage: str, certificate: IssuedCertificate) -> list[Message]:
    """Raise PolicyRefused if the user's key policy forbids a certificate's validity period or key usages.

    Otherwise return its violations. ``path`` names the certificate in messages, and ``usage`` is the purpose of
    its key, such as ``signature``.
    """
    if policy is None:
        return []
    # Not at the top: it costs about 50 ms per run, and a play without a policy does not need it.
    from .._policy import policy_enforcement, policy_evaluation, policy_loading

    begin, end = certificate.validity
    violations = policy_evaluation.evaluate_certificate(
        policy_loading.load_policy(policy),
        usage,
        not_before=begin,
        not_after=end,
        key_usage=certificate.facts.key_usage or (),
        extended_key_usage=certificate.facts.extended_key_usage or (),
    )
    return policy_enforcement.refuse_violations((path, violation) for violation in violations)


def _validate_key_usage(facts: CertificateFacts, allowed_bits: tuple[str, ...], usage: str) -> None:
    """Raise CertificateRefused if a certificate lacks the key usage extension, or has a bit outside ``allowed_bits``.

    There are two exceptions, which depend on ``usage``, the purpose of the key. The TLS certificate of an
    authentication key may have the usual TLS bits. An encryption key's certificate for the Windows Encrypting File
    System may lack the extension.
    """
    is_tls = usage == "authentication" and usages.is_for_tls(facts.key_usage, facts.extended_key_usage)
    surplus = []
    if facts.key_usage and not is_tls:
        surplus = [bit for bit in facts.key_usage if bit not in allowed_bits]

    if surplus:
        problem = f"allows {', '.join(surplus)}"
    elif facts.key_usage or (facts.is_for_efs and usage in usages.NONSIGNING):
        return
    else:
        problem = "has no key usage extension, and so allows everything"
    allowed = ", ".join(allowed_bits)
    raise CertificateRefused(
        f"it {problem}, but the key's usage is {usage}; request a certificate that allows at most {allowed}"
    )


def _validate_extended_key_usage(facts: CertificateFacts, requested: Content, usage: str) -> None:
    """Raise CertificateRefused if a certificate has an extended key usage that does not suit its key's purpose.

    ``usage`` is that purpose, such as ``signature``. It is also an error if the extension is missing although the CSR
    requests it.
    """
    if usage in usages.NONSIGNING:
        surplus = usages.list_non_encryption_purposes(facts.key_usage, facts.extended_key_usage)
    else:
        allowed = [usages.EXTENDED_KEY_USAGES[name] for name in usages.ALLOWED_EXTENDED_KEY_USAGES[usage]]
        # An OID that this collection has no name for is allowed only if it was requested.
        allowed.extend(oid for oid in requested.purposes if usages.is_custom_oid(oid))
        granted = facts.extended_key_usage or ()
        surplus = tuple(oid for oid in granted if oid not in allowed)
    if surplus:
        raise CertificateRefused(f"it is for {_format_purposes(surplus)}, which the usage {usage} does not allow")

    if requested.purposes and not facts.extended_key_usage:
        names = _format_purposes(requested.purposes)
        raise CertificateRefused(
            f"it has no extended key usage, so it is valid for any purpose instead of only {names}"
        )


def _verify_signatures(certificate: IssuedCertificate, issued_by: str | None, file: str) -> list[Message]:
    """Raise CertificateRefused unless each certificate in each path of the chain is signed by the next one.

    The first must also be signed by ``issued_by``, the issuing CA's PEM certificate, unless that is None.

    Returns:
        A message about ``file`` for each signature that the library cannot verify.
    """
    links = []
    if issued_by is not None:
        links.append((certificate.chain[0], read(issued_by).chain[0]))
    by_der = {part.der: parsed for part, parsed in zip(certificate.parts, certificate.chain)}
    for path in ca_replies.list_paths(certificate.parts, certificate.facts.key_id):
        certificates = [by_der[part.der] for part in path]
        links.extend(itertools.pairwise(certificates))

    unverified = []
    with _refuse_unreadable():
        for subject, issuer in dict.fromkeys(links):
            unverified += _check_signed_by(subject, issuer, file)
    return unverified


def _check_signed_by(certificate: x509.Certificate, issuer: x509.Certificate, file: str) -> list[Message]:
    """Raise CertificateRefused unless the certificate has this issuer's name and signature; warn if that is unknown."""
    outcome = Verification.INVALID
    if certificate.issuer == issuer.subject:
        outcome = certificate_signature.verify_issuer(certificate, issuer)
    if outcome is Verification.VALID:
        return []

    subject_name = describe.escape_for_display(certificate.subject.rfc4514_string())
    issuer_name = describe.escape_for_display(issuer.subject.rfc4514_string())
    if outcome is Verification.UNSUPPORTED:
        cause = (
            f"{file}: the signature of {issuer_name} on the certificate of {subject_name} was not verified, because "
            "the library cryptography cannot verify this algorithm "
            f"({certificate.signature_algorithm_oid.dotted_string})"
        )
        return [Message("unverified-signature", cause, place=file)]
    if outcome is Verification.WEAK_HASH:
        raise CertificateRefused(
            f"the certificate of {subject_name} is signed with SHA-1 or a weaker hash, which proves nothing; have "
            f"{issuer_name} sign with SHA-256 or better"
        )
    raise CertificateRefused(f"the certificate of {subject_name} is not signed by {issuer_name}, its issuer")


def _list_content_differences(certificate: IssuedCertificate, requested: Content) -> list[str]:
    """Describe how the certificate's subject and alternative names differ from the CSR."""
    changes = []
    subject, alternative_names = certificate.names
    if not has_requested_subject(certificate, requested.subject):
        requested_subject = requested.subject.rfc4514_string()
        changes.append(f"the subject is {describe.escape_for_display(subject)!r} instead of {requested_subject!r}")

    omitted_names = set(requested.alt_names) - set(alternative_names)
    added_names = set(alternative_names) - set(requested.alt_names)
    for verb, names in (("left out", omitted_names), ("added", added_names)):
        if names:
            changes.append(f"{verb} {describe.escape_for_display(', '.join(sorted(names)))}")
    return changes


def has_requested_subject(certificate: IssuedCertificate, requested: x509.Name) -> bool:
    """Return whether a certificate has the CSR's subject, perhaps without common names that it has as a server's names.

    Clients match only the alternative names (RFC 9525), so some CAs omit the common name.
    """
    subject, _alternative_names = certificate.names
    if subject == requested.rfc4514_string():
        return True
    leaf = certificate.chain[0]
    for extension in leaf.extensions:
        if isinstance(extension.value, x509.SubjectAlternativeName):
            without_addresses = name_constraints.omit_addresses(requested, list(extension.value))
            host_names = extension.value.get_values_for_type(x509.DNSName)
            return leaf.subject in (without_addresses, _omit_host_names(without_addresses, host_names))
    return False


def _omit_host_names(subject: x509.Name, host_names: Iterable[str]) -> x509.Name:
    """Return a subject without the common names that are among these DNS names."""
    lowered = {name.lower() for name in host_names}
    rdns = []
    for rdn in subject.rdns:
        common_names = rdn.get_attributes_for_oid(x509.OID_COMMON_NAME)
        repeated = [attribute for attribute in common_names if str(attribute.value).lower() in lowered]
        kept = [attribute for attribute in rdn if attribute not in repeated]
        if kept:
            rdns.append(x509.RelativeDistinguishedName(kept))
    return x509.Name(rdns)


def _list_expected_bits(csr: Content, facts: CertificateFacts) -> tuple[str, ...]:
    """Return the requested key usage bits, without those that the CA has omitted, and that mail does not need."""
    if set(csr.purposes) != {usages.EMAIL_PROTECTION}:
        return csr.key_usage
    omitted = _OPTIONAL_FOR_MAIL.difference(facts.key_usage or ())
    return tuple(bit for bit in csr.key_usage if bit not in omitted) or csr.key_usage


def _list_constraint_differences(
    certificate: IssuedCertificate, terms: Requirements, usages_are_reported: bool
) -> Iterator[str]:
    """Describe how the certificate's key usages, CA flag and validity period differ from what was requested.

    Whatever the CSR does not specify is the CA's choice, and is not a difference. With ``usages_are_reported``, the
    key usages and extended key usages are not compared, because the caller already warns about them.
    """
    facts = certificate.facts
    csr = terms.requested
    if not usages_are_reported:
        bits = _list_expected_bits(csr, facts)
        for requested, granted in ((bits, facts.key_usage), (csr.purposes, facts.extended_key_usage)):
            if requested and granted and set(requested) != set(granted):
                yield f"it allows {_format_purposes(granted)} instead of {_format_purposes(requested)}"
    if "keyCertSign" in csr.key_usage and csr.certificate_authority and not facts.is_authority:
        yield "it is not a CA certificate"

    critical = {extension.oid.dotted_string: extension.critical for extension in certificate.chain[0].extensions}
    if csr.is_for_time_stamps and critical.get(x509.ExtendedKeyUsage.oid.dotted_string) is False:
        yield "its extended key usage is not critical, which timeStamping requires"

    begin, end = certificate.validity
    is_shorter = terms.days and (end - begin + clocks.SKEW).days < terms.days
    if is_shorter and not _expires_with_ca(certificate, terms.issued_by):
        yield f"it expires at {certificate.description['not_after']}, earlier than the requested {terms.days} days"


def _expires_with_ca(certificate: IssuedCertificate, issued_by: str | None) -> bool:
    """Return whether a CA has cut a certificate's validity to its own, whose end has its own messages."""
    cas = [*certificate.parts[1:], *(read(issued_by).parts if issued_by else ())]
    return certificate.description["not_after"] in (describe.describe_certificate(ca)["not_after"] for ca in cas)
