# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What an authority certifies, and within which limits (RFC 5280 section 4.2.1): nothing here signs.

Limits are those of its own certificate and of the ones above it that stand in the same file: their end, path length,
name constraints and extended key usages. A certificate says what its request says, and no extension is copied that
is not known here or was not named by whoever has the authority.
"""

from __future__ import annotations

import datetime
import re
from collections.abc import Sequence
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._ca import name_constraints
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    IssuerRefused,
    OptionError,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import (
    certificate_parts,
    certificate_signature,
    identity,
    pem,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.signed_certificates import LinkOptions
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import (
    certificate_reading,
    further_extensions,
    request_profiles,
    usages,
)

try:
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.x509.oid import AuthorityInformationAccessOID
except ImportError as error:
    note_missing_library(error)

#: How far the clocks of those who use a certificate may be behind.
BACKDATING = datetime.timedelta(hours=1)
_KNOWN = ("KeyUsage", "ExtendedKeyUsage", "SubjectAlternativeName", "BasicConstraints", "TLSFeature")


class Authority:
    """An authority's certificate, and those above it as far as its file has them."""

    def __init__(self, content: bytes, extensions: Sequence[str] = ()) -> None:
        """
        Args:
            content: of the file; the authority's own certificate is the first one.
            extensions: dotted OIDs of further ones that a request may ask for.

        Raises:
            OptionError: it is not a CA certificate, or what follows is not the chain above it.
        """
        for oid in extensions:
            further_extensions.check_oid(oid)
        self._extensions = extensions
        self.chain = _read(content)
        self.key_id = identity.key_id_of_public_key(self.chain[0].public_key())
        for certificate, above in zip(self.chain, self.chain[1:]):
            if certificate.issuer != above.subject:
                raise OptionError(
                    "certificate: the chain is out of order; put the CA's own certificate first, then its issuer's, "
                    "and so on"
                )
        self.begin = max(read_moment(certificate, "not_valid_before") for certificate in self.chain)
        self.end = min(read_moment(certificate, "not_valid_after") for certificate in self.chain)

    def check_key(self, key: Any) -> None:
        """Raise OptionError unless this is the CA's private key, and the CA is valid now."""
        if identity.key_id_of_public_key(key.public_key()) != self.key_id:
            raise OptionError("certificate: the first certificate does not match key")
        if not self.begin <= times.now() < self.end:
            raise OptionError(
                f"certificate: the CA certificate is expired or not yet valid (valid from {self.begin} to {self.end})"
            )

    @property
    def may_sign_crls(self) -> bool:
        """Whether verifiers accept a CRL of this CA."""
        key_usage = _make_extension(self.chain[0], x509.KeyUsage)
        return key_usage is None or bool(key_usage.crl_sign)

    def has_signed(self, certificate: x509.Certificate) -> bool:
        """By name and signature, so that it also holds for certificates without a record."""
        own = self.chain[0]
        return certificate.issuer == own.subject and certificate_signature.is_signed_by(certificate, own.public_key())

    def certificate(
        self, request_pem: str, days: int, links: Sequence[x509.ExtensionType] = ()
    ) -> tuple[str, x509.CertificateBuilder]:
        """The key ID of a request, and what to sign for it. ``links`` are from ``make_links``.

        Raises:
            IssuerRefused: the request does not verify, or is beyond the authority's limits.
        """
        request, content = _read_request(request_pem, self._extensions)
        self._check(request, content)
        begin = max(times.now() - BACKDATING, self.begin)
        builder = x509.CertificateBuilder(
            self.chain[0].subject, request.subject, request.public_key(), x509.random_serial_number()
        )
        # The validity period includes its first and its last second (RFC 5280 section 4.1.2.5).
        end = begin + datetime.timedelta(days=days, seconds=-1)
        builder = builder.not_valid_before(begin).not_valid_after(min(end, self.end))
        own = [x509.SubjectKeyIdentifier.from_public_key(request.public_key()), self.make_key_identifier(), *links]
        for extension in request.extensions:
            if extension.oid not in (x509.BasicConstraints.oid, *(value.oid for value in own)):
                builder = builder.add_extension(extension.value, extension.critical)
        length = self._find_path_length() if content.certificate_authority else None
        builder = builder.add_extension(x509.BasicConstraints(content.certificate_authority, length), critical=True)
        for value in own:
            builder = builder.add_extension(value, critical=False)
        return content.key_id, builder

    def _check(self, request: x509.CertificateSigningRequest, content: request_profiles.Content) -> None:
        length = self._find_path_length()
        if content.certificate_authority and length is not None and length < 0:
            raise IssuerRefused("the CA's path length constraint forbids issuing CA certificates")
        alternatives = _make_extension(request, x509.SubjectAlternativeName)
        names = name_constraints.names_of(request.subject, list(alternatives or ()))
        for certificate in self.chain:
            constraints = _make_extension(certificate, x509.NameConstraints)
            beyond = name_constraints.list_beyond(constraints, names) if constraints else []
            if beyond:
                raise IssuerRefused(f"the CA's name constraints do not permit {', '.join(beyond[:3])}")
            beyond = _list_beyond_purposes(_make_extension(certificate, x509.ExtendedKeyUsage), content.purposes)
            if beyond:
                raise IssuerRefused(f"the CA's extended key usage does not permit {', '.join(beyond)}")

    def _find_path_length(self) -> int | None:
        """The path length of an authority right below this one; None for any, less than 0 when there may be none."""
        limits = [_make_extension(certificate, x509.BasicConstraints).path_length for certificate in self.chain]
        lengths = [limit - depth for depth, limit in enumerate(limits) if limit is not None]
        return min(lengths) - 1 if lengths else None

    def make_key_identifier(self) -> x509.AuthorityKeyIdentifier:
        """The authority key identifier of what this CA signs."""
        return certificate_signature.identify_issuer(self.chain[0].public_key(), self.chain[0])


def make_links(options: LinkOptions) -> list[x509.ExtensionType]:
    """The extensions for the options ``crl_url``, ``ca_issuers_url`` and ``ocsp_url``; raises OptionError."""
    given = {
        "crl_url": options.get("crl_url"),
        "ca_issuers_url": options.get("ca_issuers_url"),
        "ocsp_url": options.get("ocsp_url"),
    }
    urls = {name: url for name, url in given.items() if url}
    for name, url in urls.items():
        if not re.fullmatch(r"[a-z]+://[!-~]+", url):
            raise OptionError(f"{name}: not an ASCII URL, such as http://pki.example.com/ca.crl")
    names = {name: x509.UniformResourceIdentifier(url) for name, url in urls.items()}
    methods = {
        "ocsp_url": AuthorityInformationAccessOID.OCSP,
        "ca_issuers_url": AuthorityInformationAccessOID.CA_ISSUERS,
    }
    access = [x509.AccessDescription(method, names[name]) for name, method in methods.items() if name in names]
    links: list[x509.ExtensionType] = [x509.AuthorityInformationAccess(access)] if access else []
    if "crl_url" in names:
        links.append(x509.CRLDistributionPoints([x509.DistributionPoint([names["crl_url"]], None, None, None)]))
    return links


def _list_beyond_purposes(limit: x509.ExtendedKeyUsage | None, purposes: Sequence[str]) -> list[str]:
    allowed = [oid.dotted_string for oid in limit or ()]
    if limit is None or usages.ANY_EXTENDED_KEY_USAGE in allowed:
        return []
    return [usages.name_extended_key_usage(oid) for oid in purposes if oid not in allowed]


def _read(content: bytes) -> tuple[x509.Certificate, ...]:
    try:
        parsed = [
            part
            for part in certificate_reading.parse(content, "certificate")
            if part.kind == certificate_parts.CERTIFICATE
        ]
        loaded = tuple(x509.load_der_x509_certificate(part.der) for part in parsed)
        for certificate, facts in zip(loaded, parsed):
            constraints = _make_extension(certificate, x509.BasicConstraints)
            if not constraints or not constraints.ca or "keyCertSign" not in (facts.key_usage or ("keyCertSign",)):
                raise OptionError(
                    f"certificate: {certificate.subject.rfc4514_string()} is not a CA certificate that may sign "
                    "certificates"
                )
    except (FormatError, ValueError, UnsupportedAlgorithm, x509.DuplicateExtension) as error:
        raise OptionError(f"certificate: it cannot be read: {error}") from error
    if not loaded:
        raise OptionError("certificate: the file contains no certificate")
    return loaded


def _read_request(
    text: str, extensions: Sequence[str]
) -> tuple[x509.CertificateSigningRequest, request_profiles.Content]:
    try:
        request = x509.load_der_x509_csr(pem.read_only(text, pem.REQUEST))
        content = request_profiles.content_of(request)
        verified = request_profiles.is_sound(request)
        further = [part.oid.dotted_string for part in request.extensions if type(part.value).__name__ not in _KNOWN]
        unknown = [oid for oid in further if oid not in extensions]
    except (FormatError, ValueError, TypeError, UnsupportedAlgorithm, x509.UnsupportedGeneralNameType) as error:
        raise IssuerRefused("it is not a valid PEM CSR; create one with the module csr") from error
    if not verified:
        raise IssuerRefused(
            "the CSR is not signed by its key, so there is no proof of possession; create it with the module csr, "
            "and use another issuer for keys that cannot sign (X25519, X448)"
        )
    if unknown:
        raise IssuerRefused(f"it requests the extension {unknown[0]}, which is not listed in extensions")
    if not content.key_usage:
        raise IssuerRefused(
            "it has no key usage, so the certificate would allow every use; create it with the module csr"
        )
    if "keyCertSign" in content.key_usage and not content.certificate_authority:
        raise IssuerRefused(
            "it requests certificate signing but is not a CSR for a CA; create it with certificate_authority: true"
        )
    return request, content


def _make_extension(signed: Any, kind: Any) -> Any:
    return next((part.value for part in signed.extensions if isinstance(part.value, kind)), None)


def read_moment(certificate: Any, name: str) -> datetime.datetime:
    """Versions before 42 tell times without their zone, and later ones warn of that."""
    aware = getattr(certificate, f"{name}_utc", None)
    return aware or getattr(certificate, name).replace(tzinfo=datetime.timezone.utc)
