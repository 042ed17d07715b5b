# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Private keys on a token that can be used like key objects of cryptography: what is done with them, the token does.

So the one reader of sealed messages and the one signer of statements serve agents with key files and with smart cards.

- Only what those two ask for is here, and what other people's messages need: RSA-OAEP, ECDH, RSA PKCS#1 v1.5 for
  decrypting, and the signatures of DSSE statements.
- Many cards do RSA-OAEP with SHA-1 only, or none: then the token does the bare RSA operation (CKM_RSA_X_509), and the
  padding is taken off here, in the same process that would get the plaintext anyway. A wrong padding is an error like
  every other; whoever calls makes no difference of it (cms_open, step 3).
- A login lasts as long as ``opened``; a token is logged in to once, for all its keys.
"""

from __future__ import annotations

import contextlib
import hashlib
import hmac
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    KeyNotFound,
    KeyUnreadable,
    OptionError,
    TokenAmbiguous,
    TokenError,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import library as libraries
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import objects, session, signing
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.library import answer_of, name_of
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.probe import remove_guards
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.uri import TokenUri

try:
    from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
    from cryptography.hazmat.primitives.asymmetric.utils import encode_dss_signature
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_der_public_key
except ImportError as error:
    note_missing_library(error)

with contextlib.suppress(ImportError):  # library.load reports that python-pkcs11 is missing.
    from pkcs11 import Attribute, KeyType, PKCS11Error
    from pkcs11.mechanisms import KDF, MGF, Mechanism

#: Answers of tokens that depend on what they were given to decrypt.
_OF_THE_DATA = (
    "EncryptedDataInvalid",
    "EncryptedDataLenRange",
    "DataInvalid",
    "DataLenRange",
    "FunctionFailed",
    "GeneralError",
)
_TOKEN_PARTS = ("token", "manufacturer", "model", "serial")

#: The PIN and the objects of each token that is logged in to, by library path and slot ID.
_Logins = dict[tuple[str, int], tuple[str, list[objects.TokenObject]]]


@dataclass(frozen=True)
class Asked:
    """One key on a token that is to be used.

    Attributes:
        option: name of the option that holds the reference, for messages.
        uri: with library, token and object.
        pin: the user PIN, or None when the URI has a pin-source.
    """

    option: str
    uri: TokenUri
    pin: str | None = field(repr=False)


@contextlib.contextmanager
def opened(requested: Sequence[Asked], lock_in: str | None = None) -> Iterator[list[Any]]:
    """Keys on tokens, in the order in which they are asked for; each can be used until the end of the block.

    Args:
        asked: the keys.
        lock_in: the state folder whose other users wait while this logs in; None where nobody else uses the token, as
            with a person's card.

    Raises:
        OptionError: no PIN, two of them, or two different ones for one token.
        TokenError, WrongPin, KeyNotFound, KeyUnreadable (HalvesDiffer): with the option's name in front.
    """
    with contextlib.ExitStack() as stack:
        logins: _Logins = {}
        with libraries.locked(lock_in, [str(key.uri.module_path) for key in requested]):
            keys = [_open(key, logins, stack) for key in requested]
        yield keys


def _open(key: Asked, logins: _Logins, stack: contextlib.ExitStack) -> Any:
    try:
        pin = _read_pin(key)
        library = libraries.load(str(key.uri.module_path))
        facts, token = libraries.find(library, {part: getattr(key.uri, part) for part in _TOKEN_PARTS})
        slot = (str(key.uri.module_path), facts.slot_id)
        if slot not in logins:
            logged_in = stack.enter_context(session.opened(token, pin))
            logins[slot] = (pin, objects.survey(logged_in))

        first_pin, token_objects = logins[slot]
        if not hmac.compare_digest(first_pin.encode(), pin.encode()):
            raise OptionError("two different PINs are given for the same token; one of them is wrong")
        return make_usable(_choose(token_objects, key.uri), pin)
    except (OptionError, TokenError, KeyNotFound, KeyUnreadable) as error:
        raise type(error)(f"{key.option}: {error}") from error


def _read_pin(key: Asked) -> str:
    if key.pin is not None and key.uri.pin_file is not None:
        raise OptionError(f"{key.option}_pin is given although the URI has a pin-source; give one of them")
    if key.uri.pin_file:
        return session.read_pin_file(key.uri.pin_file)
    if key.pin is None:
        raise OptionError(
            f"the key is on a token, which requires a PIN: give {key.option}_pin, or a pin-source in the URI"
        )
    return key.pin


def _choose(token_objects: list[objects.TokenObject], uri: TokenUri) -> objects.TokenObject:
    object_id = None if uri.object_id is None else uri.object_id.hex()
    matches = []
    for item in token_objects:
        if item.kind == "private_key" and uri.label in (None, item.label) and object_id in (None, item.object_id):
            matches.append(item)

    if not matches:
        raise KeyNotFound(f"there is no such key; {objects.tell_private_keys(token_objects)}")
    if len(matches) > 1:
        raise TokenAmbiguous(f"the URI matches several keys; name one by its id=: {objects.tell_private_keys(matches)}")
    return matches[0]


def make_usable(key: objects.TokenObject, pin: str | None = None) -> Any:
    """A private key on a token as an object like cryptography's.

    Args:
        pin: the user PIN that has just logged in, for a key that wants it at every use.

    Raises:
        HalvesDiffer, TokenError: the token tells another key's public half, or none, or nothing here uses its type.
        KeyUnreadable: the token has only a part of the private key.
    """
    objects.require_fitting(key)
    if key.public_key is None:
        raise TokenError(f"the token does not expose the public key of the key {key.label!r}")

    public_key = load_der_public_key(key.public_key)
    for public_type, private_type, adapter in (
        (rsa.RSAPublicKey, rsa.RSAPrivateKey, _RsaKey),
        (ec.EllipticCurvePublicKey, ec.EllipticCurvePrivateKey, _EcKey),
        (ed25519.Ed25519PublicKey, ed25519.Ed25519PrivateKey, _EdKey),
    ):
        if isinstance(public_key, public_type):
            private_type.register(adapter)  # for isinstance checks
            return adapter(key.label, public_key, remove_guards(key.handle), signing.give_pin(key.attributes, pin))
    raise TokenError(f"the key {key.label!r} has a type that is unsupported on tokens")


class _Key:
    """What the three types share."""

    #: By which those tell them apart who give a key to a library that works with its own only.
    on_token = True

    def __init__(self, label: str, public_key: Any, handle: Any, login: dict[str, str]) -> None:
        self._label = label
        self._public_key = public_key
        self._handle = handle
        self._login = login

    def public_key(self) -> Any:
        """The public half, a key object of cryptography."""
        return self._public_key

    def _explain_token_error(self, operation: str, error: Exception) -> TokenError:
        return TokenError(f"{operation} with the key {self._label!r}: the token returned {answer_of(error)}")

    def _try_ways(self, operation: str, *attempts: Callable[[], Any]) -> bytes:
        """What the first way gives that the token knows; a token answers an unknown one with all kinds of errors."""
        for attempt in attempts[:-1]:
            with contextlib.suppress(PKCS11Error):
                return bytes(attempt())
        try:
            return bytes(attempts[-1]())
        except PKCS11Error as error:
            raise self._explain_token_error(operation, error) from error


class _RsaKey(_Key):
    @property
    def key_size(self) -> int:
        """Bits of the modulus."""
        return int(self._public_key.key_size)

    def decrypt(self, ciphertext: bytes, padding: Any) -> bytes:
        """RSA-OAEP, or PKCS#1 v1.5 (messages of other programs); ``padding`` is cryptography's.

        Raises:
            ValueError: the padding is wrong, as with cryptography.
            TokenError: the token does not decrypt with this key.
        """
        if len(ciphertext) != (self.key_size + 7) // 8:
            raise ValueError("the ciphertext length does not match the key size")
        try:
            if padding.name == "EMSA-PKCS1-v1_5":
                return self._try_ways(
                    "decrypting", lambda: self._handle.decrypt(ciphertext, mechanism=Mechanism.RSA_PKCS, **self._login)
                )
            return self._decrypt_oaep(ciphertext, padding)
        except TokenError as error:
            # What depends on the ciphertext must look like every other wrong padding.
            if isinstance(error.__cause__, PKCS11Error) and name_of(error.__cause__) in _OF_THE_DATA:
                raise ValueError("decryption failed") from error
            raise

    def _decrypt_oaep(self, ciphertext: bytes, padding: Any) -> bytes:
        # These attributes have public names only from cryptography 42 on.
        hash_name = padding._algorithm.name
        mask_name = padding._mgf._algorithm.name
        hash_mechanism = Mechanism[hash_name.upper().replace("SHA1", "SHA_1")]
        mask = MGF[mask_name.upper()]
        label = padding._label or b""

        def unpad_on_token() -> Any:
            return self._handle.decrypt(
                ciphertext,
                mechanism=Mechanism.RSA_PKCS_OAEP,
                mechanism_param=(hash_mechanism, mask, label or None),
                **self._login,
            )

        def unpad_in_process() -> Any:
            block = self._handle.decrypt(ciphertext, mechanism=Mechanism.RSA_X_509, **self._login)
            return _remove_oaep(block.rjust(len(ciphertext), b"\0"), hash_name, label, mask_name)

        return self._try_ways("decrypting", unpad_on_token, unpad_in_process)

    def sign(self, data: bytes, padding: Any, algorithm: Any) -> bytes:
        """RSASSA-PSS with SHA-256 and a salt of 32 bytes, as in statements, or PKCS#1 v1.5, as in certificates."""
        if padding.name == "EMSA-PKCS1-v1_5":
            return signing.sign(self._handle, "rsa-", algorithm.name, data, self._login)
        parameters = (Mechanism.SHA256, MGF.SHA256, 32)

        def sign_data() -> Any:
            return self._handle.sign(
                data, mechanism=Mechanism.SHA256_RSA_PKCS_PSS, mechanism_param=parameters, **self._login
            )

        def sign_digest() -> Any:
            digest = hashlib.sha256(data).digest()
            return self._handle.sign(
                digest, mechanism=Mechanism.RSA_PKCS_PSS, mechanism_param=parameters, **self._login
            )

        return self._try_ways("signing", sign_data, sign_digest)


class _EcKey(_Key):
    @property
    def curve(self) -> Any:
        """The curve object of cryptography."""
        return self._public_key.curve

    def exchange(self, algorithm: Any, peer_public_key: Any) -> bytes:
        """The ECDH secret (its x coordinate) with a public key of cryptography on the same curve."""
        point = peer_public_key.public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)
        size = (self.curve.key_size + 7) // 8
        try:
            secret = self._handle.derive_key(
                KeyType.GENERIC_SECRET,
                size * 8,
                mechanism=Mechanism.ECDH1_DERIVE,
                mechanism_param=(KDF.NULL, None, point),
                capabilities=0,
                template={Attribute.TOKEN: False, Attribute.SENSITIVE: False, Attribute.EXTRACTABLE: True},
            )
            return bytes(secret[Attribute.VALUE])
        except PKCS11Error as error:
            raise self._explain_token_error("key agreement", error) from error

    def sign(self, data: bytes, signature_algorithm: Any) -> bytes:
        """ECDSA over the hash of ``data``; the signature in DER."""
        digest = hashlib.new(signature_algorithm.algorithm.name, data).digest()
        # CKM_ECDSA takes the hash and gives r and s, each as long as the curve's order (PKCS#11 section 6.3.12).
        raw = self._try_ways("signing", lambda: self._handle.sign(digest, mechanism=Mechanism.ECDSA, **self._login))
        size = len(raw) // 2
        return encode_dss_signature(int.from_bytes(raw[:size], "big"), int.from_bytes(raw[size:], "big"))


class _EdKey(_Key):
    def sign(self, data: bytes) -> bytes:
        """Ed25519."""
        return self._try_ways("signing", lambda: self._handle.sign(data, mechanism=Mechanism.EDDSA, **self._login))


def _remove_oaep(block: bytes, hash_name: str, label: bytes = b"", mask_name: str = "") -> bytes:
    """EME-OAEP decoding (RFC 8017 section 7.1.2, step 3).

    This is not constant-time: stripping the zero bytes and the final checks depend on the data, and Python gives no
    timing guarantees. That is acceptable because a timing attack needs many precisely measured, adaptively chosen
    decryptions, and this runs only in tasks that the key's holder or operator starts, never in a network service.

    Raises:
        ValueError: the padding is invalid; the message is the same for every cause.
    """
    size = hashlib.new(hash_name).digest_size
    masked_seed = block[1 : 1 + size]
    masked_data = block[1 + size :]
    mask_name = mask_name or hash_name
    seed = _xor(masked_seed, _mask(masked_data, size, mask_name))
    data = _xor(masked_data, _mask(seed, len(masked_data), mask_name))

    label_hash = hashlib.new(hash_name, label).digest()
    is_valid = hmac.compare_digest(data[:size], label_hash) & (block[0] == 0)
    rest = data[size:].lstrip(b"\0")
    if not is_valid or rest[:1] != b"\x01":
        raise ValueError("decryption failed")
    return rest[1:]


def _mask(seed: bytes, size: int, hash_name: str) -> bytes:
    """MGF1 (RFC 8017 appendix B.2.1)."""
    digest_size = hashlib.new(hash_name).digest_size
    blocks = []
    for counter in range((size + digest_size - 1) // digest_size):
        blocks.append(hashlib.new(hash_name, seed + counter.to_bytes(4, "big")).digest())
    return b"".join(blocks)[:size]


def _xor(first: bytes, second: bytes) -> bytes:
    return bytes(left ^ right for left, right in zip(first, second))
