# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find WireGuard private keys. They authenticate, so only their public facts are ever read."""

from __future__ import annotations

import base64
import os
import re
from collections.abc import Iterator
from dataclasses import replace

from ..._base.algorithms import BY_NAME
from ..._base.errors import AlgorithmUnavailable, KeyUnreadable
from ..._protocol.private_key_info import WIREGUARD
from ..keys import der, pkcs8
from .found_keys import MAX_KEYS_PER_FILE, FoundKey, read_public_facts

_KEY = rb"([A-Za-z0-9+/]{43}=)"
_BARE_KEY = re.compile(_KEY + rb"\s{0,4}")
#: The section of wg(8) and wg-quick, and that of systemd.netdev and NetworkManager.
_SECTION = re.compile(rb"\[(?i:interface|wireguard)\]")
_SETTING = re.compile(rb"private-?key[ \t]*=[ \t]*" + _KEY, re.I)
_WIREGUARD_PATH = re.compile(r"wireguard|/systemd/network/|/wg(?![a-z])|/privatekey\Z", re.I)
_OTHER_KEY_NAME = re.compile(r"pub|psk|shared", re.I)


def is_candidate(data: bytes) -> bool:
    """Return whether a file's content may have a WireGuard key."""
    return bool((b"[" in data and _SECTION.search(data)) or _BARE_KEY.fullmatch(data))


def find(data: bytes, path: str) -> Iterator[FoundKey]:
    """Yield each distinct key of a configuration file, or the key in a file that ``wg genkey`` wrote."""
    if _SECTION.search(data):
        for count, text in enumerate(dict.fromkeys(_SETTING.findall(data))):
            if count < MAX_KEYS_PER_FILE:
                yield _read_key(text)
            else:
                yield FoundKey(WIREGUARD, None, error=KeyUnreadable("the file has too many WireGuard keys"))
    elif _is_key_file(data, path):
        yield _read_key(data)


def _is_key_file(data: bytes, path: str) -> bool:
    """Return whether a file is a bare private key. Public keys and many other secrets have the same form."""
    if not _BARE_KEY.fullmatch(data):
        return False
    if not _WIREGUARD_PATH.search(path) or _OTHER_KEY_NAME.search(os.path.basename(path)):
        return False
    secret = base64.b64decode(data)
    return secret[0] & 0x07 == 0 and secret[31] & 0xC0 == 0x40  # wg genkey clamps these bits (RFC 7748 section 5)


def _read_key(text: bytes) -> FoundKey:
    info = pkcs8.PrivateKeyInfo(BY_NAME["x25519"].oid, None, der.write(der.OCTET_STRING, base64.b64decode(text)))
    try:
        facts = read_public_facts(pkcs8.extract_public_key(info), WIREGUARD)
    except AlgorithmUnavailable as error:
        return FoundKey(WIREGUARD, False, error=error)
    return FoundKey(WIREGUARD, False, replace(facts, bound_usage="authentication"))
