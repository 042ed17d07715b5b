# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether a host may destroy or relabel a key on a token. This part of the removal check has no waiver.

Hosts may share a token, and neither its URI nor its serial number proves that they do not. So a key that is not banned
stays as it is if:

1. The vault is known to be rolled back or migrated, and so may lack a user.
2. Another host in service is known to have the key on any token (holders.py).
3. It is to be removed, and another host in service declares its label on the same shared HSM. That host need not be
   provisioned. It owns the label's whole history, except for the predecessors that it has given up.

An unsigned note must not cost another host an *irreplaceable* key: a CA's, or a decryption key whose archive is waived.
For such a key, a ban waives no rule, and the third also counts the hosts that are noted as out of service.

A rotation has two exceptions to the second rule (_lifecycle/rotation/switch_guard.py).
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Set
from dataclasses import dataclass, replace

from ....module_utils._base import remedies
from ....module_utils._base.errors import KeyopsError, RotationRefused, StateError, VaultMoved, VaultRolledBack
from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ..._ansible import run_notes
from ..._ansible.hsm_keys import ReadSharedKeys, SharedKey
from ..._state.ledger import holders, holdings, presence, standing
from ..._state.ledger.key_evidence import KeyEvidence
from ..._state.ledger.presence import RunHosts
from ..._state.log import event_log, known_heads
from ..._state.vault.contract import Vault

_MAX_NAMED_HOSTS = 10


@dataclass(frozen=True)
class Obstacle:
    """Why a key on a token must stay as it is.

    Attributes:
        users: The other hosts that have the key, sorted.
        unlisted: Those of them that are unknown (presence.py).
        stale: Why the vault cannot name the users, which are then empty.
        can_split: Whether ``split_shared`` would let this host replace the key alone.
        out_of_service: The users that count only because the key is irreplaceable.
    """

    location: str
    key_id: str
    users: tuple[str, ...] = ()
    unlisted: tuple[str, ...] = ()
    stale: KeyopsError | None = None
    can_split: bool = False
    out_of_service: tuple[str, ...] = ()

    def without(self, hosts: Collection[str]) -> Obstacle | None:
        """Return what remains of the obstacle if these hosts do not count, or None."""
        users = tuple(host for host in self.users if host not in hosts)
        unlisted = tuple(host for host in self.unlisted if host not in hosts)
        return replace(self, users=users, unlisted=unlisted) if users or self.stale else None

    def explain_refusal(self, detail: str = "") -> RotationRefused:
        """Return the error for a task that would replace the key. ``detail`` follows the names of its users."""
        if self.stale:
            cause = f"{self._name_key()} is not replaced, since other hosts may use it: {self.stale.cause}"
            return RotationRefused(cause, self.stale.remedy)
        share = offer("If these hosts use one HSM, give all their items the same shared_hsm", "investigate")
        release = offer(f"run {APPLY.name} on any host that already has state: absent for it", "run", playbook="apply")
        remedy = "First " + release + ". " + share
        remedy += (
            f", and replace the key with {APPLY.playbook}. Otherwise declare a new key with another label on each "
            f"host, set state: absent for this one wherever it is no longer needed, and run {APPLY.name}"
        )
        return RotationRefused(
            f"{self._name_key()} is not replaced, because {self._describe_users()}{detail}",
            remedy + self._offer_split() + self._offer_retirement(),
        )

    def explain_leaving(self) -> Message:
        """Return the message for a task that would remove the key."""
        return Message(
            "shared-token-key-kept",
            f"{self._name_key()} stays on the token, because {self._describe_users()}. It is destroyed when its last "
            "user is retired or sets state: absent",
            "If this host has a separate token, delete that copy with the token's own tools" + self._offer_retirement(),
            place=KeyLocation.parse(self.location).identity,
            key_id=self.key_id,
        )

    def explain_certificates(self) -> str:
        """Return why the key's certificates are not revoked with a host."""
        return f"the key stays, because {self._describe_users()}. Revoke a certificate that no host needs at its CA"

    def _describe_users(self) -> str:
        return f"it is also in use on {format_hosts(self.users)}"

    def _name_key(self) -> str:
        return f"{escape_controls(self.location)}: the key {self.key_id[:16]}..."

    def _offer_split(self) -> Remedy:
        if not self.can_split:
            return remedies.NONE
        text = f"set split_shared to true for {escape_controls(self.location)} to give it its own key"
        remedy = offer(text, "set_option", key=self.location, option="split_shared", value="true")
        return ". Only if this host has a separate token, you can instead " + remedy

    def _offer_retirement(self) -> Remedy:
        if self.out_of_service:
            return Remedy(
                f". The vault lists {format_hosts(self.out_of_service)} as retired or compromised, which does not "
                "suffice for a key that cannot be recovered: remove that host's item from the inventory, and run again"
            )
        if not self.unlisted:
            return remedies.NONE
        host = self.unlisted[0]
        remedy = offer("retire that name with -e keyops_host_is_gone=true", "retire_if_gone", host=host)
        return (
            f". The inventory lacks {escape_controls(host)}: if that is a former name or a host that no longer "
            f"exists, run {APPLY.name} on the remaining hosts, and then "
        ) + (remedy + f". {presence.SLICING_ADVICE}")


@dataclass(frozen=True)
class Declarations:
    """What the inventory declares with ``shared_hsm``, for the third rule.

    Attributes:
        own: The shared keys of the host that removes keys, including those with ``state: absent``.
        covers_successors: Whether a successor stays too. Otherwise any sharer may discard it.
    """

    own: Collection[SharedKey]
    read_shared_keys: ReadSharedKeys
    covers_successors: bool = False

    def select_own(self, location: str) -> set[SharedKey]:
        """Return the host's shared keys to whose history a location belongs."""
        identities = _list_identities(location)
        return {key for key in self.own if key.identity in identities}


def find_obstacles(
    vault: Vault | None,
    leaving: Collection[str],
    inventory_hosts: Collection[str],
    keys: Mapping[str, str],
    declarations: Declarations | None = None,
    check_mode: bool = False,
    irreplaceable: Collection[str] = (),
) -> dict[str, Obstacle]:
    """Return, by location, the obstacle for each of these keys that may be neither destroyed nor relabelled.

    Args:
        leaving: The hosts that give the keys up.
        keys: The key IDs by location. Keys that hosts cannot share are ignored, and by default successors too.
        declarations: Given for a removal, to which the third rule applies.
        check_mode: Whether the hosts that would have given a key up earlier in this run no longer count.
        irreplaceable: The locations of the irreplaceable keys among those to be removed.
    """
    shareable = {location: key_id for location, key_id in keys.items() if _is_guarded(location, declarations)}
    if vault is None or not shareable:
        return {}
    banned = standing.find_banned(vault, shareable.values())
    banned -= {keys[location] for location in irreplaceable}
    guarded = {location: key_id for location, key_id in shareable.items() if key_id not in banned}
    if not guarded:
        return {}

    try:  # 1
        event_log.require_not_migrated(vault)
        known_heads.require_current(vault)
    except (StateError, VaultMoved, VaultRolledBack) as error:
        return {location: Obstacle(location, key_id, stale=error) for location, key_id in guarded.items()}

    evidence = KeyEvidence(vault, guarded.values())
    users = holders.find_token_users(evidence, inventory_hosts)  # 2
    obstacles = {}
    for location, key_id in guarded.items():
        gone = {*leaving, *_read_predicted_leavers(key_id)} if check_mode else set(leaving)
        others = set(users[key_id]) - gone
        out_of_service: Set[str] = set()
        if not others and declarations:  # 3; only a key's last known user reads the other hosts' variables
            former_users = evidence.token_claimants[key_id]
            others = _find_declaring(vault, location, former_users, set(inventory_hosts) - gone, declarations)
            if location in irreplaceable:
                out_of_service = standing.find_out_of_service(vault, others)
            else:
                others -= standing.find_out_of_service(vault, others)
        if others:
            unlisted = presence.read(vault, others, RunHosts(inventory_hosts)).unknown
            obstacles[location] = Obstacle(
                location,
                key_id,
                tuple(sorted(others)),
                tuple(sorted(unlisted)),
                out_of_service=tuple(sorted(out_of_service)),
            )
    return obstacles


def _is_guarded(location: str, declarations: Declarations | None) -> bool:
    if KeyLocation.parse(location).may_have_other_users:
        return True
    return bool(declarations and declarations.covers_successors and declarations.select_own(location))


def _list_identities(location: str) -> set[str]:
    """Return the identities under which an item declares a location: its own, and that of its key in use."""
    return {KeyLocation.parse(location).identity, KeyLocation.parse(location).identity_in_use}


def _find_declaring(
    vault: Vault, location: str, former_users: Set[str], hosts: set[str], declarations: Declarations
) -> set[str]:
    """Return those of the hosts whose items with ``shared_hsm`` cover this key.

    A host that has ever had the key counts whatever it calls the HSM.
    """
    own = declarations.select_own(location)
    identities = _list_identities(location)
    candidates = hosts if own else hosts & former_users

    declaring = set()
    for host in candidates:
        for key in declarations.read_shared_keys(host):
            is_same_label = key in own or (host in former_users and key.identity in identities)
            if is_same_label and not _has_given_up_predecessor(vault, host, key, location):
                declaring.add(host)
    return declaring


def _has_given_up_predecessor(vault: Vault, host: str, declared: SharedKey, location: str) -> bool:
    """Return whether a host has given up a predecessor of its key. One that has left and returns starts anew."""
    identity = KeyLocation.parse(location).identity
    if identity == declared.identity:
        return False
    token_keys = holdings.find_token_keys(vault, host)
    return token_keys.has_given_up(identity) and not token_keys.has_given_up(declared.identity)


def predict_leaving(host: str, key_ids: Iterable[str]) -> None:
    """Remember for this run that a host would give these keys up, which check mode does not note in the vault."""
    for key_id in key_ids:
        run_notes.add(f"leaves {key_id}", host)


def _read_predicted_leavers(key_id: str) -> set[str]:
    return run_notes.read(f"leaves {key_id}")


def format_hosts(hosts: Collection[str]) -> str:
    """Return the names of hosts as a list of limited length."""
    return escape_controls(join_first(sorted(hosts), _MAX_NAMED_HOSTS))
