# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Combine the CSRs that the hosts of a play have for the same CA."""

from __future__ import annotations

DOCUMENTATION = r"""
name: ca_batches
short_description: "Internal: Combine the CSRs that the hosts of a play have for the same CA"
version_added: 1.0.0
description:
  - The first host that waits for a CA submits the CSRs of all hosts.
  - No role uses this filter. It remains for the plays that do.
author: keyops.lifecycle maintainers (@keyops)
positional: hostvars, host
options:
  _input:
    description: The names of the hosts that run the task together.
    type: list
    elements: str
    required: true
  hostvars:
    description: The variable C(hostvars), in which the role has recorded each host's pending CSRs.
    type: dict
    required: true
  host:
    description: The name of the current host.
    type: str
    required: true
  submitted:
    description: An earlier result of this filter. With it, the filter returns the CA's reply to each of O(rows).
    type: list
    elements: dict
    version_added: 1.3.0
  rows:
    description: The pending CSRs of the current host.
    type: list
    elements: dict
    version_added: 1.3.0
"""

EXAMPLES = r"""
- name: Show who submits this host's CSRs
  ansible.builtin.debug:
    msg: "{{ ansible_play_batch | keyops.lifecycle.ca_batches(hostvars, inventory_hostname) }}"
"""

RETURN = r"""
_value:
  description: >-
    For each CA that the current host waits for, the batch's C(id), the C(leader) who submits, the path of one
    C(certificate) of the current host, the C(requests) that the current host submits, and the C(renewals) among them.
  type: list
  elements: dict
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ..module_utils._protocol.key_certificate import WaitingRow
from ..plugin_utils._certificates import issuer_replies


def ca_batches(
    hosts: Sequence[str],
    hostvars: Mapping[str, Any],
    host: str,
    submitted: Sequence[Mapping[str, Any]] | None = None,
    rows: Sequence[WaitingRow] = (),
) -> Sequence[Mapping[str, Any]]:
    """Return the batches of a host, or the replies to its ``rows`` once they are ``submitted``."""
    if submitted is None:
        return _plan_batches(hosts, hostvars, host)

    leaders = {batch["id"]: batch["leader"] for batch in submitted}
    results = {name: hostvars[name]["__keyops_batch_replies"] for name in set(leaders.values())}
    replies = []
    for row in rows:
        leader = leaders[row["batch"]]
        replies.append(issuer_replies.match_batch(row, leader, results[leader]))
    return replies


def _plan_batches(hosts: Sequence[str], hostvars: Mapping[str, Any], host: str) -> list[dict[str, Any]]:
    """Choose, for each CA that ``host`` has a pending CSR for, one of ``hosts`` to submit all their CSRs to that CA.

    Each entry has that host (``leader``), one ``certificate`` path of ``host``, and the CSRs to submit (``requests``).
    The leader is the first host with a CSR for that CA. Only its own result has the
    CSRs, so only the leader reads the variables of all hosts.
    """
    peers = hosts if host in hosts else [host]  # a host that has failed is no longer in the play's batch
    rows_by_batch = {row["batch"]: row for row in hostvars[host]["__keyops_at_cas"]}
    batches = []
    for batch, row in rows_by_batch.items():
        leader = _find_first(hostvars, batch, peers)
        submitted = []
        if leader == host:
            for name in peers:
                submitted += _list_rows(hostvars[name], batch)
        csrs = list(dict.fromkeys(pending["request"] for pending in submitted))
        renewals = [pending["request"] for pending in submitted if pending.get("is_renewal")]
        batches.append(
            {"id": batch, "leader": leader, "certificate": row["certificate"], "requests": csrs, "renewals": renewals}
        )
    return batches


def _find_first(hostvars: Mapping[str, Any], batch: str, hosts: Sequence[str]) -> str | None:
    """Return the first of these hosts that has a pending CSR for one CA."""
    return next((name for name in hosts if _list_rows(hostvars[name], batch)), None)


def _list_rows(variables: Mapping[str, Any], batch: str) -> list[Mapping[str, Any]]:
    """Return the rows of the pending CSRs in a host's variables that are for one CA, which ``batch`` identifies."""
    return [row for row in variables.get("__keyops_at_cas", ()) if row["batch"] == batch]


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"ca_batches": ca_batches}
