# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Take a wrapped private key into a token, without its plaintext in this process (docs/formats.md).

1. A request's one-time key is an RSA pair that the token makes and that can do nothing but unwrap. It is an object of
   the token, since request and recovery are two runs; its label says until when, so that any later run removes it.
2. The session key K is unwrapped with it, and the private key with K; both stay in the token.
3. Every attribute is stated, read back and compared; a key that came out otherwise is destroyed.

The public half is written first, as for generated keys: what a killed run leaves is a public half, and at most a
private one without its numbers (``TokenObject.unfinished``), which the next run removes before it looks for the key.
"""

from __future__ import annotations

import datetime
import os
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import BY_WORD
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    KeyUnreadable,
    OpenError,
    RecoveryError,
    StateError,
    TokenError,
    TokenMisbehaved,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import (
    key_pairs,
    leftovers,
    objects,
    templates,
    wrapping,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.library import (
    PERHAPS_FULL,
    explain_unwritten,
    name_of,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.objects import TokenObject

try:
    from cryptography.hazmat.primitives import hashes
    from cryptography.hazmat.primitives.asymmetric import padding, rsa
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_der_public_key
except ImportError as error:
    note_missing_library(error)

with suppress(ImportError):  # library.load reports that python-pkcs11 is missing.
    from pkcs11 import DEFAULT, Attribute, KeyType, MechanismFlag, ObjectClass, PKCS11Error

_PREFIX = "keyops-request"
_BITS = 3072
_PRIVATE_USES = ("DECRYPT", "SIGN", "SIGN_RECOVER", "UNWRAP", "DERIVE")
_PUBLIC_USES = ("ENCRYPT", "VERIFY", "VERIFY_RECOVER", "WRAP")
#: Uses of other kinds of keys that python-pkcs11 would state for a private key, and SoftHSM then refuses.
_FOREIGN = ("ENCRYPT", "VERIFY", "WRAP")


@dataclass(frozen=True)
class NewKey:
    """A private key that is to be unwrapped.

    Attributes:
        usage: ``key_transport`` or ``key_agreement``.
        public_key: DER SubjectPublicKeyInfo; ``algorithm`` is its word.
        label, object_id: of both halves.
        extractable: whether keys of the token may wrap it again, never in the clear.
    """

    usage: str
    algorithm: str
    public_key: bytes = field(repr=False)
    label: str
    object_id: bytes
    extractable: bool = False


@dataclass(frozen=True)
class Envelope:
    """A private key under K.

    Attributes:
        wrapping: how (formats, wrapped_key.WRAPPINGS).
        blob: ciphertext.
    """

    wrapping: str
    blob: bytes = field(repr=False)


def make_one_time_key(session: Any, nonce: str, expires: str) -> tuple[bytes, str]:
    """A request's one-time key in the token: its DER SubjectPublicKeyInfo, and the OAEP hash that the token can do.

    Args:
        session: writable, logged in.
        nonce, expires: of the request.

    Raises:
        TokenError: the token does not make such a key, or cannot unwrap with it; nothing is left of it.
    """
    label = f"{_PREFIX} {nonce[:16]} {expires}"
    private = {name: name == "UNWRAP" for name in _PRIVATE_USES}
    private.update({"SENSITIVE": True, "EXTRACTABLE": False, "PRIVATE": True, "MODIFIABLE": False})
    public = {name: name == "WRAP" for name in _PUBLIC_USES}
    public.update({"PRIVATE": False, "MODIFIABLE": False})

    def generate(omitted: tuple[str, ...]) -> Any:
        return session.generate_keypair(
            KeyType.RSA,
            _BITS,
            label=label,
            id=bytes.fromhex(nonce),
            store=True,
            capabilities=MechanismFlag.UNWRAP | MechanismFlag.WRAP,
            public_template=_make_template(public, omitted),
            private_template=_make_template(private, omitted),
        )

    try:
        handles = templates.ask_twice(generate)
    except PKCS11Error as error:
        raise TokenError(
            f"generating the ephemeral key of the recovery request: the token returned {name_of(error)}"
        ) from error

    try:
        return _check_one_time_key(handles)
    except (TokenError, PKCS11Error):
        for handle in reversed(handles):
            handle.destroy()
        raise


def _check_one_time_key(handles: tuple[Any, Any]) -> tuple[bytes, str]:
    public_handle, private_handle = handles
    public = objects.read(public_handle)
    private = objects.read(private_handle, public.public_key)
    expected = {"unwrap": True, "decrypt": False, "sign": False, "extractable": False, "sensitive": True}
    wrong = [name.upper() for name, value in expected.items() if private.attributes.get(name) != value]
    if public.public_key is None or wrong:
        raise TokenMisbehaved(
            "the token did not generate the ephemeral key of the recovery request as specified "
            f"({', '.join(wrong) or 'no public key'}), so the key was destroyed; recover into another token, or a "
            "file"
        )

    public_key: Any = load_der_public_key(public.public_key)
    for hash_name, hash_class in (("sha256", hashes.SHA256), ("sha1", hashes.SHA1)):
        oaep = padding.OAEP(mgf=padding.MGF1(hash_class()), algorithm=hash_class(), label=None)
        with suppress(OpenError):
            ciphertext = public_key.encrypt(os.urandom(32), oaep)
            test_key = unwrap_session_key(private_handle, ciphertext, hash_name)
            test_key.destroy()
            return public.public_key, hash_name
    raise TokenError("the token cannot unwrap an AES key with RSA-OAEP, so nothing can be recovered into it")


def find_one_time_key(token_objects: Iterable[TokenObject], public_key: bytes) -> TokenObject:
    """The private half of a request's one-time key.

    Raises:
        StateError: it is not there.
    """
    for item in token_objects:
        if item.kind == "private_key" and item.public_key == public_key and item.label.startswith(_PREFIX):
            return item
    raise StateError(
        "the token does not have the ephemeral key of this recovery request: recover into the token for which the "
        "request was created, or create a new request"
    )


def remove_one_time_keys(
    token_objects: Collection[TokenObject], now: datetime.datetime, public_key: bytes | None = None
) -> None:
    """Destroy the one-time keys of requests whose time is over, those that are not whole, and the one with this key.

    Raises:
        TokenError: the token refuses.
    """
    labels_to_remove = set()
    for item in token_objects:
        if item.unfinished or (public_key and item.public_key == public_key):
            labels_to_remove.add(item.label)

    for item in token_objects:
        if item.label.startswith(_PREFIX) and (item.label in labels_to_remove or _is_over(item.label, now)):
            key_pairs.destroy_object(item)


def _is_over(label: str, now: datetime.datetime) -> bool:
    try:
        return now >= times.parse(label.rsplit(" ", 1)[-1])
    except FormatError:
        return False  # This is another program's object, whose label only has the same prefix.


def unwrap_session_key(ephemeral_key: Any, ciphertext: bytes, oaep_hash: str) -> Any:
    """K in the token, for unwrapping only.

    Args:
        one_time: the handle of the one-time key.

    Raises:
        OpenError: it does not unwrap.
    """
    template = {
        Attribute.TOKEN: False,
        Attribute.SENSITIVE: True,
        Attribute.EXTRACTABLE: False,
        Attribute.ENCRYPT: False,
        Attribute.DECRYPT: False,
        Attribute.SIGN: False,
        Attribute.VERIFY: False,
        Attribute.WRAP: False,
    }
    try:
        return ephemeral_key.unwrap_key(
            ObjectClass.SECRET_KEY,
            KeyType.AES,
            ciphertext,
            **wrapping.make_oaep(oaep_hash),
            capabilities=MechanismFlag.UNWRAP,
            template=template,
        )
    except PKCS11Error as error:
        raise OpenError(f"the session key cannot be unwrapped in the token ({name_of(error)})") from error


def unwrap_for_a_trial(session_key: Any, envelope: Envelope, new: NewKey) -> TokenObject:
    """The private key as an object of the session only, to see whether it is the right one.

    Raises:
        OpenError: it does not unwrap, or the token cannot unwrap it.
    """
    handle = _unwrap(session_key, envelope, new, store=False)
    return objects.read(handle, new.public_key)


def restore(
    session: Any, session_key: Any, envelope: Envelope, new: NewKey, check: Callable[[TokenObject], None]
) -> None:
    """Make the private key and its public half objects of the token, as the usage wants them.

    Args:
        check: raises RecoveryError unless the key that was made is the right one.

    Raises:
        TokenMisbehaved: the token made it otherwise; it is not there any more.
        TokenError: it cannot write it, or is full; nothing is left.
        KeyUnreadable, RecoveryError: what it wrote is not the key, or a part of it; nothing is left.
    """
    leftovers.remove_unwritten(session)
    public_handle = _make_public(session, new)
    created = [public_handle]
    try:
        private_handle = _unwrap_to_token(session_key, envelope, new)
        created.append(private_handle)
        private = objects.read(private_handle, new.public_key)
        templates.check(private, new.usage, new.extractable)
        check(private)
    except (TokenError, KeyUnreadable, RecoveryError):
        for handle in reversed(created):
            with suppress(PKCS11Error):  # The next run removes an object that the token cannot destroy now.
                handle.destroy()
        raise


def _unwrap_to_token(session_key: Any, envelope: Envelope, new: NewKey) -> Any:
    try:
        return _unwrap(session_key, envelope, new, store=True)
    except OpenError as error:
        # The same has been an object of the session a moment ago: what fails is the writing.
        raise TokenError(f"writing the key {new.label!r}: {error}{PERHAPS_FULL}") from error


def _unwrap(session_key: Any, envelope: Envelope, new: NewKey, store: bool) -> Any:
    template = {getattr(Attribute, name): DEFAULT for name in _FOREIGN}
    template.update(templates.make_private_template(new.usage, new.extractable))
    template[Attribute.TOKEN] = store
    key_type = KeyType.RSA if new.algorithm.startswith("rsa-") else KeyType.EC
    parameter, blob = wrapping.unwrap_parameters(envelope.wrapping, envelope.blob)

    failures = []
    for mechanism in wrapping.mechanisms_of(envelope.wrapping):

        def unwrap(omitted: tuple[str, ...], mechanism: Any = mechanism) -> Any:
            return session_key.unwrap_key(
                ObjectClass.PRIVATE_KEY,
                key_type,
                blob,
                id=new.object_id,
                label=new.label,
                mechanism=mechanism,
                mechanism_param=parameter,
                store=store,
                capabilities=MechanismFlag(0),
                template=templates.leave_out(template, omitted),
            )

        try:
            return templates.ask_twice(unwrap)
        except PKCS11Error as error:
            failures.append(f"{mechanism.name}: {name_of(error)}")
    raise OpenError(
        f"the private key, wrapped with {envelope.wrapping}, cannot be unwrapped in the token ({', '.join(failures)})"
    )


def _make_public(session: Any, new: NewKey) -> Any:
    template = {
        Attribute.CLASS: ObjectClass.PUBLIC_KEY,
        Attribute.LABEL: new.label,
        Attribute.ID: new.object_id,
        **_make_numbers(new),
        **templates.make_public_template(new.usage),
    }
    try:
        return templates.ask_twice(lambda omitted: session.create_object(templates.leave_out(template, omitted)))
    except PKCS11Error as error:
        raise TokenError(
            f"writing the public key of {new.label!r}: the token returned {explain_unwritten(error)}"
        ) from error


def _make_numbers(new: NewKey) -> dict[Any, Any]:
    """The public attributes by which the token knows the key (PKCS#11 sections 6.1.2 and 6.3.3)."""
    public_key: Any = load_der_public_key(new.public_key)
    if isinstance(public_key, rsa.RSAPublicKey):
        numbers = public_key.public_numbers()
        return {
            Attribute.KEY_TYPE: KeyType.RSA,
            Attribute.MODULUS: numbers.n.to_bytes((numbers.n.bit_length() + 7) // 8, "big"),
            Attribute.PUBLIC_EXPONENT: numbers.e.to_bytes((numbers.e.bit_length() + 7) // 8, "big"),
        }

    point = public_key.public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)
    # The point is stored in an OCTET STRING. That of P-521 needs the long form of the length.
    header = b"\x04" if len(point) < 128 else b"\x04\x81"
    return {
        Attribute.KEY_TYPE: KeyType.EC,
        Attribute.EC_PARAMS: bytes.fromhex(BY_WORD[new.algorithm].parameters[0]),
        Attribute.EC_POINT: header + bytes([len(point)]) + point,
    }


def _make_template(attributes: dict[str, Any], omitted: tuple[str, ...]) -> dict[Any, Any]:
    return {getattr(Attribute, name): value for name, value in attributes.items() if name not in omitted}
