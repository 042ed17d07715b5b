# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check the keys of a person's package, and collect their certificates.

- Every key is a file of the package's own working directory, and is the key that the controller expects.
- A decryption key must be one that may be archived (_pki/usage/eligibility.py).
- A signing key must be bound to its stated usage, which nothing contradicts. A history never has one.
- A CA from the vault enters a chain only under one from the inventory or the issuer, unless those supply none.
"""

from __future__ import annotations

import itertools
import os
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from ..._base import algorithms
from ..._base.errors import (
    AlgorithmError,
    ForeignCertificateRefused,
    KeyNotFound,
    SigningUsageRefused,
    StateError,
    UsageConflictRefused,
    WrongKeyRecovered,
)
from ..._base.messages import Message
from ..._base.model import PrivateKey
from ..._pki.keys import certificate_parts, pem
from ..._pki.usage import eligibility, evidence_gathering, signing_evidence, usages
from ..._pki.usage.key_evidence import CertificateFacts, Evidence
from ..._protocol._people_keys import Package, PackedKey, name_use
from ..export import export_certificates
from ..key_access.key_files import load_validated
from ..pkcs12 import key_certificates
from . import root_paths
from .work_directories import RESEND


@dataclass(frozen=True)
class CheckedKey:
    """A key that may be delivered.

    Attributes:
        certificates: The key's own, beginning with the installed one.
        chain: The DER certificates of their CAs.
        without_issuer: Its DER certificates whose issuers are not in ``chain``.
        root: The DER root of its first certificate, if the inventory or the issuer has supplied that.
    """

    key: PrivateKey = field(repr=False)
    usage: str
    certificates: tuple[CertificateFacts, ...]
    chain: tuple[bytes, ...]
    without_issuer: tuple[bytes, ...]
    root: bytes | None = None

    @property
    def use(self) -> str:
        """The word for its usage, on the page and in its friendly name."""
        return name_use(self.usage)

    @property
    def is_for_mail(self) -> bool:
        """Whether mail programs accept its first certificate."""
        if not self.certificates:
            return False
        purposes = self.certificates[0].extended_key_usage
        return purposes is None or usages.EXTENDED_KEY_USAGES["emailProtection"] in purposes


def read(package: Package, directory: str, state_dir: str) -> tuple[list[CheckedKey], list[Message]]:
    """Return the keys of a package with this working directory, and advice.

    Raises:
        ArchiveRefusal: A key may not be delivered.
        HostError, FormatError, WrongKeyRecovered, AlgorithmError: A key or certificate cannot be used.
    """
    items = package["keys"]
    key_ids = {item["key_id"] for item in items}
    if not items or len(key_ids) != len(items):
        raise StateError(f"{directory}: a file needs at least one key, and each only once; {RESEND}")

    is_history = package["page"]["is_history"]
    keys = [_load(item, directory) for item in items]
    subjects = []
    for item, key in zip(items, keys):
        named = _read_installed(item, is_history)
        subjects.append(evidence_gathering.KeyToExamine(key.facts, item["key"], item["usage"] or None, named))
    gathered = evidence_gathering.gather(subjects, state_dir)

    checked_keys = []
    advice = [
        Message("evidence-not-examined", f"not examined for usage evidence: {text}") for text in gathered.not_looked_at
    ]
    for item, key, evidence in zip(items, keys, gathered.evidence):
        checked_keys.append(_check(item, key, evidence, is_history))

    authentic = [pem.read_single_block(text, pem.CERTIFICATE) for text in package["ca_certificates"]]
    replies: list[CertificateFacts] = []
    if not is_history:  # a new key's certificate file is the issuer's reply, but a recovered key's is from the vault
        replies = [facts for evidence in gathered.evidence for facts in evidence.named]
    authentic += [facts.der for facts in replies if facts.is_authority]
    others = [ca for checked in checked_keys for ca in checked.chain]
    checked_keys = [_complete_chain(checked, authentic, others) for checked in checked_keys]
    advice += _list_missing_certificates(checked_keys)

    vouched = {*root_paths.list_vouched_cas(authentic, others), *(facts.der for facts in replies)}
    advice += _list_unvouched_cas(checked_keys, vouched)
    return [_restrict_chain(checked, vouched) for checked in checked_keys], advice


def _restrict_chain(key: CheckedKey, vouched: set[bytes]) -> CheckedKey:
    return replace(key, chain=tuple(ca for ca in key.chain if ca in vouched))


def _list_unvouched_cas(keys: Sequence[CheckedKey], vouched: set[bytes]) -> list[Message]:
    """Return advice for each certificate in the chains that only the vault has supplied."""
    cas = dict.fromkeys(itertools.chain.from_iterable(key.chain for key in keys))
    return [
        Message(
            "file-omits-unvouched-ca",
            f"the file leaves out the CA certificate {key_certificates.describe_certificate(ca)}, for which no issuer "
            "or trusted root vouches",
        )
        for ca in cas
        if ca not in vouched
    ]


def _complete_chain(key: CheckedKey, authentic: Sequence[bytes], others: Sequence[bytes]) -> CheckedKey:
    """Return a key with the path of each certificate to its root, or else as far as its CAs are known."""
    paths = [root_paths.find(certificate.der, authentic, others) for certificate in key.certificates]
    known = key_certificates.parse_all([*key.chain, *authentic, *others])
    chain = []
    for certificate, path in zip(key.certificates, paths):
        chain += path or [*key.chain, *key_certificates.find_chain(certificate, known)]
    root = paths[0][-1] if paths and paths[0] else None
    return replace(key, chain=tuple(dict.fromkeys(chain)), root=root)


def _list_missing_certificates(keys: Sequence[CheckedKey]) -> list[Message]:
    """Return advice for each certificate that the file lacks. A CA's may come with any of its keys."""
    cas = list(itertools.chain.from_iterable(checked.chain for checked in keys))
    advice = []
    for checked in keys:
        if not checked.certificates:
            key_id = checked.key.facts.key_id
            cause = f"no certificate of key {key_id[:16]} is known, and most programs cannot import such a key"
            advice.append(Message("file-without-certificate", cause, key_id=key_id))
        for certificate in key_certificates.list_without_issuer(checked.without_issuer, cas):
            description = key_certificates.describe_certificate(certificate)
            cause = f"the file lacks the certificate of the CA that has issued {description}"
            advice.append(Message("file-without-chain", cause, key_id=checked.key.facts.key_id))
    return advice


def _load(item: PackedKey, directory: str) -> PrivateKey:
    """Load and validate a key of the working directory. A link could stand for a key that is used elsewhere."""
    path = item["key"]
    if os.path.dirname(path) != directory or not path.endswith(".key"):
        raise StateError(f"{path}: it is not delivered, because it is not a key file in {directory}; {RESEND}")
    if not os.path.lexists(path):
        raise KeyNotFound(f"there is no key at {path}; {RESEND}")
    if os.path.islink(path) or (item["usage"] in usages.SIGNING and os.stat(path).st_nlink > 1):
        raise StateError(f"{path}: it is not delivered, because it is a link; remove it, and {RESEND}")

    key, _library_key = load_validated(path, None)
    if key.facts.key_id != item["key_id"]:
        raise WrongKeyRecovered(f"{path}: it has another key than {item['key_id'][:16]}; move it away, and {RESEND}")
    if algorithms.can_only_agree(key.facts.algorithm):
        raise AlgorithmError(
            f"{path}: few programs can import {key.facts.algorithm} from PKCS#12; deliver this key with "
            "keyops_exports and format: pkcs8"
        )
    return key


def _read_installed(item: PackedKey, is_history: bool) -> tuple[CertificateFacts, ...]:
    """Return the content of a key's certificate file, which only a recovered key may lack."""
    if is_history and not os.path.lexists(item["certificate"]):
        return ()
    installed = evidence_gathering.read_named_certificates([item["certificate"]])
    if not any(_certifies(facts, item["key_id"]) for facts in installed):
        raise ForeignCertificateRefused(f"{item['certificate']} holds no certificate of {item['key']}; {RESEND}")
    return installed


def _check(item: PackedKey, key: PrivateKey, evidence: Evidence, is_history: bool) -> CheckedKey:
    """Check that a key may be delivered, and select its certificates."""
    installed = [facts for facts in evidence.named if facts.kind == certificate_parts.CERTIFICATE]
    chosen = export_certificates.choose(evidence, installed, item["more_certificates"])
    # Only a certificate from the vault may show that a recovered key decrypts.
    certificates = tuple(key_certificates.parse_all(chosen.own))
    usage = _check_usage(item, replace(evidence, nearby=(*evidence.nearby, *certificates)), is_history)
    return CheckedKey(key, usage, certificates, chosen.chain, chosen.without_issuer)


def _check_usage(item: PackedKey, evidence: Evidence, is_history: bool) -> str:
    """Return a key's usage, or raise ArchiveRefusal if the key may not be delivered."""
    usage = item["usage"]
    if usage not in usages.SIGNING:
        return eligibility.check_archivable(evidence)

    if is_history:
        raise SigningUsageRefused(f"{item['key']}: a signing key is never part of a person's old keys; {RESEND}")
    if evidence.facts.bound_usage != usage:
        raise UsageConflictRefused(
            f"{item['key']}: it is not delivered, because it was not generated for the usage {usage}; {RESEND}"
        )
    algorithms.check_usage(usage, evidence.facts.algorithm)
    signing_evidence.check(evidence, usage, item["key"])
    return usage


def _certifies(facts: CertificateFacts, key_id: str) -> bool:
    return facts.kind == certificate_parts.CERTIFICATE and facts.key_id == key_id
