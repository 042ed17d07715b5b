# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A stand-in for a YubiHSM 2 behind its connector, for Yubico's real PKCS#11 library.

It has asymmetric keys and opaque objects, and cannot wrap. It shows what the library sends and reports, not what the
firmware enforces. Extend it only from these sources, never to suit the collection:

- the YubiHSM 2 User Guide, "Command Reference";
- python-yubihsm: the modules ``defs`` (the numbers), ``objects`` (the layouts) and ``core`` (the SCP03 channel).

Authentication key 1 may do everything, and 2 everything except with opaque objects. Their password is read from
standard input.
"""

from __future__ import annotations

import hashlib
import os
import secrets
import struct
from collections import Counter
from dataclasses import dataclass
from enum import IntEnum
from typing import Any

from cryptography.hazmat.primitives import cmac
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa, utils
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

from hsm import device_server
from hsm.device_server import HASHES_BY_SIZE, Request, Response


class _Command(IntEnum):
    ECHO = 0x01
    CREATE_SESSION = 0x03
    AUTHENTICATE_SESSION = 0x04
    SESSION_MESSAGE = 0x05
    DEVICE_INFO = 0x06
    CLOSE_SESSION = 0x40
    PUT_OPAQUE = 0x42
    GET_OPAQUE = 0x43
    PUT_ASYMMETRIC_KEY = 0x45
    GENERATE_ASYMMETRIC_KEY = 0x46
    SIGN_PKCS1 = 0x47
    LIST_OBJECTS = 0x48
    DECRYPT_PKCS1 = 0x49
    GET_OBJECT_INFO = 0x4E
    GET_PUBLIC_KEY = 0x54
    SIGN_PSS = 0x55
    SIGN_ECDSA = 0x56
    DERIVE_ECDH = 0x57
    DELETE_OBJECT = 0x58
    DECRYPT_OAEP = 0x59
    SIGN_EDDSA = 0x6A
    ERROR = 0x7F


class _Error(IntEnum):
    INVALID_COMMAND = 0x01
    INVALID_DATA = 0x02
    INVALID_SESSION = 0x03
    INSUFFICIENT_PERMISSIONS = 0x09
    OBJECT_NOT_FOUND = 0x0B
    OBJECT_EXISTS = 0x11


_RESPONSE = 0x80
_MAC_SIZE = 8
_MAX_SESSIONS = 16
_OPAQUE, _AUTHENTICATION_KEY, _ASYMMETRIC_KEY = 1, 2, 3
_GENERATED, _IMPORTED = 1, 2

# Algorithms.
_RSA_SIZES = {9: 2048, 10: 3072, 11: 4096}
_CURVES = {12: ec.SECP256R1(), 13: ec.SECP384R1(), 14: ec.SECP521R1()}
_AES_AUTHENTICATION = 38
_ED25519 = 46

#: The capability that a command requires of the session and, if it uses a key, of that key.
_REQUIRED: dict[int, int] = {
    _Command.GET_OPAQUE: 1 << 0,
    _Command.PUT_OPAQUE: 1 << 1,
    _Command.PUT_ASYMMETRIC_KEY: 1 << 3,
    _Command.GENERATE_ASYMMETRIC_KEY: 1 << 4,
    _Command.SIGN_PKCS1: 1 << 5,
    _Command.SIGN_PSS: 1 << 6,
    _Command.SIGN_ECDSA: 1 << 7,
    _Command.SIGN_EDDSA: 1 << 8,
    _Command.DECRYPT_PKCS1: 1 << 9,
    _Command.DECRYPT_OAEP: 1 << 10,
    _Command.DERIVE_ECDH: 1 << 11,
}
_REQUIRED_TO_DELETE = {_OPAQUE: 1 << 0x27, _AUTHENTICATION_KEY: 1 << 0x28, _ASYMMETRIC_KEY: 1 << 0x29}
_EXPORTABLE_UNDER_WRAP = 1 << 16
_ALL_CAPABILITIES = (1 << 56) - 1
_OPAQUE_CAPABILITIES = _REQUIRED[_Command.GET_OPAQUE] | _REQUIRED[_Command.PUT_OPAQUE] | _REQUIRED_TO_DELETE[_OPAQUE]

#: The tags of LIST OBJECTS, with the name and size of each filter.
_FILTERS = {
    1: ("id", 2),
    2: ("type", 1),
    3: ("domains", 2),
    4: ("capabilities", 8),
    5: ("algorithm", 1),
    6: ("label", 40),
}
#: ID, label, domains, capabilities and algorithm.
_NEW_OBJECT = struct.Struct("!H40sHQB")
#: Firmware 2.4.0, the serial number, the log's size and use, and the algorithms.
_DEVICE_INFO = struct.pack("!BBBIBB", 2, 4, 0, 1234567, 62, 0) + bytes(range(1, 49))
_PART_NUMBER = b"78CLUFX5000P\0"


class _CommandError(Exception):
    """The device answers with the error code that is this exception's argument."""


@dataclass(frozen=True)
class _Object:
    label: bytes
    capabilities: int
    algorithm: int
    value: Any = b""
    origin: int = _IMPORTED
    sequence: int = 0


class _Session:
    """The device's end of an SCP03 channel. It does not verify MACs: the library itself detects a wrong password."""

    def __init__(self, secret: bytes, host_challenge: bytes, capabilities: int) -> None:
        self.capabilities = capabilities
        self.challenge = os.urandom(8)
        self._context = host_challenge + self.challenge
        self._aes = algorithms.AES(self._derive(secret[:16], constant=4))
        self._command_mac_key = self._derive(secret[16:], constant=6)
        self._response_mac_key = self._derive(secret[16:], constant=7)
        self.cryptogram = self._derive(self._command_mac_key, constant=0, size=8)
        self._mac_chain = bytes(16)
        self._counter = 0

    def chain(self, message: bytes) -> None:
        self._mac_chain = _compute_cmac(self._command_mac_key, self._mac_chain + message[:-_MAC_SIZE])

    def decrypt(self, ciphertext: bytes) -> bytes:
        self._counter += 1
        return self._build_cipher().decryptor().update(ciphertext)

    def encrypt(self, session_id: int, reply: bytes) -> bytes:
        padded = reply + b"\x80" + bytes(15 - len(reply) % 16)
        body = bytes([session_id]) + self._build_cipher().encryptor().update(padded)
        message = _frame(_Command.SESSION_MESSAGE | _RESPONSE, body + bytes(_MAC_SIZE))[:-_MAC_SIZE]
        return message + _compute_cmac(self._response_mac_key, self._mac_chain + message)[:_MAC_SIZE]

    def _build_cipher(self) -> Cipher[modes.CBC]:
        iv = Cipher(self._aes, modes.CBC(bytes(16))).encryptor().update(self._counter.to_bytes(16, "big"))
        return Cipher(self._aes, modes.CBC(iv))

    def _derive(self, key: bytes, constant: int, size: int = 16) -> bytes:
        return _compute_cmac(key, bytes(11) + struct.pack("!BBHB", constant, 0, size * 8, 1) + self._context)[:size]


class YubiHsm(device_server.StandIn):
    """The connector and its device. ``objects`` is indexed by type and ID."""

    def __init__(self, password: str) -> None:
        super().__init__()
        self._secret = hashlib.pbkdf2_hmac("sha256", password.encode(), b"Yubico", 10000, 32)
        self._sessions: dict[int, _Session] = {}
        self._writes: Counter[tuple[int, int]] = Counter()
        for number, capabilities in ((1, _ALL_CAPABILITIES), (2, _ALL_CAPABILITIES & ~_OPAQUE_CAPABILITIES)):
            self.objects[_AUTHENTICATION_KEY, number] = _Object(bytes(40), capabilities, _AES_AUTHENTICATION)

    def answer(self, request: Request) -> Response:
        """Report the connector's status, or pass a message to the device."""
        if request.method == "GET":
            return Response(200, b"status=OK\nserial=*\nversion=3.0.5\npid=1\n")
        try:
            return Response(200, self._answer_message(request.body))
        except _CommandError as error:
            return Response(200, _frame(_Command.ERROR, bytes(error.args)))

    def list_objects(self) -> list[dict]:
        """List the objects under the labels that the device knows, which the library may hide."""
        listed = []
        for (kind, number), item in self.objects.items():
            if kind == _ASYMMETRIC_KEY:
                fields = device_server.describe_key(item.value)
            else:
                fields = {"kind": "opaque" if kind == _OPAQUE else "login", "key_id": "", "content": item.value.hex()}
            label = item.label.rstrip(b"\0").decode(errors="replace")
            is_exportable = bool(item.capabilities & _EXPORTABLE_UNDER_WRAP)
            listed.append({**fields, "object_id": f"{number:04x}", "label": label, "is_exportable": is_exportable})
        return listed

    def _answer_message(self, message: bytes) -> bytes:
        command, body = _unframe(message)
        if command == _Command.DEVICE_INFO:
            return _frame(command | _RESPONSE, _PART_NUMBER if body else _DEVICE_INFO)
        if command == _Command.CREATE_SESSION:
            return _frame(command | _RESPONSE, self._create_session(body))
        if command not in (_Command.AUTHENTICATE_SESSION, _Command.SESSION_MESSAGE):
            raise _CommandError(_Error.INVALID_COMMAND)
        if body[0] not in self._sessions:
            raise _CommandError(_Error.INVALID_SESSION)
        self._sessions[body[0]].chain(message)
        if command == _Command.AUTHENTICATE_SESSION:
            return _frame(command | _RESPONSE, b"")
        return self._answer_in_session(body[0], body[1:-_MAC_SIZE])

    def _create_session(self, body: bytes) -> bytes:
        session = _Session(self._secret, body[2:], self._find(_AUTHENTICATION_KEY, body).capabilities)
        if len(self._sessions) == _MAX_SESSIONS:
            # The device ends a session after 30 idle seconds. Here, the one that was idle longest ends at once.
            del self._sessions[next(iter(self._sessions))]
        session_id = min(set(range(_MAX_SESSIONS)) - set(self._sessions))
        self._sessions[session_id] = session
        return bytes([session_id]) + session.challenge + session.cryptogram

    def _answer_in_session(self, session_id: int, ciphertext: bytes) -> bytes:
        session = self._sessions.pop(session_id)
        command, data = _unframe(session.decrypt(ciphertext))
        if command != _Command.CLOSE_SESSION:
            self._sessions[session_id] = session
        try:
            reply = _frame(command | _RESPONSE, self._execute(command, data, session))
        except _CommandError as error:
            reply = _frame(_Command.ERROR, bytes(error.args))
        return session.encrypt(session_id, reply)

    def _execute(self, command: int, data: bytes, session: _Session) -> bytes:
        _require(session.capabilities, _REQUIRED.get(command, 0))
        queries = {
            _Command.GET_OPAQUE: self._get_opaque,
            _Command.GET_OBJECT_INFO: self._get_object_info,
            _Command.GET_PUBLIC_KEY: self._get_public_key,
            _Command.LIST_OBJECTS: self._select_objects,
        }
        if command in queries:
            return queries[_Command(command)](data)
        if command in (_Command.ECHO, _Command.CLOSE_SESSION):
            return data
        if command in (_Command.PUT_OPAQUE, _Command.PUT_ASYMMETRIC_KEY, _Command.GENERATE_ASYMMETRIC_KEY):
            return self._create(command, data)
        if command == _Command.DELETE_OBJECT:
            return self._delete(data, session)
        if command not in _REQUIRED:
            raise _CommandError(_Error.INVALID_COMMAND)
        key = self._find(_ASYMMETRIC_KEY, data)
        _require(key.capabilities, _REQUIRED[command])
        use = _use_rsa_key if key.algorithm in _RSA_SIZES else _use_curve_key
        try:
            return use(command, key.value, data[2:])
        except ValueError as error:
            raise _CommandError(_Error.INVALID_DATA) from error

    def _find(self, kind: int, data: bytes) -> _Object:
        """Return the object whose ID starts ``data``."""
        item: _Object | None = self.objects.get((kind, int.from_bytes(data[:2], "big")))
        if item is None:
            raise _CommandError(_Error.OBJECT_NOT_FOUND)
        return item

    def _create(self, command: int, data: bytes) -> bytes:
        number, label, _domains, capabilities, algorithm = _NEW_OBJECT.unpack_from(data)
        content = data[_NEW_OBJECT.size :]
        if command == _Command.GENERATE_ASYMMETRIC_KEY:
            kind, value, origin = _ASYMMETRIC_KEY, _generate_key(algorithm), _GENERATED
        elif command == _Command.PUT_ASYMMETRIC_KEY:
            kind, value, origin = _ASYMMETRIC_KEY, _import_key(algorithm, content), _IMPORTED
        else:
            kind, value, origin = _OPAQUE, content, _IMPORTED
        if (kind, number) in self.objects:
            raise _CommandError(_Error.OBJECT_EXISTS)
        while not number or (kind, number) in self.objects:
            number = secrets.randbelow(0xFFFF)
        sequence = self._writes[kind, number] % 256
        self._writes[kind, number] += 1
        self.objects[kind, number] = _Object(label, capabilities, algorithm, value, origin, sequence)
        return struct.pack("!H", number)

    def _delete(self, data: bytes, session: _Session) -> bytes:
        number, kind = struct.unpack("!HB", data)
        self._find(kind, data)
        _require(session.capabilities, _REQUIRED_TO_DELETE[kind])
        del self.objects[kind, number]
        return b""

    def _get_opaque(self, data: bytes) -> bytes:
        return bytes(self._find(_OPAQUE, data).value)

    def _get_object_info(self, data: bytes) -> bytes:
        number, kind = struct.unpack("!HB", data)
        item = self._find(kind, data)
        size = len(item.value) if kind == _OPAQUE else 96
        domains, delegated_capabilities = 0xFFFF, 0
        info = struct.pack("!QHHHBB", item.capabilities, number, size, domains, kind, item.algorithm)
        return info + struct.pack("!BB40sQ", item.sequence, item.origin, item.label, delegated_capabilities)

    def _get_public_key(self, data: bytes) -> bytes:
        key = self._find(_ASYMMETRIC_KEY, data)
        value = device_server.encode_public_value(key.value)
        if key.algorithm in _CURVES:
            value = value[1:]  # only the coordinates
        return bytes([key.algorithm]) + value

    def _select_objects(self, data: bytes) -> bytes:
        wanted = {}
        while data:
            name, size = _FILTERS[data[0]]
            wanted[name] = int.from_bytes(data[1 : 1 + size], "big")
            data = data[1 + size :]

        selected = b""
        for (kind, number), item in self.objects.items():
            if wanted.get("capabilities") and not wanted["capabilities"] & item.capabilities:
                continue
            actual = {
                "id": number,
                "type": kind,
                "algorithm": item.algorithm,
                "label": int.from_bytes(item.label, "big"),
            }
            if all(wanted.get(name, value) == value for name, value in actual.items()):
                selected += struct.pack("!HBB", number, kind, item.sequence)
        return selected


def _require(capabilities: int, required: int) -> None:
    if required & ~capabilities:
        raise _CommandError(_Error.INSUFFICIENT_PERMISSIONS)


def _generate_key(algorithm: int) -> object:
    if algorithm in _RSA_SIZES:
        return rsa.generate_private_key(device_server.RSA_EXPONENT, _RSA_SIZES[algorithm])
    if algorithm == _ED25519:
        return ed25519.Ed25519PrivateKey.generate()
    return ec.generate_private_key(_CURVES[algorithm])


def _import_key(algorithm: int, secret: bytes) -> object:
    if algorithm in _RSA_SIZES:
        half = len(secret) // 2
        return device_server.build_rsa_key(secret[:half], secret[half:])
    return ec.derive_private_key(int.from_bytes(secret, "big"), _CURVES[algorithm])


def _use_rsa_key(command: int, key: rsa.RSAPrivateKey, data: bytes) -> bytes:
    """Sign or decrypt. MGF1 is taken to use the message's hash."""
    if command == _Command.SIGN_PKCS1:
        digest = data if len(data) in HASHES_BY_SIZE else data[device_server.DIGEST_INFO_PREFIX_SIZE :]
        if len(digest) not in HASHES_BY_SIZE:
            raise _CommandError(_Error.INVALID_DATA)
        return key.sign(digest, padding.PKCS1v15(), utils.Prehashed(HASHES_BY_SIZE[len(digest)]))
    if command == _Command.SIGN_PSS:
        salt_size, digest = int.from_bytes(data[1:3], "big"), data[3:]
        algorithm = HASHES_BY_SIZE[len(digest)]
        return key.sign(digest, padding.PSS(padding.MGF1(algorithm), salt_size), utils.Prehashed(algorithm))
    if command == _Command.DECRYPT_PKCS1:
        return key.decrypt(data, padding.PKCS1v15())
    if command == _Command.DECRYPT_OAEP:
        end = 1 + key.key_size // 8
        ciphertext, label_hash = data[1:end], data[end:]
        return _decrypt_oaep(key, ciphertext, label_hash)
    raise _CommandError(_Error.INVALID_DATA)


def _decrypt_oaep(key: rsa.RSAPrivateKey, ciphertext: bytes, label_hash: bytes) -> bytes:
    """Decrypt as in RFC 8017 section 7.1.2. The device gets only the label's hash (python-yubihsm, decrypt_oaep)."""
    size = len(label_hash)

    def unmask(masked: bytes, seed: bytes) -> bytes:
        inputs = (seed + counter.to_bytes(4, "big") for counter in range(len(masked) // size + 1))
        mask = b"".join(hashlib.new(HASHES_BY_SIZE[size].name, data).digest() for data in inputs)
        return bytes(left ^ right for left, right in zip(masked, mask))

    numbers = key.private_numbers()
    encoded = pow(int.from_bytes(ciphertext, "big"), numbers.d, numbers.public_numbers.n).to_bytes(
        len(ciphertext), "big"
    )
    masked_seed, masked_block = encoded[1 : 1 + size], encoded[1 + size :]
    block = unmask(masked_block, unmask(masked_seed, masked_block))
    message = block[size:].lstrip(b"\0")
    if encoded[0] or block[:size] != label_hash or not message.startswith(b"\1"):
        raise _CommandError(_Error.INVALID_DATA)
    return message[1:]


def _use_curve_key(command: int, key: ec.EllipticCurvePrivateKey | ed25519.Ed25519PrivateKey, data: bytes) -> bytes:
    if isinstance(key, ed25519.Ed25519PrivateKey):
        if command == _Command.SIGN_EDDSA:
            return key.sign(data)
    elif command == _Command.SIGN_ECDSA:
        return device_server.sign_ecdsa(key, data)
    elif command == _Command.DERIVE_ECDH:
        return key.exchange(ec.ECDH(), ec.EllipticCurvePublicKey.from_encoded_point(key.curve, data))
    raise _CommandError(_Error.INVALID_DATA)


def _compute_cmac(key: bytes, data: bytes) -> bytes:
    state = cmac.CMAC(algorithms.AES(key))
    state.update(data)
    return state.finalize()


def _frame(command: int, body: bytes) -> bytes:
    return struct.pack("!BH", command, len(body)) + body


def _unframe(message: bytes) -> tuple[int, bytes]:
    command, size = struct.unpack_from("!BH", message)
    return command, message[3 : 3 + size]


if __name__ == "__main__":
    device_server.serve(YubiHsm(input()))
