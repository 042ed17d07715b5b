# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer whether hosts have different decryption keys for one email address.

The certificates are those that runs have recorded (observed_keys.py), and an index names the hosts of each address. A
host writes both before it reads those of others, so of two hosts that run at once, at least one sees the other. All
of these are unverified claims, which can fail a run and withhold a new key, but never stop a renewal.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cache, partial
from itertools import islice

from ....module_utils._base.formats import times
from ..vault.contract import Vault
from . import certificate_standing, holders, standing
from .entries import address_hosts, observed_keys
from .entries.observed_keys import ObservedKeys
from .key_evidence import KeyEvidence

#: Every host compares itself with the first hosts of an address, so a difference is found at a constant cost per host.
_MAX_COMPARED_HOSTS = 3


@dataclass(frozen=True, order=True)
class AddressKey:
    """A host's key with an unexpired certificate. The newest sorts last."""

    not_before: str
    host: str
    location: str
    key_id: str
    certificate: observed_keys.Certificate = field(compare=False)


@dataclass(frozen=True)
class Split:
    """Two hosts' keys for one address. The host of ``target`` lacks ``source``, which is the one to share."""

    address: str
    source: AddressKey
    target: AddressKey


def find_splits(vault: Vault, host: str, hosts: Collection[str], check_mode: bool) -> Iterator[Split]:
    """Index a host's email addresses, except in check mode, and yield those for which hosts' keys differ.

    Args:
        hosts: The hosts of the inventory.
    """
    own_keys = _group_by_address(host, observed_keys.read_all(vault, [host])[host])
    read_keys = cache(partial(_read_keys, vault))
    hosts_by_address = address_hosts.read(vault, own_keys)
    if not check_mode:
        hosts_by_address |= _join_index(vault, host, hosts, hosts_by_address)
    for address, indexed in hosts_by_address.items():
        others = sorted(other for other in indexed if other != host and other in hosts)
        keys_of_others = filter(None, (read_keys(other).get(address) for other in others))
        for other_keys in islice(keys_of_others, _MAX_COMPARED_HOSTS):
            difference = _find_difference(vault, own_keys[address], other_keys)
            if difference:
                yield Split(address, *difference)
                break


def list_locations(vault: Vault, host: str) -> set[str]:
    """Return the locations at which runs have recorded a certificate on a host."""
    return set(observed_keys.list_certified(observed_keys.read_all(vault, [host])[host]))


def find_key_to_share(vault: Vault, host: str, hosts: Collection[str], address: str) -> AddressKey | None:
    """Return a usable key that another host of the inventory has for an address, or None."""
    for other in sorted(address_hosts.read(vault, [address])[address]):
        if other != host and other in hosts:
            usable = _select_usable(vault, _read_keys(vault, other).get(address, []))
            if usable:
                return min(usable)
    return None


def _select_usable(vault: Vault, keys: list[AddressKey]) -> list[AddressKey]:
    revoked = certificate_standing.find_directly_revoked(vault, [key.certificate for key in keys])
    banned = standing.find_banned(vault, [key.key_id for key in keys])
    return [key for key in keys if key.certificate not in revoked and key.key_id not in banned]


def _join_index(
    vault: Vault, host: str, hosts: Collection[str], hosts_by_address: Mapping[str, frozenset[str]]
) -> dict[str, frozenset[str]]:
    """Add a host to the index of each address that lacks it, and return the updated hosts of those addresses."""
    new_addresses = [address for address, indexed in hosts_by_address.items() if host not in indexed]
    for address in new_addresses:
        address_hosts.add(vault, address, host, hosts)
    return address_hosts.read(vault, new_addresses)


def _group_by_address(host: str, recorded: ObservedKeys) -> dict[str, list[AddressKey]]:
    now = times.format_time(times.now())
    keys: dict[str, list[AddressKey]] = {}
    for location, observed in recorded.items():
        certificate = observed.certificate
        if certificate is None or certificate.not_after <= now:
            continue
        key = AddressKey(certificate.not_before, host, location, certificate.key_id, certificate)
        for address in certificate.recipients.split():
            keys.setdefault(address, []).append(key)
    return keys


def _read_keys(vault: Vault, host: str) -> dict[str, list[AddressKey]]:
    """Return another host's keys by address; none if it is retired or compromised."""
    if standing.read_host(vault, host).is_out_of_service:
        return {}
    return _group_by_address(host, observed_keys.read_all(vault, [host])[host])


def _find_difference(
    vault: Vault, first: list[AddressKey], second: list[AddressKey]
) -> tuple[AddressKey, AddressKey] | None:
    """Return a key that only one of two hosts has, and a key of the other host; None if there is none.

    The first is the one to share: the oldest, which senders know best, unless a rotation has replaced it on a host.
    """
    unshared_ids = {key.key_id for key in first} ^ {key.key_id for key in second}
    if not unshared_ids:
        return None
    usable = _select_usable(vault, first + second)

    replaced_ids = holders.select_replaced(KeyEvidence(vault, unshared_ids))
    unshared = [key for key in usable if key.key_id in unshared_ids]
    source = min(unshared, key=lambda key: (key.key_id in replaced_ids, key), default=None)
    if source is None:
        return None
    target = max((key for key in usable if key.host != source.host), default=None)
    return (source, target) if target else None
