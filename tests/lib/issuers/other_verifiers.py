# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Verify chains with a member's ``ca_file`` and ``crl_file``, as services that use GnuTLS or Java do.

A verdict is ``VALID``, ``REVOKED``, or the verifier's own name for another reason. As a program, this prints the
verdicts in JSON.
"""

from __future__ import annotations

import argparse
import ctypes
import json
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

_PEM_FORMAT = 1
#: Flags of gnutls_certificate_status_t. The first accompanies every other.
_INVALID = 1 << 1
_REASONS = {0: "VALID", 1 << 5: "REVOKED", 1 << 6: "SIGNER_NOT_FOUND"}


class _Datum(ctypes.Structure):
    _fields_ = (("data", ctypes.c_char_p), ("size", ctypes.c_uint))


def verify_with_java(ca_file: str, crl_file: str, chains: Sequence[str]) -> list[str]:
    """Return the verdict of Java's PKIX validator on each PEM file."""
    command = ["java", str(Path(__file__).with_name("ValidateChains.java")), ca_file, crl_file, *chains]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()


def verify_with_gnutls(ca_file: str, crl_file: str, chains: Sequence[str]) -> list[str]:
    """Return the verdict of GnuTLS on each PEM file.

    The library is called directly, because only a service's way of loading CRLs keeps just one for each issuer name.
    """
    library = ctypes.CDLL("libgnutls.so.30")
    with _load_trust_list(library, ca_file, crl_file) as trust_list:
        return [_verify_chain(library, trust_list, Path(chain).read_bytes()) for chain in chains]


@contextmanager
def _load_trust_list(library: ctypes.CDLL, ca_file: str, crl_file: str) -> Iterator[ctypes.c_void_p]:
    credentials = ctypes.c_void_p()
    _check(library.gnutls_certificate_allocate_credentials(ctypes.byref(credentials)))
    try:
        _check(library.gnutls_certificate_set_x509_trust_file(credentials, ca_file.encode(), _PEM_FORMAT), minimum=1)
        _check(library.gnutls_certificate_set_x509_crl_file(credentials, crl_file.encode(), _PEM_FORMAT), minimum=1)
        trust_list = ctypes.c_void_p()
        library.gnutls_certificate_get_trust_list(credentials, ctypes.byref(trust_list))
        yield trust_list
    finally:
        library.gnutls_certificate_free_credentials(credentials)


def _verify_chain(library: ctypes.CDLL, trust_list: ctypes.c_void_p, pem: bytes) -> str:
    text = ctypes.byref(_Datum(pem, len(pem)))
    chain = (ctypes.c_void_p * pem.count(b"-----BEGIN"))()
    length = ctypes.c_uint(len(chain))
    _check(library.gnutls_x509_crt_list_import(chain, ctypes.byref(length), text, _PEM_FORMAT, 0), minimum=1)
    status = ctypes.c_uint()
    try:
        _check(library.gnutls_x509_trust_list_verify_crt(trust_list, chain, length, 0, ctypes.byref(status), None))
    finally:
        for certificate in chain:
            library.gnutls_x509_crt_deinit(ctypes.c_void_p(certificate))
    reason = status.value & ~_INVALID or status.value
    return _REASONS.get(reason, hex(reason))


def _check(result: int, minimum: int = 0) -> None:
    """Raise an error if a function of GnuTLS has failed, or has loaded fewer than ``minimum`` objects."""
    if result < minimum:
        raise RuntimeError(f"GnuTLS returned {result}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("ca_file")
    parser.add_argument("crl_file")
    parser.add_argument("chains", nargs="+")
    arguments = parser.parse_args()
    files = (arguments.ca_file, arguments.crl_file, arguments.chains)
    print(json.dumps({"gnutls": verify_with_gnutls(*files), "java": verify_with_java(*files)}))


if __name__ == "__main__":
    main()
