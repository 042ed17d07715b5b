# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What private_key looks at before, and after, keys on tokens come and go; each is a refusal, or what leads to one."""

from __future__ import annotations

import time
from collections.abc import Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import NONSIGNING
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    KeyExists,
    NotArchivedRefused,
    NotWrappable,
    OptionError,
    TokenError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._generation.key_plan import (
    Decision,
    ExistingKey,
    Wish,
    relies_on_archive,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.open_tokens import OpenToken, named
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import token_halves
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import library as libraries
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import objects, templates
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.key_pairs import Pair
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.objects import TokenObject
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.uri import TokenUri

#: How often the token is looked at when that fails.
_LOOKS = 5


def list_unprotected(wish: Wish, existing: ExistingKey, token: OpenToken) -> list[str]:
    """How the key's attributes are otherwise than they must be.

    What a card's own tool has made to decrypt may unwrap as well; no card wraps anything.
    """
    extractable = {"required": True, "never": False}.get(wish.token.archive)
    if extractable and existing.receipt is not None:
        extractable = None  # it is archived, and one that was recovered stays inside
    # One that was recovered only decrypts.
    unwraps = None if not token.copies or (wish.token.unwrap and existing.receipt is not None) else wish.token.unwrap
    attributes = existing.token.private.attributes
    if token.facts.manufacturer == "piv_II" and wish.usage not in NONSIGNING:
        # OpenSC adds DECRYPT to a PIV card's RSA signing keys. SIGN is still required, so the key is never archived.
        attributes = {**attributes, "decrypt": False}
    faults = templates.find_faults(attributes, wish.usage, extractable, unwraps, wish.token.sealed)
    if extractable and "EXTRACTABLE is false" in faults:
        faults.append(
            "so it cannot be archived from there, and this host has no archive receipt for it. If the vault has it, "
            "give archive: possible; if not, replacing this key loses the data encrypted to it"
        )
    return faults


def require_archived_itself(decision: Decision) -> None:
    """Archives are confirmed by key ID, which comes from the public half: the private half must be that key."""
    wish = decision.wish
    if not relies_on_archive(decision):
        return
    key = decision.present_key
    with named(wish.key):
        try:
            token_halves.prove(key.token.private)
        except TokenError as error:
            raise NotArchivedRefused(
                f"the token cannot prove that this is the key {key.facts.key_id[:16]}..., so it may be unarchived, "
                f"and is neither removed nor replaced ({error}). Give destroy_unarchived: true to destroy it "
                "permanently"
            ) from error


def check_can_archive(token: OpenToken, wish: Wish) -> None:
    """Raise NotWrappable for a key that is to be archived, on a card: it gives no key out, and would keep the trial."""
    if wish.token.archive == "required" and not token.copies:
        raise NotWrappable(
            f"archive: the card {token.facts.label!r} cannot export keys, so a key generated on it can never be "
            "archived. Generate the key in a file, archive it, and import it into the card with key_export; or give "
            "archive: never"
        )


def check_id(token: OpenToken, uri: TokenUri) -> None:
    """Raise KeyExists unless a new key may have the label and the ID that were given for it.

    Raises:
        OptionError: it has no label.
    """
    if uri.label is None:
        raise OptionError(
            f"key: no private key has this id; {objects.tell_private_keys(token.objects)}. Name one of these, "
            "generate the key with the card's own tool, or name a new one by object= (its label)"
        )
    if token.private(uri.label) and token.has_fixed_labels:
        raise KeyExists("this token cannot relabel keys, so it cannot replace one safely; give another object=")
    if uri.object_id is None:
        return
    if token.private(uri.label):
        raise KeyExists("a key with a given id cannot be replaced, since both would have it; give another id=")
    for other in token.objects:
        if other.object_id == uri.object_id.hex() and other.kind.endswith("_key"):
            raise KeyExists(f"the id belongs to the object {other.label!r} on the token; give another")


def _list_private_keys(token: OpenToken) -> list[TokenObject]:
    """Names and IDs of the token's private keys, although another host may destroy some of them meanwhile."""
    for left in reversed(range(_LOOKS)):
        try:
            with libraries.token_errors(f"reading the objects of the token {token.facts.label!r}"):
                return objects.names(token.session, "private_key")
        except TokenError:
            if not left:
                raise
        time.sleep(0.1)
    raise AssertionError("the last look ends or raises")


def list_others(token: OpenToken, mine: Mapping[str, tuple[Wish, Pair]]) -> list[TokenObject]:
    """For each label of new pairs, one private key of this label that is another one."""
    if not mine:
        return []
    private_keys = _list_private_keys(token)
    doubled = {
        key.label: key
        for key in private_keys
        if key.label in mine and key.object_id != mine[key.label][1].private.object_id
    }
    return list(doubled.values())
