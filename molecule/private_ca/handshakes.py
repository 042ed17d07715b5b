# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check that the two nginx hosts accept each other, and how they answer a client with a copy of web2's first key."""

from __future__ import annotations

import argparse
import re
import ssl
import sys
import time
from contextlib import closing
from http.client import HTTPConnection, HTTPSConnection

TIMEOUT = 30


def fetch_answer(connection: HTTPConnection) -> str:
    """Return the status and the body, over a new connection. The key ID at the end of an issuer's name is omitted."""
    with closing(connection):
        connection.request("GET", "/")
        response = connection.getresponse()
        body = re.sub(r" [0-9a-f]{16}$", "", response.read().decode())
        return f"{response.status} {body}"


def expect_answer(connection: HTTPConnection, expected: str) -> None:
    """Wait for an answer, because a reload returns before nginx has replaced its workers."""
    deadline = time.monotonic() + TIMEOUT
    while (answer := fetch_answer(connection)) != expected:
        if time.monotonic() > deadline:
            sys.exit(f"{connection.host}:{connection.port} answers {answer!r} instead of {expected!r}")
        time.sleep(0.2)


def build_client_context(key: str, certificate: str) -> ssl.SSLContext:
    """Build a client that accepts any server, so that only the server can refuse."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.load_cert_chain(certificate, key)
    return context


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--member", nargs=3, action="append", required=True, metavar=("NAME", "ADDRESS", "ISSUER"))
    parser.add_argument("--client", nargs=3, required=True, metavar=("KEY", "CERTIFICATE", "ANSWER"))
    arguments = parser.parse_args()
    key, certificate, answer = arguments.client
    context = build_client_context(key, certificate)
    for name, address, issuer in arguments.member:
        # The client comes first: where its answer changes, that shows that nginx has read the new files.
        expect_answer(HTTPSConnection(address, timeout=TIMEOUT, context=context), answer)
        expect_answer(HTTPConnection(address, timeout=TIMEOUT), f"200 CN={name}.example.com from CN=Example {issuer}")


if __name__ == "__main__":
    main()
