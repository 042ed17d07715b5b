# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check CSRs against a CA's limits (RFC 5280 section 4.2.1), and prepare certificates. Nothing here signs.

The limits come from the CA's certificate and from its issuers in the same file: expiry, path length, name constraints
and extended key usages. A certificate has the content of its CSR, except as ``name_constraints.choose_subject``
describes. An extension is copied only if it is known here or the CA's operator has allowed it.

With cross-signed certificates, the CA lasts as long as its longest-lived path. The other limits of all currently valid
paths apply, so that a certificate is valid under each root.
"""

from __future__ import annotations

import datetime
import itertools
import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from ..._base import algorithms
from ..._base.errors import FormatError, IssuerRefused, MissingLibrary, OptionError, record_missing_library
from ..._base.formats import key_id_placeholder, lead_times, times, x509_loading
from ..._base.formats.names import escape_controls, join_first
from ..._base.messages import Message
from ..._base.remedies import offer
from ..._protocol.signed_certificates import UrlOptions
from ..keys import certificate_parts, certificate_signature, certificate_signing, identity, pem, post_quantum
from ..usage import additional_extensions, certificate_reading, csr_profiles, usages
from . import ca_paths, ca_replies, foreign_csrs, name_constraints

try:
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives.serialization import Encoding
    from cryptography.x509.oid import AuthorityInformationAccessOID
except ImportError as error:
    record_missing_library(error)

#: The allowance for relying parties whose clocks are slow.
BACKDATING = datetime.timedelta(hours=1)
#: The time to replace a CA and to have clients trust its successor. A short-lived CA gets a third of its lifetime.
_EXPIRY_NOTICE = datetime.timedelta(days=90)
_KNOWN_EXTENSIONS = ("KeyUsage", "ExtendedKeyUsage", "SubjectAlternativeName", "BasicConstraints", "TLSFeature")


class CertificateAuthority:
    """A CA certificate, with as much of its chain as its file contains."""

    def __init__(self, content: bytes, extensions: Sequence[str] = ()) -> None:
        """Load and validate a CA's certificate chain.

        Args:
            content: The content of the certificate file. The CA's own certificate comes first.
            extensions: The dotted OIDs of additional extensions that a CSR may request.

        Raises:
            OptionError: A certificate is not a CA certificate, or is not part of the CA's chain.
            MissingLibrary: The library is too old for the CA's ML-DSA key.
        """
        for oid in extensions:
            additional_extensions.check_oid(oid)
        self._allowed_extensions = extensions
        paths = ca_paths.list_paths(_parse_chain(content))
        now = times.now()
        current_paths = [path for path in paths if _find_start(path) <= now < _find_end(path)]
        self._paths = current_paths or [max(paths, key=_find_end)]
        #: The certificates of these paths, beginning with one of the CA itself.
        self.chain = tuple(dict.fromkeys(itertools.chain.from_iterable(self._paths)))
        try:
            public_key = identity.public_key_of_certificate(self.chain[0].public_bytes(Encoding.DER))
            self.algorithm = identity.read_algorithm_name(public_key)
            post_quantum.require_library(self.algorithm)
            self.key_id = identity.key_id_of_public_key(self.chain[0].public_key())
        except (FormatError, ValueError, UnsupportedAlgorithm) as error:
            raise OptionError("certificate: its public key is damaged or unsupported; use another CA") from error

        #: The same key with its earlier subjects, once former_names.py has looked for them.
        self.former_names: list[CertificateAuthority] = []
        #: Identifies the subject in file names and replies.
        self.name_id, _issuer = ca_replies.hash_names(self.chain[0].public_bytes(Encoding.DER))
        self.not_before = _find_start(self.chain)
        self.not_after = max(_find_end(path) for path in self._paths)

    def check_key(self, key: Any) -> None:
        """Raise OptionError unless this is the CA's private key, and the CA is valid now."""
        if identity.key_id_of_public_key(key.public_key()) != self.key_id:
            remedy = offer("give the certificate of that key", "correct")
            raise OptionError("certificate: the first certificate does not match key", remedy)
        self.check_validity()

    def check_validity(self) -> None:
        """Raise OptionError unless the CA's whole chain is valid now."""
        if not self.not_before <= times.now() < self.not_after:
            raise OptionError(
                f"certificate: the CA certificate is expired or not yet valid (valid from {self.not_before} to "
                f"{self.not_after})",
                offer("renew it, or check the clock", "renew_ca"),
            )

    def check_expiry(self, days: int, now: datetime.datetime, place: str) -> list[Message]:
        """Return a message for each path that expires so soon that the operator must prepare its replacement.

        The notice period ends when certificates for ``days`` days no longer get their full lifetime. The text is the
        same for all hosts, so that Ansible shows it once. ``place`` is the CA's certificate file.
        """
        found = []
        for path in self._paths:
            if (_find_notice_time(path) - now).days < days:
                found.append(self._describe_expiry(_find_first_to_expire(path), days, now, place))
        return list(dict.fromkeys(found))

    def find_notice_time(self) -> datetime.datetime:
        """Return the time beyond which a new certificate causes an expiry warning for each of the CA's paths."""
        return max(_find_notice_time(path) for path in self._paths)

    def _describe_expiry(self, certificate: x509.Certificate, days: int, now: datetime.datetime, place: str) -> Message:
        """Return the consequence of a CA certificate's expiry."""
        subject = escape_controls(certificate.subject.rfc4514_string())
        end = get_utc_time(certificate, "not_valid_after")
        expiry = times.format_time(end)
        if end < self.not_after:
            issuer = escape_controls(certificate.issuer.rfc4514_string())
            cause = (
                f"The CA certificate {subject} from {issuer} expires at {expiry}, and clients then need another of the "
                "CA's paths"
            )
            return Message("expiring-ca-path", cause, place=place, key_id=self.key_id)
        if now < end:
            problem = f"expires at {expiry}, and no certificate from it lasts longer"
        else:
            problem = f"expired at {expiry}, so its certificates are invalid"
        cause = f"The CA certificate {subject} {problem}"
        start = get_utc_time(certificate, "not_valid_before")
        if now < lead_times.compute_overdue_time(start, end, lead_times.DEFAULT_AHEAD):
            return Message("expiring-issuing-ca", f"{cause} (days is {days})", place=place, key_id=self.key_id)
        remedy = offer("Renew it in the file that issuer.authority.certificate names", "renew_ca")
        remedy += ", or configure a new CA, and have clients trust it"
        return Message("overdue-issuing-ca", cause, remedy, place, self.key_id)

    @property
    def may_sign_crls(self) -> bool:
        """Whether verifiers accept a CRL of this CA."""
        key_usage = _get_extension(self.chain[0], x509.KeyUsage)
        return key_usage is None or bool(key_usage.crl_sign)

    @property
    def name_ids(self) -> set[str]:
        """The IDs of its current and former subjects."""
        return {ca.name_id for ca in (self, *self.former_names)}

    def encode_chain(self) -> str:
        """Return its certificate and chain in PEM."""
        return b"".join(certificate.public_bytes(Encoding.PEM) for certificate in self.chain).decode()

    def has_signed(self, certificate: x509.Certificate) -> bool:
        """Return whether this key issued a certificate under any of its names, judging by issuer and signature."""
        if all(certificate.issuer != ca.chain[0].subject for ca in (self, *self.former_names)):
            return False
        return certificate_signature.is_signed_by(certificate, self.chain[0].public_key())

    def prepare_certificate(
        self,
        csr_pem: str,
        days: int,
        url_extensions: Sequence[x509.ExtensionType] = (),
        possession_verified: bool = False,
        supplement: foreign_csrs.Supplement | None = None,
    ) -> tuple[str, x509.CertificateBuilder]:
        """Validate a CSR, and return its key ID and the unsigned certificate, valid for at most ``days`` days.

        Args:
            url_extensions: The CRL distribution points and authority information access extensions to add.
            possession_verified: Whether the caller has challenged the key, if it is of a type that cannot sign.
            supplement: The purpose and names that the operator gives the certificate.

        Raises:
            IssuerRefused: The CSR is invalid, or exceeds the CA's limits.
        """
        csr, content = _parse_csr(csr_pem, self._allowed_extensions, possession_verified, supplement)
        extensions = foreign_csrs.list_extensions(csr, content) if supplement else list(csr.extensions)
        content = replace(content, subject=self._choose_subject(extensions, content))
        self._check_constraints(extensions, content)

        not_before, not_after = compute_validity(days, self)
        builder = x509.CertificateBuilder(
            self.chain[0].subject, content.subject, csr.public_key(), x509.random_serial_number()
        )
        builder = builder.not_valid_before(not_before).not_valid_after(not_after)

        # The CA's own extensions replace any that the CSR requests.
        subject_key_identifier = x509.SubjectKeyIdentifier.from_public_key(csr.public_key())
        ca_extensions = [subject_key_identifier, self.build_key_identifier(), *url_extensions]
        replaced_oids = [value.oid for value in ca_extensions]
        replaced_oids.append(x509.BasicConstraints.oid)
        for extension in extensions:
            if extension.oid not in replaced_oids:
                # RFC 5280 section 4.2.1.6
                replaces_subject = extension.oid == x509.SubjectAlternativeName.oid and not list(content.subject)
                builder = builder.add_extension(extension.value, extension.critical or replaces_subject)

        path_length = content.path_length
        if content.certificate_authority and path_length is None:
            path_length = self._find_path_length()
        builder = builder.add_extension(
            x509.BasicConstraints(content.certificate_authority, path_length), critical=True
        )
        for value in ca_extensions:
            builder = builder.add_extension(value, critical=False)
        return content.key_id, builder

    def _choose_subject(self, extensions: Sequence[x509.Extension[Any]], content: csr_profiles.Content) -> x509.Name:
        """Return the CSR's subject, without an IP address that the chain's name constraints do not allow there."""
        subject = content.subject
        for certificate in self.chain:
            constraints = _get_extension(certificate, x509.NameConstraints)
            if constraints and not content.certificate_authority:
                subject = name_constraints.choose_subject(subject, _list_alt_names(extensions), constraints)
        return subject

    def _check_constraints(self, extensions: Sequence[x509.Extension[Any]], content: csr_profiles.Content) -> None:
        """Raise IssuerRefused if a CSR violates the chain's path length, name constraints or extended key usages."""
        path_length = self._find_path_length()
        if content.certificate_authority and path_length is not None and path_length < 0:
            raise IssuerRefused("the CA's path length constraint forbids issuing CA certificates")
        if path_length is not None and content.path_length is not None and content.path_length > path_length:
            remedy = offer(f"set path_length to at most {path_length}", "correct")
            raise IssuerRefused(f"the CA's own path length does not permit {content.path_length}", remedy)

        names = name_constraints.list_constrained_names(content.subject, _list_alt_names(extensions))
        for certificate in self.chain:
            constraints = _get_extension(certificate, x509.NameConstraints)
            if constraints:
                forbidden_names = name_constraints.list_forbidden(constraints, names)
                if forbidden_names:
                    names_text = join_first(forbidden_names, 3)
                    remedy = offer("correct the names in the request, or use another issuer", "correct")
                    raise IssuerRefused(f"the CA's name constraints do not permit {names_text}", remedy)

            ca_purposes = _get_extension(certificate, x509.ExtendedKeyUsage)
            forbidden_purposes = _list_forbidden_purposes(ca_purposes, content.purposes)
            if forbidden_purposes:
                raise IssuerRefused(f"the CA's extended key usage does not permit {', '.join(forbidden_purposes)}")

    def _find_path_length(self) -> int | None:
        """Return the path length for a direct subordinate CA: None if unlimited, negative if none is allowed."""
        lengths: list[int] = []
        for path in self._paths:
            for depth, certificate in enumerate(path):
                limit = _get_extension(certificate, x509.BasicConstraints).path_length
                if limit is not None:
                    lengths.append(limit - depth - 1)
        return min(lengths, default=None)

    def list_key_identifiers(self) -> list[str]:
        """Return the key identifiers of this CA and of the issuers in its chain, in hexadecimal; empty if missing."""
        identifiers = [self.build_key_identifier().key_identifier or b""]
        for certificate in self.chain:
            _own, issuer = certificate_parts.read_key_identifiers(certificate.public_bytes(Encoding.DER))
            identifiers.append(issuer)
        return [identifier.hex() for identifier in identifiers]

    def build_key_identifier(self) -> x509.AuthorityKeyIdentifier:
        """Return the authority key identifier for certificates and CRLs that this CA signs."""
        return certificate_signing.build_authority_key_identifier(self.chain[0].public_key(), self.chain[0])


def _list_alt_names(extensions: Sequence[x509.Extension[Any]]) -> list[x509.GeneralName]:
    values = {extension.oid: extension.value for extension in extensions}
    return list(values.get(x509.SubjectAlternativeName.oid, ()))


def _find_first_to_expire(path: Sequence[x509.Certificate]) -> x509.Certificate:
    return min(path, key=lambda certificate: get_utc_time(certificate, "not_valid_after"))


def _find_notice_time(path: Sequence[x509.Certificate]) -> datetime.datetime:
    end = _find_end(path)
    lifetime = end - get_utc_time(_find_first_to_expire(path), "not_valid_before")
    return end - min(_EXPIRY_NOTICE, lifetime / 3)


def _find_start(certificates: Sequence[x509.Certificate]) -> datetime.datetime:
    """Return the time from which all of these certificates are valid."""
    return max(get_utc_time(certificate, "not_valid_before") for certificate in certificates)


def _find_end(certificates: Sequence[x509.Certificate]) -> datetime.datetime:
    """Return the time at which the first of these certificates expires."""
    return min(get_utc_time(certificate, "not_valid_after") for certificate in certificates)


def compute_validity(days: int, ca: CertificateAuthority | None) -> tuple[datetime.datetime, datetime.datetime]:
    """Return notBefore and notAfter of a certificate that is issued now, within the CA's own period if it is known."""
    not_before = times.now() - BACKDATING
    if ca is not None:
        not_before = max(not_before, ca.not_before)
    # The validity period includes its first and its last second (RFC 5280 section 4.1.2.5).
    not_after = not_before + datetime.timedelta(days=days, seconds=-1)
    if ca is not None:
        not_after = min(not_after, ca.not_after)
    return not_before, not_after


def build_url_extensions(options: UrlOptions, key_id: str = "") -> list[x509.ExtensionType]:
    """Return the extensions for the options ``crl_url``, ``ca_issuers_url`` and ``ocsp_url``, or raise OptionError."""
    crl = _parse_url("crl_url", options.get("crl_url"), key_id)
    ca_issuers = _parse_url("ca_issuers_url", options.get("ca_issuers_url"), key_id)
    ocsp = _parse_url("ocsp_url", options.get("ocsp_url"), key_id)

    access = []
    if ocsp is not None:
        access.append(x509.AccessDescription(AuthorityInformationAccessOID.OCSP, ocsp))
    if ca_issuers is not None:
        access.append(x509.AccessDescription(AuthorityInformationAccessOID.CA_ISSUERS, ca_issuers))

    extensions: list[x509.ExtensionType] = []
    if access:
        extensions.append(x509.AuthorityInformationAccess(access))
    if crl is not None:
        extensions.append(x509.CRLDistributionPoints([x509.DistributionPoint([crl], None, None, None)]))
    return extensions


def _parse_url(option: str, url: object, key_id: str) -> x509.UniformResourceIdentifier | None:
    """Return a URL option as a general name, or None if it is not set. Raise OptionError if it is invalid."""
    if not url:
        return None
    if not isinstance(url, str) or not re.fullmatch(r"[a-z]+://[!-~]+", url):
        raise OptionError(f"{option}: not an ASCII URL, such as http://pki.example.com/ca.crl")
    return x509.UniformResourceIdentifier(key_id_placeholder.fill(url, key_id))


def _list_forbidden_purposes(ca_purposes: x509.ExtendedKeyUsage | None, requested: Sequence[str]) -> list[str]:
    """Return the names of the requested extended key usages that a CA certificate does not permit."""
    if ca_purposes is None:
        return []
    allowed = [oid.dotted_string for oid in ca_purposes]
    if usages.ANY_EXTENDED_KEY_USAGE in allowed:
        return []
    return [usages.format_extended_key_usage(oid) for oid in requested if oid not in allowed]


def _parse_chain(content: bytes) -> tuple[x509.Certificate, ...]:
    """Parse a CA's certificate file. Raise OptionError unless it has certificates, and all may sign certificates."""
    try:
        parsed = certificate_reading.parse(content, "certificate")
        chain_facts = [facts for facts in parsed if facts.kind == certificate_parts.CERTIFICATE]
        chain = tuple(x509_loading.load_certificate(facts.der) for facts in chain_facts)
        with x509_loading.translate_errors():
            for certificate, facts in zip(chain, chain_facts):
                constraints = _get_extension(certificate, x509.BasicConstraints)
                may_sign_certificates = not facts.key_usage or "keyCertSign" in facts.key_usage
                if not constraints or not constraints.ca or not may_sign_certificates:
                    raise OptionError(
                        f"certificate: {certificate.subject.rfc4514_string()} is not a CA certificate that may sign "
                        "certificates; give the CA's own certificate, followed by its issuers"
                    )
    except FormatError as error:
        raise OptionError(f"certificate: it cannot be read: {error}") from error

    if not chain:
        raise OptionError("certificate: the file contains no certificate")
    return chain


def _parse_csr(
    csr_pem: str,
    allowed_extensions: Sequence[str],
    possession_verified: bool,
    supplement: foreign_csrs.Supplement | None,
) -> tuple[x509.CertificateSigningRequest, csr_profiles.Content]:
    """Parse a PEM CSR, and return it together with a summary of its key ID and requested contents.

    Raise IssuerRefused unless its signature, extensions and key usage are acceptable. ``allowed_extensions`` has the
    OIDs that are permitted in addition to the standard ones.
    """
    try:
        csr = x509.load_der_x509_csr(pem.read_single_block(csr_pem, pem.CSR))
        algorithm = csr_profiles.read_algorithm_name(csr)
        post_quantum.require_library(algorithm)
        content = csr_profiles.extract_content(csr)
        verified = csr_profiles.is_valid(csr)
        unknown = []
        for extension in csr.extensions:
            if content.certificate_authority and isinstance(extension.value, x509.NameConstraints):
                continue  # they can only narrow those of the chain
            oid = extension.oid.dotted_string
            if type(extension.value).__name__ not in _KNOWN_EXTENSIONS and oid not in allowed_extensions:
                unknown.append(oid)
    except MissingLibrary as error:  # the other CSRs are not affected
        raise IssuerRefused(f"on the CA's host, {error.cause}", error.remedy) from error
    except UnsupportedAlgorithm as error:
        raise IssuerRefused(
            "the library cryptography on the CA's host cannot verify the CSR's algorithm, so there is no proof of "
            "possession; upgrade it, or create the CSR with the module csr"
        ) from error
    except (FormatError, ValueError, TypeError, x509.UnsupportedGeneralNameType) as error:
        raise IssuerRefused("it is not a valid PEM CSR; create one with the module csr") from error

    if algorithms.cannot_sign(algorithm):
        _check_csr_without_signature(content, algorithm, possession_verified)
    elif not verified:
        raise IssuerRefused(
            "the CSR is not signed by its key, so there is no proof of possession; create it with the module csr"
        )
    if unknown:
        raise IssuerRefused(f"it requests the extension {unknown[0]}, which is not listed in extensions")
    has_critical_names = (x509.SubjectAlternativeName.oid.dotted_string, True) in content.extensions
    if supplement:
        completed = foreign_csrs.complete(content, algorithm, supplement)
        has_critical_names = has_critical_names or completed.alt_names != content.alt_names
        content = completed
    if not list(csr.subject) and not (content.alt_names and has_critical_names):
        raise IssuerRefused(
            "it has an empty subject and no critical subject alternative name, which Java rejects (RFC 5280 section "
            "4.2.1.6); give it a subject, or create it with the module csr"
        )
    if not content.key_usage:
        raise IssuerRefused(
            "it has no key usage, so the certificate would allow every use; create it with the module csr, or set "
            "the option purpose of signed_certificates"
        )
    if "keyCertSign" in content.key_usage and not content.certificate_authority:
        raise IssuerRefused(
            "it requests certificate signing but is not a CSR for a CA; create it with certificate_authority: true"
        )
    return csr, content


def _check_csr_without_signature(content: csr_profiles.Content, algorithm: str, possession_verified: bool) -> None:
    """Raise IssuerRefused unless a key that cannot sign has been challenged, and requests only its type's usage."""
    if not possession_verified:
        raise IssuerRefused(
            f"a key of the type {algorithm} cannot sign its CSR, so there is no proof of possession; use the role "
            "certify or the module key_certificate with the issuer authority, which challenge the key on its host"
        )
    (usage,) = algorithms.get_usages(algorithm)
    bits = usages.list_key_usage_bits(usage, algorithm)
    if content.key_usage != bits or content.certificate_authority:
        raise IssuerRefused(
            f"a key of the type {algorithm} is certified only for {', '.join(bits)}; create the CSR with the module csr"
        )


def _get_extension(signed: Any, extension_class: type) -> Any:
    """Return the value of an extension of a certificate or CSR, or None if it is absent."""
    for extension in signed.extensions:
        if isinstance(extension.value, extension_class):
            return extension.value
    return None


def get_utc_time(signed: Any, attribute: str) -> datetime.datetime:
    """Return a time attribute of a certificate or CRL, such as ``not_valid_after``, in UTC.

    cryptography before version 42 has only naive times, and later versions warn when those are read.
    """
    aware = getattr(signed, f"{attribute}_utc", None)
    return aware or getattr(signed, attribute).replace(tzinfo=datetime.timezone.utc)
