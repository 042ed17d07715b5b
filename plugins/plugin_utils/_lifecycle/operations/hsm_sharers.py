# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Require that one ``shared_hsm`` name and key identity stand for one key.

- A host that finds no key or another key there fails for it, and its journal stays as it is.
- An unmounted store looks like a replaced HSM. So only ``lost: replace`` starts anew, and the other hosts then follow.
- A banned key binds no host.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from ....module_utils._base.errors import KeyLost, OptionError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import offer
from ..._ansible import hsm_keys
from ..._ansible.hsm_keys import SharedKey
from ..._ansible.managed_host import ManagedHost
from ..._state.ledger import holders, holdings, presence, standing
from ..._state.ledger.entries import shared_key_hosts
from ..._state.ledger.presence import RunHosts
from ..._state.vault.contract import Vault
from ..._state.vault.open import EmptyVault


@dataclass(frozen=True)
class Conflict:
    """The key ``key_id`` that the sharer ``host`` has, and that the task's host does not find at ``location``."""

    location: str
    hsm: str
    host: str
    key_id: str

    def explain(self, found_id: str | None) -> KeyLost:
        """Return the error for a host that finds the key ``found_id`` instead, or none."""
        found = f"another key, {found_id[:16]}..." if found_id else "no such key, and none was generated"
        attach = offer("Attach that HSM or mount its store on this host, and run this again", "correct")
        start_anew = offer(
            f"set 'lost: replace' in the item, run {APPLY.name} on all its hosts, and remove the option again",
            "set_option",
            key=self.location,
            option="lost",
            value="replace",
            key_id=self.key_id,
        )
        return KeyLost(
            f"{escape_controls(self.location)}: {escape_controls(self.host)} has the key {self.key_id[:16]}... on the "
            f"shared HSM {escape_controls(self.hsm)}, but this host's token has {found}",
            attach
            + ". If this host has an HSM of its own, give it another shared_hsm. If the key is gone for all hosts, "
            "recover it if it is archived; otherwise " + start_anew + ".",
        )


def require_vault(vault: Vault | None, items: Iterable[Mapping[str, object]]) -> None:
    """Raise OptionError if an item has ``shared_hsm``, and no vault knows the other users of its key."""
    if vault is None and any(item.get("shared_hsm") for item in items):
        remedy = offer("Set keyops_vault, or the option vault in a task of your own", "correct")
        raise OptionError("shared_hsm: it requires a vault, which records the hosts that use each key", remedy)


def find_conflict(asker: ManagedHost, item: Mapping[str, Any], found_id: str | None) -> Conflict | None:
    """Return the conflict that arises if the host finds this key, or none, for an item. None means that it may."""
    shared_key = hsm_keys.read_item(item)
    vault = asker.vault
    if vault is None or shared_key is None or (found_id and standing.find_banned(vault, [found_id])):
        return None
    hosts = holders.list_hsm_hosts(vault, shared_key.hsm, shared_key.identity)
    if asker.name in hosts and found_id in holdings.find_token_keys(vault, asker.name).list_key_ids(
        shared_key.identity
    ):
        return None

    conflict = None
    for host in sorted(hosts - {asker.name}):
        key_ids = list(_iterate_binding_keys(asker, vault, host, shared_key))
        if found_id in key_ids:
            return None
        if key_ids and conflict is None:
            conflict = Conflict(item["key"], shared_key.hsm, host, key_ids[0])
        if conflict and found_id is None:
            break
    return conflict


def _iterate_binding_keys(asker: ManagedHost, vault: Vault, host: str, shared_key: SharedKey) -> Iterator[str]:
    """Yield the IDs of the keys that a host has as this shared key. An unknown host counts too."""
    key_ids = holdings.find_token_keys(vault, host).list_key_ids(shared_key.identity)
    if not key_ids:
        return
    state = standing.read_host(vault, host)
    if state.is_out_of_service:
        return
    is_unknown = host in presence.classify({host: state}, RunHosts(asker.all_names)).unknown
    if not is_unknown and shared_key not in asker.read_shared_keys(host):
        return
    banned = standing.find_banned(vault, key_ids)
    yield from (key_id for key_id in key_ids if key_id not in banned)


def join(asker: ManagedHost, item: Mapping[str, Any]) -> None:
    """List the host for an item's key, if that is shared. The host's own journal must already have the key."""
    shared_key = hsm_keys.read_item(item)
    if shared_key is None or asker.vault is None or isinstance(asker.vault, EmptyVault):
        return
    shared_key_hosts.add(asker.vault, shared_key.hsm, shared_key.identity, asker.name)
