# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Prefetch the vault objects that a step will read, to save round trips to a vault server.

The answers only fill the vault's read cache, and expire by its rules (_state/vault/read_cache.py). Call these functions
after the step's last write or call to a host. A path that the step does not ask for costs a needless HTTP request.
"""

from __future__ import annotations

from collections.abc import Collection
from functools import partial

from ....module_utils._base.formats import paths
from ..vault.contract import Vault
from .entries import notes

#: The numbers that the search for the end of a host's journal tries first, once the host has certificates.
_FIRST_PROBES = (1, 2, 3, 4)


def fetch_locations(vault: Vault, host: str) -> None:
    """Fetch which archived keys a host should have."""
    digest = notes.hash_host(host)
    vault.prefetch([paths.location_summary(digest, 1)], [partial(paths.key_locations, digest)])


def fetch_host(vault: Vault, host: str) -> None:
    """Fetch whether a host is in service, and which archived keys it should have."""
    digest = notes.hash_host(host)
    series = [partial(paths.host_state, digest), partial(paths.key_locations, digest)]
    vault.prefetch([paths.location_summary(digest, 1)], series)


def fetch_archives(vault: Vault, key_ids: Collection[str]) -> None:
    """Fetch the keys' records, their entries in the signing register and their freezes."""
    series = [partial(paths.record, key_id) for key_id in key_ids]
    series += [partial(paths.freeze, key_id) for key_id in key_ids]
    vault.prefetch(map(paths.signing_key, key_ids), series)


def fetch_plans(vault: Vault, key_ids: Collection[str], old_ids: Collection[str] = ()) -> None:
    """Fetch the keys' first records and their bans, and the bans of their predecessors, from which a rotation plans."""
    first_records = [paths.record(key_id, 1) for key_id in key_ids]
    vault.prefetch([*first_records, *map(paths.ban, dict.fromkeys([*key_ids, *old_ids]))])


def fetch_refusals(vault: Vault, key_ids: Collection[str]) -> None:
    """Fetch what would forbid new certificates for the keys: bans, and the departures of their owners."""
    vault.prefetch([*map(paths.ban, key_ids), *map(paths.departed_key, key_ids)])


def fetch_observations(vault: Vault, host: str) -> None:
    """Fetch the beginning of the journal of what runs have seen on a host."""
    digest = notes.hash_host(host)
    vault.prefetch(paths.observed_keys(digest, number) for number in _FIRST_PROBES)
