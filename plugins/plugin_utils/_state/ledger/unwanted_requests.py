# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer which requests at CAs must not yield a valid certificate, because their keys are banned or given up.

No issuer can withdraw a request. So it keeps its incident open until the operator reports it in ``revoked_by_hand``.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.remedies import offer
from ..vault.contract import Vault
from . import commands
from .entries import open_requests
from .entries.open_requests import OpenRequest
from .obligations import Kind, Obligation
from .person import Delivery

#: In ``revoked_by_hand``, it marks a request's reference, which may look like a serial number.
PREFIX = "request:"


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


def close_reported(vault: Vault, requests: Iterable[OpenRequest], by_hand: Collection[str]) -> list[OpenRequest]:
    """Forget those of the requests that the operator reports as denied or revoked, and return the others."""
    remaining = []
    for request in requests:
        if PREFIX + request.reference in by_hand:
            open_requests.remove(vault, request)
        else:
            remaining.append(request)
    return remaining


def list_obligations(requests: Collection[OpenRequest]) -> list[Obligation]:
    """Return an obligation for each request."""
    reported = ",".join(dict.fromkeys(PREFIX + request.reference for request in requests))
    text = escape_controls(f"Then run this again with {commands.format_option('keyops_revoked_by_hand', reported)}.")
    remedy = f"{' '.join(list_steps(requests))} " + offer(text, "repeat", keyops_revoked_by_hand=reported)
    return [
        Obligation(Kind.DENY_REQUEST, request.host, request.key_id, request=request.reference, remedy=remedy)
        for request in requests
    ]


def list_steps(requests: Iterable[OpenRequest]) -> list[str]:
    """Return what the operator must do about each request."""
    steps = []
    for request in requests:
        subject = f"{request.host}:{request.certificate}, key {request.key_id[:16]}"
        step = f"Have the CA deny request {request.reference} ({subject}), or revoke its certificate if it is issued."
        steps.append(escape_controls(step))
    return steps
