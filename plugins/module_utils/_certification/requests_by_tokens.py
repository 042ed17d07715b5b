# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Provide CSRs for keys on tokens. A signing key signs in its token; a nonsigning key has a CSR from its generation.

A card never lets a nonsigning key sign. Its CSR is therefore unsigned, and can be created at any time.

Each token is logged in to once, and nothing on it is changed.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from ansible_collections.keyops.lifecycle.plugins.module_utils._certification.kept_requests import KeptRequests
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    KeyNotFound,
    OptionError,
    StateError,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import lock_folder
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.open_tokens import Asked, OpenTokens, named
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference, token_facts, token_halves
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.csr import KeyAccess
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.csr_content import ContentOptions
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import session, signing
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import foreign_request, request_profiles, usages
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.possession_statement import Signer

try:
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    note_missing_library(error)

_CONTENT: Final = ("subject", "subject_alt_name", "extended_key_usage", "extensions")


def _show(content: request_profiles.Content) -> str:
    """Describe a CSR's content by option: ``subject "CN=a", subject_alt_name DNS:a, DNS:b``."""
    facts = content.facts()
    descriptions = []
    for name in _CONTENT:
        value = facts[name]
        if not value:
            continue
        if isinstance(value, str):
            descriptions.append(f'{name} "{value}"')
        else:
            descriptions.append(f"{name} {', '.join(value)}")
    return ", ".join(descriptions)


@dataclass(frozen=True)
class TokenKey:
    """A key on a token, used instead of a ``PrivateKey``.

    Attributes:
        facts: The public facts. The bound usage is ``signature`` for every key that may sign.
        handle: The python-pkcs11 object, valid while the tokens are open.
        login: The result of ``signing.give_pin``.
        kept: The PEM and content of the CSR that was stored when a nonsigning key was generated.
        on_card: Whether it is a nonsigning key that could never sign (unsigned_request.py).
    """

    facts: KeyFacts
    handle: Any = field(repr=False)
    login: dict[str, str] = field(default_factory=dict, repr=False)
    kept: tuple[bytes, request_profiles.Content] | None = field(default=None, repr=False)
    on_card: bool = False

    def usage(self, declared: str | None) -> str | None:
        """Return the key's usage. A token does not distinguish the three signing usages, so the option decides.

        Raises:
            OptionError: The key signs, and no usage is declared.
        """
        bound = self.facts.bound_usage
        if bound not in usages.SIGNING:
            return bound
        if declared is None:
            raise OptionError("usage: is missing; a token does not show which of the signing usages its key has")
        return declared if declared in usages.SIGNING else bound

    def content(self, item: ContentOptions, usage: str) -> request_profiles.Content:
        """Return the desired content of the key's CSR.

        Raises:
            OptionError: An option is invalid, or a nonsigning key has no stored CSR that matches the options.
        """
        facts = self.facts
        if usage in usages.SIGNING or self.on_card:
            return request_profiles.read_wanted(item, usage, facts.key_id, facts.algorithm)
        if self.kept is None:
            raise OptionError(
                "the key was generated without a CSR, and its token does not let it sign one now. Have its "
                "certificate issued from its public key (private_key_info returns it), or generate a key with "
                "request: in private_key"
            )
        if item.get("challenge_password"):
            raise OptionError("challenge_password: the token does not let this key sign another CSR; omit the option")

        _pem, stored = self.kept
        if not any(item.get(name) for name in _CONTENT):
            return stored
        desired = request_profiles.read_wanted(item, usage, facts.key_id, facts.algorithm)
        if stored not in (desired, request_profiles.omit_derived_emails(desired, item)):
            raise OptionError(
                f"subject: the CSR that was created with this key has {_show(stored)}, and its token does not "
                "let it sign another. Give the same values, omit the options, or replace the key"
            )
        return stored

    def request(self, content: request_profiles.Content) -> bytes:
        """Return the key's stored CSR or a new one, as PEM. Raise TokenError if the token refuses to sign."""
        if self.kept is not None:
            return self.kept[0]
        facts = self.facts
        if self.on_card:
            return foreign_request.write_unsigned(content, facts.public_key)

        def sign(message: bytes) -> bytes:
            return signing.sign(self.handle, facts.algorithm, content.signature_hash, message, self.login)

        return foreign_request.write(content, facts.public_key, facts.algorithm, sign)


class TokenKeys:
    """A context manager that opens the tokens of a task's keys, so that the keys can sign."""

    def __init__(self, items: Sequence[KeyAccess], state_dir: str, check_mode: bool) -> None:
        """Check the URIs and PINs. Check mode allows a missing token, which a real run would have created.

        Raises:
            OptionError: An item has no PIN, or has a passphrase.
        """
        requested = []
        for item in items:
            with named(item["key"]):
                if item["passphrase"] is not None:
                    raise OptionError("passphrase: a key on a token has a PIN, not a passphrase: give pin")
                uri = reference.parse(item["key"]).uri
                pin = session.choose_pin(item.get("pin"), uri)
                requested.append(Asked(item["key"], uri, pin))
        self._tokens = OpenTokens(requested, lock_folder(state_dir, check_mode), missing_ok=check_mode)
        self._kept = KeptRequests(state_dir)

    def __enter__(self) -> TokenKeys:
        """Open the tokens and read their objects."""
        self._tokens.__enter__()
        try:
            for token in self._tokens.all:
                token.survey()
        except BaseException:
            self._tokens.__exit__()
            raise
        return self

    def __exit__(self, *raised: object) -> None:
        """Close the tokens."""
        self._tokens.__exit__(*raised)

    def signer(self, options: KeyAccess) -> Signer:
        """Return the token key of the option ``possession``, which signs the CSR of a key that cannot sign.

        Raises:
            KeyNotFound, OptionError: The key is missing, or may not sign.
            TokenAmbiguous, KeyExists, KeyUnreadable: The URI does not identify one readable key.
        """
        with named(options["key"]):
            key = self.key(options)
            if key is None:
                raise KeyNotFound("there is no such key on the token; generate it with private_key first")
            if key.facts.bound_usage not in usages.SIGNING:
                raise OptionError("possession.key: its token does not let it sign")
        facts = key.facts
        handle = key.handle

        def sign(message: bytes, hash_name: str | None) -> bytes:
            return signing.sign(handle, facts.algorithm, hash_name, message, key.login)

        return Signer(serialization.load_der_public_key(facts.public_key), sign)

    def key(self, item: KeyAccess) -> TokenKey | None:
        """Return the token key that the item's URI identifies, or None if it is missing.

        Raises:
            TokenAmbiguous, KeyExists, KeyUnreadable: The URI does not identify one readable key.
            StateError: The key's stored CSR is damaged.
        """
        token = self._tokens.of(item["key"])
        if token is None:
            return None
        pair = token.key(reference.parse(item["key"]).uri)
        if pair is None:
            return None

        token_halves.require_own(pair.private)
        facts = token_facts.facts_of(pair.private)
        if facts.bound_usage in usages.SIGNING:
            return TokenKey(facts, pair.private.handle, signing.give_pin(pair.private.attributes, token.pin))
        if not token.copies:
            return TokenKey(facts, pair.private.handle, on_card=True)

        stored = self._kept.read(facts.key_id)
        if stored is None:
            return TokenKey(facts, pair.private.handle)
        pem, content, path = stored
        if content is None or content.key_id != facts.key_id:
            raise StateError(f"the stored CSR of the key {facts.key_id[:16]}... is damaged; remove it from {path}")
        return TokenKey(facts, pair.private.handle, kept=(pem, content))
