# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and write files that hold a key together with its certificate: combined PEM files and PKCS#12 keystores.

An item requests one by giving the key's own path as ``certificate``. The format depends on the content of an existing
file, or the name of a new one. The reading functions accept any key file.
"""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from ..._base.errors import KeyUnreadable
from ..._base.formats import key_file_formats
from ..._base.model import KeyFacts, PrivateKey
from ..._pki.keys import file as key_file
from ..._pki.keys import pem, reference

#: A SEQUENCE that starts with version 3, which no other key format has.
_PKCS12 = re.compile(rb"\x30(?:\x80|[\x00-\x7f]|\x81.|\x82..|\x83...)\x02\x01\x03\x30", re.DOTALL)


def is_requested(item: Mapping[str, object]) -> bool:
    """Return whether the options ask for key and certificate in one file, by giving both the same path."""
    key = item.get("key")
    certificate = item.get("certificate")
    if not key or not certificate:
        return False
    return os.path.normpath(str(key)) == os.path.normpath(str(certificate))


def declares_format(item: Mapping[str, object]) -> bool:
    """Return whether an item states how its key file is rebuilt. A keystore is then more than a copy of its key."""
    return bool(item.get("format")) or is_requested(item)


def choose_format(item: Mapping[str, Any]) -> str | None:
    """Return the format in which an item has its key recovered, or None if it asks for the key alone."""
    if item["format"] or not is_requested(item):
        return item["format"]
    # A keystore has a password. Without one, only a name in .p12 or .pfx rules out a PEM file.
    has_keystore_name = item["key"].lower().endswith(key_file_formats.KEYSTORE_SUFFIXES)
    if reference.is_pkcs12(item["key"]) or (has_keystore_name and item["passphrase"]):
        return key_file_formats.PKCS12
    return key_file_formats.COMBINED


def is_keystore(content: bytes) -> bool:
    """Return whether a file's content starts like PKCS#12."""
    return _PKCS12.match(content) is not None


def import_keystores() -> Any:
    """Import and return the Python module for PKCS#12 keystores, which most hosts do not need."""
    from ..pkcs12 import service_keystores

    return service_keystores


def read_facts(content: bytes, passphrase: str | None) -> KeyFacts:
    """Return the public key, algorithm and usage in a key file or keystore; raise KeyUnreadable or WrongPassphrase."""
    if is_keystore(content):
        return load(content, passphrase).facts
    return key_file.read_facts(content, passphrase)


def load(content: bytes, passphrase: str | None) -> PrivateKey:
    """Return the key in a key file or keystore, without full validation; raise KeyUnreadable or WrongPassphrase."""
    if is_keystore(content):
        return import_keystores().read(content, passphrase).key
    return key_file.load(content, passphrase)


def check_rewritable(content: bytes, passphrase: str | None) -> None:
    """Raise a KeyopsError if ``replace_contents`` could not put a new certificate into this file."""
    if is_keystore(content):
        import_keystores().check_password(passphrase)
    else:
        replace_contents(content, content, [], passphrase)


def replace_contents(template: bytes, key: bytes, certificates: Sequence[bytes], passphrase: str | None) -> bytes:
    """Return the PEM or PKCS#12 file ``template`` with the key from the file ``key`` and these DER certificates.

    Everything else is kept: DH parameters, trusted certificates, the alias, and the order of PEM blocks.

    Raises:
        KeyUnreadable, WrongPassphrase, OptionError, FormatError: A file cannot be read or rewritten.
    """
    if is_keystore(template):
        keystores = import_keystores()
        store = keystores.read(template, passphrase)
        store = replace(store, key=load(key, passphrase))
        return keystores.write(store, certificates, passphrase)
    if not pem.looks_like_pem(template):
        raise KeyUnreadable("a key in DER cannot share its file with a certificate; give certificate another path")

    # Each replaces the first block of its kind. Without such a block, it comes first.
    new_key = pem.read_private_key_block(key).text
    new_certificates = b"".join(pem.write("CERTIFICATE", certificate) for certificate in certificates)
    blocks = []
    for block in pem.split(template):
        if block.label in pem.CERTIFICATE:
            blocks.append(new_certificates)
            new_certificates = b""
        elif block.label.endswith("PRIVATE KEY"):
            blocks.append(new_key)
            new_key = b""
        elif block.label != "EC PARAMETERS" or key == template:  # EC parameters belong to the old key
            blocks.append(pem.write(block.label, block.content, block.headers))
    return new_key + new_certificates + b"".join(blocks)
