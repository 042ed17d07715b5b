# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the keys that key_export is to export, check them all before any is used, and describe the desired exports.

- A key that may not be archived may not be exported, for the same reasons (usage/eligibility.py). The exception is a
  signing key that is moved to a token, if the policy allows that for its usage.
- A certificate of another key is refused. The certificates of the chain count as usage evidence for the key, so that a
  file that was exported here hides no evidence (_pki/usage/directory_certificates.py).

The option ``format`` chooses between a token and two file formats, each with its own rules and results.
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TypedDict, cast

from ..._base import algorithms, export_history
from ..._base.errors import (
    AlgorithmError,
    ArchiveRefusal,
    FileMissing,
    ForeignCertificateRefused,
    KeyNotFound,
    OptionError,
    record_missing_library,
)
from ..._base.formats import x509_loading
from ..._base.messages import Message
from ..._base.model import KeyFacts
from ..._base.playbook_names import APPLY
from ..._base.remedies import offer
from ..._pki.keys import certificate_parts, reference
from ..._pki.usage import eligibility, signing_evidence, usages
from ..._pki.usage import evidence_gathering as evidences
from ..._pki.usage.key_evidence import CertificateFacts, Evidence
from ..._protocol.key_export import ExportRequest, KeyItem
from ..key_access.key_files import read_facts
from . import export_certificates
from .export_failures import ExportFailures
from .export_options import ExportSpec

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

_MAX_NAME_LENGTH = 128


class ExportedKeyFacts(TypedDict):
    """A key in an export; ``certificate`` is a digest."""

    key_id: str | None
    certificate: str | None
    friendly_name: str | None


class ProviderFact(TypedDict, total=False):
    """The member that is present only if the file names a Windows cryptographic provider."""

    windows_provider: str


class ExportFacts(ProviderFact):
    """The public facts of an export. Certificates and recipients are given by their digests.

    ``chain`` has all certificates but the keys' current ones.
    """

    format: str
    profile: str | None
    mac: str | None
    keys: list[ExportedKeyFacts]
    chain: list[str]
    password_to: str | None
    encrypted_to: str | None
    form: str | None


@dataclass(frozen=True)
class SourceKey:
    """A key to export.

    Attributes:
        item: The key's options.
        facts: The key's public facts, or None if its file does not exist.
        key_id: From the key, or else from the export history. None for a key that the same run would have generated
            without check mode.
        usage: The usage that the evidence shows.
        certificate: The key's DER certificate, or None.
        chain: The DER certificates of its CAs.
        friendly_name: From the options, the certificate's common name or the file name.
        other_certificates: The key's further DER certificates, which old mail may name.
        without_issuer: A decryption key's DER certificates whose issuers are not in ``chain``.
    """

    item: KeyItem = field(repr=False)
    facts: KeyFacts | None
    key_id: str | None
    usage: str | None = None
    certificate: bytes | None = field(default=None, repr=False)
    chain: tuple[bytes, ...] = field(default=(), repr=False)
    friendly_name: str = ""
    other_certificates: tuple[bytes, ...] = field(default=(), repr=False)
    without_issuer: tuple[bytes, ...] = field(default=(), repr=False)


@dataclass(frozen=True)
class Export:
    """An export whose keys may be exported. ``history`` has the earlier exports to its destination."""

    spec: ExportSpec
    sources: Sequence[SourceKey]
    history: tuple[export_history.ExportVersion, ...]


def read_exports(
    specs: Sequence[ExportSpec], request: ExportRequest, state_dir: str, missing_ok: bool, failures: ExportFailures
) -> tuple[list[Export], list[Message]]:
    """Read the private keys of all exports, and check that they may be exported.

    Only encryption keys may be exported to a file. A key's certificates, CSRs and SSH files show whether it signs.

    Args:
        state_dir: The directory in which this host records the keys that it has archived.
        missing_ok: Whether to accept a missing key, because the same run might have generated it.
        failures: Receives the error of each other export. A refusal has the class that archiving would raise.

    Returns:
        The exports without an error, and advice about files that could not be examined for signs of a key's usage.
    """
    facts: dict[tuple[str, str | None], KeyFacts | None] = {}
    subjects: dict[tuple[int, int], evidences.KeyToExamine] = {}
    for spec in specs:
        with failures.catch(spec.position):
            for index, item in enumerate(spec.item["keys"]):
                subject = _build_evidence_subject(item, facts)
                if subject:
                    subjects[spec.position, index] = subject
    gathered = evidences.gather(list(subjects.values()), state_dir)
    evidence = dict(zip(subjects, gathered.evidence))

    exports = []
    for spec in specs:
        if spec.position not in failures:
            with failures.catch(spec.position):
                exports.append(_read_export(spec, evidence, request, state_dir, missing_ok))
    causes = [f"not examined for usage evidence: {text}" for text in gathered.not_looked_at]
    return exports, [Message("evidence-not-examined", cause) for cause in causes]


def _read_export(
    spec: ExportSpec,
    evidence: Mapping[tuple[int, int], Evidence],
    request: ExportRequest,
    state_dir: str,
    missing_ok: bool,
) -> Export:
    """Validate the keys of one export. ``evidence`` has the existing keys, by the positions of export and key."""
    history = export_history.read(state_dir, spec.dest)
    sources = []
    for index, item in enumerate(spec.item["keys"]):
        if (spec.position, index) in evidence:
            sources.append(_validate_key(spec, item, evidence[spec.position, index], request))
        else:
            sources.append(_describe_missing_key(item, history, missing_ok))
    return Export(spec, _assign_friendly_names(sources), history)


def _get_path_and_passphrase(item: KeyItem) -> tuple[str, str | None]:
    """Return the path of a key's file, and its passphrase or None."""
    return reference.parse_path(item["key"]).path, item["passphrase"]


def _build_evidence_subject(
    item: KeyItem, facts_by_file: dict[tuple[str, str | None], KeyFacts | None]
) -> evidences.KeyToExamine | None:
    """Describe a key for the search for certificates and other signs of its usage; None if its file does not exist.

    ``facts_by_file`` caches the public key and algorithm of each key file, by path and passphrase.
    """
    path, passphrase = _get_path_and_passphrase(item)
    if (path, passphrase) not in facts_by_file:
        facts_by_file[path, passphrase] = read_facts(path, passphrase)
    facts = facts_by_file[path, passphrase]
    if facts is None:
        return None
    certificate_paths = [item["certificate"]] if item["certificate"] else []
    try:
        certificates = evidences.read_named_certificates(certificate_paths)
    except FileMissing as error:
        correct = offer("correct the path", "correct")
        run = offer(f"have the key certified with {APPLY.playbook}", "run", playbook="apply")
        raise FileMissing(str(error), correct + ", or " + run) from error
    return evidences.KeyToExamine(facts, path, item["usage"], certificates, item["accept_declared_usage"])


def _validate_key(spec: ExportSpec, item: KeyItem, evidence: Evidence, request: ExportRequest) -> SourceKey:
    """Check that a key may be exported, and return it with its usage, certificate and chain.

    Args:
        evidence: The certificates and other signs of whether the key encrypts or signs.
        request: What the policy allows, and the vault's certificates.
    """
    facts = evidence.facts
    if spec.format == "pkcs12" and algorithms.can_only_agree(facts.algorithm):
        raise AlgorithmError(
            f"{item['key']}: few programs can import {facts.algorithm} from PKCS#12; give format: pkcs8"
        )

    chain = _read_chain(item)
    evidence = replace(evidence, nearby=(*evidence.nearby, *chain))
    try:
        usage = eligibility.check_archivable(evidence)
    except ArchiveRefusal as refusal:
        signing_usage = _find_signing_usage(spec, item, evidence, request["signing"])
        if signing_usage is None:
            raise type(refusal)(
                f"{item['key']}: it is not exported. {refusal.cause.removesuffix('.')} (a key that cannot be archived "
                "cannot be exported; a signing key can only be moved into a token, if the policy sets export: token)",
                refusal.remedy,
            ) from refusal
        usage = signing_usage

    given = [certificate for certificate in evidence.named if certificate.kind == certificate_parts.CERTIFICATE]
    if item["certificate"] and not any(certificate.key_id == facts.key_id for certificate in given):
        raise ForeignCertificateRefused(f"certificate: {item['certificate']} holds no certificate of {item['key']}")

    from_vault = request.get("certificates", {}).get(facts.key_id, [])
    chosen = export_certificates.choose(evidence, (*given, *chain), from_vault)
    return SourceKey(
        item,
        facts,
        facts.key_id,
        usage,
        certificate=chosen.own[0] if chosen.own else None,
        chain=chosen.chain,
        other_certificates=chosen.own[1:],
        without_issuer=chosen.without_issuer if usage in usages.NONSIGNING else (),
    )


def _find_signing_usage(
    spec: ExportSpec, item: KeyItem, evidence: Evidence, signing_usages: Sequence[str]
) -> str | None:
    """Return a signing key's usage, such as ``authentication``, if it may be exported to a token; otherwise None.

    The destination must be a token, and the usage one of ``signing_usages``, which the policy allows.

    Raises:
        ArchiveRefusal: The key's certificates or other ``evidence`` contradict that usage
        (_pki/usage/signing_evidence.py).
    """
    usage = evidence.facts.bound_usage or item["usage"]
    if spec.format != "token" or usage not in signing_usages or usage not in usages.SIGNING:
        return None
    algorithms.check_usage(usage, evidence.facts.algorithm)
    signing_evidence.check(evidence, usage, item["key"])
    return str(usage)


def _read_chain(item: KeyItem) -> tuple[CertificateFacts, ...]:
    """Return the certificates in the files of the option ``chain``."""
    parts = evidences.read_named_certificates(item["chain"])
    return tuple(part for part in parts if part.kind == certificate_parts.CERTIFICATE)


def _describe_missing_key(
    item: KeyItem, history: tuple[export_history.ExportVersion, ...], missing_ok: bool
) -> SourceKey:
    """Describe a key to export whose file no longer exists, taking its key ID from the last export in ``history``.

    Raises:
        KeyNotFound: The last export did not have the key, and ``missing_ok`` is false.
    """
    if history:
        for key in history[-1].keys:
            if key["key"] == item["key"]:
                return SourceKey(item, None, key["key_id"])
    if not missing_ok:
        correct = offer("correct the path", "correct")
        run = offer(f"generate the key with {APPLY.playbook}", "run", playbook="apply")
        raise KeyNotFound(
            f"there is no key at {item['key']}, and it was not exported from there before",
            correct + ", or " + run,
        )
    return SourceKey(item, None, None)


def _assign_friendly_names(sources: Sequence[SourceKey]) -> list[SourceKey]:
    """Return the keys of one export with unique friendly names, because some tools keep only one key per name."""
    key_ids = [source.key_id for source in sources if source.key_id]
    if len(set(key_ids)) != len(key_ids):
        raise OptionError("keys: the same key is named twice")
    for source in sources:
        name = source.item["friendly_name"]
        if name is not None and not (name.isprintable() and 1 <= len(name) <= _MAX_NAME_LENGTH):
            raise OptionError(f"friendly_name: it must have 1 to {_MAX_NAME_LENGTH} printable characters")

    names = [source.item["friendly_name"] or _build_default_name(source) for source in sources]
    lower_case_names = [name.lower() for name in names]  # Java ignores the case of aliases
    named_sources = []
    for source, name in zip(sources, names):
        unique_name = name
        if lower_case_names.count(name.lower()) > 1:
            if source.item["friendly_name"]:
                raise OptionError(f"friendly_name: {name!r} is given twice; some tools would keep only one of the keys")
            key_id = source.key_id or ""
            unique_name = f"{name} {key_id[:8]}"
        named_sources.append(replace(source, friendly_name=unique_name))
    return named_sources


def _build_default_name(source: SourceKey) -> str:
    """Return a key's default friendly name: its certificate's common name, or else its file name without extension."""
    name = os.path.splitext(os.path.basename(source.item["key"]))[0]
    if source.certificate:
        subject = x509_loading.load_certificate(source.certificate).subject
        common_names = subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
        if common_names:
            name = str(common_names[0].value)
    printable = "".join(character if character.isprintable() else "?" for character in name)
    return printable[:_MAX_NAME_LENGTH]


def describe_export(spec: ExportSpec, sources: Sequence[SourceKey]) -> ExportFacts:
    """Describe the desired export's keys, certificates and encryption as JSON, to compare with an existing file."""
    keys = [_describe_key(spec, source) for source in sources]
    facts: ExportFacts = {
        "format": spec.format,
        "profile": None if spec.format == "token" else spec.profile.name,
        "mac": get_mac_name(spec),
        "keys": sorted(keys, key=lambda key: str(key["key_id"])),
        "chain": [],
        "password_to": None,
        "encrypted_to": None,
        "form": None,
        **describe_provider(spec.item["windows_provider"]),
    }
    if spec.format == "pkcs12":
        further = list_ca_certificates(sources)
        for source in sources:
            further += source.other_certificates
        facts["chain"] = list_digests(further)
    if spec.password_delivery:
        facts["password_to"] = _compute_sha256(spec.password_delivery.recipient)
    if spec.envelope_certificate:
        facts["encrypted_to"] = _compute_sha256(spec.envelope_certificate)
        facts["form"] = spec.encrypt_to["form"]
    return facts


def _describe_key(spec: ExportSpec, source: SourceKey) -> ExportedKeyFacts:
    """Return an exported key's ID, certificate digest and friendly name. For PKCS#8, the last two are None."""
    facts = ExportedKeyFacts(key_id=source.key_id, certificate=None, friendly_name=None)
    if spec.format != "pkcs8":
        facts["friendly_name"] = source.friendly_name
        if source.certificate:
            facts["certificate"] = _compute_sha256(source.certificate)
    return facts


def list_ca_certificates(sources: Sequence[SourceKey]) -> list[bytes]:
    """Return the DER certificates of the keys' chains in order, without duplicates and the keys' own certificates."""
    included: set[bytes | None] = set()
    for source in sources:
        included.update((source.certificate, *source.other_certificates))
    certificates = []
    for source in sources:
        for certificate in source.chain:
            if certificate not in included:
                included.add(certificate)
                certificates.append(certificate)
    return certificates


def get_recorded_facts(export: export_history.ExportVersion) -> ExportFacts:
    """Return the description of an export's keys, certificates and encryption that this host stored when writing it."""
    return cast(ExportFacts, export.facts)


def describe_provider(provider: str | None) -> ProviderFact:
    """Return ``{"windows_provider": provider}``, which names the Windows CSP or KSP in an exported PKCS#12 file.

    Without a provider, return an empty dictionary, because the stored record of such an export lacks the member.
    """
    return {"windows_provider": provider} if provider else {}


def get_mac_name(spec: ExportSpec) -> str | None:
    """Return the name of a PKCS#12 export's MAC, such as ``hmac-sha1`` or ``pbmac1-sha256``; None for other formats."""
    if spec.format != "pkcs12":
        return None
    return f"{spec.mac}-{spec.profile.mac_hash}"


def list_digests(certificates: Iterable[bytes]) -> list[str]:
    """Return the sorted digests of DER certificates."""
    return sorted(map(_compute_sha256, certificates))


def _compute_sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()
