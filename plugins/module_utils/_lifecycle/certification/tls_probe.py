# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare the certificate that a TLS server presents with the expected one, once and in bounded time.

The bytes are compared, so neither chain nor name is verified. No application data is sent, so old protocol versions and
weak ciphers are accepted. A certificate counts only if the server went on with a valid handshake.

These need ``verify.command`` instead: STARTTLS in a protocol that starttls.py lacks, the PROXY protocol, QUIC and DTLS,
an algorithm that the host's OpenSSL lacks, and the less preferred of two certificates for one name on a server without
TLS 1.2. Python cannot choose the signature algorithms of TLS 1.3.
"""

from __future__ import annotations

import contextlib
import socket
import ssl
import time

from ..._base.algorithms import ML_DSA
from ..._base.errors import FormatError
from ..._base.formats.serial_numbers import SerialNumber
from ..._pki.keys import certificate_parts, der
from . import starttls

_LOOPBACK = ("127.0.0.1", "::1")
#: The limits for one connection. The lower one lets the last attempt before a deadline find the real cause.
_MIN_SECONDS = 1.0
_MAX_SECONDS = 10.0
_MAX_HANDSHAKE_SIZE = 1_000_000
#: Files are replaced by renaming, and a bind mount of a file stays with the old inode.
_CONTAINER_HINT = "if the files are mounted singly into a container, it keeps the old ones, so mount their directory"

_SUBJECT_ALT_NAME = "2.5.29.17"
_DNS_NAME = 0x82
_UTC_TIME = 0x17
#: rsaEncryption and RSASSA-PSS. TLS 1.2 uses the ECDSA cipher suites for all other keys (RFC 8422).
_RSA_KEYS = ("1.2.840.113549.1.1.1", "1.2.840.113549.1.1.10")
_ANY_KEY = "ALL"

#: Types of records and handshake messages (RFC 5246 sections 6.2.1 and 7.4).
_HANDSHAKE_RECORD = 22
_CERTIFICATE = 11
_CERTIFICATE_REQUEST = 13


def list_dns_names(certificate: bytes) -> list[str]:
    """Return the DNS names among a DER certificate's subject alternative names."""
    extensions = certificate_parts.read(certificate, tolerant=True).extensions or {}
    if _SUBJECT_ALT_NAME not in extensions:
        return []
    try:
        names = der.read_sequence(extensions[_SUBJECT_ALT_NAME])
    except FormatError:  # no client can use these names either
        return []
    return [name.body.decode("ascii", "replace") for name in names if name.tag == _DNS_NAME]


def find_problem(
    address: str | None, port: int, server_name: str | None, leaf: bytes, seconds: float, protocol: str | None = None
) -> str | None:
    """Return None if the server presents ``leaf``, or else the reason. One loopback address suffices by default.

    ``protocol`` is the option ``verify.starttls``.
    """
    addresses = [address] if address else _LOOPBACK
    seconds_each = min(max(seconds / len(addresses), _MIN_SECONDS), _MAX_SECONDS)
    unconnected = []
    problems = []
    for host in addresses:
        try:
            problem = _compare(host, port, server_name, leaf, seconds_each, protocol)
        except _ConnectionFailed as error:
            unconnected.append(f"{host} port {port} accepts no connection ({error})")
            continue
        if problem is None:
            return None
        problems.append(f"{host} port {port} {problem}{_explain_old_openssl(leaf)}")
    return (problems or unconnected)[0]


def _explain_old_openssl(leaf: bytes) -> str:
    """Return a remedy if Python's OpenSSL cannot see this certificate even on a working server; else ""."""
    if ssl.OPENSSL_VERSION_INFO >= (3, 5) or _read_key_oid(leaf) not in ML_DSA:
        return ""
    return "; this host's Python has an OpenSSL before 3.5, which lacks ML-DSA, so use verify.command instead of port"


def is_listening(address: str | None, port: int) -> bool:
    """Return whether a port accepts connections. One loopback address suffices by default."""
    for host in [address] if address else _LOOPBACK:
        try:
            _connect(host, port, _MIN_SECONDS).close()
        except _ConnectionFailed:
            continue
        return True
    return False


def list_served(address: str, port: int, server_name: str | None, leaf: bytes, protocol: str | None) -> list[bytes]:
    """Return the DER certificates that a port presents at once; none if it completes no handshake.

    If it prefers another type of key than that of ``leaf``, it is also asked for that type.
    """
    served: list[bytes] = []
    with contextlib.suppress(OSError, FormatError):  # the caller does not know whether the port speaks TLS
        own_suites = _choose_cipher_suites(leaf)
        for suites in (_ANY_KEY, own_suites):
            with _connect(address, port, _MIN_SECONDS) as connection:
                served.append(_fetch_certificate(connection, server_name, suites, _MIN_SECONDS, protocol))
            if _choose_cipher_suites(served[-1]) == own_suites:
                break
    return served


class _ConnectionFailed(OSError):
    """No TCP connection was established."""


class _NegotiationFailed(OSError):
    """The server did not agree to switch the connection to TLS."""


def _compare(
    host: str, port: int, server_name: str | None, leaf: bytes, seconds: float, protocol: str | None
) -> str | None:
    """Return None if one address serves ``leaf``, or else what it does instead. Raise _ConnectionFailed if nothing."""
    with _connect(host, port, seconds) as connection:
        try:
            served = _fetch_certificate(connection, server_name, _ANY_KEY, seconds, protocol)
        except _NegotiationFailed as error:
            return f"does not start TLS with starttls: {protocol} ({error})"
        except OSError as error:
            return f"completes no TLS handshake ({_describe_error(error)}){_suggest_starttls(error, protocol)}"
    if served == leaf:
        return None

    asked = f" for {server_name}" if server_name else ""
    try:
        problem = f"serves another certificate{asked} ({_describe_certificate(served)})"
        suites = _choose_cipher_suites(leaf)
        if suites == _choose_cipher_suites(served):
            return f"{problem}; {_CONTAINER_HINT}"
    except FormatError:
        return f"serves another certificate{asked}, which is malformed"

    # The server may have an RSA and an ECDSA certificate for this name.
    try:
        with _connect(host, port, seconds) as connection:
            served = _fetch_certificate(connection, server_name, suites, seconds, protocol)
        if served == leaf:
            return None
        return f"serves another certificate{asked} ({_describe_certificate(served)}); {_CONTAINER_HINT}"
    except (OSError, FormatError):
        return f"{problem}, and none of this key's type with TLS 1.2; {_CONTAINER_HINT}"


def _connect(host: str, port: int, seconds: float) -> socket.socket:
    """Open a TCP connection, or raise _ConnectionFailed."""
    try:
        return socket.create_connection((host, port), seconds)
    except OSError as error:
        raise _ConnectionFailed(_describe_error(error)) from error


def _fetch_certificate(
    connection: socket.socket, server_name: str | None, suites: str, seconds: float, protocol: str | None
) -> bytes:
    """Perform a TLS handshake and return the server's DER certificate, or raise OSError."""
    deadline = time.monotonic() + seconds
    if protocol:
        _start_tls(connection, protocol, deadline)

    incoming = ssl.MemoryBIO()
    outgoing = ssl.MemoryBIO()
    tls = _build_context(suites).wrap_bio(incoming, outgoing, server_hostname=server_name)
    received = b""
    while True:
        with contextlib.suppress(ssl.SSLWantReadError):  # it needs more of the server's messages
            tls.do_handshake()
            break
        answer = outgoing.read()
        # OpenSSL answers only messages that it has verified. A server with TLS 1.2 that requires a client certificate
        # aborts after this answer, and Python would then withhold the server's certificate.
        if answer and (certificate := _find_certificate_before_request(received)):
            return certificate
        data = _exchange(connection, answer, deadline)
        incoming.write(data)
        received += data
        if len(received) > _MAX_HANDSHAKE_SIZE:
            raise ConnectionError("the answer is too long")

    connection.sendall(outgoing.read())  # otherwise the server logs a failed handshake
    return tls.getpeercert(binary_form=True) or b""


def _start_tls(connection: socket.socket, protocol: str, deadline: float) -> None:
    """Ask the server to switch the connection to TLS, or raise _NegotiationFailed."""
    try:
        own_address = connection.getsockname()[0]
        starttls.negotiate(protocol, lambda data: _exchange(connection, data, deadline), own_address)
    except OSError as error:
        raise _NegotiationFailed(_describe_error(error)) from error


def _build_context(suites: str) -> ssl.SSLContext:
    """Return a client context that accepts any certificate. Only before TLS 1.3 do cipher suites select its type."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.minimum_version = ssl.TLSVersion.MINIMUM_SUPPORTED
    context.set_ciphers(f"{suites}:!aNULL:@SECLEVEL=0")
    if suites != _ANY_KEY:
        context.maximum_version = ssl.TLSVersion.TLSv1_2
    return context


def _exchange(connection: socket.socket, data: bytes, deadline: float) -> bytes:
    """Send data, and return the next bytes that arrive before the deadline. Raise OSError if there are none."""
    remaining = deadline - time.monotonic()
    if remaining <= 0:
        raise TimeoutError("timed out")
    connection.settimeout(remaining)
    connection.sendall(data)
    answer = connection.recv(65536)
    if not answer:
        raise ConnectionError("the server closed the connection")
    return answer


def _find_certificate_before_request(received: bytes) -> bytes | None:
    """Return the server's certificate, if its unencrypted handshake messages also ask for a client certificate."""
    records = _split(received, header_size=5, length_size=2)
    handshake = b"".join(body for kind, body in records if kind == _HANDSHAKE_RECORD)
    messages = dict(_split(handshake, header_size=4, length_size=3))
    if _CERTIFICATE not in messages or _CERTIFICATE_REQUEST not in messages:
        return None
    chain = messages[_CERTIFICATE][3:]
    size = int.from_bytes(chain[:3], "big")
    return chain[3 : 3 + size]


def _split(data: bytes, header_size: int, length_size: int) -> list[tuple[int, bytes]]:
    """Return the type and body of each TLS record or message. A header begins with the type and ends with a length."""
    items = []
    offset = 0
    while offset + header_size <= len(data):
        start = offset + header_size
        size = int.from_bytes(data[start - length_size : start], "big")
        items.append((data[offset], data[start : start + size]))
        offset = start + size
    return items


def _choose_cipher_suites(certificate: bytes) -> str:
    """Return OpenSSL's name for the TLS 1.2 cipher suites that a certificate's key can authenticate."""
    return "aRSA" if _read_key_oid(certificate) in _RSA_KEYS else "aECDSA"


def _read_key_oid(certificate: bytes) -> str:
    public_key, _whole = certificate_parts.read_public_key(certificate)
    algorithm = der.read_sequence(public_key)[0].children()[0]
    return der.read_oid(algorithm)


def _describe_certificate(certificate: bytes) -> str:
    """Return the serial number and the day of expiry of a DER certificate, or raise FormatError."""
    fields = certificate_parts.read(certificate, tolerant=True).fields
    serial = SerialNumber.decode(fields[0].body)
    not_after = fields[3].children()[-1]
    digits = not_after.body
    if not_after.tag == _UTC_TIME:
        century = b"20" if digits < b"50" else b"19"
        digits = century + digits
    if not digits[:8].isdigit():
        raise FormatError("its expiry is malformed")
    day = digits[:8].decode()
    return f"serial {serial}, expires {day[:4]}-{day[4:6]}-{day[6:]}"


def _suggest_starttls(error: OSError, protocol: str | None) -> str:
    """Return a remedy if the server may expect plain text first, so that it greets or hangs up; else ""."""
    if protocol or not isinstance(error, (ssl.SSLError, ConnectionError)) or "alert" in _describe_error(error):
        return ""
    return "; if the service begins in plain text, set verify.starttls to smtp, imap or postgres"


def _describe_error(error: OSError) -> str:
    """Return the cause of a network or TLS error, without source file names."""
    if isinstance(error, ssl.SSLError) and getattr(error, "reason", None):
        return error.reason.lower().replace("_", " ")
    return error.strerror or str(error)
