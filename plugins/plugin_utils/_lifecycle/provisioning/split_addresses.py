# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Warn if hosts have different decryption keys for one email address: a message may reach one that cannot read it."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from ....module_utils._base import messages
from ....module_utils._base.errors import VaultError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import PROVISION
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._pki.usage import usages
from ..._state.ledger import address_keys, records
from ..._state.ledger.address_keys import AddressKey
from ..._state.ledger.commands import format_command, format_limit, format_variables
from ..._state.vault.contract import Vault

_SHARING_PAGE = "docs/reference/rotation.md, Keys that hosts share"


@dataclass(frozen=True)
class Context:
    """The parts of the task that the comparison needs. ``hosts`` and ``inventory`` are as in ``ControllerTask``."""

    vault: Vault
    host: str
    hosts: Collection[str]
    inventory: Sequence[str]
    check_mode: bool


def warn(context: Context, items: Iterable[Mapping[str, object]]) -> None:
    """Add a host to the index, and report each address for which another host has other keys.

    Args:
        items: The options of the task's keys. Signing keys and successors cost no access to the vault.
    """
    in_use = [item for item in items if not (item["key"] and KeyLocation.parse(str(item["key"])).is_successor)]
    if not any(item["certificate"] and item.get("usage") not in usages.SIGNING for item in in_use):
        return
    try:
        splits = address_keys.find_splits(context.vault, context.host, context.hosts, context.check_mode)
        messages.report(*(_explain(context, split.address, split.source, split.target) for split in splits))
    except VaultError as error:
        cause = f"its email addresses were not compared with those of other hosts: {error.cause}"
        messages.report(Message("keys-not-compared", cause, error.remedy))


def _explain(context: Context, address: str, source: AddressKey, target: AddressKey) -> Message:
    """Return the message. It is the same on both hosts, so that Ansible shows it once."""
    hosts = " and ".join(sorted((source.host, target.host)))
    cause = (
        f"{hosts} have different decryption keys for {address}, so {target.host} cannot read what is encrypted to "
        f"{source.location} on {source.host}"
    )
    remedy = (
        "If only one should have this address, correct the other's request. If you have just changed that, run "
        f"{PROVISION.name} with {format_limit([target.host])} to record it. To share one key ({_SHARING_PAGE}), move "
        f"{target.location} and its certificate aside on {target.host}, and "
    ) + _offer_transfer(context, source, target)
    escaped = Remedy(escape_controls(remedy.text), remedy.steps)
    return Message("split-address", escape_controls(cause), escaped, target.location, target.key_id)


def _offer_transfer(context: Context, source: AddressKey, target: AddressKey) -> Remedy:
    revisions = records.read_valid(context.vault, [source.key_id])[source.key_id]
    if not revisions:
        return Remedy(f"copy those of {source.host} there, because its key is not archived")

    keys = [{"key_id": source.key_id, "key": target.location}]
    variables = {"keyops_host": target.host, "keyops_reason": "sharing", "keyops_key_owner": revisions[-1].key_owner}
    command = format_command(context.inventory, "request", format_variables({**variables, "keyops_request_keys": keys}))
    text = f"recover the key of {source.host} there"
    return offer(text, "recover", keyops_request_keys=json.dumps(keys), **variables) + f": {command}"
