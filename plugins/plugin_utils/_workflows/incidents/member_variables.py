# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read from the variables of the hosts with a ``crl_file`` what an incident must know about them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ....module_utils._base.errors import KeyopsError
from ..._ansible.ansible_internals import iterate_host_variables, read_host_variables
from ..._ansible.variable_scope import VariableScope
from .stale_crl_files import Members


def read(templar: Any, variables: Mapping[str, Any]) -> Members:
    """Return the facts about all members. ``variables`` are the task's, which include those of an importing play."""

    def read_with_play(host: str) -> Mapping[str, Any]:
        [(_name, of_host, _own)] = iterate_host_variables([host], variables)
        return of_host

    def has_roots(host: str) -> bool:
        return "keyops_trusted_roots" in read_with_play(host)

    def is_unfinished(host: str) -> bool:
        """Return whether a host has begun playbooks/tasks/distribute_crls.yml, and has not reached its end."""
        return bool(read_host_variables(host, variables).get("__keyops_awaits_crls"))

    def read_serials(host: str, ca_id: str, this_update: str) -> set[int] | None:
        from ..._lifecycle.trust import trust_lists  # not at the top: few hosts have a foreign CRL

        of_host = read_with_play(host)
        try:
            listed = VariableScope(templar, of_host).evaluate_fully(of_host.get(trust_lists.CRLS), trust_lists.CRLS)
            return trust_lists.find_serials(listed, ca_id, this_update)
        except KeyopsError:  # the host's own update reports the mistake, and the CRL's date decides meanwhile
            return None

    return Members(has_roots, is_unfinished, read_serials)
