# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Warn if hosts have different decryption keys for one email address: a message may reach one that cannot read it.

The certificates are those that runs have recorded (observed_keys.py), and an index names the hosts of each address. A
host writes both before it reads those of others, so of two hosts that run at once, at least one sees the other. All
of these are unverified claims, which cause nothing but a warning.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache, partial
from itertools import islice

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import VaultError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import usages
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger import (
    certificate_standing,
    holders,
    records,
    standing,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.commands import format_command
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import address_hosts, observed_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries.observed_keys import ObservedKeys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.key_evidence import KeyEvidence
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: Every host compares itself with the first hosts of an address, so a difference is found at a constant cost per host.
_MAX_COMPARED_HOSTS = 3
_SHARING_PAGE = "docs/reference/rotation.md, Keys that hosts share"


@dataclass(frozen=True)
class Context:
    """The parts of the task that the comparison needs. ``hosts`` and ``inventory`` are as in ``ControllerTask``."""

    vault: Vault
    host: str
    hosts: Collection[str]
    inventory: Sequence[str]
    check_mode: bool


@dataclass(frozen=True, order=True)
class _Key:
    """A host's key with an unexpired certificate. The newest sorts last."""

    not_before: str
    host: str
    location: str
    key_id: str
    certificate: observed_keys.Certificate = field(compare=False)


def warn(context: Context, items: Iterable[Mapping[str, object]]) -> list[str]:
    """Add a host to the index, and return a warning for each address for which another host has other keys.

    Args:
        items: The options of the task's keys. Signing keys and successors cost no access to the vault.
    """
    in_use = [item for item in items if not (item["key"] and KeyLocation.parse(str(item["key"])).is_successor)]
    if not any(item["certificate"] and item.get("usage") not in usages.SIGNING for item in in_use):
        return []
    try:
        recorded = observed_keys.read_all(context.vault, [context.host])[context.host]
        return list(_compare(context, _group_by_address(context.host, recorded)))
    except VaultError as error:
        return [f"the email addresses of {context.host} were not compared with those of other hosts: {error}"]


def _compare(context: Context, own_keys: dict[str, list[_Key]]) -> Iterator[str]:
    read_keys = cache(partial(_read_keys, context.vault))
    for address, hosts in _update_index(context, own_keys).items():
        others = sorted(host for host in hosts if host != context.host and host in context.hosts)
        keys_of_others = filter(None, (read_keys(host).get(address) for host in others))
        for other_keys in islice(keys_of_others, _MAX_COMPARED_HOSTS):
            difference = _find_difference(context.vault, own_keys[address], other_keys)
            if difference:
                yield _explain(context, address, *difference)
                break


def _group_by_address(host: str, recorded: ObservedKeys) -> dict[str, list[_Key]]:
    now = times.format_time(times.now())
    keys: dict[str, list[_Key]] = {}
    for location, observed in recorded.items():
        certificate = observed.certificate
        if certificate is None or certificate.not_after <= now:
            continue
        key = _Key(certificate.not_before, host, location, certificate.key_id, certificate)
        for address in certificate.recipients.split():
            keys.setdefault(address, []).append(key)
    return keys


def _read_keys(vault: Vault, host: str) -> dict[str, list[_Key]]:
    """Return another host's keys by address; none if it is retired or compromised."""
    if standing.read_host(vault, host).is_out_of_service:
        return {}
    return _group_by_address(host, observed_keys.read_all(vault, [host])[host])


def _update_index(context: Context, addresses: Iterable[str]) -> dict[str, frozenset[str]]:
    """Add the host to the index of these addresses, except in check mode, and return the hosts of each."""
    hosts_by_address = address_hosts.read(context.vault, addresses)
    if context.check_mode:
        return hosts_by_address

    new_addresses = [address for address, hosts in hosts_by_address.items() if context.host not in hosts]
    for address in new_addresses:
        address_hosts.add(context.vault, address, context.host, context.hosts)
    return hosts_by_address | address_hosts.read(context.vault, new_addresses)


def _find_difference(vault: Vault, first: list[_Key], second: list[_Key]) -> tuple[_Key, _Key] | None:
    """Return a key that only one of two hosts has, and a key of the other host; None if there is none.

    The first is the one to share: the oldest, which senders know best, unless a rotation has replaced it on a host.
    """
    unshared_ids = {key.key_id for key in first} ^ {key.key_id for key in second}
    if not unshared_ids:
        return None
    keys = first + second
    revoked = certificate_standing.find_directly_revoked(vault, [key.certificate for key in keys])
    banned = standing.find_banned(vault, [key.key_id for key in keys])
    usable = [key for key in keys if key.certificate not in revoked and key.key_id not in banned]

    replaced_ids = holders.select_replaced(KeyEvidence(vault, unshared_ids))
    unshared = [key for key in usable if key.key_id in unshared_ids]
    source = min(unshared, key=lambda key: (key.key_id in replaced_ids, key), default=None)
    if source is None:
        return None
    target = max((key for key in usable if key.host != source.host), default=None)
    return (source, target) if target else None


def _explain(context: Context, address: str, source: _Key, target: _Key) -> str:
    """Return the warning. It is the same on both hosts, so that Ansible shows it once."""
    hosts = " and ".join(sorted((source.host, target.host)))
    return escape_controls(
        f"{hosts} have different decryption keys for {address}, so {target.host} cannot read what is encrypted to "
        f"{source.location} on {source.host}. If only one should have this address, correct the other's request. "
        f"If you have just changed that, run provision with --limit {target.host} to record it. "
        f"To share one key ({_SHARING_PAGE}), move {target.location} and its certificate aside on {target.host}, "
        f"and {_offer_transfer(context, source, target)}"
    )


def _offer_transfer(context: Context, source: _Key, target: _Key) -> str:
    revisions = records.read_valid(context.vault, [source.key_id])[source.key_id]
    if not revisions:
        return f"copy those of {source.host} there, because its key is not archived"

    keys = [{"key_id": source.key_id, "key": target.location}]
    variables = {"keyops_host": target.host, "keyops_reason": "sharing", "keyops_key_owner": revisions[-1].key_owner}
    command = format_command(context.inventory, "request", json.dumps({**variables, "keyops_request_keys": keys}))
    text = f"recover the key of {source.host} there"
    return f"{offer(text, 'recover', keyops_request_keys=json.dumps(keys), **variables)}: {command}"
