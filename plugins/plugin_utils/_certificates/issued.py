# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validates every new certificate, from an issuer or at ``*.next``, before it is used. ``validate`` refuses:

1. what cannot be read, or is the certificate of another key;
2. what is not valid now;
3. what has no key usage, or one that the request does not ask for: so an archived key never gets one that signs.
   A certificate for TLS alone may add keyEncipherment or keyAgreement, as most CAs do;
4. what has an extended key usage that the key's usage does not allow, or lacks one that the request asks for
   (for keys that encrypt, by _usage/usages.py);
5. an authority's certificate that was not asked for;
6. what its issuer has not signed, where the issuer's certificate is known;
7. what the policy forbids.

Anything else may differ: a CA has rules of its own. A warning names what it has changed or shortened.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._ca import ca_replies
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    CertificateRefused,
    FormatError,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.certificate_signature import is_signed_by
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.descriptions import CertificateDescription
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading, usages
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.request_profiles import Content, alternatives_of

try:
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    note_missing_library(error)

_CLOCKS = datetime.timedelta(minutes=5)


@dataclass(frozen=True)
class Issued:
    """A certificate, and the chain above it.

    Attributes:
        facts: of the certificate.
        shown: the same for people, as ``private_key_info`` shows certificates.
        loaded: objects of cryptography, the certificate first.
        unused: the subjects of other certificates that came with them.
    """

    facts: CertificateFacts
    shown: CertificateDescription
    loaded: tuple[x509.Certificate, ...] = field(repr=False)
    unused: str = ""

    @property
    def pem(self) -> str:
        """As it stands in a file."""
        return "".join(part.public_bytes(serialization.Encoding.PEM).decode() for part in self.loaded)

    @property
    def names(self) -> tuple[str, tuple[str, ...]]:
        """The subject and the alternative names."""
        return self.loaded[0].subject.rfc4514_string(), alternatives_of(self.loaded[0])

    @property
    def validity(self) -> tuple[datetime.datetime, datetime.datetime]:
        """The start and end of the validity period. ``check_moment`` refuses a certificate that lacks either."""
        begin = times.parse(self.shown["not_before"] or "")
        end = times.parse(self.shown["not_after"] or "")
        return begin, end

    def check_moment(self) -> None:
        """Raise CertificateRefused unless it is valid now."""
        begin = self.shown["not_before"]
        end = self.shown["not_after"]
        if not begin or not end or not times.parse(begin) - _CLOCKS <= times.now() < times.parse(end):
            raise CertificateRefused(f"it is not currently valid (valid from {begin} to {end})")

    def ends_within(self, time: datetime.timedelta) -> bool:
        """Whether it ends so soon; not before its last third, or a short one would be replaced again and again."""
        begin, end = self.validity
        return end - times.now() < min(time, (end - begin) / 3)


@dataclass(frozen=True)
class Terms:
    """What a certificate is validated against.

    Attributes:
        asked: what the CSR says.
        usage: of the key; without one, steps 3, 4 and 7 do not apply.
        policy: the option as the user wrote it, or None.
        issued_by: the issuer's certificate in PEM, or None where it is not known.
        may_exceed: steps 3 and 4 only warn if the certificate allows what was requested and more.
        allowed_bits: the key usage bits that step 3 allows, if not those of the CSR.
        days: the validity period that was requested, if any.
    """

    asked: Content
    usage: str | None
    policy: object = None
    issued_by: str | None = None
    may_exceed: bool = False
    allowed_bits: tuple[str, ...] = ()
    days: int | None = None

    @property
    def bits(self) -> tuple[str, ...]:
        """The key usage bits that step 3 allows."""
        return self.allowed_bits or self.asked.key_usage


def read(pem: str, key_id: str | None = None) -> Issued:
    """The certificates in a text. With ``key_id`` it is a CA's reply, in which that key's path is looked for.

    Raises:
        CertificateRefused: there is none, or one cannot be read.
    """
    try:
        parsed = (ca_replies.parse if key_id else certificate_reading.parse)(pem.encode(), "the issuer's answer")
        if any(part.kind != certificate_parts.CERTIFICATE for part in parsed):
            raise FormatError("it contains a certificate request (CSR)")
        path = ca_replies.build_path(parsed, key_id) if key_id else parsed
        loaded = tuple(x509.load_der_x509_certificate(part.der) for part in path)
        return Issued(path[0], describe.describe_certificate(path[0]), loaded, ca_replies.name_unused(parsed, path))
    except (FormatError, ValueError, UnsupportedAlgorithm) as error:
        raise CertificateRefused(f"it is not a readable certificate: {error}") from error


def validate(issued: Issued, terms: Terms, place: str) -> list[str]:
    """Warnings about the certificate that is to be stored at ``place``.

    Raises:
        CertificateRefused, PolicyRefused: see the steps above.
    """
    facts = issued.facts
    asked = terms.asked
    if facts.key_id != asked.key_id:  # 1
        raise CertificateRefused(f"it is the certificate of another key ({facts.key_id[:16]}...)")
    issued.check_moment()  # 2
    _require_purposes(facts, asked)  # 4
    excess = _check_usages(facts, terms, terms.usage) if terms.usage else []  # 3, 4
    if issued.shown["ca"] and not asked.certificate_authority:  # 5
        raise CertificateRefused("it is a CA certificate, which was not requested")
    _judge_signatures(issued, terms.issued_by)  # 6
    changed = [*excess, *_list_changed(issued, asked), *_list_changed_limits(issued, terms, bool(excess))]
    warnings = [f"{place}: the certificate differs from the CSR: {'; '.join(changed)}"] if changed else []
    if issued.unused:
        warnings.append(f"{place}: ignored certificates in the reply that are not part of its chain: {issued.unused}")
    return warnings + (_check_policy(terms.policy, place, terms.usage, issued) if terms.usage else [])  # 7


def _require_purposes(facts: CertificateFacts, asked: Content) -> None:
    given = facts.extended_key_usage or ()
    if given and (lacking := [oid for oid in asked.purposes if oid not in given]):
        raise CertificateRefused(
            f"it is for {_name_purposes(given)}, and lacks the requested {_name_purposes(lacking)}"
        )


def _name_purposes(oids: Iterable[str]) -> str:
    return ", ".join(map(usages.name_extended_key_usage, oids))


def _check_usages(facts: CertificateFacts, terms: Terms, usage: str) -> list[str]:
    try:
        _judge_key_usage(facts, terms.bits, usage)
        _judge_purposes(facts, terms.asked, usage)
    except CertificateRefused as error:
        if not terms.may_exceed or (terms.bits and facts.key_usage and set(terms.bits).isdisjoint(facts.key_usage)):
            raise
        return [str(error)]
    return []


def _check_policy(policy: object, place: str, usage: str, issued: Issued) -> list[str]:
    """Warnings of the policy; raises PolicyRefused."""
    if policy is None:
        return []
    # Here, so that a play without a policy loads none of it.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import (
        policy_enforcement,
        policy_judge,
        policy_loading,
    )

    begin, end = issued.validity
    violations = policy_judge.judge_certificate(
        policy_loading.load_policy(policy),
        usage,
        not_before=begin,
        not_after=end,
        key_usage=issued.facts.key_usage or (),
        extended_key_usage=issued.facts.extended_key_usage or (),
    )
    return policy_enforcement.refuse_violations((place, violation) for violation in violations)


def _judge_key_usage(facts: CertificateFacts, bits: tuple[str, ...], usage: str) -> None:
    is_tls = usage == "authentication" and usages.is_for_tls(facts.key_usage, facts.extended_key_usage)
    surplus = [] if is_tls else [bit for bit in facts.key_usage or () if bit not in bits]
    if surplus or not (facts.key_usage or (facts.is_for_efs and usage in usages.NONSIGNING)):
        what = f"allows {', '.join(surplus)}" if surplus else "has no key usage extension, and so allows everything"
        most = ", ".join(bits)
        raise CertificateRefused(
            f"it {what}, but the key's usage is {usage}; request a certificate that allows at most {most}"
        )


def _judge_purposes(facts: CertificateFacts, asked: Content, usage: str) -> None:
    if usage in usages.NONSIGNING:
        surplus = usages.list_beyond_encryption(facts.key_usage, facts.extended_key_usage)
    else:
        allowed = [usages.EXTENDED_KEY_USAGES[name] for name in usages.ALLOWED_EXTENDED_KEY_USAGES[usage]]
        # Of purposes that have no name here, those that were asked for.
        allowed += filter(usages.is_own, asked.purposes)
        surplus = tuple(oid for oid in facts.extended_key_usage or () if oid not in allowed)
    if surplus:
        raise CertificateRefused(f"it is for {_name_purposes(surplus)}, which the usage {usage} does not allow")
    if asked.purposes and not facts.extended_key_usage:
        named = _name_purposes(asked.purposes)
        raise CertificateRefused(
            f"it has no extended key usage, so it is valid for any purpose instead of only {named}"
        )


def _judge_signatures(issued: Issued, issued_by: str | None) -> None:
    known = [] if issued_by is None else [(issued.loaded[0], read(issued_by).loaded[0])]
    for certificate, issuer in (*known, *zip(issued.loaded, issued.loaded[1:])):
        if certificate.issuer != issuer.subject or not is_signed_by(certificate, issuer.public_key()):
            names = [describe.make_printable(part.subject.rfc4514_string()) for part in (certificate, issuer)]
            raise CertificateRefused(f"the certificate of {names[0]} is not signed by {names[1]}, its issuer")


def _list_changed(issued: Issued, asked: Content) -> list[str]:
    changed = []
    subject, alternatives = issued.names
    wanted = asked.subject.rfc4514_string()
    if subject != wanted:
        changed.append(f"the subject is {describe.make_printable(subject)!r} instead of {wanted!r}")
    for what, names in (
        ("left out", set(asked.alternatives) - set(alternatives)),
        ("added", set(alternatives) - set(asked.alternatives)),
    ):
        if names:
            changed.append(f"{what} {describe.make_printable(', '.join(sorted(names)))}")
    values = certificate_parts.read(issued.facts.der, tolerant=True).extensions or {}
    return changed + [
        f"{'changed' if extension.oid in values else 'left out'} the extension {extension.oid}"
        for extension in asked.further
        if values.get(extension.oid, b"").hex() != extension.value
    ]


def _list_changed_limits(issued: Issued, terms: Terms, excess_is_named: bool) -> Iterator[str]:
    """What the CSR leaves open is the CA's choice, and no change."""
    facts = issued.facts
    asked = terms.asked
    usage_pairs = ((asked.key_usage, facts.key_usage), (asked.purposes, facts.extended_key_usage))
    for wanted, given in () if excess_is_named else usage_pairs:
        if wanted and given and set(wanted) != set(given):
            yield f"it allows {_name_purposes(given)} instead of {_name_purposes(wanted)}"
    if "keyCertSign" in asked.key_usage and asked.certificate_authority and not facts.is_authority:
        yield "it is not a CA certificate"
    critical = {extension.oid.dotted_string: extension.critical for extension in issued.loaded[0].extensions}
    if asked.is_for_time_stamps and critical.get(x509.ExtendedKeyUsage.oid.dotted_string) is False:
        yield "its extended key usage is not critical, which timeStamping requires"
    begin, end = issued.validity
    if terms.days and (end - begin + _CLOCKS).days < terms.days:
        yield f"it expires at {issued.shown['not_after']}, earlier than the requested {terms.days} days"
