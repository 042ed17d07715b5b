# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Key pairs on a token: how they come to be, and how they go. What they are: templates.py.

Invariants:

- What the token says of a new key is read and compared; a key that came out otherwise is destroyed at once.
- Where the token copies objects, a pair is made in the session and copied to the token when it is complete, with its
  attributes sealed. So its ID can be its key ID's begin, and a killed run leaves nothing but, at most, a public half:
  the public half is written first and destroyed last.
- Cards copy nothing, and many keep what is made in a session. There the pair is made on the card, under the label
  UNFINISHED. It is tried for what its usage forbids, and gets its ID and then its label when it is sound.
- A private key without its public half never comes from here. What a killed run has left has the label UNFINISHED, or
  is a public half alone, and the next run takes it away.
- An object gets the label REMOVED before it is destroyed, where it can get one: a card may keep a part (leftovers.py).
"""

from __future__ import annotations

import contextlib
import hashlib
import os
from dataclasses import dataclass, field
from typing import Any, ClassVar

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import BY_WORD
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    AlgorithmError,
    TokenError,
    TokenMisbehaved,
    UnsafeTokenRefused,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import objects, probe, templates
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.library import (
    explain_unwritten,
    has_one_cause,
    name_of,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.objects import REMOVED, UNFINISHED, TokenObject

# Whoever works on a token has loaded its library, and that says what is missing.
with contextlib.suppress(ImportError):
    from pkcs11 import Attribute, KeyType, ObjectClass, PKCS11Error
    from pkcs11.mechanisms import Mechanism

_MONTGOMERY = 0x1056  # CKM_EC_MONTGOMERY_KEY_PAIR_GEN, which python-pkcs11 has no name for
#: How the ID of a removed certificate begins.
_FREED = b"removed "
ALGORITHMS = ("rsa-2048", "rsa-3072", "rsa-4096", *(word for word, kind in BY_WORD.items() if kind.parameters))


@dataclass(frozen=True)
class NewKey:
    """A key that is to be made.

    Attributes:
        algorithm: one of ALGORITHMS.
        usage: one of the five.
        label: of both halves.
        object_id: of both halves; None for the first 20 bytes of the key ID.
        extractable: whether other keys of the token may wrap it. Never in clear.
        unwraps: whether it may unwrap keys into the token; for ``key_transport`` only.
        accepted: names of promises (probe.py) that it may break.
        sealed: whether its attributes stay as they are (renaming.py).
    """

    algorithm: str
    usage: str
    label: str
    object_id: bytes | None = None
    extractable: bool = False
    unwraps: bool = False
    accepted: tuple[str, ...] = ()
    sealed: bool = True


@dataclass(frozen=True)
class Pair:
    """The two halves of a key. ``public`` is None where the token has none."""

    private: TokenObject
    public: TokenObject | None = field(compare=False)


def check_can_make(token: Any, algorithm: str) -> None:
    """Raise AlgorithmError unless the token has what makes keys of this algorithm."""
    if algorithm not in ALGORITHMS:
        raise AlgorithmError(
            f"algorithm: {algorithm} cannot be generated on tokens; choose one of {', '.join(ALGORITHMS)}"
        )
    try:
        wanted = _choose_mechanism(token, algorithm)
        possible = int(wanted) in _list_mechanisms(token)
        if possible and algorithm.startswith("rsa-"):
            largest = int(token.slot.get_mechanism_info(wanted).max_key_length)
            possible = int(algorithm[4:]) <= largest or not largest
    except PKCS11Error as error:
        raise TokenError(f"listing the token's mechanisms: it returned {name_of(error)}") from error
    if not possible:
        raise AlgorithmError(
            f"algorithm: the token cannot generate keys of the type {algorithm}; choose another algorithm or another "
            "token"
        )


def _list_mechanisms(token: Any) -> set[int]:
    return {int(mechanism) for mechanism in token.slot.get_mechanisms()}


def _choose_mechanism(token: Any, algorithm: str) -> Any:
    if algorithm.startswith("rsa-"):
        return Mechanism.RSA_PKCS_KEY_PAIR_GEN
    if algorithm.startswith("ec-"):
        return Mechanism.EC_KEY_PAIR_GEN
    # PKCS#11 3.0 has a mechanism for X25519; SoftHSM makes such keys with the one for Ed25519.
    if algorithm == "x25519" and _MONTGOMERY in _list_mechanisms(token):
        return int.__new__(Mechanism, _MONTGOMERY)
    return Mechanism.EC_EDWARDS_KEY_PAIR_GEN


class Draft:
    """A key pair that nobody uses yet: gone with the session, or when it is discarded, unless it is kept.

    Attributes:
        new: what was asked for.
        signs: whether a nonsigning key can sign until it is kept.
        public_key: DER SubjectPublicKeyInfo.
        key_id, object_id: of the key; the object ID in bytes.
        private: the handle of the private half.
    """

    #: The pair as it is made: an object of the session, which can be changed until it is copied.
    _CHANGED: ClassVar[dict[str, bool]] = {"TOKEN": False, "MODIFIABLE": True}

    def __init__(self, session: Any, new: NewKey, signs: bool = False) -> None:
        """Make the pair.

        Args:
            session: writable, with the user logged in.
            signs: a nonsigning key may sign until it is kept, for its own certificate request.

        Raises:
            AlgorithmError: the token does not make such keys.
            TokenMisbehaved: it does not tell the public half.
        """
        self.new = new
        self.signs = signs
        self._session = session
        #: What goes when the pair is discarded, the last first.
        self._made = list(self._make_pair(self._CHANGED))
        self.private = self._made[1]
        try:
            self._public = self._find_public()
            self.public_key = self._read_public_key()
        except (PKCS11Error, TokenMisbehaved):
            self.discard()
            raise
        self.key_id = hashlib.sha256(self.public_key).hexdigest()
        self.object_id = new.object_id or bytes.fromhex(self.key_id)[:20]

    def _make_pair(self, changed: dict[str, Any]) -> tuple[Any, Any]:
        return _generate(self._session, self.new, self.signs, changed)

    def _find_public(self) -> Any:
        return self._made[0]

    def _read_public_key(self) -> bytes:
        facts = objects.read(self._public)
        if facts.public_key is None:
            raise TokenMisbehaved(f"the token does not expose the public key of the new key {self.new.label!r}")
        return facts.public_key

    def discard(self) -> None:
        """Destroy what was made and not kept."""
        while self._made:
            self._destroy(self._made.pop())

    @staticmethod
    def _destroy(handle: Any) -> None:
        handle.destroy()

    def keep(self) -> Pair:
        """Make both halves objects of the token with their label and ID, and read the private one back.

        Raises:
            TokenMisbehaved: the token did not make the key as it was asked to; nothing is left of it.
            UnsafeTokenRefused: a card lets the key do what its usage forbids; nothing is left of it.
            TokenError: the token refuses, or is full; nothing is left of the key.
        """
        try:
            pair = self._finish()
        except (PKCS11Error, TokenMisbehaved, UnsafeTokenRefused) as error:
            self.discard()
            if not isinstance(error, PKCS11Error):
                raise
            raise TokenError(
                f"writing the key {self.new.label!r}: the token returned {explain_unwritten(error)}"
            ) from error
        self.discard()
        return pair

    def _finish(self) -> Pair:
        """Copy both halves, sealed, the public one first."""
        if self.signs:
            self.private[Attribute.SIGN] = False
            self._public[Attribute.VERIFY] = False
        place = {Attribute.TOKEN: True, Attribute.LABEL: self.new.label, Attribute.ID: self.object_id}
        for half in (self._public, self.private):
            self._made.append(half.copy({**place, Attribute.MODIFIABLE: not self.new.sealed}))
        private = self._read_private(self._made[3])
        public = objects.read(self._made[2], self.public_key)
        del self._made[2:]
        return Pair(private, public)

    def _read_private(self, handle: Any) -> TokenObject:
        private = objects.read(handle, self.public_key)
        templates.check(private, self.new.usage, self.new.extractable, self.new.unwraps, self.new.sealed)
        return private


class CardDraft(Draft):
    """The same on a card, which copies nothing: the pair is made where it stays, and gets its name when it is sound."""

    _CHANGED: ClassVar[dict[str, bool]] = {}

    @staticmethod
    def _destroy(handle: Any) -> None:
        with contextlib.suppress(PKCS11Error):  # as in mark_removed
            handle[Attribute.LABEL] = REMOVED
        handle.destroy()

    def _find_public(self) -> Any:
        """As the card has it: some return another one when they make a pair."""
        wanted = {Attribute.CLASS: ObjectClass.PUBLIC_KEY, Attribute.ID: self.private[Attribute.ID]}
        halves = list(self._session.get_objects(wanted))
        if len(halves) != 1:
            raise TokenMisbehaved(f"the token has {len(halves)} public key objects for the new key {self.new.label!r}")
        return halves[0]

    def _finish(self) -> Pair:
        self._read_private(self.private)
        broken = probe.try_key(self.private, self.new.usage, self.new.algorithm.startswith("rsa-"))
        if broken is not None and broken.name not in self.new.accepted:
            raise UnsafeTokenRefused(
                f"the token does not enforce the usage {self.new.usage}: {broken.detail}. The new key was destroyed; "
                f"use another token, or accept this with accept_findings: [{broken.name}]"
            )
        self._name()
        self._made = []
        return Pair(objects.read(self.private, self.public_key), objects.read(self._public, self.public_key))

    def _name(self) -> None:
        # The private half gets its label last: what has it is whole.
        for name, value in ((Attribute.ID, self.object_id), (Attribute.LABEL, self.new.label)):
            for half in (self._public, self.private):
                half[name] = value


def _generate(session: Any, new: NewKey, signs: bool, others: dict[str, Any]) -> tuple[Any, Any]:
    """A pair with the usage's attributes from the first moment, but for ``others``."""
    changed = {getattr(Attribute, name): value for name, value in others.items()}
    private = {**templates.make_private_template(new.usage, new.extractable, signs, new.unwraps), **changed}
    public = {**templates.make_public_template(new.usage), **changed}
    if signs:
        public[Attribute.VERIFY] = True  # some tokens try a new pair: what signs must verify
    try:
        return templates.ask_twice(
            lambda left_out: _pair_of(
                session, new, templates.leave_out(public, left_out), templates.leave_out(private, left_out)
            )
        )
    except PKCS11Error as error:
        if has_one_cause(error):
            raise TokenError(
                f"generating the key {new.label!r}: the token returned {explain_unwritten(error)}"
            ) from error
        raise AlgorithmError(
            f"algorithm: the token cannot generate a key of the type {new.algorithm} for {new.usage} "
            f"({name_of(error)}); choose another algorithm or another token"
        ) from error


def _pair_of(session: Any, new: NewKey, public: dict[Any, Any], private: dict[Any, Any]) -> tuple[Any, Any]:
    if new.algorithm.startswith("rsa-"):
        made = session.generate_keypair(
            KeyType.RSA, int(new.algorithm[4:]), label=UNFINISHED, public_template=public, private_template=private
        )
    else:
        key_type = KeyType.EC if new.algorithm.startswith("ec-") else KeyType.EC_EDWARDS
        curve = {Attribute.EC_PARAMS: bytes.fromhex(BY_WORD[new.algorithm].parameters[0])}
        parameters = session.create_domain_parameters(key_type, curve, local=True)
        made = parameters.generate_keypair(
            label=UNFINISHED,
            mechanism=_choose_mechanism(session.token, new.algorithm),
            public_template=public,
            private_template=private,
        )
    return made


def destroy(pair: Pair) -> None:
    """Destroy both halves, the private one first: a public half alone is taken away by the next run.

    Raises:
        TokenError: the token refuses.
    """
    for half in (pair.private, pair.public):
        if half is not None:
            destroy_object(half)


def destroy_object(item: TokenObject) -> None:
    """Destroy one object.

    Raises:
        TokenError: the token refuses.
    """
    mark_removed(item)
    try:
        item.handle.destroy()
    except PKCS11Error as error:
        raise TokenError(f"destroying the key {item.label!r}: the token returned {name_of(error)}") from error


def mark_removed(item: TokenObject) -> None:
    """Free the label of an object that goes, and the ID of a certificate: a card takes no second one with the same."""
    with contextlib.suppress(PKCS11Error):  # what is sealed keeps its label, and goes as a whole
        if item.label != REMOVED:
            item.handle[Attribute.LABEL] = REMOVED
        if item.kind == "certificate" and not item.object_id.startswith(_FREED.hex()):
            item.handle[Attribute.ID] = _FREED + os.urandom(12)
