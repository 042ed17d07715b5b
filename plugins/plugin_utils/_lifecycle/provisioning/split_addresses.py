# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep hosts from having different decryption keys for one email address: a message may reach one that cannot read it.

A second key is not generated, and an existing one is a problem. ``split_shared`` states that the host has its own key.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence

from ....module_utils._base import messages
from ....module_utils._base.errors import SharingRefused, VaultError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._pki.usage import usages
from ..._ansible import run_notes
from ..._ansible.managed_host import ManagedHost
from ..._custody.owners import declared_owners
from ..._items import typed
from ..._items.declarations import Declaration
from ..._state.ledger import address_keys, records
from ..._state.ledger.address_keys import AddressKey, Split
from ..._state.ledger.commands import format_command, format_limit, format_variables

_SHARING_PAGE = "docs/reference/apply.md, Keys that hosts share"


def list_addresses(declared: Iterable[Declaration]) -> dict[str, frozenset[str]]:
    """Return, by location, the addresses of the keys that must be the same on all hosts with that address.

    A rotation keeps the hosts of a shared HSM on one key.
    """
    addresses = {}
    for item in declared:
        if not item.has_key or not item.is_present or item.usage not in usages.NONSIGNING:
            continue
        if item.options.get("shared_hsm") or typed.is_true(item.options.get("split_shared")):
            continue
        names = declared_owners.read_requested_names(item, has_owner=False)
        if names.is_personal and names.addresses and not item.location.is_successor:
            addresses[item.key] = names.addresses
    return addresses


def find_refusals(host: ManagedHost, declared: Sequence[Declaration]) -> dict[str, SharingRefused]:
    """Return, by location, why none of these items may get a new key: another host has or gets one for its address."""
    addresses = list_addresses(declared) if len(host.all_names) > 1 else {}
    if not addresses:
        return {}
    certified = address_keys.list_locations(host.required_vault, host.name)
    refusals = {}
    for location in addresses.keys() - certified:
        for address in sorted(addresses[location]):
            message = _find_other_key(host, location, address)
            if message:
                refusals[location] = message.build_error(SharingRefused)
                break
    return refusals


def _find_other_key(host: ManagedHost, location: str, address: str) -> Message | None:
    source = address_keys.find_key_to_share(host.required_vault, host.name, host.all_names, address)
    other = source.host if source else _claim(host, address)
    if other == host.name:
        return None
    if source:
        share = _offer_transfer(host, source, host.name, location)
    else:
        share = offer(f"run this again once {other} has its certificate, which prints the next step", "repeat")
    split = offer("set split_shared: true on both", "set_option", key=location, option="split_shared", value="true")
    remedy = "If each host needs its own key, " + split + f". To share one key ({_SHARING_PAGE}), " + share
    cause = f"{location} was not generated, because {other} has the decryption key for {address}"
    return Message("second-key-for-address", escape_controls(cause), _escape(remedy), place=location)


def _claim(host: ManagedHost, address: str) -> str:
    """Return the first host of this run that wants a key for an address."""
    topic = f"first host of {address} in {host.required_vault.address}"
    with run_notes.lock(topic):
        claimants = run_notes.read(topic)
        if not claimants:
            run_notes.add(topic, host.name)
    return min(claimants, default=host.name)


def report(host: ManagedHost, items: Iterable[Mapping[str, object]], declared: Sequence[Declaration]) -> None:
    """Add a host to the index, and report each address for which another host has other keys.

    Args:
        items: The options of the task's keys. Signing keys and successors cost no access to the vault.
        declared: The items for which a difference is a problem, unless they have ``split_shared``.
    """
    in_use = [item for item in items if not (item["key"] and KeyLocation.parse(str(item["key"])).is_successor)]
    if not any(item["certificate"] and item.get("usage") not in usages.SIGNING for item in in_use):
        return
    try:
        splits = address_keys.find_splits(host.required_vault, host.name, host.all_names, host.check_mode)
        messages.report(*(_explain(host, split, declared) for split in splits))
    except VaultError as error:
        cause = f"its email addresses were not compared with those of other hosts: {error.cause}"
        messages.report(Message("keys-not-compared", cause))


def _explain(host: ManagedHost, split: Split, declared: Sequence[Declaration]) -> Message:
    """Return the message. Its text is the same on both hosts, so that Ansible shows it once."""
    address = split.address
    source = split.source
    target = split.target
    hosts = " and ".join(sorted((source.host, target.host)))
    cause = (
        f"{hosts} have different decryption keys for {address}, so {target.host} cannot read what is encrypted to "
        f"{source.location} on {source.host}"
    )
    remedy = (
        "If only one should have this address, correct the other's request. If you have just changed that, run "
        f"{APPLY.name} with {format_limit([target.host])} to record it. To share one key ({_SHARING_PAGE}), move "
        f"{target.location} and its certificate aside on {target.host}, and "
    ) + _offer_transfer(host, source, target.host, target.location)
    own = source if source.host == host.name else target
    if own.location not in list_addresses(declared):
        return Message("own-key-for-address", escape_controls(cause), _escape(remedy), own.location, own.key_id)
    text = "If each host needs its own key, set split_shared: true on both"
    remedy = offer(text, "set_option", key=own.location, option="split_shared", value="true") + ". " + remedy
    return Message("split-address", escape_controls(cause), _escape(remedy), own.location, own.key_id)


def _escape(remedy: Remedy) -> Remedy:
    return Remedy(escape_controls(remedy.text), remedy.steps)


def _offer_transfer(host: ManagedHost, source: AddressKey, target: str, location: str) -> Remedy:
    revisions = records.read_valid(host.required_vault, [source.key_id])[source.key_id]
    if not revisions:
        return Remedy(f"copy the key and certificate of {source.host} there, because that key is not archived")

    keys = [{"key_id": source.key_id, "key": location}]
    variables = {"keyops_host": target, "keyops_reason": "sharing", "keyops_key_owner": revisions[-1].key_owner}
    command = format_command(host.inventory, "request", format_variables({**variables, "keyops_request_keys": keys}))
    text = f"recover the key of {source.host} there"
    return offer(text, "recover", keyops_request_keys=json.dumps(keys), **variables) + f": {command}"
