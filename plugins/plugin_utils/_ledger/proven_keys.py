# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find all keys whose possession a host has proven. Only these may be banned or revoked because of that host.

The vault has no index by host, so each question reads the whole signing register, and takes all archived keys.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterator
from itertools import chain

from ...module_utils._errors import FormatError, RecoveryError
from ...module_utils._formats import paths
from ...module_utils._keys.identity import key_id_of_certificate
from ...module_utils._statements import request_statement
from .._vault import paging
from .._vault.contract import Vault
from . import holdings, signing_register
from .key_evidence import Archives, KeyEvidence

_PAGE_SIZE = 1000


def list_proven(vault: Vault, archives: Archives, host: str) -> frozenset[str]:
    """Return the keys that a host has archived, registered as signing keys, or signed recovery requests with."""
    return find_proven(vault, archives, [host])[host]


def find_proven(vault: Vault, archives: Archives, hosts: Collection[str]) -> dict[str, frozenset[str]]:
    """Return ``list_proven`` for each host, from one pass over the vault."""
    if not hosts:
        return {}
    proven = signing_register.find_proven_by(vault, _list_names(vault, paths.SIGNING), hosts)
    archived = ((record.host, record.key_id) for record in chain.from_iterable(archives.values()))
    for host, key_id in chain(archived, _iterate_requester_keys(vault)):
        if host in proven:
            proven[host].add(key_id)
    return {host: frozenset(key_ids) for host, key_ids in proven.items()}


def list_claimed_on_tokens(vault: Vault, archives: Archives, host: str) -> frozenset[str]:
    """Return the archived or registered keys of any host that this one has ever claimed to have on a token."""
    evidence = KeyEvidence(vault, [*archives, *_list_names(vault, paths.SIGNING)])
    return frozenset(key_id for key_id, hosts in evidence.token_claimants.items() if host in hosts)


def list_proving_hosts(vault: Vault, archives: Archives) -> frozenset[str]:
    """Return the hosts that have archived a key or registered a signing key."""
    archiving = frozenset(record.host for record in chain.from_iterable(archives.values()))
    return archiving | signing_register.find_hosts_with_proof(vault, _list_names(vault, paths.SIGNING))


def select_unknown_hosts(vault: Vault, archives: Archives, hosts: Collection[str]) -> list[str]:
    """Return the hosts of which the vault knows no key. One that only had copies of signing keys has proven none."""
    unproven = [host for host, key_ids in find_proven(vault, archives, hosts).items() if not key_ids]
    uncertified = [host for host, known in holdings.find_certificates(vault, unproven).items() if not known]
    return [host for host in uncertified if not holdings.find_token_keys(vault, host).current]


def _iterate_requester_keys(vault: Vault) -> Iterator[tuple[str, str]]:
    """Yield the host of each recovery request, and the ID of the key that has signed it."""
    request_paths = map(paths.recovery_request, _list_names(vault, paths.REQUESTS))
    for path, content in paging.read_each(vault, request_paths, _PAGE_SIZE):
        with contextlib.suppress(FormatError, RecoveryError):  # the status report lists invalid recovery requests
            request_id = path.partition("/")[2]
            recovery_request = request_statement.verify(content, request_id)
            yield recovery_request.host, key_id_of_certificate(recovery_request.requester_certificate)


def _list_names(vault: Vault, prefix: str) -> list[str]:
    """Return the names of the vault objects directly under a top-level path prefix, such as ``signing/``."""
    return [path.removeprefix(prefix) for path in paging.walk_paths(vault, prefix) if path.count("/") == 1]
