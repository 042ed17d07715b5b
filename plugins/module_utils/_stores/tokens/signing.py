# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Provide CSRs for keys on tokens. A signing key signs in its token; a nonsigning key has a CSR from its generation.

A card never lets a nonsigning key sign. Its CSR is therefore unsigned, and can be created at any time.

Each token is logged in to once, and nothing on it is changed.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Final

from ansible_collections.keyops.lifecycle.plugins.module_utils._certification.store import ProvingKey, ProvingStore
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    OptionError,
    StateError,
    record_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import choose_lock_directory
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.open_tokens import (
    OpenTokens,
    RequestedKey,
    key_in_errors,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import token_facts, token_key_match
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.csr import KeyAccess
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.csr_content import ContentOptions
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.batches import StoreContext
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens import shared_csrs
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens.stored_csrs import StoredCsrs
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import session, signing
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import uri as uris
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import csr_profiles, external_csr, usages
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.possession_statement import Signer

try:
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)

_CONTENT_OPTIONS: Final = ("subject", "subject_alt_name", "extended_key_usage", "extensions")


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
        handle: The python-pkcs11 object, valid while the tokens are open.
        login: The result of ``signing.build_pin_arguments``.
        stored_csr: The PEM and content of the CSR that was stored when a nonsigning key was generated.
        on_card: Whether it is a nonsigning key that could never sign (unsigned_csr.py).
    """

    handle: Any = field(repr=False)
    login: dict[str, str] = field(default_factory=dict, repr=False)
    stored_csr: tuple[bytes, csr_profiles.Content] | None = field(default=None, repr=False)
    on_card: bool = False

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
        """Return the subject and extensions for this token key's CSR, from the options in ``item`` and its purpose.

        An encryption key in an HSM can sign a CSR only while it is generated. For such a key, return the content of the
        CSR that was saved then.

        Raises:
            OptionError: An option is invalid, or such a key has no stored CSR that matches the options.
        """
        if usage in usages.SIGNING or self.on_card:
            return super().build_csr_content(item, usage)
        if self.stored_csr is None:
            raise OptionError(
                "the key was generated without a CSR, and its token does not let it sign one now. Have its "
                "certificate issued from its public key (private_key_info returns it), or generate a key with "
                "request: in private_key"
            )
        if item.get("challenge_password"):
            raise OptionError("challenge_password: the token does not let this key sign another CSR; omit the option")

        _pem, stored = self.stored_csr
        if not any(item.get(name) for name in _CONTENT_OPTIONS):
            return stored
        desired = super().build_csr_content(item, usage)
        if stored not in (desired, csr_profiles.omit_derived_emails(desired, item)):
            raise OptionError(
                f"subject: the CSR that was created with this key has {_describe_csr(stored)}, and its token does not "
                "let it sign another. Give the same values, omit the options, or replace the key"
            )
        return stored

    def build_csr(self, content: csr_profiles.Content) -> bytes:
        """Return a PEM CSR for this token key: the one saved at its generation, or else a new one with ``content``.

        For a smart card's encryption key, the CSR is unsigned. Raise TokenError if the token refuses to sign.
        """
        if self.stored_csr is not None:
            return self.stored_csr[0]
        facts = self.facts
        if self.on_card:
            return external_csr.write_unsigned(content, facts.public_key)
        return external_csr.write(
            content, facts.public_key, facts.algorithm, lambda info: self._sign(info, content.signature_hash)
        )

    def build_signer(self) -> Signer:
        """Return what signs the CSR of another key (RFC 9883); raise OptionError if this key may not sign."""
        if self.facts.bound_usage not in usages.SIGNING:
            raise OptionError("possession.key: its token does not let it sign")
        return Signer(serialization.load_der_public_key(self.facts.public_key), self._sign)

    def _sign(self, message: bytes, hash_name: str | None) -> bytes:
        """Sign ``message`` in the token. ``hash_name`` is None for an algorithm without a separate hash."""
        return signing.sign(self.handle, self.facts.algorithm, hash_name, message, self.login)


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
        if facts.bound_usage in usages.SIGNING:
            return TokenKey(facts, pair.private.handle, signing.build_pin_arguments(pair.private.attributes, token.pin))
        if not token.can_copy_objects:
            return TokenKey(facts, pair.private.handle, on_card=True)

        stored = self._stored_csrs.read(facts.key_id)
        if stored is None:
            shared = shared_csrs.read(token, pair.private.object_id, facts.key_id)
            return TokenKey(facts, pair.private.handle, stored_csr=shared)
        pem, content, path = stored
        if content is None or content.key_id != facts.key_id:
            raise StateError(f"the stored CSR of the key {facts.key_id[:16]}... is damaged; remove it from {path}")
        return TokenKey(facts, pair.private.handle, stored_csr=(pem, content))
