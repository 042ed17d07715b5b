# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check a host's CSR, and decide whether its current certificate is kept (steps 1 and 2 of key_certificate.py)."""

from __future__ import annotations

import datetime
import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace

from ...module_utils._base.algorithms import cannot_sign
from ...module_utils._base.errors import (
    CertificateRefused,
    FileError,
    FileMissing,
    FormatError,
    OptionError,
    record_missing_library,
)
from ...module_utils._base.formats import canonical, clocks, times
from ...module_utils._base.messages import Message
from ...module_utils._base.playbook_names import APPLY
from ...module_utils._base.remedies import Remedy, offer
from ...module_utils._lifecycle.rotation import rotation_files
from ...module_utils._pki.discovery import describe
from ...module_utils._pki.keys import certificate_parts, identity, post_quantum
from ...module_utils._pki.keys.usage_attribute import CONFLICT, classify_bits
from ...module_utils._pki.usage import ca_limits, csr_profiles, unsigned_csr
from ...module_utils._protocol.csr_content import ContentOptions, SignerRequestOptions
from ...module_utils._protocol.key_certificate import InspectionRow, KeyItem
from . import foreign_certificates, issued, placeholders, server_names
from .issued import IssuedCertificate
from .issuer_kinds import registry
from .issuer_kinds.issuer import SubjectKey

try:
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)


@dataclass(frozen=True)
class PredictedKey:
    """In check mode, the key of a CSR that a real run would have written. A new key has no ID yet."""

    key_id: str | None = None
    algorithm: str | None = None
    usage: str | None = None
    has_statement: bool = False


@dataclass(frozen=True)
class HostCsr:
    """A host's CSR, and the usage and type of its key."""

    pem: str = field(repr=False)
    content: csr_profiles.Content
    usage: str
    key: SubjectKey

    @property
    def digest(self) -> str:
        """The digest of what the CSR requests, which is independent of its signature."""
        facts: dict[str, object] = dict(self.content.describe())
        if self.content.is_for_time_stamps:
            # A certificate from an earlier CSR, in which timeStamping was not critical, is unusable and gets replaced.
            facts["critical"] = True
        return canonical.hash_bytes(json.dumps(facts, sort_keys=True).encode())

    def compute_order_digest(self, item: KeyItem, inspection: InspectionRow) -> str:
        """Return a digest of what this CSR requests and of the CA that is to sign it (``item["issuer_id"]``).

        A later run compares it, so as not to order a certificate again that has already failed validation. A
        wrong clock may be the cause of that, so the digest changes when the clocks agree again.
        """
        order = f"{self.digest} {item['issuer_id'] or ''}"
        if do_clocks_differ(inspection):
            order += " clocks differ"
        return canonical.hash_bytes(order.encode())


def do_clocks_differ(inspection: InspectionRow) -> bool:
    """Return whether the host's clock is far from the controller's."""
    return abs(times.parse(inspection["now"]) - times.now()) > clocks.TOLERANCE


def read_host_csr(item: KeyItem, inspection: InspectionRow, check_mode: bool, presume_requests: bool) -> HostCsr | None:
    """Parse the CSR that a host has for a key, and check that it requests what the task's options specify.

    In check mode, return None if there is no CSR.

    Args:
        item: The key's entry in the option ``keys`` of the module key_certificate.
        inspection: The files that the host has reported for the key, including the CSR.
        presume_requests: In check mode, assume that a real run would have rewritten a CSR that differs.

    Raises:
        FileMissing: There is no CSR.
        OptionError: The CSR is unreadable, or differs from the item.
    """
    csr_pem = inspection["request"]
    if not csr_pem:
        if check_mode:
            return None
        raise FileMissing(f"path: there is no CSR at {item['path']}; create it with csr first")

    content, key = _parse_csr(csr_pem, item["path"])
    usage = item["usage"] or classify_bits(frozenset(content.key_usage))
    if usage == CONFLICT:
        raise OptionError("usage: is required, because the CSR does not state a usage")
    if not (item["subject"] or item["subject_alt_name"]):
        return HostCsr(csr_pem, content, usage, key)

    expected = csr_profiles.build_desired_content(
        _add_unset_challenge_password(item), usage, content.key_id, key.algorithm
    )
    comparable = expected
    if not content.alt_names:
        comparable = csr_profiles.omit_derived_emails(expected, item)
    if not item["subject_alt_name"] and content.alt_names != comparable.alt_names:
        comparable = server_names.restore_verbatim_names(comparable)
    if content.subject in server_names.list_address_subjects(expected, item["issuer_id"]):
        comparable = replace(comparable, subject=content.subject)
    expected_facts: Mapping[str, object] = comparable.describe()
    for name, actual in content.describe().items():
        if actual == expected_facts[name]:
            continue
        if check_mode and presume_requests:
            return HostCsr(csr_pem, expected, usage, key)
        raise OptionError(
            f"{name}: the CSR at {item['path']} has {actual!r}, but the task "
            f"specifies {expected_facts[name]!r}; create the CSR again with csr"
        )
    return HostCsr(csr_pem, content, usage, key)


def predict_csr(item: KeyItem, key: PredictedKey) -> HostCsr | None:
    """Return the CSR that a real run would have written, without its PEM; None if its content is not known yet."""
    usage = item["usage"] or key.usage
    has_names = bool(item["subject"] or item["subject_alt_name"])
    if not (key.key_id and key.algorithm and usage and has_names):
        return None
    content = csr_profiles.build_desired_content(_add_unset_challenge_password(item), usage, key.key_id, key.algorithm)
    return HostCsr("", content, usage, SubjectKey(key.algorithm, key.has_statement))


def _parse_csr(pem: str, path: str) -> tuple[csr_profiles.Content, SubjectKey]:
    """Return what a PEM CSR requests (subject and extensions), and the type of its key.

    If it is unreadable, raise OptionError, naming ``path``, its file.
    """
    try:
        csr = x509.load_pem_x509_csr(pem.encode())
        der = csr.public_bytes(serialization.Encoding.DER)
        public_key = certificate_parts.read(der, tolerant=False).public_key
        algorithm = identity.read_algorithm_name(public_key)
        post_quantum.require_library(algorithm)
        is_unsigned = unsigned_csr.is_unsigned(csr)
        has_statement = cannot_sign(algorithm) and not is_unsigned
        return csr_profiles.extract_content(csr), SubjectKey(algorithm, has_statement, is_unsigned)
    except (
        FormatError,
        ValueError,
        UnsupportedAlgorithm,
        x509.UnsupportedGeneralNameType,
        x509.DuplicateExtension,
    ) as error:
        raise OptionError(f"path: the CSR at {path} cannot be read; create it again with csr") from error


def _add_unset_challenge_password(options: SignerRequestOptions) -> ContentOptions:
    """Return the CSR options with ``challenge_password`` set to None; the module key_certificate lacks that option."""
    return {**options, "challenge_password": None}


def evaluate_current_certificate(
    csr: HostCsr | None, inspection: InspectionRow, item: KeyItem
) -> tuple[IssuedCertificate | None, str]:
    """Decide whether the certificate that a host has for a key must be replaced.

    ``inspection`` has the files that the host has reported, and ``item`` the task's options for the key.

    Returns:
        The certificate, or None if it is missing or invalid; and the reason to replace it, or "" to keep it.

    Raises:
        FileError: The certificate may be valid, but not even its validity period can be read.
    """
    if not inspection["certificate"]:
        return None, "there is no certificate yet"

    key_id = csr.content.key_id if csr else inspection["key_id"]
    try:
        current = issued.read(inspection["certificate"])
        _require_leaf_first(current, key_id)
        _require_readable_dates(current)
        current.require_currently_valid(times.parse(inspection["now"]))
    except CertificateRefused as error:
        return None, f"the current certificate cannot be kept: {error}"
    if current.facts.key_id != key_id:
        return current, "the current certificate belongs to another key"
    if item["replace_placeholder"] and _is_placeholder(current, csr, inspection, item):
        return current, "the current certificate is a self-signed placeholder"
    if csr is None:  # check mode, before the key's first CSR
        return current, ""

    # An issuer may have changed what was requested, so the CSR is compared with the earlier CSR, not the certificate.
    equivalent_csrs = _list_equivalent_csrs(csr, item, item["issuer_id"])
    if inspection["asked"] and inspection["asked"] not in [other.digest for other in equivalent_csrs]:
        return current, "the CSR has changed since the current certificate was issued"
    # A certificate from a pre-release has no installation note, and its key was generated by this collection. Only the
    # modification times of the files then show that the CSR may have changed.
    lacks_note = not (inspection["asked"] or inspection["foreign_key"])
    may_be_outdated = lacks_note and inspection["newer"] and not _find_parsing_problem(current)
    if may_be_outdated and all(_differs(current, other) for other in equivalent_csrs):
        return current, "the requested names or purposes have changed since the current certificate was issued"

    if item["renew"]:
        return current, "renewal was requested"
    if current.is_due(datetime.timedelta(days=item["renew_days"])):
        return current, f"the current certificate expires at {current.description['not_after']}"
    return current, ""


def _is_placeholder(current: IssuedCertificate, csr: HostCsr | None, inspection: InspectionRow, item: KeyItem) -> bool:
    usage = csr.usage if csr else item["usage"]
    wanted_issuer_id = item["issuer_id"]
    if not wanted_issuer_id and "authority" in (item["issuer"] or {}):
        wanted_issuer_id = "authority"  # it has no identity until its certificate exists, which this run may create
    needs_ca = placeholders.must_come_from_ca(usage, wanted_issuer_id, inspection["issuer_id"])
    return needs_ca and current.description["self_signed"]


def is_outdated(
    current: IssuedCertificate, asked: str | None, csr: HostCsr, item: SignerRequestOptions, issuer_id: str | None
) -> bool:
    """Return whether a certificate was issued for other content than that of this CSR, which has the item's options.

    ``asked`` is the digest of the certificate's own CSR. Without it, only a missing name counts, because a CA may have
    caused any other difference.
    """
    without_emails = replace(csr, content=csr_profiles.omit_derived_emails(csr.content, item))
    equivalent_csrs = [*_list_equivalent_csrs(csr, item, issuer_id), without_emails]
    if asked:
        return asked not in [other.digest for other in equivalent_csrs]
    if not item["subject_alt_name"] or _find_parsing_problem(current):
        return False
    _subject, alternative_names = current.names
    certified = {name.lower() for name in alternative_names}
    return any(name.lower() not in certified for name in csr.content.alt_names)


def has_other_names(
    current: IssuedCertificate, csr: HostCsr, item: SignerRequestOptions, issuer_id: str | None
) -> bool:
    """Return whether a certificate's subject or alternative names are not those of this CSR with an item's options."""
    if _find_parsing_problem(current):
        return False
    _subject, alternative_names = current.names
    certified = {name.lower() for name in alternative_names}
    without_emails = replace(csr, content=csr_profiles.omit_derived_emails(csr.content, item))
    for other in [*_list_equivalent_csrs(csr, item, issuer_id), without_emails]:
        requested = {name.lower() for name in other.content.alt_names}
        if requested == certified and issued.has_requested_subject(current, other.content.subject):
            return False
    return True


def _list_equivalent_csrs(csr: HostCsr, item: SignerRequestOptions, issuer_id: str | None) -> list[HostCsr]:
    """Return the CSR and, if its names are derived, the one that an earlier release created from the same options."""
    if item["subject_alt_name"]:
        subjects = server_names.list_address_subjects(csr.content, issuer_id)
        earlier = [replace(csr.content, subject=subject) for subject in subjects]
        return [csr, *(replace(csr, content=content) for content in earlier)]
    return [csr, replace(csr, content=server_names.restore_verbatim_names(csr.content))]


def _find_parsing_problem(current: IssuedCertificate) -> str:
    """Return why the library cannot read a certificate's names or chain, or "" if it can."""
    try:
        _subject, _alternative_names = current.names
    except CertificateRefused as error:
        return str(error)
    return ""


def _require_readable_dates(current: IssuedCertificate) -> None:
    if not (current.description["not_before"] and current.description["not_after"]):
        raise FileError(
            "its validity period cannot be parsed, so it is not replaced. To get a new certificate, remove this one"
        )


def _require_leaf_first(current: IssuedCertificate, key_id: str) -> None:
    """Raise OptionError if a certificate file has the certificate of the key ``key_id``, but not in first place.

    ``current`` is the parsed file. A chain in the wrong order would otherwise be mistaken for another key's
    certificate, and be replaced.
    """
    key_ids = [part.key_id for part in current.parts]
    if key_id in key_ids[1:] and key_ids[0] != key_id:
        raise OptionError(
            f"the key's certificate is number {key_ids.index(key_id) + 1} in this file, which is not changed; move it "
            "to the beginning, followed by its chain"
        )


def _differs(current: IssuedCertificate, csr: HostCsr) -> bool:
    """Return whether a certificate has another subject or other names than the CSR, or lacks one of its purposes."""
    _subject, alternative_names = current.names
    requested = csr.content
    purposes = current.facts.extended_key_usage  # without the extension, it allows every purpose
    if purposes and not set(requested.purposes).issubset(purposes):
        return True
    has_same_names = set(alternative_names) == set(requested.alt_names)
    return not (has_same_names and issued.has_requested_subject(current, requested.subject))


def list_advice(
    item: KeyItem, inspection: InspectionRow, csr: HostCsr, current: IssuedCertificate
) -> Iterator[Message]:
    """Yield messages about a key's current certificate, which is kept although it differs from the inventory.

    They concern a CA's limits; a certificate that another tool installed, if it lacks names or extended key usages; a
    placeholder; and a certificate from another CA than the configured one.
    """
    path = item["certificate"]
    key_id = csr.content.key_id
    place = item["key"] or path
    unmet_limits = ca_limits.list_unmet(item, current.facts.der)
    if unmet_limits:
        cause = f"{path}: it lacks the declared {' and '.join(unmet_limits)}"
        if item["issuer"] and registry.load(item["issuer"]).copies_ca_limits:
            yield Message("unmet-ca-limits", cause, Remedy(f"Run {APPLY.playbook}"), place, key_id)
        else:
            remedy = offer("Install a certificate with these limits from its issuer, or correct the item", "correct")
            yield Message("ca-lacks-limits", cause, remedy, place, key_id)

    if not inspection["asked"] and not rotation_files.is_successor_name(path):
        missing = foreign_certificates.list_missing(csr.content, bool(item["subject_alt_name"]), current)
        if missing:
            lacking = describe.escape_for_display(", ".join(missing))
            cause = f"{path}: another tool installed this certificate, so it is kept, although it lacks {lacking}"
            yield Message("renewal-is-due", cause, Remedy(f"Run {APPLY.playbook}"), place, key_id)

    current_issuer = inspection["issuer_id"]
    if current_issuer and item["issuer_id"] and current_issuer != item["issuer_id"]:
        cause = (
            f"{path}: it is from the issuer {describe.escape_for_display(current_issuer)}, but the inventory specifies "
            f"{item['issuer_id']}"
        )
        if placeholders.is_own_root(csr.usage, current_issuer):
            cause += f". {placeholders.KEPT_ROOT}"
            yield Message("root-has-other-issuer", cause, placeholders.offer_root_change(), place, key_id)
        else:
            remedy = Remedy(f"Run {APPLY.playbook} to replace it")
            yield Message("certificate-from-other-issuer", cause, remedy, place, key_id)
    elif _is_placeholder(current, csr, inspection, item):
        if current_issuer:  # the item's CA has no identity yet; once it has, a renewal follows the change of the issuer
            cause = f"{path}: it is self-signed, and stays in service until the item's CA exists"
            yield Message("certificate-from-other-issuer", cause, place=place, key_id=key_id)
        else:
            yield placeholders.explain_kept(item["key"] or "", path, key_id)
