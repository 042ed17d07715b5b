# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer which requests at CAs must not yield a valid certificate, because their keys are banned or given up.

No issuer can withdraw a request, and no run learns that the operator has. So these requests fail no run.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from ....module_utils._base.formats.names import escape_controls
from ..vault.contract import Vault
from .entries import open_requests
from .entries.open_requests import OpenRequest
from .person import Delivery


def find_of_hosts(vault: Vault, hosts: Iterable[str]) -> list[OpenRequest]:
    """Return all open requests of hosts that leave service."""
    return open_requests.read(vault, hosts)


def find_of_keys(vault: Vault, hosts: Iterable[str], key_ids: Collection[str]) -> list[OpenRequest]:
    """Return these hosts' open requests for these keys."""
    return [request for request in open_requests.read(vault, hosts) if request.key_id in key_ids]


def find_after_theft(
    vault: Vault, hosts: Iterable[str], key_ids: Collection[str], affected: Collection[str]
) -> list[OpenRequest]:
    """Return the open requests for stolen keys, and those that the ``affected`` hosts have abandoned.

    The replacement of a stolen key abandons a successor that was generated before the ban.
    """
    unwanted = []
    for request in open_requests.read(vault, {*hosts, *affected}):
        if request.key_id in key_ids or (request.is_abandoned and request.host in affected):
            unwanted.append(request)
    return unwanted


def find_of_delivery(vault: Vault, delivery: Delivery) -> list[OpenRequest]:
    """Return the open requests for the keys in a delivery's working directory."""
    requests = open_requests.read(vault, [delivery.station])
    return [request for request in requests if f"/{delivery.token}/" in request.certificate]


def list_steps(requests: Iterable[OpenRequest]) -> list[str]:
    """Return what the operator must do about each request."""
    steps = []
    for request in requests:
        subject = f"{request.host}:{request.certificate}, key {request.key_id[:16]}"
        step = f"Have the CA deny request {request.reference} ({subject}), or revoke its certificate if it is issued."
        steps.append(escape_controls(step))
    return steps
