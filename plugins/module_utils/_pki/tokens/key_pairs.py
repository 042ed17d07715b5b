# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate and destroy key pairs on a token. Their attributes are defined in templates.py.

Invariants:

- A new key's attributes are read back and compared, and a key whose attributes differ is destroyed at once.
- If the token can copy objects, a pair is generated as session objects and copied to the token, unmodifiable, when it
  is complete. So its ID can be a prefix of its key ID, and a killed run leaves at most a public key: the public key is
  written first and destroyed last.
- Cards cannot copy objects, and many keep session objects. There the pair is generated on the card, under the label
  UNFINISHED. It is tested for operations that its usage forbids, and gets its ID and then its label if it passes.
- This code never leaves a private key without its public key. The leftovers of a killed run have the label UNFINISHED
  or are a public key alone (_stores/tokens/destruction.py).
- If possible, an object gets the label REMOVED before it is destroyed, because a card may keep a part (leftovers.py).
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
from dataclasses import dataclass, field, replace
from typing import Any, ClassVar

from ..._base.algorithms import BY_NAME
from ..._base.errors import AlgorithmError, OptionError, TokenError, TokenMisbehaved, UnsafeTokenRefused
from . import deviations, new_objects, objects, probe, templates
from .library import describe_write_error, get_error_name, has_one_cause
from .objects import REMOVED, UNFINISHED, TokenObject

with contextlib.suppress(ImportError):  # library.load reports that python-pkcs11 is missing.
    from pkcs11 import Attribute, KeyHandleInvalid, KeyType, ObjectClass, ObjectHandleInvalid, PKCS11Error
    from pkcs11.mechanisms import Mechanism

_MONTGOMERY_KEY_PAIR_GEN = 0x1056  # CKM_EC_MONTGOMERY_KEY_PAIR_GEN, which python-pkcs11 has no name for
#: The prefix of a removed certificate's ID.
_REMOVED_ID_PREFIX = b"removed "
#: The names of keys on a token whose labels are IDs.
_UNIQUE_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]*")
MAX_NAME_LENGTH = 128
_CURVES = [name for name, algorithm in BY_NAME.items() if algorithm.parameters]
ALGORITHMS = ("rsa-2048", "rsa-3072", "rsa-4096", *_CURVES)


@dataclass(frozen=True)
class NewKey:
    """A key pair to generate.

    Attributes:
        algorithm: One of ALGORITHMS.
        label: The label of both key objects.
        object_id: The ID of both key objects; None for the first 20 bytes of the key ID.
        extractable: Whether other keys of the token may wrap the key. It never leaves in plaintext.
        unwraps: Whether the key may unwrap keys into the token; only for ``key_transport``.
        accepted: The names of the probe tests (probe.py) that the key may fail.
        sealed: Whether the key's attributes are unmodifiable (renaming.py).
        draft_label: The label of both key objects until they are complete.
    """

    algorithm: str
    usage: str
    label: str
    object_id: bytes | None = None
    extractable: bool = False
    unwraps: bool = False
    accepted: tuple[str, ...] = ()
    sealed: bool = True
    draft_label: str = UNFINISHED


@dataclass(frozen=True)
class Pair:
    """A private key object and its public key object, if the token has one."""

    private: TokenObject
    public: TokenObject | None = field(compare=False)


def check_token_can_generate(token: Any, algorithm: str) -> None:
    """Raise AlgorithmError unless the token can generate keys of this algorithm."""
    if algorithm not in ALGORITHMS:
        raise AlgorithmError(
            f"algorithm: {algorithm} cannot be generated on tokens; choose one of {', '.join(ALGORITHMS)}"
        )
    try:
        mechanism = _choose_mechanism(token, algorithm)
        is_supported = int(mechanism) in _list_mechanisms(token)
        if is_supported and algorithm.startswith("rsa-"):
            max_bits = int(token.slot.get_mechanism_info(mechanism).max_key_length)
            is_supported = int(algorithm[4:]) <= max_bits or not max_bits
    except PKCS11Error as error:
        raise TokenError(f"listing the token's mechanisms: it returned {get_error_name(error)}") from error
    if not is_supported:
        raise AlgorithmError(
            f"algorithm: the token cannot generate keys of the type {algorithm}; choose another algorithm or another "
            "token"
        )


def check_name(token: Any, label: str, object_id: bytes | None) -> None:
    """Raise OptionError unless the token can give a key this label and ID."""
    if deviations.find(token).relabelling != "by_id":
        return
    if len(label) > MAX_NAME_LENGTH or not _UNIQUE_NAME.fullmatch(label):
        raise OptionError(
            "key: a label on this token has up to 128 ASCII letters, digits and ._-, and starts with a letter or a "
            "digit; give another object="
        )
    if object_id not in (None, label.encode()):
        raise OptionError("key: on this token, a key's ID is its label; remove id= from the URI")


def check_single_usage(token: Any, algorithm: str, usage: str, accepted: tuple[str, ...]) -> None:
    """Raise UnsafeTokenRefused if the token is known to generate such a key with a second, unaccepted usage."""
    if not (algorithm.startswith("rsa-") and deviations.find(token).generates_dual_use_rsa):
        return
    cause = probe.DUAL_USE_RSA.detail
    if usage == "key_transport":
        raise UnsafeTokenRefused(
            f"{cause}, and so counts as a signing key. Import an archived key that only decrypts, with "
            "through_memory: true, or generate one with the vendor's tool"
        )
    if probe.DUAL_USE_RSA.name not in accepted:
        line = probe.format_acceptance(accepted, [probe.DUAL_USE_RSA])
        raise UnsafeTokenRefused(f"{cause}; choose algorithm: ec-p256, or accept this with {line}")


def _list_mechanisms(token: Any) -> set[int]:
    return {int(mechanism) for mechanism in token.slot.get_mechanisms()}


def _choose_mechanism(token: Any, algorithm: str) -> Any:
    """Return the PKCS#11 mechanism that generates key pairs of this algorithm."""
    if algorithm.startswith("rsa-"):
        return Mechanism.RSA_PKCS_KEY_PAIR_GEN
    if algorithm.startswith("ec-"):
        return Mechanism.EC_KEY_PAIR_GEN
    # PKCS#11 3.0 has a mechanism for X25519, but SoftHSM generates such keys with the one for Ed25519.
    if algorithm == "x25519" and _MONTGOMERY_KEY_PAIR_GEN in _list_mechanisms(token):
        return int.__new__(Mechanism, _MONTGOMERY_KEY_PAIR_GEN)
    return Mechanism.EC_EDWARDS_KEY_PAIR_GEN


class Draft:
    """A new key pair that is not in use yet. Unless ``keep`` stores it, it is destroyed with the session.

    Attributes:
        signs: Whether a nonsigning key can sign its own CSR until it is stored.
        public_key: The DER SubjectPublicKeyInfo.
        private: The handle of the private key.
    """

    #: The pair is generated as session objects, which can be modified until they are copied.
    _INITIAL_OVERRIDES: ClassVar[dict[str, bool]] = {"TOKEN": False, "MODIFIABLE": True}

    def __init__(self, session: Any, new: NewKey, signs: bool = False) -> None:
        """Generate a provisional key pair in a writable, logged-in session; ``keep`` makes it permanent.

        With ``signs``, an encryption key may sign until then, so that it can sign its own CSR.

        Raises:
            AlgorithmError: The token cannot generate such a key.
            TokenMisbehaved: The token does not expose the public key.
        """
        self.new = new
        self.signs = signs
        self._session = session
        self._is_named_by_id = deviations.find(session.token).relabelling == "by_id"
        public_handle, private_handle = self._generate_pair(self._INITIAL_OVERRIDES)
        #: The objects that ``discard`` destroys, in reverse order.
        self._to_discard = [public_handle, private_handle]
        self.private = private_handle
        try:
            self._public = self._find_public_handle()
            self.public_key = self._read_public_key()
        except (PKCS11Error, TokenMisbehaved):
            self.discard()
            raise
        self.key_id = hashlib.sha256(self.public_key).hexdigest()
        self.object_id = new.object_id or bytes.fromhex(self.key_id)[:20]
        if self._is_named_by_id:
            self.object_id = new.label.encode()

    def _generate_pair(self, overrides: dict[str, Any]) -> tuple[Any, Any]:
        """Generate a key pair with these attribute overrides, and return the public and private handles."""
        return _generate_for_usage(self._session, self.new, self.signs, overrides)

    def _find_public_handle(self) -> Any:
        """Return the handle of the new public key."""
        return self._to_discard[0]

    def _read_public_key(self) -> bytes:
        public = objects.read(self._public)
        if public.public_key is None:
            raise TokenMisbehaved(f"the token does not expose the public key of the new key {self.new.label!r}")
        return public.public_key

    def discard(self) -> None:
        """Destroy the new key objects, except those already stored permanently on the token."""
        while self._to_discard:
            handle = self._to_discard.pop()
            self._destroy(handle)

    def _destroy(self, handle: Any) -> None:
        handle.destroy()

    def keep(self) -> Pair:
        """Store the key pair on the token with its label and ID, and return it. On failure, destroy it.

        Raises:
            TokenMisbehaved: The key does not have the requested attributes.
            UnsafeTokenRefused: A card lets the key do what its usage forbids.
            TokenError: The token refuses or is full.
        """
        try:
            pair = self._store()
        except (PKCS11Error, TokenMisbehaved, UnsafeTokenRefused) as error:
            self.discard()
            if not isinstance(error, PKCS11Error):
                raise
            raise TokenError(
                f"writing the key {self.new.label!r}: the token returned {describe_write_error(error)}"
            ) from error
        self.discard()
        return pair

    def _store(self) -> Pair:
        """Copy the new key pair from the session to the token, public key first, and check its attributes."""
        if self.signs:
            self.private[Attribute.SIGN] = False
            self._public[Attribute.VERIFY] = False

        template = {
            Attribute.TOKEN: True,
            Attribute.LABEL: self.new.label,
            Attribute.ID: self.object_id,
            Attribute.MODIFIABLE: not self.new.sealed,
        }
        public_copy = new_objects.copy(self._public, dict(template))
        self._to_discard.append(public_copy)
        private_copy = new_objects.copy(self.private, dict(template))
        self._to_discard.append(private_copy)

        private = self._read_and_check_private_key(private_copy)
        public = objects.read(public_copy, self.public_key)
        del self._to_discard[2:]  # Only the session objects remain to be discarded.
        return Pair(private, public)

    def _read_and_check_private_key(self, handle: Any) -> TokenObject:
        """Read the private key back, and raise TokenMisbehaved unless it has the requested attributes."""
        private = objects.read(handle, self.public_key)
        excused = replace(private, attributes=templates.excuse_decryption(private, self.new.usage, self.new.accepted))
        templates.check(excused, self.new.usage, self.new.extractable, self.new.unwraps, self.new.sealed)
        return private


class CardDraft(Draft):
    """A new key pair on a card, which cannot copy objects. It gets its label and ID after it has been checked."""

    _INITIAL_OVERRIDES: ClassVar[dict[str, bool]] = {}

    def _destroy(self, handle: Any) -> None:
        """Label a token object as removed, if possible, and destroy it."""
        with contextlib.suppress(PKCS11Error):  # as in ``mark_removed``
            handle[Attribute.LABEL] = _build_removed_label(self.new.draft_label)
        with contextlib.suppress(KeyHandleInvalid):  # Some tokens destroy a public key with its private key.
            handle.destroy()

    def _find_public_handle(self) -> Any:
        """Find the public key object by its ID, because some cards return another one when they generate a pair."""
        if self._is_named_by_id:
            return super()._find_public_handle()
        query = {Attribute.CLASS: ObjectClass.PUBLIC_KEY, Attribute.ID: self.private[Attribute.ID]}
        handles = list(self._session.get_objects(query))
        if len(handles) != 1:
            raise TokenMisbehaved(f"the token has {len(handles)} public key objects for the new key {self.new.label!r}")
        return handles[0]

    def _store(self) -> Pair:
        """Check a new key pair's attributes and that the card refuses other uses; set its ID and label; return it."""
        self._read_and_check_private_key(self.private)
        failure = probe.check_usage_enforcement(self.private, self.new.usage, self.new.algorithm.startswith("rsa-"))
        if failure is not None and failure.name not in self.new.accepted:
            raise UnsafeTokenRefused(
                f"the token does not enforce the usage {self.new.usage}: {failure.detail}. The new key was destroyed; "
                f"use another token, or accept this with {probe.format_acceptance(self.new.accepted, [failure])}"
            )

        self._set_id_and_label()
        self._to_discard = []
        return Pair(objects.read(self.private, self.public_key), objects.read(self._public, self.public_key))

    def _set_id_and_label(self) -> None:
        if self._is_named_by_id:
            self.private[Attribute.ID] = self.object_id  # This renames both objects.
            return
        # The private key gets its label last, so a private key with that label is complete.
        self._public[Attribute.ID] = self.object_id
        self.private[Attribute.ID] = self.object_id
        self._public[Attribute.LABEL] = self.new.label
        self.private[Attribute.LABEL] = self.new.label


def _generate_for_usage(session: Any, new: NewKey, signs: bool, overrides: dict[str, Any]) -> tuple[Any, Any]:
    """Generate a pair with its usage's attributes and these overrides, and return the public and private handles.

    With ``signs``, an encryption key can also sign, for its own CSR.
    """
    objects.require_unique_handles(session)
    attributes = {getattr(Attribute, name): value for name, value in overrides.items()}
    attributes.update(templates.build_generation_overrides(session.token))
    if deviations.find(session.token).assigns_no_id:
        attributes.setdefault(Attribute.ID, os.urandom(8))  # Only an ID links the two objects.
    private = templates.build_private_template(new.usage, new.extractable, signs, new.unwraps)
    private.update(attributes)
    public = templates.build_public_template(new.usage)
    public.update(attributes)
    if signs:
        public[Attribute.VERIFY] = True  # Some tokens test a new pair by signing and verifying.

    def generate(omitted: tuple[str, ...]) -> tuple[Any, Any]:
        """Generate the key pair without the attributes named in ``omitted``."""
        return _generate_from_templates(
            session, new, templates.omit_attributes(public, omitted), templates.omit_attributes(private, omitted)
        )

    try:
        return templates.create_with_fallback(generate)
    except PKCS11Error as error:
        if has_one_cause(error):
            raise TokenError(
                f"generating the key {new.label!r}: the token returned {describe_write_error(error)}"
            ) from error
        raise AlgorithmError(
            f"algorithm: the token cannot generate a key of the type {new.algorithm} for {new.usage} "
            f"({get_error_name(error)}); choose another algorithm or another token"
        ) from error


def _generate_from_templates(
    session: Any, new: NewKey, public: dict[Any, Any], private: dict[Any, Any]
) -> tuple[Any, Any]:
    """Generate a pair from these two templates, and return the public and private handles."""
    if new.algorithm.startswith("rsa-"):
        with new_objects.as_token_owner(session):
            return session.generate_keypair(
                KeyType.RSA,
                int(new.algorithm[4:]),
                label=new.draft_label,
                public_template=public,
                private_template=private,
            )

    key_type = KeyType.EC if new.algorithm.startswith("ec-") else KeyType.EC_EDWARDS
    curve = {Attribute.EC_PARAMS: bytes.fromhex(BY_NAME[new.algorithm].parameters[0])}
    parameters = session.create_domain_parameters(key_type, curve, local=True)
    with new_objects.as_token_owner(session):
        return parameters.generate_keypair(
            label=new.draft_label,
            mechanism=_choose_mechanism(session.token, new.algorithm),
            public_template=public,
            private_template=private,
        )


def destroy(pair: Pair, label: str | None = None) -> None:
    """Destroy a key pair on a token, private key first: if interrupted, a later run removes the public key.

    Args:
        label: A tagged form of REMOVED for the private key.

    Raises:
        TokenError: The token refuses.
    """
    destroy_object(pair.private, label)
    if pair.public is not None:
        destroy_object(pair.public)


def destroy_object(item: TokenObject, label: str | None = None) -> None:
    """Destroy one token object, or raise TokenError if the token refuses. ``label`` marks it as removed meanwhile."""
    mark_removed(item, label)
    try:
        item.handle.destroy()
    except PKCS11Error as error:
        if isinstance(error, (ObjectHandleInvalid, KeyHandleInvalid)) and _is_gone(item):
            return  # It went with its private key, or another host that shares the token has just destroyed it.
        raise TokenError(f"destroying the key {item.label!r}: the token returned {get_error_name(error)}") from error


def _is_gone(item: TokenObject) -> bool:
    """Return whether the token confirms that it has no object of this kind and ID."""
    try:
        remaining = objects.list_names(item.handle.session, item.kind)
    except PKCS11Error:
        return False
    if not item.object_id:  # Other objects may lack one too.
        return all(other.handle.handle != item.handle.handle for other in remaining)
    return all(other.object_id != item.object_id for other in remaining)


def _build_removed_label(label: str) -> str:
    """Return REMOVED with the tag of this label, if any, so that the host's note still applies."""
    tag = objects.split_label(label)[1]
    return f"{REMOVED}-{tag}" if tag else REMOVED


def mark_removed(item: TokenObject, label: str | None = None) -> None:
    """Label a token object as removed before it is destroyed, in case that is interrupted.

    A certificate also gets a new ID, because cards refuse duplicates.
    """
    if item.kind == "certificate" and deviations.find(item.handle.session.token).relabelling == "by_id":
        return  # It is destroyed in one step, and a new ID would rename its key.
    label = label or _build_removed_label(item.label)
    with contextlib.suppress(PKCS11Error):  # An unmodifiable object keeps its label, and is destroyed in one step.
        if item.label != label:
            item.handle[Attribute.LABEL] = label
        if item.kind == "certificate" and not item.object_id.startswith(_REMOVED_ID_PREFIX.hex()):
            item.handle[Attribute.ID] = _REMOVED_ID_PREFIX + os.urandom(12)
