# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Sign CSRs and answer challenges with a private key in memory, whichever store it came from."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from ..._base.algorithms import cannot_sign
from ..._base.model import PrivateKey
from ..._pki.keys import file as key_file
from ..._pki.usage import csr_profiles
from ..._protocol.challenge import Challenge
from .store import ProvingKey

if TYPE_CHECKING:
    from ..._pki.usage.possession_statement import Signer


@dataclass(frozen=True)
class LoadedKey(ProvingKey):
    """A private key in memory. It is fully validated only when it is used, since that is slow for RSA."""

    key: PrivateKey = field(repr=False)

    def build_csr(self, content: csr_profiles.Content) -> bytes:
        """Return a new CSR as PEM. It is unsigned if the key cannot sign."""
        facts = self.facts
        if not (content.challenge_password or cannot_sign(facts.algorithm)):
            return csr_profiles.write(content, key_file.validate_and_load(self.key))
        # cryptography can neither omit the signature nor choose an attribute's string type. Both are rare.
        from ..._pki.usage import external_csr

        signer = self.build_signer()  # also validates a key that cannot sign
        if cannot_sign(facts.algorithm):
            return external_csr.write_unsigned(content, facts.public_key)
        return external_csr.write(
            content, facts.public_key, facts.algorithm, lambda info: signer.sign(info, content.signature_hash)
        )

    def build_signer(self) -> Signer:
        """Return the key's public key, and a function that signs with it."""
        # Not at the top: cryptography signs most CSRs itself.
        from ..._pki.usage import possession_statement

        return possession_statement.build_signer(key_file.validate_and_load(self.key))

    def answer_challenge(self, key_id: str, challenge: Challenge) -> str:
        """Return the answer to a challenge; raise PossessionNotProven if it was not created for this key."""
        # Not at the top: most keys sign their CSRs.
        from ..._pki.keys import possession

        return possession.answer_challenge(key_file.validate_and_load(self.key), key_id, challenge)
