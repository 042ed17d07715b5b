# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Derive the usage and the CSR options of an existing key from its certificate.

Only the key file, its archive receipt and its chosen certificate can establish a usage. Any other certificate or CSR,
which any user may have put on the host, can only contradict it.
"""

from __future__ import annotations

import warnings
from dataclasses import replace

from ..._base import algorithms
from ..._base.errors import FormatError, OptionError, UnknownUsageRefused, UsageConflictRefused
from ..._base.formats import key_id_placeholder, x509_loading
from ..._base.model import KeyFacts
from ..._pki.discovery import certified_usages, describe
from ..._pki.discovery.certificate_choice import CertificateFile
from ..._pki.keys.usage_attribute import CONFLICT
from ..._pki.usage import csr_profiles, eligibility, usages
from ..._pki.usage.key_evidence import CertificateFacts, Evidence
from ..._protocol.csr_content import PartialContentOptions
from ..._protocol.private_key_info import ProposedRequest

_EMAIL_ADDRESS_ATTRIBUTE = "1.2.840.113549.1.9.1="
_DUAL_USE_REMEDY = "use one key per usage (docs/reference/usage.md)"


def find_usage(evidence: Evidence, chosen: CertificateFile | None) -> tuple[str, str, str | None]:
    """Determine an existing key's single usage, such as ``signature`` or ``key_transport``.

    It comes from the key file, from the host's receipt for archiving the key, or else from the key's certificate file
    ``chosen``. The other certificates in ``evidence`` must not contradict it.

    Returns:
        The usage, a message that says where it comes from, and a request for confirmation if it is only a guess.

    Raises:
        ArchiveRefusal: The usage is unknown or ambiguous, or the key is an encryption key that cannot be archived.
        AlgorithmError: A key of this type cannot have the usage.
    """
    stated = _find_stated_usage(evidence)
    if stated:
        usage, source = stated
    else:
        usage, source = _find_certified_usage(evidence, chosen)

    # Certificates do not reliably distinguish the signing usages.
    compatible = usages.SIGNING if usage in usages.SIGNING else {usage}
    for certificate in evidence.own_certificates:
        if not _derive_usages(certificate, evidence).issubset(compatible):
            raise UsageConflictRefused(
                f"the key is dual-use: {certificate.source} has {_format_usage_extensions(certificate)}; "
                f"{_DUAL_USE_REMEDY}"
            )

    algorithms.check_usage(usage, evidence.facts.algorithm)
    if usage in usages.NONSIGNING:
        eligibility.check_archivable(replace(evidence, declared_usage=usage))

    if chosen and not stated:
        leaf = chosen.leaf
        if not usages.certificate_matches_usage(usage, leaf.key_usage, leaf.extended_key_usage, leaf.is_authority):
            raise UsageConflictRefused(
                f"no single usage matches a certificate with {_format_usage_extensions(leaf)}; {_DUAL_USE_REMEDY}"
            )
        if not _derive_usages(leaf, evidence):
            return usage, source, "its usage is unknown; uncomment the item if the key is used for TLS"
    return usage, f"{usage}: {source}", None


def _find_stated_usage(evidence: Evidence) -> tuple[str, str] | None:
    """Return the key usage stored in the key file, or else in the host's receipt for archiving the key; or None.

    The second value is a message that says which of the two it comes from.
    """
    if evidence.facts.bound_usage == CONFLICT:
        raise UsageConflictRefused(f"the key file states several usages; {_DUAL_USE_REMEDY}")
    if evidence.facts.bound_usage:
        return evidence.facts.bound_usage, "the key file states it"
    # Provisioning accepts a key in any other format only by its certificate.
    if evidence.receipt_usage and evidence.facts.container.endswith("pkcs8"):
        return evidence.receipt_usage, "its archive receipt states it"
    return None


def _find_certified_usage(evidence: Evidence, chosen: CertificateFile | None) -> tuple[str, str]:
    """Return the key usage that the certificate in the file ``chosen`` indicates, and a message with its extensions.

    A certificate that allows everything yields ``authentication``. Without a file, raise UnknownUsageRefused.
    """
    if chosen is None:
        raise UnknownUsageRefused(
            "no file owned by root or the key's owner begins with its certificate; set certificate and usage"
        )
    usage = min(_derive_usages(chosen.leaf, evidence), default="authentication")
    return usage, f"the certificate has {_format_usage_extensions(chosen.leaf)}"


def _derive_usages(certificate: CertificateFacts, evidence: Evidence) -> frozenset[str]:
    """Return the key usages, such as ``signature``, that a certificate indicates; none if it allows everything."""
    return certified_usages.derive(
        certificate.key_usage, certificate.extended_key_usage, evidence.facts.algorithm, certificate.is_for_efs
    )


def _format_usage_extensions(certificate: CertificateFacts) -> str:
    """Format a certificate's keyUsage and extendedKeyUsage for a message."""
    bits = ", ".join(certificate.key_usage or ())
    purposes = ", ".join(_list_extended_key_usages(certificate))
    return f"keyUsage {bits or '(none)'} and extendedKeyUsage {purposes or '(none)'}"


def _list_extended_key_usages(certificate: CertificateFacts) -> list[str]:
    """Return the names of a certificate's extended key usages, without duplicates."""
    unique_oids = dict.fromkeys(certificate.extended_key_usage or ())
    return [usages.format_extended_key_usage(oid) for oid in unique_oids]


def derive_csr_options(certificate: CertificateFacts, usage: str, key: KeyFacts) -> ProposedRequest:
    """Return the CSR options that request a certificate's subject, alternative names and extended key usages again.

    Raises:
        OptionError: A CSR cannot reproduce these values exactly.
    """
    subject = describe.describe_certificate(certificate)["subject"] or ""
    subject = subject.replace(_EMAIL_ADDRESS_ATTRIBUTE, "emailAddress=")
    if usage == "certificate_signing":
        subject = key_id_placeholder.restore(subject, key.key_id)
    options: PartialContentOptions = {
        "subject": subject,
        "subject_alt_name": [],
        "extended_key_usage": _list_extended_key_usages(certificate),
        "certificate_authority": usage == "certificate_signing",
    }

    try:
        with x509_loading.translate_errors(), warnings.catch_warnings():
            # cryptography warns about nonconforming certificates; the comparison below decides.
            warnings.simplefilter("ignore")
            parsed = x509_loading.load_certificate(certificate.der)
            options["subject_alt_name"] = list(csr_profiles.list_alt_names(parsed))
            csr_spec = csr_profiles.build_desired_content(options, usage, key.key_id, key.algorithm)
            if csr_spec.subject != parsed.subject:
                raise OptionError("subject: it cannot be written as text")
    except (OptionError, FormatError) as error:
        raise OptionError(f"a CSR cannot be derived from its certificate ({error}); write request by hand") from error

    proposed: ProposedRequest = {}
    if subject:
        proposed["subject"] = subject
    if options["extended_key_usage"]:
        proposed["extended_key_usage"] = options["extended_key_usage"]
    if options["certificate_authority"]:
        proposed["certificate_authority"] = True
    if options["subject_alt_name"]:
        proposed["subject_alt_name"] = options["subject_alt_name"]
    return proposed
