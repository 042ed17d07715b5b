# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read all objects of PKCS#11 tokens for an inspection, with one login and one pass for each token."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from ..._base.errors import WrongPin
from ..._base.locations.uri import TokenUri
from ..._lifecycle.key_access import token_certificates
from ..._lifecycle.key_access.token_items import TOKEN_PARTS
from ..._pki.keys import token_key_match, token_label_pairs
from ..._pki.tokens import library as libraries
from ..._pki.tokens import session
from ..._pki.tokens.library import TokenFacts
from ..._pki.tokens.objects import TokenObject
from ..._pki.usage.key_evidence import CertificateFacts


@dataclass(frozen=True)
class TokenContents:
    """The private keys and certificates that were read from one token."""

    library_path: str
    facts: TokenFacts
    logged_in: bool
    private_keys: list[TokenObject] = field(repr=False)
    certificates: tuple[CertificateFacts, ...] = ()
    problems: tuple[str, ...] = ()

    @property
    def name(self) -> tuple[str, str]:
        """The values that identify the token, whichever path of its library was used."""
        return self.facts.serial, self.facts.label


class TokenReader:
    """Reads each token once, and a second time if there was no PIN the first time and there is one now."""

    def __init__(self) -> None:
        """Start without any token."""
        self._by_slot: dict[tuple[str, int], TokenContents] = {}
        self._rejections: dict[tuple[str, int], WrongPin] = {}

    @property
    def tokens(self) -> list[TokenContents]:
        """The tokens that were read so far."""
        return list(self._by_slot.values())

    def read(self, token_uri: TokenUri, pin: str | None) -> list[TokenContents]:
        """Return the contents of the initialized tokens that a PKCS#11 URI selects; raise TokenError."""
        library_path = str(token_uri.module_path)
        library = libraries.load(library_path)
        selectors = {name: getattr(token_uri, name) for name in TOKEN_PARTS}
        if any(selectors.values()):
            tokens = [libraries.find(library, selectors)]
        else:
            tokens = libraries.list_tokens(library)

        selected = []
        for facts, token in tokens:
            if not facts.initialized:
                continue
            slot = (library_path, facts.slot_id)
            if slot in self._rejections:  # other items may lack a PIN, or have another wrong one
                raise self._rejections[slot]
            cached = self._by_slot.get(slot)
            if cached is None or (pin is not None and not cached.logged_in):
                try:
                    self._by_slot[slot] = _read_contents(library_path, facts, token, pin)
                except WrongPin as error:
                    self._rejections[slot] = error
                    raise
            selected.append(self._by_slot[slot])
        return selected


def _read_contents(library_path: str, facts: TokenFacts, token: Any, pin: str | None) -> TokenContents:
    """Open a session, log in if there is a PIN, and read all objects and certificates of one token."""
    has_pin = pin is not None
    # A writable session shows which of the attributes that a smart card reports are true (claims.py).
    with session.opened(token, pin, writable=has_pin) as token_session:
        token_objects = [
            token_key_match.flag_mismatch(token_object) for token_object in token_label_pairs.survey(token_session)
        ]
        certificates, problems = token_certificates.read(token_objects, facts)
    private_keys = [token_object for token_object in token_objects if token_object.kind == "private_key"]
    return TokenContents(library_path, facts, has_pin, private_keys, certificates, problems)
