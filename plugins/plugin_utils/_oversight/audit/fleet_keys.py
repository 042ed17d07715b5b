# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect the fleet's public keys, and verify the key ID and algorithm that hosts claim for them.

A host cannot hide another host's weak key by claiming a stronger algorithm for the same key ID. Facts computed from a
public key take precedence over any claim. If no host sent the public key, a weak claim takes precedence over others.
"""

from __future__ import annotations

import base64
import functools
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from ....module_utils._base.errors import FormatError
from ....module_utils._pki.keys import identity
from ..host_survey import host_rows
from ..host_survey.survey import HostSurvey
from . import finding_kinds, weak_keys
from .fleet_facts import Finding


class _Claim(NamedTuple):
    """A host's unverified statement about a key. The public key is in PEM format."""

    host: str
    location: str
    key_id: str
    algorithm: str | None
    public_key: str | None


@dataclass(frozen=True)
class PublicKeys:
    """The fleet's public keys, and the results of verifying the hosts' claims about them.

    Attributes:
        by_key_id: By key ID, the algorithm and the PEM public key. Either is None if no host sent it.
        contradictions: Findings for claims that the accompanying public key disproves.
        unverified_locations: The host and location of each private key whose key ID is not confirmed by a public key.
    """

    by_key_id: dict[str, tuple[str | None, str | None]]
    contradictions: tuple[Finding, ...]
    unverified_locations: frozenset[tuple[str, str]] = frozenset()


def collect_public_keys(hosts: Sequence[HostSurvey]) -> PublicKeys:
    """Collect the distinct public keys of all hosts, and check the reported key IDs and algorithms against them."""
    verified: dict[str, tuple[str | None, str | None]] = {}
    claimed: dict[str, tuple[str | None, str | None]] = {}
    contradictions: list[Finding] = []
    unverified_locations: set[tuple[str, str]] = set()

    for claim in _list_claims(hosts):
        actual = None
        if claim.public_key:
            actual = _identify_public_key(claim.public_key)
            detail = _find_contradiction(claim, actual)
            if detail:
                finding = Finding(finding_kinds.FACTS_CONTRADICT, claim.host, claim.location, claim.key_id, detail)
                contradictions.append(finding)

        if actual:
            key_id, algorithm = actual
            if key_id == claim.key_id:
                verified[key_id] = (algorithm, claim.public_key)
                continue

        unverified_locations.add((claim.host, claim.location))
        if claim.key_id not in claimed or weak_keys.find_algorithm_weakness(claim.algorithm):
            claimed[claim.key_id] = (claim.algorithm, None)

    return PublicKeys(claimed | verified, tuple(contradictions), frozenset(unverified_locations))


def _list_claims(hosts: Sequence[HostSurvey]) -> Iterator[_Claim]:
    """Yield the key ID, algorithm and public key that the hosts report for each private or public key."""
    for host in hosts:
        for key in host.keys:
            if key.key_id:
                yield _Claim(host.name, key.location, key.key_id, key.algorithm, key.public_key)
        for key_id, pem in host.public_keys.items():
            yield _Claim(host.name, "", key_id, None, pem)


@functools.lru_cache(maxsize=1024)  # A key may be stored in many locations.
def _identify_public_key(pem: str) -> tuple[str, str] | None:
    """Compute the key ID and algorithm of a PEM public key, or return None if it cannot be parsed."""
    try:
        return identity.identify(decode_public_key(pem))
    except ValueError, FormatError, IndexError, OverflowError:
        return None


def decode_public_key(pem: str) -> bytes:
    """Return the DER of a PEM public key that a host has reported, or no bytes if it is malformed."""
    body = "".join(line for line in pem.splitlines() if not line.startswith("-----"))
    try:
        return base64.b64decode(body, validate=True)
    except ValueError:
        return b""


def _find_contradiction(claim: _Claim, actual: tuple[str, str] | None) -> str | None:
    """Describe how a host's claim differs from the public key's actual key ID and algorithm, or return None."""
    if actual is None:
        return "the public key that the host reported cannot be parsed"

    key_id, algorithm = actual
    if key_id != claim.key_id:
        return f"its public key has the key ID {key_id}"

    # An RSASSA-PSS key has the same numbers as an RSA key, and its public key is encoded as one.
    is_pss = claim.algorithm == "rsassa-pss" and algorithm.startswith("rsa-")
    if claim.algorithm in (None, host_rows.UNKNOWN, algorithm) or is_pss:
        return None
    return f"its public key is {algorithm}, but the host claims {claim.algorithm}"
