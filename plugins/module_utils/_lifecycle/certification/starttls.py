# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ask an SMTP, IMAP or PostgreSQL server to switch a new connection to TLS.

No credential is sent. The server's answers are limited in size, and an error quotes only a short, printable part.
"""

from __future__ import annotations

import re
from collections.abc import Callable

#: For all of a server's answers together.
_MAX_SIZE = 65536
_MAX_QUOTED_SIZE = 120
#: The length of the message, and the code 1234.5679.
_POSTGRES_SSL_REQUEST = bytes.fromhex("00000008 04d2162f")

#: Sends bytes, and returns the next ones that arrive. It raises OSError if none do before the caller's deadline.
Exchange = Callable[[bytes], bytes]


def negotiate(protocol: str, exchange: Exchange, own_address: str) -> None:
    """Return when the server waits for the TLS handshake, or raise OSError.

    Args:
        protocol: A choice of the option ``verify.starttls``.
        own_address: The IP address of this end of the connection.
    """
    dialogue = _Dialogue(exchange, own_address)
    _PROTOCOLS[protocol](dialogue)
    if dialogue.unread:
        raise ConnectionError("the server sent more data before the handshake")


class _Dialogue:
    """The unencrypted start of a connection."""

    def __init__(self, exchange: Exchange, own_address: str) -> None:
        self.own_address = own_address
        self.unread = b""
        self._exchange = exchange
        self._received_size = 0

    def send(self, request: bytes) -> None:
        """Send a request, and wait for more of the server's answer."""
        data = self._exchange(request)
        self._received_size += len(data)
        if self._received_size > _MAX_SIZE:
            raise ConnectionError("the answer is too long")
        self.unread += data

    def read_line(self) -> bytes:
        """Return the server's next line, without its end."""
        while b"\n" not in self.unread:
            self.send(b"")
        line, _separator, self.unread = self.unread.partition(b"\n")
        return line.rstrip(b"\r")


def _negotiate_smtp(dialogue: _Dialogue) -> None:
    """Follow RFC 3207 section 4."""
    _expect_smtp_reply(dialogue, b"220", "the greeting")

    # An address literal is valid even if this host has no name (RFC 5321 section 4.1.3).
    address = dialogue.own_address.partition("%")[0]
    literal = f"IPv6:{address}" if ":" in address else address
    dialogue.send(f"EHLO [{literal}]\r\n".encode())
    _expect_smtp_reply(dialogue, b"250", "the answer to EHLO")

    dialogue.send(b"STARTTLS\r\n")
    _expect_smtp_reply(dialogue, b"220", "the answer to STARTTLS")


def _expect_smtp_reply(dialogue: _Dialogue, code: bytes, subject: str) -> None:
    """Read all lines of a reply, and raise ConnectionError unless it has this code (RFC 5321 section 4.2.1)."""
    line = dialogue.read_line()
    while line.startswith(code + b"-"):
        line = dialogue.read_line()
    _expect_start(line, code, subject)


def _negotiate_imap(dialogue: _Dialogue) -> None:
    """Follow RFC 9051 section 6.2.1."""
    _expect_start(dialogue.read_line(), b"* OK", "the greeting")

    dialogue.send(b"A STARTTLS\r\n")
    line = dialogue.read_line()
    while line.startswith(b"* ") and not line.upper().startswith(b"* BYE"):
        line = dialogue.read_line()
    _expect_start(line, b"A OK", "the answer to STARTTLS")


def _negotiate_postgres(dialogue: _Dialogue) -> None:
    """Follow "SSL Session Encryption" in PostgreSQL's frontend/backend protocol."""
    dialogue.send(_POSTGRES_SSL_REQUEST)
    if dialogue.unread == b"N":
        raise ConnectionError("the server has ssl turned off")
    if dialogue.unread != b"S":
        raise ConnectionError(f"the answer to SSLRequest is {_quote(dialogue.unread)}")
    dialogue.unread = b""


def _expect_start(line: bytes, words: bytes, subject: str) -> None:
    """Raise ConnectionError unless a line starts with these whole words, in either case."""
    if not (line.upper() + b" ").startswith(words + b" "):
        raise ConnectionError(f"{subject} is {_quote(line)}")


def _quote(answer: bytes) -> str:
    printable = re.sub(rb"[^ -~]", b"?", answer[:_MAX_QUOTED_SIZE])
    return f"'{printable.decode()}'"


_PROTOCOLS = {"smtp": _negotiate_smtp, "imap": _negotiate_imap, "postgres": _negotiate_postgres}
