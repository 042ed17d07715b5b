# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""What csr and key_certificate need from a key store: keys that sign their CSRs, or prove their possession."""

from __future__ import annotations

from abc import ABC, abstractmethod
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol

from ..._base.errors import KeyNotFound, KeyopsError, PossessionNotProven
from ..._base.messages import Message
from ..._base.model import KeyFacts
from ..._base.playbook_names import APPLY
from ..._base.remedies import offer
from ..._pki.usage import csr_profiles
from ..._protocol.challenge import Challenge
from ..._protocol.csr import KeyAccess
from ..._protocol.csr_content import ContentOptions

if TYPE_CHECKING:
    from ..._pki.usage.possession_statement import Signer


@dataclass(frozen=True)
class WantedCertificate:
    """A key's current certificate, for a store with the capability ``holds_certificates``.

    Attributes:
        is_required: Whether to store it even if the store has no earlier certificate (``certificate_on_token``).
        replaced_key_id: The ID of the key that a rotation has just replaced.
    """

    der: bytes = field(repr=False)
    is_required: bool
    replaced_key_id: str | None = None


@dataclass(frozen=True)
class ProvingKey(ABC):
    """A key in an open store. For one that can be loaded into memory, use ``LoadedKey`` (loaded_keys.py)."""

    facts: KeyFacts

    def determine_usage(self, declared: str | None) -> str | None:
        """Return the usage that the key itself states; ``declared`` decides if it states several as one."""
        return self.facts.bound_usage

    def build_csr_content(self, item: ContentOptions, usage: str) -> csr_profiles.Content:
        """Return the subject and extensions that the key's CSR should have; raise OptionError for invalid options."""
        return csr_profiles.build_desired_content(item, usage, self.facts.key_id, self.facts.algorithm)

    def accepts_csr(self, existing: csr_profiles.Content, desired: csr_profiles.Content) -> bool:
        """Return whether a verified CSR is kept, given its content and the desired one."""
        return existing == desired

    def check_new_csr(self, content: csr_profiles.Content, location: str) -> Message | None:
        """Raise OptionError if the key cannot get a CSR with this content; return a message about that CSR, or None."""
        return None

    def preserve_csr(self, pem: bytes) -> None:
        """Save a verified CSR of this key that is about to be replaced, if the key could not sign it again."""
        return

    @property
    def is_challenged(self) -> bool:
        """Whether the key must answer a challenge if its CSR is unsigned although its algorithm can sign."""
        return True

    @abstractmethod
    def build_csr(self, content: csr_profiles.Content) -> bytes:
        """Return the key's CSR as PEM. It is unsigned if the key cannot sign."""

    @abstractmethod
    def build_signer(self) -> Signer:
        """Return what signs the CSR of another key, which cannot sign (RFC 9883)."""

    def answer_challenge(self, key_id: str, challenge: Challenge) -> str:
        """Answer a challenge (_pki/keys/possession.py)."""
        raise PossessionNotProven(f"key {key_id}: its store cannot answer a challenge")


class ProvingStore(Protocol):
    """A store whose keys can be certified. No key is changed. A subclass needs only the abstract method."""

    @abstractmethod
    def find_proving_key(self, access: KeyAccess) -> ProvingKey | None:
        """Return the key that an item names, or None if it is missing."""

    def store_certificate(self, access: KeyAccess, wanted: WantedCertificate) -> None:
        """Update the certificate that is stored with a key. A store that does so has ``holds_certificates``."""
        return

    def load_possession_signer(self, access: KeyAccess) -> Signer:
        """Return the signer for the key that the option ``possession`` names; any error names that key."""
        try:
            key = self.find_proving_key(access)
            if key is None:
                raise explain_missing_key()
            return key.build_signer()
        except KeyopsError as error:
            raise type(error)(f"{access['key']}: {error.cause}", error.remedy) from error


def explain_missing_key() -> KeyNotFound:
    """Return the error for a key that is to sign, but does not exist."""
    remedy = offer(f"generate it with private_key or {APPLY.playbook}", "run", playbook="apply")
    return KeyNotFound("there is no key", remedy)
