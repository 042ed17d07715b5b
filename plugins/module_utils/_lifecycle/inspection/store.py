# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""What private_key_info needs from a key store, and the values that a store returns."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Protocol

from ..._base.errors import KeyopsError
from ..._base.model import KeyFacts
from ..._pki.discovery.search import FileInfo
from ..._pki.usage import evidence_gathering
from ..._pki.usage.key_evidence import CertificateFacts
from ..._protocol.private_key_info import KeyItem, TokenRow


@dataclass(frozen=True)
class InspectedKey:
    """The observed state of one key location.

    Attributes:
        item: The key's options. A key that the option ``keys`` does not name has only ``key``.
        exists: Whether something is there, even if it is unreadable. False with an ``error`` means that it is unknown.
        facts: The key's public facts, or None if they cannot be read.
        error: The reason why something cannot be read, or None.
        named_certificates: The certificates and CSRs in the item's ``certificates``; empty if they cannot be read.
        encrypted, container: None if unknown.
        path, file_info: The key's file and its metadata, if it has one that can be read.
        part: The key's position in a file with several keys, or None.
        is_embedded: Whether the search found the key as a PEM block within other text.
        token: The key's token and attributes, if it is on a token that is available.
    """

    item: KeyItem = field(repr=False)
    exists: bool = False
    facts: KeyFacts | None = None
    error: KeyopsError | None = None
    named_certificates: tuple[CertificateFacts, ...] = ()
    encrypted: bool | None = None
    container: str | None = None
    path: str = ""
    file_info: FileInfo | None = None
    part: int | None = None
    is_embedded: bool = False
    token: TokenRow | None = None

    def with_facts(self, facts: KeyFacts) -> InspectedKey:
        """Return the key with its public facts, and with the certificates that its item names or their error."""
        key = replace(self, exists=True, facts=facts, container=facts.container)
        try:
            certificates = evidence_gathering.read_named_certificates(self.item.get("certificates", ()))
        except KeyopsError as error:
            return replace(key, error=error)
        return replace(key, named_certificates=certificates)


@dataclass(frozen=True)
class KeptKey:
    """A successor or predecessor (``kind``) at ``location``, and the ``item`` of the key to which it belongs."""

    location: str
    kind: str
    facts: KeyFacts
    item: KeyItem = field(repr=False)


@dataclass
class Inspection:
    """The keys of one store, or of the whole host.

    Attributes:
        named: One key for each item, in the same order.
        others: The keys that no item names.
        kept: The keys that the host's records show to be successors or predecessors (kept_keys.py).
        certificates: The certificates that the store holds. They are usage evidence for every key of the task.
        decrypted_digests: The SHA-256 digests of the encrypted files whose certificates are among these.
        problems: A message for everything else that could not be read.
    """

    named: list[InspectedKey] = field(default_factory=list)
    others: list[InspectedKey] = field(default_factory=list)
    kept: list[KeptKey] = field(default_factory=list)
    certificates: list[CertificateFacts] = field(default_factory=list)
    decrypted_digests: set[str] = field(default_factory=set)
    problems: list[str] = field(default_factory=list)


class InspectingStore(Protocol):
    """A store whose keys the audit, a compromise and a retirement can see."""

    @abstractmethod
    def inspect_keys(self, items: Sequence[KeyItem], with_kept_keys: bool) -> Inspection:
        """Read the public facts of the items' keys, and change nothing. A key's error is returned, and not raised.

        Args:
            with_kept_keys: Also return the keys at the locations of their successors and predecessors, unless a search
                of directories finds those.
        """


def build_found_item(key: str) -> KeyItem:
    """Return an item like those of the option ``keys``, with default options, for a location that no item names."""
    return KeyItem(
        key=key,
        passphrase=None,
        format=None,
        pin=None,
        usage=None,
        certificate=None,
        certificates=[],
        chain=None,
        fullchain=None,
        rotation_dir=None,
    )
