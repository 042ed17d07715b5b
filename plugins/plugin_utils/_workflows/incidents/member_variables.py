# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read from the variables of the hosts with a ``crl_file`` what an incident must know about them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from ....module_utils._base.errors import KeyopsError
from ..._ansible import key_lists, unreadable_lists
from ..._ansible.ansible_internals import iterate_host_variables, read_host_variables
from ..._ansible.variable_names import KEYS
from ..._ansible.variable_scope import VariableScope
from ..._items import typed_values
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

    def list_reloaded(host: str) -> list[str] | None:
        of_host = read_with_play(host)
        if not key_lists.is_defined(of_host):
            return []
        try:
            scope = unreadable_lists.open_scope(templar, of_host)
            items = [item for item in scope.read_items(KEYS, ("crl_file", "reload", "restart")) if item.get("crl_file")]
            restarted = _list_services(items, "restart")
            return [name for name in _list_services(items, "reload") if name not in restarted]
        except KeyopsError:  # an option may need the host's facts
            return None

    return Members(has_roots, is_unfinished, read_serials, list_reloaded)


def _list_services(items: Iterable[Mapping[str, object]], option: str) -> list[str]:
    """Return the distinct names in the option ``reload`` or ``restart`` of these items."""
    names: list[str] = []
    for item in items:
        if item.get(option):
            names += map(str, typed_values.read_list({}, item[option], option))
    return list(dict.fromkeys(names))
