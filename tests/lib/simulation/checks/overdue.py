# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Law 2: an overdue certificate whose issuer answers is renewed, whatever else is broken."""

from __future__ import annotations

import datetime
from collections.abc import Iterator

from cryptography import x509

from simulation import locations, pki
from simulation.checks.transition import Transition, require
from simulation.hosts import Host
from simulation.ledger import Key, State

#: The faults after which a run can still renew. The others end it, or take the disk or the issuer away.
_OUTLASTED = ("obstacle", "vault_down")
#: A certificate is due in its last third, but for at most 30 days. It is overdue for half of that time.
_MAX_OVERDUE_PERIOD = datetime.timedelta(days=15)
#: How the messages of a run show that an issuer, or the policy for it, has refused.
_REFUSALS = ("No certificate for", "cannot sign", "the policy", "approval", "denied request")


def check_overdue_certificates_are_renewed(step: Transition) -> Iterator[str]:
    """Require of each run that renews, whatever its exit status, that it leaves no such certificate."""
    if not step.run.includes("rotate") or step.run.check_mode or not _issuer_answers(step):
        return
    if step.fault and step.fault.kind not in _OUTLASTED:
        return
    for host in step.list_hosts():
        for item in host.list_present_items().values():
            key = step.before.find_key(item["key"])
            if key and is_overdue(step, step.before, item) and _may_be_certified(step, host, item, key):
                detail = f"{item['certificate']} on {host.name}: {step.outcome.message}"
                require(not is_overdue(step, step.after, item), "overdue: not renewed", detail)
                cause = (
                    "nothing"
                    if step.fault is None
                    else step.fault.detail
                    if step.fault.kind == "obstacle"
                    else step.fault.kind
                )
                yield f"overdue: renewed despite {cause}"


def record_good_standing(step: Transition) -> None:
    """Note the keys that a controller must be able to renew without the vault."""
    known = step.ledger.good_standing
    if step.run.check_mode:
        return
    if step.is_success_of("rotate") and not step.fault and "keyops_rotate_only" not in step.run.variables:
        items = [item for host in step.list_hosts() for item in host.list_present_items().values() if step.sees(item)]
        keys = filter(None, (step.after.find_key(item["key"]) for item in items))
        known.update((step.world.controller, key.key_id) for key in keys)
    elif step.run.includes("rotate", "provision", "compromise", "retire_host"):
        known.clear()


def _issuer_answers(step: Transition) -> bool:
    world = step.world
    is_refused = any(text in step.outcome.message for text in _REFUSALS)
    return not (
        world.authority.is_down or world.clock.errors or is_refused or "keyops_rotate_only" in step.run.variables
    )


def is_overdue(step: Transition, state: State, item: dict) -> bool:
    """Return whether an item has its key's certificate, and that is overdue."""
    content = state.files.get(item.get("certificate"), b"")
    key = state.find_key(item["key"])
    if key is None or b"-----END CERTIFICATE-----" not in content:
        return False
    leaf = x509.load_pem_x509_certificates(content)[0]
    end = leaf.not_valid_after_utc
    period = min(_MAX_OVERDUE_PERIOD, (end - leaf.not_valid_before_utc) / 6)
    return pki.compute_key_id(leaf.public_key()) == key.key_id and end - period <= step.world.clock.now()


def _may_be_certified(step: Transition, host: Host, item: dict, key: Key) -> bool:
    """Return whether none of the law's exceptions applies to a key, and its services can take a new certificate."""
    vault = step.before.vault
    is_in_run = host.is_reachable and step.sees(item) and host.name not in step.world.other_slice
    has_fleets_issuer = "request" in item and "issuer" not in item and step.world.public_ca is None
    # A failed call of the team's role ends its play for the host, before the call with the inventory's keys.
    if step.run.calls_roles and not step.outcome.succeeded and not step.world.is_declared_by_role(item):
        is_in_run = is_in_run and not any(map(step.world.is_declared_by_role, host.items.values()))
    if not (is_in_run and has_fleets_issuer) or host.is_out_of_service or locations.is_on_token(item["key"]):
        return False
    if vault.has(f"freezes/ban/{key.key_id}") or not step.before.revoked.isdisjoint(key.certificates):
        return False
    if key.is_ca or "key_owner" in item or step.ledger.rollbacks or not step.world.vault_path.exists():
        return False
    if item["usage"] != "authentication" and not vault.is_archived(key.key_id):
        return False
    if any(host.manager.read(name).fault for name in host.manager.list_names()):
        return False
    return _outlasts_fault(step, item, key)


def _outlasts_fault(step: Transition, item: dict, key: Key) -> bool:
    if step.fault is None:
        return True
    if step.fault.kind == "vault_down":
        return (step.world.controller, key.key_id) in step.ledger.good_standing
    if step.fault.detail == "rejection":  # if the key stays anyway, the service has rejected the certificate itself
        return item.get("reuse_key") is False or (item["usage"] == "authentication" and not item.get("reuse_key"))
    return step.fault.detail != "hard_link" or item["key"] != item["certificate"]  # a key is never written in place
