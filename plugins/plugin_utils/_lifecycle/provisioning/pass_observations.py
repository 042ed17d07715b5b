# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record for the status what a provisioning pass has changed or seen. It takes no further call to a host."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._protocol import key_services
from ....module_utils._protocol.applied_keys import ItemsByModule
from ..._ansible import late_warnings
from ..._ansible.managed_host import ManagedHost
from ..._certificates import observed_certificates
from ..._custody.owners import former_owners
from ..._custody.owners.declared_owners import OwnedItem
from ..._state.ledger import differences, vanished_keys
from ..._state.ledger.entries import observed_keys
from ..._state.ledger.entries.observed_keys import ObservedKey, ObservedKeys
from ..._state.ledger.held_request import HeldRequest
from ..._state.vault.contract import Vault
from ..._state.vault.open import EmptyVault
from . import issuer_upkeep
from .pass_results import PassOutcome


@dataclass(frozen=True)
class PassObservations:
    """What is known at the end of a pass.

    Attributes:
        items: Those of the pass. Only the keys with an item of private_key are recorded.
        ahead: The option of that name.
        certificates: By key reference, the installed certificate and its chain as PEM.
        service_rows: By key reference, the state of its services before any certificate was installed.
        inspected: By location, the ID of the key before the pass, or None. A key that the pass has refused has no row.
    """

    items: ItemsByModule = field(repr=False)
    ahead: str
    outcome: PassOutcome
    certificates: Mapping[str, str]
    service_rows: Mapping[str, key_services.Row]
    inspected: Mapping[str, str | None]

    def record(self, host: ManagedHost, owned: Sequence[OwnedItem]) -> None:
        """Record the keys, except in check mode. If one replaces a vanished key, name the former certificates."""
        vault = host.vault
        if vault is None or (host.check_mode and isinstance(vault, EmptyVault)):
            return
        keys: ObservedKeys = {}
        if not host.check_mode:
            keys = self._record(vault, host.name, host.playbook_dir, owned)
        elif self._list_generated():
            keys = observed_keys.read_all(vault, [host.name])[host.name]
            self._apply(keys, {})
        if not any(keys[key].vanished_keys for key in self._list_generated() if key in keys):
            return
        former = vanished_keys.find_certificates(vault, {host.name: keys})
        if former:
            command = vanished_keys.format_revocation(former, host.inventory)
            remedy = vanished_keys.REMEDY + f": {command}"
            message = Message("former-certificates-valid", vanished_keys.describe(former), remedy)
            late_warnings.report_in_summary(host.name, message)

    def _record(self, vault: Vault, host: str, playbook_dir: str, owned: Sequence[OwnedItem]) -> ObservedKeys:
        """Record the keys, and the CAs that have just certified one. Return the entries, if they were read."""
        recorded: ObservedKeys = {}
        lost = differences.find_lost(vault, host, self._list_keys_without_certificate())

        def change(keys: ObservedKeys) -> None:
            self._apply(keys, lost)
            recorded.update(keys)
            former_owners.mark_reassigned(vault, owned, keys)

        certified = self._list_certified()
        observed_keys.update(vault, host, change)
        orders = [item for item in self.items["key_certificate"] if item["key"] in certified]
        issuers = {str(item["key"]): item["issuer"] for item in orders}
        issuer_upkeep.record_dates(issuers, vault, playbook_dir)
        return recorded

    def _list_generated(self) -> set[str]:
        """Return the locations that had no key, and whose items have a certificate."""
        created = {row["key"] for row in self.outcome.generated.rows if row["action"] == "created"}
        return created.intersection(item["key"] for item in self.items["private_key"] if item["certificate"])

    def _list_removed(self) -> set[str]:
        """Return the locations with ``state: absent`` whose removal is not refused."""
        absent = {item["key"] for item in self.items["private_key"] if item["state"] == "absent"}
        return absent.intersection(row["key"] for row in self.outcome.generated.rows).difference(self.outcome.errors)

    def _list_certified(self) -> set[str | None]:
        return {row["key"] for row in self.outcome.certificate_rows if row["changed"]}

    def _list_keys(self) -> dict[str, str | None]:
        """Return, by location, the ID of the key that the pass has left there, or None."""
        return {**self.inspected, **{row["key"]: row["key_id"] for row in self.outcome.generated.rows}}

    def _list_keys_without_certificate(self) -> dict[str, str | None]:
        key_ids = self._list_keys()
        items = [item for item in self.items["private_key"] if item["state"] == "present" and not item["certificate"]]
        return {item["key"]: key_ids[item["key"]] for item in items if item["key"] in key_ids}

    def _apply(self, keys: ObservedKeys, lost: Mapping[str, str]) -> None:
        key_ids = self._list_keys()
        reached = {row["key"] for row in self.outcome.generated.rows}
        served = {item["key"] for item in self.items["key_services"]}
        with_crls = {item["key"] for item in self.items["key_services"] if item["crl_file"]}
        certified = self._list_certified()
        generated = self._list_generated()
        requests = {row["key"]: row for row in self.outcome.certificate_rows if row["problem"]}
        observed_keys.respell(keys, [item["key"] for item in self.items["private_key"]])
        for key in self._list_removed():
            keys.pop(key, None)
        for item in self.items["private_key"]:
            key = item["key"]
            if item["state"] != "present" or KeyLocation.parse(key).is_successor:
                continue
            if not item["certificate"]:
                observed_keys.drop_certificate(keys, key, lost.get(key), key_ids.get(key))
                continue

            observed = keys.setdefault(key, ObservedKey())
            observed.ahead = self.ahead
            if observed.has_services and key not in served:
                observed.is_pending = False  # its item no longer names a service that could be notified
            observed.has_services = key in served
            if key not in with_crls:
                observed.crls = {}
            if key not in key_ids:
                continue
            if key_ids[key] and key not in reached:
                observed.seen_key = key_ids[key] or ""
                continue

            if key in generated:
                observed.note_generated()
            observed.set_found(key_ids[key])
            previous = observed.certificate
            text = self.certificates.get(key, "") if key_ids[key] else ""
            observed.set_certificate(observed_certificates.read_certificate(text, key_ids[key]))
            held = requests[key]["held"] if key in requests else None
            if held:
                observed.held = HeldRequest.of(held)
            elif key in requests or observed.certificate != previous:  # otherwise a rotation's request stands
                observed.held = None
            row = self.service_rows.get(key)
            if row and key not in certified:
                observed.is_pending = bool(row["pending"] or row["error"])
            elif observed.certificate != previous:
                observed.is_pending = observed.has_services
