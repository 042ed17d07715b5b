# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps, relays and result rows of key_archive."""

from __future__ import annotations

from typing import TypedDict

from .challenge import Challenge
from .common import (
    ErrorRow,
    ExistingKeyItem,
    FileForm,
    KeystoreOptions,
    PatternOption,
    PolicyOptions,
    RecoveryGroupOptions,
    StateDirOptions,
)
from .step import Step


class _MatchOrigin(TypedDict, total=False):
    """What the collection adds to the item of a key that a pattern has matched."""

    _matched_by: str | None  # from ``KeyPattern.encode``


class KeyItem(ExistingKeyItem, PatternOption, KeystoreOptions, _MatchOrigin):
    """An item of ``keys``."""

    format: str | None
    pin: str | None
    usage: str | None
    certificates: list[str]
    certificate: str | None
    accept_declared_usage: bool
    place: str | None  # the path to record instead of ``key``
    rotation_dir: str | None
    key_owner: str | None
    former_owner: str | None


class OtherKeyItem(ExistingKeyItem):
    """An item of ``other_keys``."""

    certificate: str | None
    rotation_dir: str | None


class ArchiveSettings(RecoveryGroupOptions):
    """The options with which the controller archives keys, for any module."""

    key_owner: str
    on_refusal: str
    vouched_certificates: list[object]


class _InternalOptions(TypedDict, total=False):
    """The options that only the collection sets."""

    _registers_declared: bool | None
    _standalone: bool | None


class Options(ArchiveSettings, StateDirOptions, PolicyOptions, _InternalOptions):
    """The module's options."""

    keys: list[KeyItem]
    predecessors: bool
    other_keys: list[OtherKeyItem]
    search: list[str]
    authorized_keys: list[str]


class Row(TypedDict):
    """An item of the module's ``results``."""

    key: str
    key_id: str | None
    usage: str | None
    algorithm: str | None
    state: str
    changed: bool
    refusal: ErrorRow | None
    alarm: bool
    record: int | None
    sealed_key: str | None


class MatchRow(TypedDict):
    """An item of the module's ``matches``."""

    key: str
    match: str
    count: int


class _OptionalRequest(TypedDict, total=False):
    """The members that only some tasks send."""

    #: Other declared locations, whose archived keys may not move. Each has the ID of the key that the vault expects
    #: there, or is empty.
    reserved: dict[str, str]
    #: The signing keys in these files are reported.
    other_files: list[str]
    #: The locations of the items that are not in this step. No pattern matches them.
    unmatched: list[str]
    #: The IDs of the keys that this run has generated.
    generated: list[str]


class FactsRequest(_OptionalRequest):
    """The key references at which the vault expects an archived key."""

    belongs: list[str]


class UnmarkedRefusal(TypedDict, total=False):
    """Present if a key is refused because its token permits every operation."""

    without_mark: str  # the class of the refusal that remains without those attributes, or empty


class PresealedFacts(TypedDict):
    """The digests of a sealed key that waits on the host, and of the owner and groups that it is for."""

    sealed_key: str
    settings: str


class _OptionalRowFacts(TypedDict, total=False):
    presealed: PresealedFacts
    is_home: bool  # of a keystore: the key is expected to stay in it
    needs_import: bool  # with ``stays_inside``: the token cannot wrap any key
    wrong_encryption: bool  # the refusal, or else ``without_mark``, is only for a certificate's kind of encryption


class FactsRow(UnmarkedRefusal, _OptionalRowFacts):
    """The host's facts about one key. Those of the key itself are None if it does not exist."""

    key: str
    usage: str | None
    refusal: ErrorRow | None
    key_id: str | None
    algorithm: str | None
    container: str | None
    public_key: str | None  # base64
    receipt: str | None  # the digest of the sealed key that the receipt names
    stays_inside: str | None  # why the token does not wrap the key again
    lost: bool
    signing_usage: str | None  # the explicit signing usage of a refused key


class Predecessor(TypedDict):
    """An old key of the item of ``keys`` with this index."""

    index: int
    certificate: str | None
    row: FactsRow


class PatternFacts(TypedDict):
    """What the pattern of one item has matched."""

    rows: list[FactsRow]  # each key once, unless another item has it
    paths: list[str]  # all regular files
    others: list[str]  # the links, directories and devices, and the files with only public data
    errors: dict[str, ErrorRow]  # by path, or by the pattern if its directory cannot be listed
    deeper: str | None  # an example of a pattern with a slash, if this one may have missed keys in subdirectories
    unreached: list[str]  # the key files behind its links or one level deeper, which no item declares or matches
    is_missing: bool  # whether its directory does not exist


class SigningKeyFacts(TypedDict):
    """A key for the signing register."""

    key: str
    key_id: str
    usage: str
    algorithm: str
    public_key: str  # base64
    modified: str


class _OptionalFacts(TypedDict, total=False):
    """The members that may be missing. key_import has only the first."""

    ca_certificates: list[str]  # base64: the CA certificates that share a file with a key's certificate
    opened: list[str]  # the digests of the PKCS#12 files whose certificates were evaluated
    receipted: dict[str, str]  # the key IDs that receipts expect at references without a file
    predecessors: list[Predecessor]
    patterns: list[PatternFacts]  # for the items with ``match``, which have no row
    forms: dict[str, FileForm]  # by key ID
    signing_keys: list[SigningKeyFacts]  # those in ``other_files``
    identities: list[Predecessor]  # the further age identities that no rotation has replaced
    not_in_use: list[str]  # the ``key`` of each item whose file begins with an unsupported age identity


class FactsReply(_OptionalFacts):
    """The evidence that accompanies the rows."""

    certificates: dict[str, list[str]]  # base64, by key ID
    heads: list[tuple[int, str]]  # the event numbers and digests in receipts; JSON turns each pair into a list


class _OptionalSealRequest(TypedDict, total=False):
    #: Only answer the challenges, because the vault has the sealed keys.
    answers_only: bool
    #: As in ``FactsRequest``.
    generated: list[str]


class SealRequest(_OptionalSealRequest):
    """The keys to seal."""

    challenges: dict[str, Challenge]  # by key ID
    opened: list[str]  # from FactsReply


class RelayedShare(TypedDict):
    """One agent's encrypted share."""

    share_digest: str
    message: str  # base64


class RelayedGroup(TypedDict):
    """The shares of one recovery group, in the order of its agents."""

    kek_id: str
    shares: list[RelayedShare]


class RelayedKey(TypedDict):
    """A sealed key with its shares, in the order of the recovery groups."""

    key_id: str
    usage: str
    digest: str
    message: str  # base64
    groups: list[RelayedGroup]
    possession: str  # the answer to the challenge
    wrapping: str


class _OptionalSealReply(TypedDict, total=False):
    #: For ``answers_only``, by key ID.
    answers: dict[str, str]


class SealReply(_OptionalSealReply):
    """The sealed keys, by key ID."""

    sealed: dict[str, RelayedKey]


class ProveRequest(TypedDict):
    """The refused signing keys that must prove possession, in the order of ``keys``."""

    key_ids: list[str]


class ProveReply(TypedDict):
    """The proofs in base64, by key ID."""

    proofs: dict[str, str]


class RelayedReceipt(TypedDict):
    """The members of ``model.Receipt``."""

    key_id: str
    usage: str
    sealed_key: str
    log_number: int
    log_digest: str
    place: str


class ReceiptRequest(TypedDict):
    """The receipts that the host must store."""

    receipts: list[RelayedReceipt]


_MODULE = "key_archive"
FACTS: Step[FactsRequest, FactsReply, FactsRow] = Step("facts", _MODULE)
SEAL: Step[SealRequest, SealReply, None] = Step("seal", _MODULE)
PROVE: Step[ProveRequest, ProveReply, None] = Step("prove", _MODULE)
RECEIPT: Step[ReceiptRequest, None, None] = Step("receipt", _MODULE)
STEPS = (FACTS, SEAL, PROVE, RECEIPT)
