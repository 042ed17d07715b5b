# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate a recovery request's second ephemeral key, in the token that the keys are recovered into.

That key can only unwrap. A recovery request has a single target token, because one ephemeral key must unwrap all of its
keys. Nothing attests that the key is in a token: agents who need certainty check the owner's host out of band
(docs/threat-model.md). A token that imports the keys instead (memory_keys.py) gets no such key.
"""

from __future__ import annotations

from ..._base.errors import NotWrappable, OptionError
from ..._base.formats import times
from ..._base.locations.batches import StoreContext
from ..._lifecycle.key_access.open_tokens import key_in_errors
from ..._pki.keys import token_label_pairs
from ..._pki.statements.request_statement import NO_UNWRAPPING
from ..._pki.tokens import unwrapping
from . import memory_keys
from .installation import open_target_tokens


class TargetToken:
    """The token that the keys of a recovery request are recovered into."""

    def __init__(self, context: StoreContext) -> None:
        """Log in to the one token that the context's items name.

        Raises:
            OptionError: The items name several tokens, or there is no PIN.
            NotWrappable: The token cannot unwrap keys, and may not or cannot import them.
            KeyReferenceError, TokenError, WrongPin: An item's token cannot be used. The error names the item.
        """
        tokens = open_target_tokens(context)
        if len(tokens.all) != 1:
            raise OptionError(
                "keys: all keys of a recovery request must go into the same token; create a request for each token"
            )
        self._token = tokens.all[0]
        allows_import = all(item.get("through_memory") for item in context.items)
        self._imports = allows_import and not memory_keys.can_wrap(self._token)
        with key_in_errors(context.items[0]["key"]):
            self._token.require_owner_access()  # before agents approve a request that this user cannot complete
            if self._imports:
                for item in context.items:
                    memory_keys.check_can_import(self._token, item.get("algorithm"))
            elif not self._token.capabilities.has_session_keys:
                raise NotWrappable(
                    "this token or card cannot unwrap keys. Set through_memory: true in each key's item, to import it "
                    "from this host's memory; or recover the key into a file, and import it into the card with "
                    "key_export"
                )
        self._token.objects = token_label_pairs.survey(self._token.session)

    def has_ephemeral_key(self, public_key: bytes) -> bool:
        """Return whether the token still has the ephemeral key that an earlier run generated for a recovery request."""
        if self._imports:
            return not public_key
        return any(item.kind == "private_key" and item.public_key == public_key for item in self._token.objects)

    def generate_ephemeral_key(self, nonce: str, expires: str) -> tuple[bytes, str]:
        """Generate a temporary key pair in the token, with which it will unwrap the keys of one recovery request.

        The temporary keys of expired requests are removed first. ``nonce`` and ``expires`` are the new request's.

        Returns:
            The DER SubjectPublicKeyInfo of the new key, and the OAEP hash that the token supports.

        Raises:
            TokenError: The token cannot unwrap keys.
        """
        if self._imports:
            return b"", NO_UNWRAPPING
        unwrapping.remove_ephemeral_keys(self._token.objects, times.now())
        return unwrapping.generate_ephemeral_key(self._token.session, nonce, expires)
