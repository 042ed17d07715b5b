# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Spare most hosts the tasks that renew CRLs: a host leaves them to an earlier one with the same CAs.

- A host offers to run them only when they are its next step, so that no other task can stop it first.
- The first host of a play always runs them, so timing does not decide who asks a CA. Hosts that finish at the same
  time may both run them, and then agree on one (crl_renewals.py).
- A host that leaves them to another still fails for the problems that the other finds.
"""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import crl_renewals
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._rotation.rotation_peers import Peers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._rotation.rotation_state import RotationState


def share_tasks(state: RotationState, peers: Peers) -> None:
    """Record in the progress that another host of the batch runs the tasks, or offer to run them for later hosts."""
    progress = state.progress
    host = state.host.name
    is_in_role = state.params["previous"] is not None
    if not (progress.crls and is_in_role and host in peers.batch):
        return
    if peers.scope:  # only a host's first task has one
        progress.crl_group = _name_group(state, peers.scope)
    if not progress.crl_group or progress.requests.resumes or progress.requests.served:
        return

    earlier_hosts = peers.batch[: peers.batch.index(host)]
    offers = run_notes.select(progress.crl_group, earlier_hosts)
    if offers:
        progress.crl_host = offers[0]
        progress.crls = False
    else:
        run_notes.add(progress.crl_group, host)
    progress.crl_group = ""


def _name_group(state: RotationState, scope: str) -> str:
    """Return a name that the hosts with the same CAs share, or "" if this host must run the tasks itself."""
    try:
        renewals = crl_renewals.list_renewals(state.items.declared, state.params["issuer"])
    except OptionError:  # those tasks report it
        return ""
    cas = sorted(renewal["ca"] for renewal in renewals)
    return " ".join(["CRL tasks", scope, *cas])
