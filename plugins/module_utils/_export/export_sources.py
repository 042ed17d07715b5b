# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys that key_export is asked for, judged before any is used, and the public facts of what they are to become.

- A key that may not be archived is not exported either, for the same reasons (_usage/eligibility.py), but a signing key
  whose usage the policy names, into a token.
- A certificate that is not the key's is refused. Those of the chain count as evidence about the key, so that a file
  that was exported here hides nothing (_usage/folder_certificates.py).
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import TypedDict, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils import _algorithms, _exports
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    AlgorithmError,
    ArchiveRefusal,
    ForeignCertificateRefused,
    KeyNotFound,
    OptionError,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._export.export_options import Wish
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import read_facts
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts, reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_export import KeyItem
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import eligibility, signing_evidence, usages
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import evidence_gathering as evidences
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts, Evidence

try:
    from cryptography import x509
except ImportError as error:
    note_missing_library(error)

_NAME_LIMIT = 128


class ExportedKeyFacts(TypedDict):
    """A key in an export; ``certificate`` is a digest."""

    key_id: str | None
    certificate: str | None
    friendly_name: str | None


class ProviderFact(TypedDict, total=False):
    """Present if the file names a Windows provider."""

    windows_provider: str


class ExportFacts(ProviderFact):
    """The public facts of an export. Certificates and recipients are given by their digests."""

    format: str
    profile: str | None
    mac: str | None
    keys: list[ExportedKeyFacts]
    chain: list[str]
    password_to: str | None
    encrypted_to: str | None
    form: str | None


@dataclass(frozen=True)
class Source:
    """A key that is to be exported.

    Attributes:
        item: its options.
        facts: None for one that is not there (any more).
        key_id: of the key, known or remembered; None in check mode for one that the same run would have made.
        usage: that it was judged to have.
        certificate: DER, or None.
        chain: DER of the certificates above it.
        friendly_name: given, or made of the certificate's subject.
    """

    item: KeyItem = field(repr=False)
    facts: KeyFacts | None
    key_id: str | None
    usage: str | None = None
    certificate: bytes | None = field(default=None, repr=False)
    chain: tuple[bytes, ...] = field(default=(), repr=False)
    friendly_name: str = ""


def read_sources(
    wishes: Sequence[Wish],
    known: Sequence[tuple[_exports.Made, ...]],
    state_dir: str,
    allowed: Sequence[str],
    check: bool,
) -> tuple[list[list[Source]], list[str]]:
    """The keys of every wish, judged; and warnings about what could not be looked at.

    Args:
        wishes: in their order.
        known: what was exported to each destination.
        state_dir: where this host's receipts are.
        allowed: signing usages that the policy lets go into tokens.
        check: whether a key that is not there may be one that the same check run would have made.

    Raises:
        ArchiveRefusal: of the class that archiving would raise.
        KeyNotFound, KeyUnreadable, WrongPassphrase, FileError, FormatError: a key or certificate cannot be used.
    """
    facts: dict[tuple[str, str | None], KeyFacts | None] = {}
    for wish in wishes:
        for item in wish.item["keys"]:
            if _find_place(item) not in facts:
                facts[_find_place(item)] = read_facts(*_find_place(item))
    pairs = [(wish, item) for wish in wishes for item in wish.item["keys"]]
    subjects = [_make_subject(item, facts) for dummy, item in pairs]
    gathered = evidences.gather([subject for subject in subjects if subject], state_dir)
    evidence = iter(gathered.evidence)
    judged = iter(
        [
            _judge(wish, item, next(evidence), allowed) if subject else None
            for (wish, item), subject in zip(pairs, subjects)
        ]
    )
    sources = []
    for wish, made in zip(wishes, known):
        of_wish = [next(judged) or _recall(item, made, check) for item in wish.item["keys"]]
        sources.append(_add_names(of_wish))
    return sources, [f"not examined for usage evidence: {text}" for text in gathered.not_looked_at]


def _find_place(item: KeyItem) -> tuple[str, str | None]:
    return reference.parse_path(item["key"]).path, item["passphrase"]


def _make_subject(item: KeyItem, facts_at: dict[tuple[str, str | None], KeyFacts | None]) -> evidences.Subject | None:
    facts = facts_at[_find_place(item)]
    if facts is None:
        return None
    named = evidences.read_named([item["certificate"]] if item["certificate"] else [])
    return evidences.Subject(facts, _find_place(item)[0], item["usage"], named, item["accept_declared_usage"])


def _judge(wish: Wish, item: KeyItem, evidence: Evidence, allowed: Sequence[str]) -> Source:
    facts = evidence.facts
    if wish.format == "pkcs12" and _algorithms.can_only_agree(facts.algorithm):
        raise AlgorithmError(
            f"{item['key']}: few programs can import {facts.algorithm} from PKCS#12; give format: pkcs8"
        )
    chain = _read_chain(item)
    evidence = replace(evidence, nearby=(*evidence.nearby, *chain))
    try:
        usage = eligibility.judge(evidence)
    except ArchiveRefusal as refusal:
        signing = _find_signing_usage(wish, item, evidence, allowed)
        if signing is None:
            raise type(refusal)(
                f"{item['key']}: it is not exported. {refusal} (A key that cannot be archived cannot be exported; a "
                "signing key can only be moved into a token, if the policy sets export: token.)"
            ) from refusal
        usage = signing
    own = [certificate for certificate in evidence.named if certificate.kind == certificate_parts.CERTIFICATE]
    mine = [certificate.der for certificate in own if certificate.key_id == facts.key_id]
    if item["certificate"] and not mine:
        raise ForeignCertificateRefused(f"certificate: {item['certificate']} holds no certificate of {item['key']}")
    above = [certificate.der for certificate in (*own, *chain) if certificate.der not in mine]
    return Source(item, facts, facts.key_id, usage, mine[0] if mine else None, tuple(dict.fromkeys(above)))


def _find_signing_usage(wish: Wish, item: KeyItem, evidence: Evidence, allowed: Sequence[str]) -> str | None:
    """The usage of a signing key that may go into a token, or None.

    Raises:
        ArchiveRefusal: of the class that _usage/signing_evidence.py tells.
    """
    usage = evidence.facts.bound_usage or item["usage"]
    if wish.format != "token" or usage not in allowed or usage not in usages.SIGNING:
        return None
    _algorithms.check_usage(usage, evidence.facts.algorithm)
    signing_evidence.check(evidence, usage, item["key"])
    return str(usage)


def _read_chain(item: KeyItem) -> tuple[CertificateFacts, ...]:
    return tuple(
        certificate
        for certificate in evidences.read_named(item["chain"])
        if certificate.kind == certificate_parts.CERTIFICATE
    )


def _recall(item: KeyItem, made: tuple[_exports.Made, ...], check: bool) -> Source:
    """A key that is not there: exported before, or to be made by the same check run."""
    for export in made[-1:]:
        for key in export.keys:
            if key["key"] == item["key"]:
                return Source(item, None, key["key_id"])
    if not check:
        raise KeyNotFound(f"there is no key at {item['key']}, and it was not exported from there before")
    return Source(item, None, None)


def _add_names(sources: Sequence[Source]) -> list[Source]:
    """With friendly names, each only once: some tools keep one key per name."""
    known = [source.key_id for source in sources if source.key_id]
    if len(set(known)) != len(known):
        raise OptionError("keys: the same key is named twice")
    for source in sources:
        name = source.item["friendly_name"]
        if name is not None and not (name.isprintable() and 1 <= len(name) <= _NAME_LIMIT):
            raise OptionError(f"friendly_name: it must have 1 to {_NAME_LIMIT} printable characters")
    names = [source.item["friendly_name"] or _make_default_name(source) for source in sources]
    named = []
    for source, name in zip(sources, names):
        # Java compares without case, so the number of the key goes behind names that are alike.
        alike = [other for other in names if other.lower() == name.lower()]
        if len(alike) > 1 and source.item["friendly_name"]:
            raise OptionError(f"friendly_name: {name!r} is given twice; some tools would keep only one of the keys")
        named.append(replace(source, friendly_name=f"{name} {(source.key_id or '')[:8]}" if len(alike) > 1 else name))
    return named


def _make_default_name(source: Source) -> str:
    name = os.path.splitext(os.path.basename(source.item["key"]))[0]
    if source.certificate:
        subject = x509.load_der_x509_certificate(source.certificate).subject
        common = subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
        name = str(common[0].value) if common else name
    return "".join(letter if letter.isprintable() else "?" for letter in name)[:_NAME_LIMIT]


def facts_of(wish: Wish, sources: Sequence[Source]) -> ExportFacts:
    """The public facts by which what exists is compared with what is wanted; JSON."""
    chain = {_name_digest(certificate) for source in sources for certificate in source.chain} - {
        _name_digest(source.certificate) for source in sources if source.certificate
    }
    keys: list[ExportedKeyFacts] = [
        {
            "key_id": source.key_id,
            "certificate": _name_digest(source.certificate) if source.certificate and wish.format != "pkcs8" else None,
            "friendly_name": source.friendly_name if wish.format != "pkcs8" else None,
        }
        for source in sources
    ]
    return {
        "format": wish.format,
        "profile": None if wish.format == "token" else wish.profile.name,
        "mac": name_mac(wish),
        "keys": sorted(keys, key=lambda key: str(key["key_id"])),
        "chain": sorted(chain) if wish.format == "pkcs12" else [],
        "password_to": _name_digest(wish.handover.recipient) if wish.handover else None,
        "encrypted_to": _name_digest(wish.sealed_to) if wish.sealed_to else None,
        "form": wish.encrypt_to["form"] if wish.sealed_to else None,
        **describe_provider(wish.item["windows_provider"]),
    }


def read_noted_facts(export: _exports.Made) -> ExportFacts:
    """Return the facts that this host stored when it wrote the export."""
    return cast(ExportFacts, export.facts)


def describe_provider(provider: str | None) -> ProviderFact:
    """The fact about the Windows provider; absent without one, as in the notes of earlier releases."""
    return {"windows_provider": provider} if provider else {}


def name_mac(wish: Wish) -> str | None:
    """The MAC as results say it: ``hmac-sha256``, ``hmac-sha1``, ``pbmac1-sha256``; None for other formats."""
    return f"{wish.mac}-{wish.profile.mac_hash}" if wish.format == "pkcs12" else None


def _name_digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()
