# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Unwrap a private key into a token, without its plaintext in this process (docs/formats.md).

1. The ephemeral key of a recovery request is an RSA pair that the token generates and that can only unwrap. It is
   stored on the token, since request and recovery are separate runs. Its label has its expiry time, so that any later
   run can remove it.
2. The ephemeral key unwraps the session key K, and K unwraps the private key. Both stay in the token.
3. Every attribute is set explicitly, read back and compared, and a key whose attributes differ is destroyed.

The public key is written first, as for generated keys. A killed run leaves a public key, and at most a private key
without key material (``TokenObject.unfinished``), which the next run removes before it searches for the key.
"""

from __future__ import annotations

import datetime
import os
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from ..._base.algorithms import BY_NAME
from ..._base.errors import (
    FormatError,
    KeyUnreadable,
    OpenError,
    RecoveryError,
    StateError,
    TokenError,
    TokenMisbehaved,
    record_missing_library,
)
from ..._base.formats import times
from ..._base.remedies import offer
from . import key_pairs, leftovers, new_objects, objects, templates, wrapping
from .library import PERHAPS_FULL, describe_write_error, get_error_name
from .objects import TokenObject

try:
    from cryptography.exceptions import InternalError, UnsupportedAlgorithm
    from cryptography.hazmat.primitives import hashes
    from cryptography.hazmat.primitives.asymmetric import padding, rsa
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_der_public_key
except ImportError as error:
    record_missing_library(error)

with suppress(ImportError):  # library.load reports that python-pkcs11 is missing.
    from pkcs11 import DEFAULT, Attribute, KeyType, MechanismFlag, ObjectClass, PKCS11Error

_LABEL_PREFIX = "keyops-request"
_EPHEMERAL_KEY_BITS = 3072
_PRIVATE_USES = ("DECRYPT", "SIGN", "SIGN_RECOVER", "UNWRAP", "DERIVE")
_PUBLIC_USES = ("ENCRYPT", "VERIFY", "VERIFY_RECOVER", "WRAP")
#: Attributes of other key classes that python-pkcs11 would set for a private key, and that SoftHSM then refuses.
_INAPPLICABLE_USES = ("ENCRYPT", "VERIFY", "WRAP")


@dataclass(frozen=True)
class NewKey:
    """A private key to unwrap or import into a token.

    Attributes:
        usage: The key's usage; ``key_transport`` or ``key_agreement`` for a key that is unwrapped.
        algorithm: The key's algorithm name, such as ``rsa-2048``.
        public_key: The DER SubjectPublicKeyInfo.
        label, object_id: The label and ID of both key objects.
        extractable: Whether keys of the token may wrap the key again. It never leaves in plaintext.
        unwraps: Whether the key may unwrap keys into the token; only for ``key_transport``.
    """

    usage: str
    algorithm: str
    public_key: bytes = field(repr=False)
    label: str
    object_id: bytes
    extractable: bool = False
    unwraps: bool = False


@dataclass(frozen=True)
class Envelope:
    """A private key that is wrapped under an AES session key.

    Attributes:
        wrapping: The name of the wrapping format, one of ``wrapped_key.WRAPPINGS``.
        blob: The ciphertext.
    """

    wrapping: str
    blob: bytes = field(repr=False)


def generate_ephemeral_key(session: Any, nonce: str, expires: str) -> tuple[bytes, str]:
    """Generate a temporary RSA key pair on the token, with which archived keys are later unwrapped into the token.

    The pair belongs to one request to recover keys, and its private key can only unwrap.

    Args:
        session: A writable session in which the user is logged in.
        nonce, expires: The nonce and the expiry time of the recovery request.

    Returns:
        The DER SubjectPublicKeyInfo, and the name of the OAEP hash that the token supports.

    Raises:
        TokenError: The token cannot generate such a key, or cannot unwrap with it. The key is destroyed.
    """
    label = f"{_LABEL_PREFIX} {nonce[:16]} {expires}"
    private = {name: name == "UNWRAP" for name in _PRIVATE_USES}
    private.update({"SENSITIVE": True, "EXTRACTABLE": False, "PRIVATE": True, "MODIFIABLE": False})
    public = {name: name == "WRAP" for name in _PUBLIC_USES}
    public.update({"PRIVATE": False, "MODIFIABLE": False})

    def generate(omitted: tuple[str, ...]) -> Any:
        """Generate the RSA key pair on the token, without the attributes named in ``omitted``."""
        with new_objects.as_token_owner(session):
            return session.generate_keypair(
                KeyType.RSA,
                _EPHEMERAL_KEY_BITS,
                label=label,
                id=bytes.fromhex(nonce),
                store=True,
                capabilities=MechanismFlag.UNWRAP | MechanismFlag.WRAP,
                public_template=_build_template(public, omitted),
                private_template=_build_template(private, omitted),
            )

    try:
        handles = templates.create_with_fallback(generate)
    except PKCS11Error as error:
        raise TokenError(
            f"generating the ephemeral key of the recovery request: the token returned {get_error_name(error)}"
        ) from error

    try:
        return _check_ephemeral_key(handles)
    except (TokenError, PKCS11Error):
        for handle in reversed(handles):
            handle.destroy()
        raise


def _check_ephemeral_key(handles: tuple[Any, Any]) -> tuple[bytes, str]:
    """Check that a new temporary RSA key can only unwrap; return its public key and an OAEP hash that works with it.

    ``handles`` are those of the public and the private key. Raise TokenError if a check fails.
    """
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

    for hash_name in ("sha256", "sha1"):
        with suppress(OpenError):
            ciphertext = _wrap_test_key(public_handle, public.public_key, hash_name)
            test_key = unwrap_session_key(private_handle, ciphertext, hash_name)
            test_key.destroy()
            return public.public_key, hash_name
    raise TokenError("the token cannot unwrap an AES key with RSA-OAEP, so nothing can be recovered into it")


def _wrap_test_key(public_handle: Any, public_key: bytes, hash_name: str) -> bytes:
    """Return a random AES key, encrypted with RSA-OAEP by this host or, if it refuses the hash, by the token."""
    ciphertext = _encrypt_if_permitted(os.urandom(32), public_key, hash_name)
    if ciphertext is not None:
        return ciphertext
    template = {**_build_session_key_template(), Attribute.EXTRACTABLE: True}
    try:
        key = public_handle.session.generate_key(KeyType.AES, 256, capabilities=MechanismFlag.UNWRAP, template=template)
        return bytes(public_handle.wrap_key(key, **wrapping.build_oaep_arguments(hash_name)))
    except PKCS11Error as error:
        raise _explain_refused_hash("wrap a test key itself", error) from error


def _encrypt_if_permitted(secret: bytes, public_key: bytes, hash_name: str) -> bytes | None:
    """Encrypt an AES key with RSA-OAEP; return None if the library refuses SHA-1, as it may in FIPS mode."""
    hash_class = {"sha256": hashes.SHA256, "sha1": hashes.SHA1}[hash_name]
    oaep = padding.OAEP(mgf=padding.MGF1(hash_class()), algorithm=hash_class(), label=None)
    recipient: Any = load_der_public_key(public_key)
    try:
        return bytes(recipient.encrypt(secret, oaep))
    except (UnsupportedAlgorithm, InternalError, ValueError):
        if hash_name != "sha1":
            raise
        return None


def _explain_refused_hash(operation: str, error: Exception) -> TokenError:
    remedy = offer("request the key for a file, another token, or a host that is not in FIPS mode", "request_again")
    return TokenError(
        "the token has no RSA-OAEP with SHA-256, this host refuses RSA-OAEP with SHA-1, as in FIPS mode, and the "
        f"token cannot {operation} ({get_error_name(error)})",
        remedy,
    )


def import_session_key(ephemeral_key: Any, public_key: bytes, secret: bytes, oaep_hash: str) -> Any:
    """Put an AES key from this process into the token, and return its handle. The key can only unwrap.

    It is encrypted to the ephemeral key, given as handle and DER public key, since many tokens take no plaintext key.
    If this host refuses the token's OAEP hash, the key is passed to the token's library directly.

    Raises:
        OpenError, TokenError: The token does not accept the key.
    """
    ciphertext = _encrypt_if_permitted(secret, public_key, oaep_hash)
    if ciphertext is not None:
        return unwrap_session_key(ephemeral_key, ciphertext, oaep_hash)
    template = {
        **_build_session_key_template(),
        Attribute.CLASS: ObjectClass.SECRET_KEY,
        Attribute.KEY_TYPE: KeyType.AES,
        Attribute.UNWRAP: True,
        Attribute.VALUE: secret,
    }
    try:
        return ephemeral_key.session.create_object(template)
    except PKCS11Error as error:
        raise _explain_refused_hash("import an AES key", error) from error


def find_ephemeral_key(token_objects: Iterable[TokenObject], public_key: bytes) -> TokenObject:
    """Return the token's temporary private key for unwrapping recovered keys, given its public key.

    Raises:
        StateError: The token does not have the key.
    """
    for item in token_objects:
        if item.kind == "private_key" and item.public_key == public_key and item.label.startswith(_LABEL_PREFIX):
            return item
    remedy = offer("create a new request", "request_again")
    raise StateError(
        "the token does not have the ephemeral key of this recovery request",
        "recover into the token for which the request was created, or " + remedy,
    )


def remove_ephemeral_keys(
    token_objects: Collection[TokenObject], now: datetime.datetime, public_key: bytes | None = None
) -> None:
    """Destroy the temporary RSA key pairs that were generated on a token for unwrapping recovered keys.

    Only pairs that have expired by ``now``, are incompletely written, or have the given ``public_key`` are destroyed.

    Raises:
        TokenError: The token refuses.
    """
    labels_to_remove = set()
    for item in token_objects:
        if item.unfinished or (public_key and item.public_key == public_key):
            labels_to_remove.add(item.label)

    for item in token_objects:
        if item.label.startswith(_LABEL_PREFIX) and (item.label in labels_to_remove or _has_expired(item.label, now)):
            key_pairs.destroy_object(item)


def _has_expired(label: str, now: datetime.datetime) -> bool:
    """Return whether the expiry time at the end of an ephemeral key's label has passed."""
    try:
        return now >= times.parse(label.rsplit(" ", 1)[-1])
    except FormatError:
        return False  # This is another program's object, whose label only has the same prefix.


def unwrap_session_key(ephemeral_key: Any, ciphertext: bytes, oaep_hash: str) -> Any:
    """Unwrap an AES session key into the token with RSA-OAEP, and return its handle. The key can only unwrap.

    Args:
        ephemeral_key: The handle of the temporary RSA private key to which the session key was wrapped.

    Raises:
        OpenError: The session key cannot be unwrapped.
    """
    try:
        return ephemeral_key.unwrap_key(
            ObjectClass.SECRET_KEY,
            KeyType.AES,
            ciphertext,
            **wrapping.build_oaep_arguments(oaep_hash),
            capabilities=MechanismFlag.UNWRAP,
            template=_build_session_key_template(),
        )
    except PKCS11Error as error:
        raise OpenError(f"the session key cannot be unwrapped in the token ({get_error_name(error)})") from error


def _build_session_key_template() -> dict[Any, Any]:
    return {
        Attribute.TOKEN: False,
        Attribute.SENSITIVE: True,
        Attribute.EXTRACTABLE: False,
        Attribute.ENCRYPT: False,
        Attribute.DECRYPT: False,
        Attribute.SIGN: False,
        Attribute.VERIFY: False,
        Attribute.WRAP: False,
    }


def unwrap_temporarily(session_key: Any, envelope: Envelope, new: NewKey) -> TokenObject:
    """Unwrap a private key into the token as a session object, and return it so that the caller can identify it.

    ``envelope`` holds the key, wrapped under the AES key ``session_key``. ``new`` has its label, ID and usage.

    Raises:
        OpenError: The wrapped key is invalid, or the token cannot unwrap it.
    """
    handle = _unwrap(session_key, envelope, new, store=False)
    return objects.read(handle, new.public_key)


def restore(
    session: Any, session_key: Any, envelope: Envelope, new: NewKey, check: Callable[[TokenObject], None]
) -> None:
    """Unwrap a private key into the token permanently, and store its public key with it.

    ``envelope`` holds the key, wrapped under the AES key ``session_key``. ``new`` has its label, ID and public key, and
    the usage that determines its attributes. After any of the errors below, the new objects are destroyed.

    Args:
        check: A function that raises RecoveryError unless the stored key is the expected one.

    Raises:
        TokenMisbehaved: The token created the key with other attributes.
        TokenError: The token cannot write the key, or is full.
        KeyUnreadable, RecoveryError: The stored key is incomplete, or is another key.
    """
    leftovers.remove_empty_keys(session)
    public_handle = _create_public_key(session, new)
    created = [public_handle]
    try:
        private_handle = _unwrap_to_token(session_key, envelope, new)
        created.append(private_handle)
        private = objects.read(private_handle, new.public_key)
        templates.check(private, new.usage, new.extractable, new.unwraps)
        check(private)
    except (TokenError, KeyUnreadable, RecoveryError):
        for handle in reversed(created):
            with suppress(PKCS11Error):  # The next run removes an object that the token cannot destroy now.
                handle.destroy()
        raise


def _unwrap_to_token(session_key: Any, envelope: Envelope, new: NewKey) -> Any:
    """Unwrap a private key as a permanent token object, and return its handle.

    ``envelope`` holds the key, wrapped under the AES key ``session_key``. ``new`` has its label, ID and usage.
    """
    try:
        return _unwrap(session_key, envelope, new, store=True)
    except OpenError as error:
        # The same key has just been unwrapped as a session object, so it is the writing that fails.
        raise TokenError(f"writing the key {new.label!r}: {error}{PERHAPS_FULL}") from error


def _unwrap(session_key: Any, envelope: Envelope, new: NewKey, store: bool) -> Any:
    """Unwrap a private key with the first mechanism that works, and return its handle.

    ``envelope`` holds the key, wrapped under the AES key ``session_key``. ``new`` has its label, ID and usage. With
    ``store``, it becomes a permanent token object, and otherwise a session object.
    """
    template = {getattr(Attribute, name): DEFAULT for name in _INAPPLICABLE_USES}
    template.update(templates.build_private_template(new.usage, new.extractable, unwraps=new.unwraps))
    template[Attribute.TOKEN] = store
    key_type = KeyType.RSA if new.algorithm.startswith("rsa-") else KeyType.EC
    parameter, blob = wrapping.split_iv(envelope.wrapping, envelope.blob)

    failures = []
    for mechanism in wrapping.list_unwrap_mechanisms(envelope.wrapping):

        def unwrap(omitted: tuple[str, ...], mechanism: Any = mechanism) -> Any:
            """Unwrap the private key with one mechanism, without the template attributes named in ``omitted``."""
            with new_objects.as_token_owner(session_key.session):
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
                    template=templates.omit_attributes(template, omitted),
                )

        try:
            return templates.create_with_fallback(unwrap)
        except PKCS11Error as error:
            failures.append(f"{mechanism.name}: {get_error_name(error)}")
    raise OpenError(
        f"the private key, wrapped with {envelope.wrapping}, cannot be unwrapped in the token ({', '.join(failures)})"
    )


def _create_public_key(session: Any, new: NewKey) -> Any:
    """Create the public key object on the token and return its handle."""
    template = {
        Attribute.CLASS: ObjectClass.PUBLIC_KEY,
        Attribute.LABEL: new.label,
        Attribute.ID: new.object_id,
        **_build_public_key_attributes(new),
        **templates.build_public_template(new.usage),
    }
    try:
        return templates.create_with_fallback(
            lambda omitted: new_objects.create(session, templates.omit_attributes(template, omitted))
        )
    except PKCS11Error as error:
        raise TokenError(
            f"writing the public key of {new.label!r}: the token returned {describe_write_error(error)}"
        ) from error


def _build_public_key_attributes(new: NewKey) -> dict[Any, Any]:
    """Return the attributes that hold the public key's type and values (PKCS#11 sections 6.1.2 and 6.3.3)."""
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
        Attribute.EC_PARAMS: bytes.fromhex(BY_NAME[new.algorithm].parameters[0]),
        Attribute.EC_POINT: header + bytes([len(point)]) + point,
    }


def _build_template(attributes: dict[str, Any], omitted: tuple[str, ...]) -> dict[Any, Any]:
    """Return a python-pkcs11 template from attributes by name, without the omitted ones."""
    return {getattr(Attribute, name): value for name, value in attributes.items() if name not in omitted}
