# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Classify keys by what a quantum computer could do with them. Only listed algorithms count as resistant."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass
from functools import lru_cache

from ....module_utils._base import algorithms
from ....module_utils._protocol.fleet_audit import KeyRow
from ....module_utils._protocol.private_key_info import WIREGUARD

#: NIST's security categories (FIPS 203 section 8, FIPS 204 section 4).
_CATEGORIES = {"ml-kem-512": 1, "ml-kem-768": 3, "ml-kem-1024": 5, "ml-dsa-44": 2, "ml-dsa-65": 3, "ml-dsa-87": 5}
_RFC8410_NAMES = [algorithm.name for algorithm in algorithms.RFC8410_TYPES.values()]
#: The algorithms that Shor's algorithm breaks.
_VULNERABLE_PREFIXES = ("rsa", "dsa", "ec-", *_RFC8410_NAMES)

DECRYPTS = "vulnerable, decrypts"
MAY_DECRYPT = "vulnerable, may decrypt"
SIGNS = "vulnerable, signs"
UNKNOWN = "not assessed"
RESISTANT = "quantum-resistant"
#: The most urgent first: data that is recorded today can be decrypted later, but forgery needs the computer first.
RISKS = (DECRYPTS, MAY_DECRYPT, SIGNS, UNKNOWN, RESISTANT)


@dataclass(frozen=True)
class Exposure:
    """The number of key locations with each risk, and those that are not resistant, the most urgent first."""

    counts: dict[str, int]
    keys: list[tuple[str, KeyRow]]


def find_security_category(algorithm: str | None) -> int | None:
    """Return NIST's post-quantum security category, 0 for a vulnerable algorithm, or None for an unknown one."""
    if algorithm is None:
        return None
    if algorithm.startswith(_VULNERABLE_PREFIXES):
        return 0
    return _CATEGORIES.get(algorithm)


def classify(key: KeyRow) -> str:
    """Return a key's risk, one of ``RISKS``."""
    # WireGuard's key authenticates, but by a key agreement that also protects the traffic.
    usage = "key_agreement" if key["container"] == WIREGUARD else key["usage"]
    return _classify(key["algorithm"] or "", usage)


@lru_cache(maxsize=256)
def _classify(algorithm: str, usage: str | None) -> str:
    category = find_security_category(algorithm)
    if category is None:
        return UNKNOWN
    if category > 0:
        return RESISTANT
    if usage in algorithms.SIGNING or algorithms.can_only_sign(algorithm):
        return SIGNS
    if usage in algorithms.NONSIGNING:
        return DECRYPTS
    return MAY_DECRYPT


def rank(key: KeyRow) -> int:
    """Return the sort key that puts the most urgent key first."""
    return RISKS.index(classify(key))


def assess(keys: Iterable[KeyRow]) -> Exposure:
    """Count and order the key locations of an audit by their risk."""
    counts: Counter[str] = Counter()
    exposed = []
    for key in sorted(keys, key=rank):
        risk = classify(key)
        counts[risk] += 1
        if risk != RESISTANT:
            exposed.append((risk, key))
    return Exposure({risk: counts[risk] for risk in RISKS}, exposed)
