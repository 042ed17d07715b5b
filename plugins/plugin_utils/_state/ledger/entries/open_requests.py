# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store, for each host, the requests that CAs have held and whose results no run has fetched (docs/formats.md).

Only the CA's answer, or the operator's report of it, removes an entry. It outlasts its key and its host, because the CA
may still issue the certificate.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass, replace
from typing import get_type_hints

from .....module_utils._base import messages
from .....module_utils._base.errors import FormatError, VaultError
from .....module_utils._base.formats import canonical, paths
from .....module_utils._base.messages import Message
from ...vault import journal
from ...vault.contract import Vault
from ...vault.open import EmptyVault
from . import notes


@dataclass(frozen=True)
class OpenRequest:
    """A request that a CA holds, or has approved since.

    Attributes:
        certificate: The path at which its certificate would be installed.
        is_abandoned: That path now needs another certificate, so no run asks for this one.
    """

    host: str
    certificate: str
    key_id: str
    reference: str
    is_abandoned: bool = False


@dataclass(frozen=True)
class Finding:
    """The request that a run follows for a certificate path.

    Attributes:
        order: The digest of what is requested from which issuer.
        reference: Empty if the CA has not held this order.
        is_answered: The CA has issued the certificate, or has denied it.
    """

    certificate: str
    key_id: str
    order: str
    reference: str
    is_answered: bool


_FIELDS = get_type_hints(OpenRequest)


def read(vault: Vault, hosts: Iterable[str]) -> list[OpenRequest]:
    """Return the open requests of these hosts."""
    tables = journal.read(vault, paths.open_requests, {notes.hash_host(host) for host in hosts})
    requests: list[OpenRequest] = []
    for table in tables.values():
        requests += _parse_table(table).values()
    return sorted(requests, key=lambda request: (request.host, request.certificate, request.reference))


def record(vault: Vault | None, host: str, findings: Sequence[Finding]) -> None:
    """Store what a run has found. Only report a failure, because the host must still get its own note."""
    if not findings or vault is None or isinstance(vault, EmptyVault):
        return
    certificates = {finding.certificate for finding in findings}

    def revise(table: journal.Table) -> journal.Entries:
        requests = _parse_table(table)
        for name, request in requests.items():
            if request.certificate in certificates:
                requests[name] = replace(request, is_abandoned=True)
        for finding in findings:
            name = f"{finding.order} {finding.reference}"
            if finding.is_answered:
                requests.pop(name, None)
            elif finding.reference:
                requests[name] = OpenRequest(host, finding.certificate, finding.key_id, finding.reference)
        return {name: asdict(request) for name, request in requests.items()}

    try:
        journal.update(vault, paths.open_requests, notes.hash_host(host), revise)
    except VaultError as error:
        cause = f"the vault's list of the requests that CAs hold for {host} may be out of date: {error.cause}"
        messages.report(Message("vault-not-updated", cause, error.remedy))


def remove(vault: Vault, request: OpenRequest) -> None:
    """Forget a request."""

    def revise(table: journal.Table) -> journal.Entries:
        return {name: asdict(stored) for name, stored in _parse_table(table).items() if stored != request}

    journal.update(vault, paths.open_requests, notes.hash_host(request.host), revise)


def _parse_table(table: journal.Table) -> dict[str, OpenRequest]:
    """Return the requests by name. A damaged entry empties the table, as a damaged note does."""
    try:
        for stored in table.entries.values():
            canonical.check_fields(stored, _FIELDS, "a request")
    except FormatError:
        return {}
    return {name: OpenRequest(**stored) for name, stored in table.entries.items()}
