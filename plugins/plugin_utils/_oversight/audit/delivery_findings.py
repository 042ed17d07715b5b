# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report delivered certificates that lack a successor, and files and pages that stay on the station."""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from ....module_utils._base.formats import times
from ....module_utils._protocol.archive_status import DeliveredRow
from ..._state.ledger.person import Person
from ..._state.vault.contract import Vault
from ..host_survey.survey import HostSurvey
from ..status import deliveries, delivery_steps
from ..status.deliveries import Deliveries
from . import finding_kinds
from .fleet_facts import Finding, ObservedVault
from .renewal_plans import RenewalSettings

_WAITING_PERIOD = datetime.timedelta(weeks=2)
#: By a certificate's state, the severity that replaces the usual one.
_SEVERITIES = {"due": "low", "expired": "high", "revoked": "high", "banned": "high"}


def add(
    vault: Vault, observed: ObservedVault, hosts: Sequence[HostSurvey], renewal: Mapping[str, RenewalSettings]
) -> ObservedVault:
    """Return the facts about the vault with the deliveries and their findings."""
    ahead_by_host = {host: settings.ahead for host, settings in renewal.items()}
    delivered = deliveries.read(vault, observed.survey.archives, observed.events, ahead_by_host)

    findings = [*_find_unreplaced(delivered), *_find_waiting(delivered.people.by_id.values(), hosts)]
    return replace(observed, delivered=delivered, findings=(*observed.findings, *findings))


def find_unusable(delivered: Deliveries) -> list[Finding]:
    """Return the findings about certificates that are expired, revoked or banned, and have no successor."""
    return [finding for finding in _find_unreplaced(delivered) if finding.severity == "high"]


def _find_unreplaced(delivered: Deliveries) -> Iterator[Finding]:
    """Yield a finding for each certificate whose successor is late. Other findings cover archives."""
    for row in filter(deliveries.needs_successor, delivered.rows):
        if row["state"] == "unrecoverable":
            continue
        kind = "signing" if row["signs"] else "encryption"
        yield Finding(
            finding_kinds.DELIVERED_CERTIFICATE_EXPIRING,
            host=row["host"],
            location=f"key of {row['owner']}",
            key_id=row["key_id"],
            detail=f"the {kind} certificate of {row['owner']} {_describe_state(row)}",
            subject=row["expires"],
            severity=_SEVERITIES.get(row["state"], ""),
            remedy=f"{delivery_steps.REMEDIES[row['playbook']]}.",
        )


def _describe_state(row: DeliveredRow) -> str:
    if row["state"] in ("banned", "revoked"):
        return f"is {row['state']}, and has no successor"
    verb = "expired" if row["state"] == "expired" else "expires"
    return f"{verb} on {row['expires']}"


def _find_waiting(people: Iterable[Person], hosts: Sequence[HostSurvey]) -> Iterator[Finding]:
    """Yield a finding for each old file or page that the last run has found, unless this audit has seen it gone."""
    taken = {host.name: host.taken for host in hosts}
    limit = times.format_time(times.now() - _WAITING_PERIOD)
    for person in people:
        for delivery in person.deliveries:
            if delivery.is_in_progress or delivery.updated > limit:
                continue
            for path in delivery.waiting:
                if path not in taken.get(delivery.station, ()):
                    kind = "file" if path in delivery.files else "password page"
                    detail = f"the {kind} for {person.id} has been waiting since {delivery.updated[:10]}"
                    yield Finding(finding_kinds.DELIVERY_NOT_TAKEN, delivery.station, path, detail=detail)
