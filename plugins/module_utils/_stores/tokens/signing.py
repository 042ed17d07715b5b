# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Provide CSRs for keys on tokens. A signing key signs in its token; a nonsigning key has a CSR from its generation.

A nonsigning key cannot sign again, so any verified CSR of it with the desired content is used. Otherwise its CSR is
unsigned, and the key answers a challenge instead. On a card it never signs, and is not challenged.

Each token is logged in to once, and no key on it is changed.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Final

from ..._base.errors import OptionError, StateError, record_missing_library
from ..._base.locations import uri as uris
from ..._base.locations.batches import StoreContext
from ..._base.messages import Message
from ..._base.remedies import Remedy
from ..._lifecycle.certification.store import ProvingKey, ProvingStore, WantedCertificate, explain_missing_key
from ..._lifecycle.key_access.key_files import choose_lock_directory
from ..._lifecycle.key_access.open_tokens import OpenTokens, RequestedKey, key_in_errors
from ..._pki.keys import identity, possession, token_facts, token_key_match
from ..._pki.tokens import card, session, signing
from ..._pki.tokens.objects import TokenObject
from ..._pki.usage import csr_profiles, external_csr, unsigned_csr, usages
from ..._pki.usage.possession_statement import Signer
from ..._protocol.challenge import Challenge
from ..._protocol.csr import KeyAccess
from ..._protocol.csr_content import ContentOptions
from . import certificates, shared_csrs
from .stored_csrs import StoredCsrs

try:
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)

_CONTENT_OPTIONS: Final = ("subject", "subject_alt_name", "extended_key_usage", "extensions")
_STRONG_HASHES: Final = ("sha256", "sha384", "sha512")


def _describe_csr(content: csr_profiles.Content) -> str:
    """Format a CSR's subject, alternative names, extended key usages and other extensions for an error message.

    An example is ``subject "CN=a", subject_alt_name DNS:a, DNS:b``.
    """
    facts = content.describe()
    descriptions = []
    for name in _CONTENT_OPTIONS:
        value = facts[name]
        if not value:
            continue
        if isinstance(value, str):
            descriptions.append(f'{name} "{value}"')
        else:
            descriptions.append(f"{name} {', '.join(value)}")
    return ", ".join(descriptions)


@dataclass(frozen=True)
class TokenKey(ProvingKey):
    """A key on a token.

    Attributes:
        facts: The public facts. The bound usage is ``signature`` for every key that may sign.
        private: The private key object, valid while the tokens are open.
        stored_csrs: The host's stored CSRs.
        stored_csr: The PEM and content of the CSR that was stored when a nonsigning key was generated.
        on_card: Whether it is a nonsigning key that could never sign (unsigned_csr.py).
    """

    private: TokenObject = field(repr=False)
    pin: str = field(repr=False)
    stored_csrs: StoredCsrs = field(repr=False)
    stored_csr: tuple[bytes, csr_profiles.Content] | None = field(default=None, repr=False)
    on_card: bool = False

    @property
    def _signs(self) -> bool:
        return self.facts.bound_usage in usages.SIGNING

    @property
    def is_challenged(self) -> bool:
        """Whether it is not on a card. Some cards lack the mechanisms that a challenge needs."""
        return not self.on_card

    def determine_usage(self, declared: str | None) -> str | None:
        """Return the purpose of this token key, such as ``key_transport``, according to its PKCS#11 attributes.

        They do not distinguish ``signature``, ``authentication`` and ``certificate_signing``, so among these the user's
        option ``usage`` (``declared``) decides.

        Raises:
            OptionError: The key signs, and no usage is declared.
        """
        bound = self.facts.bound_usage
        if bound not in usages.SIGNING:
            return bound
        if declared is None:
            raise OptionError("usage: is missing; a token does not show which of the signing usages its key has")
        return declared if declared in usages.SIGNING else bound

    def build_csr_content(self, item: ContentOptions, usage: str) -> csr_profiles.Content:
        """Return the desired subject and extensions, which are those of the stored CSR if the item names none.

        Raises:
            OptionError: An option is invalid.
        """
        if self.stored_csr is None:
            return super().build_csr_content(item, usage)
        _pem, stored = self.stored_csr
        if not any(item.get(name) for name in (*_CONTENT_OPTIONS, "challenge_password")):
            return stored
        desired = super().build_csr_content(item, usage)
        is_usable = self.accepts_csr(stored, desired) or stored == csr_profiles.omit_derived_emails(desired, item)
        return stored if is_usable else desired

    def accepts_csr(self, existing: csr_profiles.Content, desired: csr_profiles.Content) -> bool:
        """Accept any strong signature hash if the key cannot sign again."""
        if not self._signs and existing.signature_hash in _STRONG_HASHES:
            return replace(existing, signature_hash=desired.signature_hash) == desired
        return existing == desired

    def check_new_csr(self, content: csr_profiles.Content, location: str) -> Message | None:
        """Return a message if a key in an HSM gets an unsigned CSR; raise OptionError for a challenge password."""
        if self._signs or self.on_card or self._find_stored_csr(content):
            return None
        if content.challenge_password:
            raise OptionError("challenge_password: the token does not let this key sign another CSR; omit the option")
        cause = (
            f"{location}: its token does not let it sign, so its CSR is unsigned, which the issuer authority accepts "
            "and most CAs refuse"
        )
        if self.stored_csr:
            cause += f". Its signed CSR has {_describe_csr(self.stored_csr[1])}"
        remedy = Remedy("For those, put a signed CSR of this key at the CSR's path, or rotate the key")
        return Message("unsigned-token-csr", cause, remedy, place=location)

    def preserve_csr(self, pem: bytes) -> None:
        """Store a CSR that the key signed before it came into the token, so that a mistyped subject can be undone."""
        if self._signs or self.stored_csr is not None:
            return
        content = csr_profiles.read(pem)
        is_signed = not unsigned_csr.is_unsigned(csr_profiles.load(pem))
        if is_signed and content and content.key_id == self.facts.key_id and not content.challenge_password:
            self.stored_csrs.store({self.facts.key_id: pem})

    def build_csr(self, content: csr_profiles.Content) -> bytes:
        """Return a PEM CSR: signed now, stored, or else unsigned. Raise TokenError if the token refuses to sign."""
        facts = self.facts
        if not self._signs:
            return self._find_stored_csr(content) or external_csr.write_unsigned(content, facts.public_key)
        return external_csr.write(
            content, facts.public_key, facts.algorithm, lambda info: self._sign(info, content.signature_hash)
        )

    def _find_stored_csr(self, content: csr_profiles.Content) -> bytes | None:
        """Return the stored CSR as PEM if it has this content."""
        if self.stored_csr is None:
            return None
        pem, stored = self.stored_csr
        return pem if stored == content else None

    def answer_challenge(self, key_id: str, challenge: Challenge) -> str:
        """Have the token decrypt or derive the secret of a challenge, and return the answer."""
        return possession.answer_challenge(card.as_private_key(self.private, self.pin), key_id, challenge)

    def build_signer(self) -> Signer:
        """Return what signs the CSR of another key (RFC 9883); raise OptionError if this key may not sign."""
        if not self._signs:
            raise OptionError("possession.key: its token does not let it sign")
        return Signer(serialization.load_der_public_key(self.facts.public_key), self._sign)

    def _sign(self, message: bytes, hash_name: str | None) -> bytes:
        """Sign ``message`` in the token. ``hash_name`` is None for an algorithm without a separate hash."""
        login = signing.build_pin_arguments(self.private.attributes, self.pin)
        return signing.sign(self.private.handle, self.facts.algorithm, hash_name, message, login)


class TokenKeys(ProvingStore):
    """The ``ProvingStore`` for keys on tokens."""

    def __init__(self, context: StoreContext) -> None:
        """Open the tokens of the items until the call ends, and read their objects.

        A read-only call allows a missing token, which a real run would have created.

        Raises:
            OptionError: An item has no PIN.
        """
        requested = []
        for item in context.items:
            with key_in_errors(item["key"]):
                uri = uris.parse_key(item["key"])
                pin = session.choose_pin(item.get("pin"), uri)
                requested.append(RequestedKey(item["key"], uri, pin))

        lock_directory = choose_lock_directory(context.state_dir, context.read_only)
        self._tokens = context.stack.enter_context(OpenTokens(requested, lock_directory, missing_ok=context.read_only))
        for token in self._tokens.all:
            token.read_objects()
        self._state_dir = context.state_dir
        self._stored_csrs = StoredCsrs(context.state_dir)

    def find_proving_key(self, access: KeyAccess) -> TokenKey | None:
        """Return the token key that the item's URI identifies, or None if it is missing.

        Raises:
            TokenAmbiguous, KeyExists, KeyUnreadable: The URI does not identify one readable key.
            StateError: The key's stored CSR is damaged.
        """
        token = self._tokens.get_token(access["key"])
        if token is None:
            return None
        pair = token.find_key(uris.parse_key(access["key"]))
        if pair is None:
            return None

        token_key_match.require_match(pair.private)
        facts = token_facts.read_facts(pair.private)
        key = TokenKey(facts, pair.private, token.pin, self._stored_csrs)
        if facts.bound_usage in usages.SIGNING:
            return key
        stored = self._stored_csrs.read(facts.key_id)
        if stored is None and not token.capabilities.can_copy:  # It has signed neither there nor in memory.
            return replace(key, on_card=True)

        if stored is None:
            return replace(key, stored_csr=shared_csrs.read(token, pair.private.object_id, facts.key_id))
        pem, content, path = stored
        if content is None or content.key_id != facts.key_id:
            raise StateError(f"the stored CSR of the key {facts.key_id[:16]}... is damaged; remove it from {path}")
        return replace(key, stored_csr=(pem, content))

    def store_certificate(self, access: KeyAccess, wanted: WantedCertificate) -> None:
        """Update the key's certificate on its token.

        Raises:
            KeyNotFound, OptionError: The token lacks the key of the certificate.
        """
        token = self._tokens.get_token(access["key"])
        pair = token.find_key(uris.parse_key(access["key"])) if token else None
        if token is None or pair is None:
            raise explain_missing_key()
        if pair.private.key_id != identity.key_id_of_certificate(wanted.der):
            raise OptionError(f"key: {access['key']} is not the key of the CSR; create the CSR again with csr")
        certificates.keep_current(token, pair.private, wanted, self._state_dir)
