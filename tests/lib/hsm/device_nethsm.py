# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A stand-in for the REST API of a NetHSM 3, for Nitrokey's real PKCS#11 library.

It has RSA and EC keys and their certificates. It shows what the library sends and reports, not what the firmware
enforces. Extend it only from Nitrokey's OpenAPI specification (``nethsm-api.yaml``) and the firmware's source
(``keyfender``), never to suit the collection.

The passwords of the users ``operator`` and ``admin`` are read from standard input. Their roles are not enforced.
"""

from __future__ import annotations

import json
import secrets
from base64 import b64decode, b64encode
from dataclasses import dataclass, replace
from typing import Any

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa, utils

from hsm import device_server
from hsm.device_server import HASHES_BY_SIZE, Request, Response

_CURVES = {"EC_P256": ec.SECP256R1(), "EC_P384": ec.SECP384R1(), "EC_P521": ec.SECP521R1()}
_PUBLIC_PAGES = {
    "info": {"vendor": "Nitrokey GmbH", "product": "NetHSM"},
    "health/state": {"state": "Operational"},
    "health/ready": {},
}
_USER_PAGES = {
    "users/operator": {"realName": "Operator", "role": "Operator"},
    "users/admin": {"realName": "Administrator", "role": "Administrator"},
}
_DONE = Response(204)
_NOT_FOUND = Response(404, {"message": "not found"})
_EXISTS = Response(409, {"message": "this key ID exists"})
_UNSUPPORTED = Response(400, {"message": "not in this stand-in"})


@dataclass(frozen=True)
class _Key:
    type: str
    mechanisms: list[str]
    private: Any
    certificate: bytes = b""


class NetHsm(device_server.StandIn):
    """The device. ``objects`` is indexed by the keys' names."""

    def __init__(self, operator_password: str, admin_password: str) -> None:
        super().__init__()
        logins = (f"operator:{operator_password}", f"admin:{admin_password}")
        self._authorizations = [f"Basic {_encode(login.encode())}" for login in logins]

    def answer(self, request: Request) -> Response:
        """Answer a request of the API."""
        path = request.path.removeprefix("/api/v1/")
        if path in _PUBLIC_PAGES:
            return Response(200, _PUBLIC_PAGES[path])
        if request.authorization not in self._authorizations:
            return Response(401, {"message": "authentication required"})
        if path in _USER_PAGES:
            return Response(200, _USER_PAGES[path])
        if (request.method, path) == ("GET", "keys"):
            return Response(200, [{"id": name} for name in self.objects])
        if not path.startswith("keys/"):
            return _NOT_FOUND
        name, _separator, action = path.removeprefix("keys/").partition("/")
        return self._answer_for_key(name, f"{request.method} {action}".strip(), request.body)

    def list_objects(self) -> list[dict]:
        """List the keys. A certificate is a part of its key."""
        return [
            {**device_server.describe_key(key.private), "object_id": name, "label": name, "is_exportable": False}
            for name, key in self.objects.items()
        ]

    def _answer_for_key(self, name: str, operation: str, body: bytes) -> Response:
        if (operation, name) == ("POST", "generate"):
            return self._generate(json.loads(body))
        if operation == "PUT":
            return self._import(name, json.loads(body))
        if name not in self.objects:
            return _NOT_FOUND
        handlers = {
            "GET": self._describe,
            "DELETE": self._delete,
            "POST move": self._move,
            "POST sign": self._sign,
            "POST decrypt": self._decrypt,
            "GET cert": self._get_certificate,
            "PUT cert": self._put_certificate,
            "DELETE cert": self._delete_certificate,
        }
        return handlers[operation](name, body) if operation in handlers else _UNSUPPORTED

    def _generate(self, wanted: dict) -> Response:
        name = wanted.get("id") or secrets.token_hex(10)
        if name in self.objects:
            return replace(_EXISTS, status=400)
        private: object
        if wanted["type"] == "RSA":
            private = rsa.generate_private_key(device_server.RSA_EXPONENT, wanted["length"])
        elif wanted["type"] in _CURVES:
            private = ec.generate_private_key(_CURVES[wanted["type"]])
        else:
            return _UNSUPPORTED
        self.objects[name] = _Key(wanted["type"], wanted["mechanisms"], private)
        return Response(201, {"id": name}, {"Location": f"/api/v1/keys/{name}"})

    def _import(self, name: str, wanted: dict) -> Response:
        if name in self.objects:
            return _EXISTS
        values = {field: b64decode(value) for field, value in wanted["private"].items()}
        private: object
        if wanted["type"] == "RSA":
            private = device_server.build_rsa_key(values["primeP"], values["primeQ"])
        elif wanted["type"] in _CURVES:
            private = ec.derive_private_key(int.from_bytes(values["data"], "big"), _CURVES[wanted["type"]])
        else:
            return _UNSUPPORTED
        self.objects[name] = _Key(wanted["type"], wanted["mechanisms"], private)
        return _DONE

    def _describe(self, name: str, _body: bytes) -> Response:
        key = self.objects[name]
        value = _encode(device_server.encode_public_value(key.private))
        public = {"modulus": value, "publicExponent": "AQAB"} if key.type == "RSA" else {"data": value}
        body = {"type": key.type, "mechanisms": key.mechanisms, "public": public, "restrictions": {}, "operations": 0}
        return Response(200, body)

    def _delete(self, name: str, _body: bytes) -> Response:
        del self.objects[name]
        return _DONE

    def _move(self, name: str, body: bytes) -> Response:
        new_name = json.loads(body)["newId"]
        if new_name in self.objects:
            return _EXISTS
        self.objects[new_name] = self.objects.pop(name)
        return Response(200, {"id": new_name})

    def _sign(self, name: str, body: bytes) -> Response:
        key = self.objects[name].private
        wanted = json.loads(body)
        message = b64decode(wanted["message"])
        if wanted["mode"] == "ECDSA":
            signature = device_server.sign_ecdsa(key, message)
        elif wanted["mode"] == "PKCS1":
            signature = _sign_pkcs1(key, message)
        else:
            algorithm = HASHES_BY_SIZE[len(message)]
            scheme = padding.PSS(padding.MGF1(algorithm), len(message))
            signature = key.sign(message, scheme, utils.Prehashed(algorithm))
        return Response(200, {"signature": _encode(signature)})

    def _decrypt(self, name: str, body: bytes) -> Response:
        wanted = json.loads(body)
        if wanted["mode"] == "RAW":  # the API's mechanism RSA_Decryption_RAW
            ciphertext = b64decode(wanted["encrypted"])
            numbers = self.objects[name].private.private_numbers()
            block = pow(int.from_bytes(ciphertext, "big"), numbers.d, numbers.public_numbers.n)
            return Response(200, {"decrypted": _encode(block.to_bytes(len(ciphertext), "big"))})
        scheme: padding.AsymmetricPadding
        if wanted["mode"] == "PKCS1":
            scheme = padding.PKCS1v15()
        elif wanted["mode"].startswith("OAEP_"):
            algorithm = getattr(hashes, wanted["mode"].removeprefix("OAEP_"))()
            scheme = padding.OAEP(padding.MGF1(algorithm), algorithm, None)
        else:
            return _UNSUPPORTED
        try:
            plaintext = self.objects[name].private.decrypt(b64decode(wanted["encrypted"]), scheme)
        except ValueError:
            return Response(400, {"message": "decryption failure"})
        return Response(200, {"decrypted": _encode(plaintext)})

    def _get_certificate(self, name: str, _body: bytes) -> Response:
        certificate = self.objects[name].certificate
        return Response(200, certificate) if certificate else _NOT_FOUND

    def _put_certificate(self, name: str, body: bytes) -> Response:
        if self.objects[name].certificate:  # keyfender, set_cert
            return Response(409, {"message": "the key has a certificate"})
        self.objects[name] = replace(self.objects[name], certificate=body)
        return _DONE

    def _delete_certificate(self, name: str, _body: bytes) -> Response:
        if not self.objects[name].certificate:
            return _NOT_FOUND
        self.objects[name] = replace(self.objects[name], certificate=b"")
        return _DONE


def _sign_pkcs1(key: rsa.RSAPrivateKey, message: bytes) -> bytes:
    """Pad and sign a message as it is: the caller provides the DigestInfo (RFC 8017, section 9.2)."""
    size = key.key_size // 8
    padded = b"\x00\x01" + b"\xff" * (size - len(message) - 3) + b"\x00" + message
    numbers = key.private_numbers()
    return pow(int.from_bytes(padded, "big"), numbers.d, numbers.public_numbers.n).to_bytes(size, "big")


def _encode(data: bytes) -> str:
    return b64encode(data).decode()


if __name__ == "__main__":
    device_server.serve(NetHsm(input(), input()))
