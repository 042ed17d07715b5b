# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the certificates of the keys that a host has provisioned, and that a task has no item for.

One that is due is advice, because another play may renew it tonight. One that is overdue is a problem.
"""

from __future__ import annotations

from collections.abc import Mapping

from ....module_utils._base.errors import CertificateRefused, FormatError
from ....module_utils._base.formats import times
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._pki.ca import ca_replies
from ..._ansible import late_warnings
from ..._certificates import due_reasons, issued
from ..._certificates.key_facts import Criteria, InstalledCertificate, KeyFacts
from ..._state.ledger import key_managers, observed_standing, standing
from ..._state.ledger.entries import managed_keys
from ..operations import undeclared_warnings
from .world import World


def find(world: World) -> dict[str, str]:
    """Return, in the run's first task, the certificate paths of the managed keys that it lacks."""
    params = world.params
    vault = world.host.vault
    if vault is None or params["only"] or params["compromised"]:
        return {}
    if not world.scope.renews or world.items.mistakes or world.host.explain_unreadable_lists():
        return {}
    undeclared = managed_keys.find_undeclared(vault, world.host.name, world.items.locations)
    if not undeclared or standing.read_host(vault, world.host.name).is_out_of_service:
        return {}
    # The status shows an unmanaged key's ban until a run has seen that key gone.
    return {
        key: path
        for key, path in undeclared.items()
        if not _is_unmanaged(world, key) or observed_standing.find_state(vault, world.host.name, key) == "banned"
    }


def report(
    world: World, certificate_paths: Mapping[str, str], certificates: Mapping[str, str]
) -> dict[str, str | None]:
    """Report each of these keys that is due, or whose dates are unknown. ``certificates`` has those that exist.

    Returns:
        By key, its certificate for the status; None if the key is gone, or a declared key has taken over that file.
    """
    found = {}
    declared_paths = {item["certificate"] for item in world.items.rotated.values()}
    for key, path in sorted(certificate_paths.items()):
        # After an item's key has moved, as when a typing error is corrected, the certificate is the new key's.
        text = None if path in declared_paths else certificates.get(key)
        # Another call may declare a key that is gone. It needs the record to report the loss.
        if text is not None or path in declared_paths or not world.scope.has_partial_lists:
            found[key] = text
        if text is not None and not _is_unmanaged(world, key):
            _report_key(world, key, path, _read_dates(text) or _recall_dates(world, key))
    return found


def _is_unmanaged(world: World, key: str) -> bool:
    """Check mode has not recorded the task's own unmanaged items."""
    own = [item.coverage for item in world.items.unmanaged]
    manager = key_managers.read(world.host.vault, world.host.name, own).find(key)
    return manager.is_item or manager.is_unmanaged


def _report_key(world: World, key: str, path: str, dates: InstalledCertificate | None) -> None:
    host = world.host
    reasons = due_reasons.find(KeyFacts(certificate=dates), Criteria(world.criteria.now, world.criteria.ahead))
    if dates is None:
        finding = f"{path} cannot be read as its certificate"
    elif reasons:
        finding = "; ".join(reason.text for reason in reasons)
    elif world.criteria.renew_before:
        finding = "keyops_renew_before does not apply to it"
    else:
        return

    cause = escape_controls(f"{key} was provisioned but is not in keyops_keys, so it is not renewed, and {finding}")
    remedy = undeclared_warnings.advise_on_declaring(host, key)
    place = key.partition("?")[0]
    if not any(reason.is_overdue for reason in reasons):
        late_warnings.report_undeclared(host.name, key, "due", Message("undeclared-key-due", cause, remedy, place))
    elif observed_standing.find_state(host.required_vault, host.name, key) != observed_standing.WITHDRAWN:
        late_warnings.hold_undeclared(host.name, key, "due", Message("undeclared-key-overdue", cause, remedy, place))


def _read_dates(certificates: str) -> InstalledCertificate | None:
    """Return the dates of a certificate and its chain in PEM, or None if they are unreadable."""
    try:
        installed = issued.read(certificates)
        not_before, not_after = installed.validity
    except CertificateRefused, FormatError:
        return None
    chain_expiry = ca_replies.find_chain_expiry(installed.parts) if len(installed.parts) > 1 else None
    return InstalledCertificate(not_before, not_after, times.parse(chain_expiry) if chain_expiry else None)


def _recall_dates(world: World, key: str) -> InstalledCertificate | None:
    """Return the dates with which a run last saw a key. A keystore cannot be read without its item."""
    certificate = observed_standing.find_key(world.host.required_vault, world.host.name, key).certificate
    if certificate is None:
        return None
    chain_expiry = times.parse(certificate.chain_not_after) if certificate.chain_not_after else None
    return InstalledCertificate(times.parse(certificate.not_before), times.parse(certificate.not_after), chain_expiry)
