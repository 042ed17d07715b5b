# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the stand-ins for network devices share: an HTTP server on loopback, and the tests' view of their objects.

A stand-in keeps its keys in memory only. Paths below ``/test/`` are no part of a vendor's protocol.
"""

from __future__ import annotations

import json
import threading
from abc import ABC, abstractmethod
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa, utils

RSA_EXPONENT = 65537
HASHES_BY_SIZE = {kind.digest_size: kind() for kind in (hashes.SHA1, hashes.SHA256, hashes.SHA384, hashes.SHA512)}
#: A DigestInfo of SHA-2 has this many bytes before the digest (RFC 8017, section 9.2).
DIGEST_INFO_PREFIX_SIZE = 19


@dataclass(frozen=True)
class Request:
    """An HTTP request, without its query."""

    method: str
    path: str
    authorization: str
    body: bytes


@dataclass(frozen=True)
class Response:
    """An HTTP response. A body that is not bytes is sent as JSON."""

    status: int
    body: object = b""
    headers: dict[str, str] = field(default_factory=dict)


class StandIn(ABC):
    """A device. The values of ``objects`` are immutable, so a copy of the dictionary is a snapshot."""

    def __init__(self) -> None:
        self.objects: dict[Any, Any] = {}
        self._saved: dict[Any, Any] = {}

    @abstractmethod
    def answer(self, request: Request) -> Response:
        """Answer the vendor's library."""

    @abstractmethod
    def list_objects(self) -> list[dict]:
        """Return the fields of a ``devices.DeviceObject`` for each of ``objects``, in the same order."""

    def answer_test(self, request: Request) -> Response:
        """Do what a test asks for, and list the objects."""
        if request.path == "/test/save":
            self._saved = dict(self.objects)
        elif request.path == "/test/restore":
            self.objects = dict(self._saved)
        elif request.path == "/test/delete":
            described = zip(list(self.objects), self.list_objects())
            (address,) = (address for address, item in described if item == json.loads(request.body))
            del self.objects[address]
        return Response(200, self.list_objects())


class _Handler(BaseHTTPRequestHandler):
    server: _Server

    def _respond(self) -> None:
        path = self.path.partition("?")[0]
        request = Request(self.command, path, self.headers.get("Authorization", ""), self._read_body())
        device = self.server.device
        with self.server.lock:
            response = device.answer_test(request) if path.startswith("/test/") else device.answer(request)

        if isinstance(response.body, bytes):
            body, content_type = response.body, "application/octet-stream"
        else:
            body, content_type = json.dumps(response.body).encode(), "application/json"
        headers = {"Content-Type": content_type, "Content-Length": str(len(body)), "Connection": "close"}
        self.send_response_only(response.status)
        for name, value in {**headers, **response.headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def _read_body(self) -> bytes:
        if self.headers.get("Transfer-Encoding") != "chunked":
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))
        body = b""
        while True:
            size = int(self.rfile.readline(), 16)
            body += self.rfile.read(size)
            self.rfile.readline()
            if not size:
                return body

    do_GET = do_POST = do_PUT = do_DELETE = _respond


class _Server(ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self, device: StandIn) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.device = device
        self.lock = threading.Lock()


def serve(device: StandIn) -> None:
    """Print the device's port, and answer one request at a time until the process is killed."""
    server = _Server(device)
    print(server.server_port, flush=True)
    server.serve_forever()


def build_rsa_key(first_prime: bytes, second_prime: bytes) -> rsa.RSAPrivateKey:
    """Return the RSA key with these primes, which is how both devices import one."""
    p = int.from_bytes(first_prime, "big")
    q = int.from_bytes(second_prime, "big")
    d = pow(RSA_EXPONENT, -1, (p - 1) * (q - 1))
    public = rsa.RSAPublicNumbers(RSA_EXPONENT, p * q)
    return rsa.RSAPrivateNumbers(p, q, d, d % (p - 1), d % (q - 1), pow(q, -1, p), public).private_key()


def sign_ecdsa(key: ec.EllipticCurvePrivateKey, padded_digest: bytes) -> bytes:
    """Sign a digest, which the libraries pad with leading zeros to the size of the curve."""
    digest = padded_digest[-hashes.SHA512.digest_size :]
    return key.sign(digest, ec.ECDSA(utils.Prehashed(HASHES_BY_SIZE[len(digest)])))


def encode_public_value(key: Any) -> bytes:
    """Return a private key's RSA modulus, its uncompressed EC point, or its Ed25519 public key."""
    public = key.public_key()
    if isinstance(public, rsa.RSAPublicKey):
        return public.public_numbers().n.to_bytes(public.key_size // 8, "big")
    if isinstance(public, ec.EllipticCurvePublicKey):
        return public.public_bytes(serialization.Encoding.X962, serialization.PublicFormat.UncompressedPoint)
    return bytes(public.public_bytes(serialization.Encoding.Raw, serialization.PublicFormat.Raw))


def describe_key(key: Any) -> dict[str, str]:
    """Return the fields of a ``devices.DeviceObject`` that follow from a private key."""
    der = serialization.Encoding.DER
    digest = hashes.Hash(hashes.SHA256())
    digest.update(key.public_key().public_bytes(der, serialization.PublicFormat.SubjectPublicKeyInfo))
    pkcs8 = key.private_bytes(der, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return {"kind": "key", "key_id": digest.finalize().hex(), "content": pkcs8.hex()}
