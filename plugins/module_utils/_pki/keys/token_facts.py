# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the public facts of a private key on a token, and derive its usage from its attributes.

- A key with SIGN or SIGN_RECOVER counts as a signing key everywhere, whatever else it may do. The attributes do not
  show which of the three signing usages it has.
- Attributes that can still be changed (MODIFIABLE) bind the key to no usage, because it may have signed before.
- An attribute that the token does not report is not assumed to be false; the usage is then ``conflict``.
- A token may hold several objects for one key, with different attributes. The key signs if any of them does.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace

from ..._base.errors import KeyUnreadable
from ..._base.model import KeyFacts
from ..tokens import objects
from ..tokens.objects import TokenObject
from . import identity
from .usage_attribute import CONFLICT

#: ``KeyFacts.container`` of a key on a token.
CONTAINER = "token"

_SIGNING_ATTRIBUTES = ("sign", "sign_recover")


def find_usage_of_attributes(attributes: Mapping[str, bool]) -> str | None:
    """Return the single purpose to which the PKCS#11 attributes of a private key restrict it.

    Args:
        attributes: The attributes that the token reports, by lower-case name.

    Returns:
        ``signature`` for any key that may sign; ``key_transport`` or ``key_agreement``; ``conflict`` if it may do both
        or neither, or SIGN is not reported; None if the attributes can still be changed.
    """
    if may_sign(attributes):
        return "signature"
    if "sign" not in attributes:
        return CONFLICT
    if attributes.get("modifiable", True):
        return None
    transports = bool(attributes.get("decrypt") or attributes.get("unwrap"))
    agrees = bool(attributes.get("derive"))
    if transports == agrees:
        return CONFLICT
    return "key_transport" if transports else "key_agreement"


def may_sign(attributes: Mapping[str, bool]) -> bool:
    """Return whether a key's PKCS#11 attributes allow signing."""
    return any(attributes.get(name) for name in _SIGNING_ATTRIBUTES)


def allows_everything(attributes: Mapping[str, bool]) -> bool:
    """Return whether a key may sign and also decrypt, unwrap or derive, like every key that NSS imports."""
    return may_sign(attributes) and any(attributes.get(name) for name in ("decrypt", "unwrap", "derive"))


def read_facts(key: TokenObject) -> KeyFacts:
    """Return the key ID, algorithm, public key and usage of a private key on a token.

    Raises:
        KeyUnreadable: The token does not expose the public key, or (HalvesDiffer) has another key's.
    """
    objects.require_consistent_key(key)
    if key.public_key is None and not key.object_id:
        raise KeyUnreadable(
            f"the token does not expose the public key of {key.label!r}: the key has no ID, and no public key object "
            "with its label could be proven to match it. Give both objects one ID, for example with p11tool --set-id"
        )
    if key.public_key is None:
        raise KeyUnreadable(
            f"the token does not expose the public key of {key.label!r}: there is no public key object with the same "
            "ID, or the key type is unsupported"
        )
    public_key = identity.canonicalize(key.public_key)
    return KeyFacts(
        identity.key_id(public_key),
        identity.read_algorithm_name(public_key),
        public_key,
        find_usage_of_attributes(key.attributes),
        CONTAINER,
        allows_everything(key.attributes),
    )


class UsageIndex:
    """The usages of private key objects by key ID: what any object of a key may do counts for all of them."""

    def __init__(self, token_objects: Iterable[TokenObject]) -> None:
        """Index the usages of these PKCS#11 private keys, from any tokens, by key ID; all attributes must be loaded."""
        self._usages: dict[str, set[str | None]] = {}
        self._only_sign: set[str] = set()
        self._unrestricted: set[str] = set()
        for item in token_objects:
            if item.kind != "private_key" or item.key_id is None:
                continue
            usages = self._usages.setdefault(item.key_id, set())
            usages.add(find_usage_of_attributes(item.attributes))
            if allows_everything(item.attributes):
                self._unrestricted.add(item.key_id)
            elif may_sign(item.attributes):
                self._only_sign.add(item.key_id)

    def merge_usages(self, facts: KeyFacts) -> KeyFacts:
        """Return a key's metadata with one usage that combines those of all its PKCS#11 objects.

        If they differ, the first of these wins: ``signature``, ``conflict`` (ambiguous), None (still modifiable).
        """
        usages = self._usages.get(facts.key_id, set()) | {facts.bound_usage}
        is_unrestricted = facts.allows_everything or facts.key_id in self._unrestricted
        facts = replace(facts, allows_everything=is_unrestricted and facts.key_id not in self._only_sign)
        if len(usages) == 1:
            return facts

        for usage in ("signature", CONFLICT, None):
            if usage in usages:
                return replace(facts, bound_usage=usage)
        return replace(facts, bound_usage=CONFLICT)
