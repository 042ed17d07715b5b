# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What private_key_info does on the controller: no host returns more rows than its search was let return.

A host bounds its search itself, and a host may lie. So the rows are counted again here, before a play keeps them.
What is beyond is left out and told, and the search counts as one that was cut short: the audit makes a finding of it.

With ``spool``, the rows go to a file on the controller instead of into the result (_ansible/spool.py).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import islice

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import private_key_info as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import spool
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask

#: Rows of each kind where nothing is searched: the default of search.max_results.
_ROWS = 5000
#: Receipts and public keys for each row: no bound of the search is for receipts, which a host keeps for ever; each
#: certificate, request and entry has a public key.
_RECEIPTS, _PUBLIC_KEYS = 4, 3


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """The module's result with no more rows than it may have."""
    result = dict(task.call(protocol.INSPECT, None, spool=None).raw)
    bounds = dict(_list_bounds(task.params))
    omissions = []
    for name, most in bounds.items():
        rows = result.get(name)
        if isinstance(rows, (list, dict)) and len(rows) > most:
            result[name] = dict(islice(rows.items(), most)) if isinstance(rows, dict) else rows[:most]
            omissions.append(f"{len(rows) - most} more rows of {name} were omitted because of search.max_results")
    if omissions:
        before = result.get("not_looked_at")
        searched = result.get("searched")
        result["not_looked_at"] = [*omissions, *(before if isinstance(before, list) else ())]
        result["searched"] = {**(searched if isinstance(searched, Mapping) else {}), "complete": False}
    return spool.store(result, bounds) if task.params.get("spool") else result


def _list_bounds(params: protocol.Options) -> Iterator[tuple[str, int]]:
    search = params.get("search")
    max_results = search.get("max_results") if search else None
    most = max(max_results or _ROWS, 1)
    # The keys that the search finds, those on each token, and those that are named.
    yield "results", most * (1 + len(params.get("tokens") or ())) + len(params.get("keys") or ())
    for name in ("certificates", "certificate_requests", "authorized_keys", "not_looked_at", "proposals"):
        yield name, most
    yield "receipts", most * _RECEIPTS
    yield "public_keys", most * _PUBLIC_KEYS
