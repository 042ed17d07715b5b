# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A TLS client that trusts only the root CA, and checks each service under each of its names.

Arguments: the work directory, the host's address, the services as JSON, and ``original`` or ``rotated``. The first
records the public keys that the services present; the second waits until each presents another one.
"""

from __future__ import annotations

import json
import socket
import ssl
import sys
import time
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import serialization


def fetch_key(context: ssl.SSLContext, address: tuple[str, int], name: str) -> bytes:
    """The public key of a server whose chain and name verify."""
    with (
        socket.create_connection(address, timeout=120) as plain,
        context.wrap_socket(plain, server_hostname=name) as tls,
    ):
        key = x509.load_der_x509_certificate(tls.getpeercert(binary_form=True)).public_key()
    return key.public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)


def wait_for_key(context: ssl.SSLContext, address: tuple[str, int], name: str, old: bytes | None) -> bytes:
    """A key other than ``old``. Starts and reloads return before the server is ready."""
    deadline, problem = time.monotonic() + 120, ""
    while time.monotonic() < deadline:
        try:
            if (key := fetch_key(context, address, name)) != old:
                return key
            problem = "it still presents the original key"
        except (ConnectionError, ssl.SSLEOFError) as error:
            problem = str(error)
        time.sleep(0.2)
    sys.exit(f"{name}: {problem}")


def main(directory: str, host: str, services: str, expected: str) -> None:
    context = ssl.create_default_context(cafile=f"{directory}/ca/root.pem")
    for service in json.loads(services):
        for name in service["names"]:
            original = Path(directory, f"{name}.pub")
            if expected == "original":
                original.write_bytes(wait_for_key(context, (host, service["port"]), name, None))
            else:
                wait_for_key(context, (host, service["port"]), name, original.read_bytes())


if __name__ == "__main__":
    main(*sys.argv[1:])
