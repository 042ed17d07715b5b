# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Continue a rotation through the notification of its services, within the task that has switched the keys.

This takes the same steps as the roles rotate and services. They take over where the user's tasks, handlers or an
issuer's tasks must run, and where a service stays down, because only a task can stop later batches.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import joined_results
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._declaration import declared_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items.declarations import Declaration
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._rotation.rotation_progress import Requests

#: Runs a module with these options. A failure is returned, not raised.
RunModule = Callable[[dict[str, Any]], TaskResult]


def advance(
    result: TaskResult, options: Mapping[str, Any], declared: Sequence[Declaration], rotate: RunModule, serve: RunModule
) -> TaskResult:
    """Return the result of rotated_keys after all rounds that need nothing but the service manager.

    Args:
        options: The options that led to ``result``, as the role gave them.
        declared: The items of their ``keys``.
        rotate: Runs rotated_keys, which calls this function for the next round.
        serve: Runs key_services.
    """
    if "progress" not in result or options.get("notify_tasks"):
        return result
    requests = Requests(**result["progress"]["requests"])
    needs_tasks = requests.waiting or requests.uncertified or requests.handlers
    if needs_tasks or not (requests.served and requests.resumes):
        return result

    served = _notify(requests, options, declared, serve)
    if "notification" not in served:  # the host or the vault has failed
        failure: TaskResult = {name: served[name] for name in ("failed", "msg", "error_class") if name in served}
        last = {**result, **failure}
        del last["progress"]
    elif served["notification"]["down"]:
        last = {**result, "notification": served["notification"]}
    else:
        previous = {"progress": result["progress"], "certify_problems": {}, "notification": served["notification"]}
        last = rotate({**options, "previous": previous})
    return joined_results.join([result, served], last)


def _notify(
    requests: Requests, options: Mapping[str, Any], declared: Sequence[Declaration], serve: RunModule
) -> TaskResult:
    """Notify and verify the services: once for the new keys, and again for those that were restored."""
    served_keys = set(requests.served)
    items = [item for item in declared if item.key in served_keys]
    warnings: list[str] = []
    keys = declared_keys.select(items, "key_services", options.get("issuer"), True, warnings.append)
    common = {"keys": keys, "manage_services": True}
    for name in ("state_dir", "settling_time"):
        if name in options:
            common[name] = options[name]

    steps: list[TaskResult] = [{"warnings": warnings}]
    result = serve({**common, "changed_keys": requests.announced})
    if "vault" in options:  # only now, so that its outage does not keep the new keys from the services
        common["vault"] = options["vault"]
    while "notification" in result and result["notification"]["pending"]:
        steps.append(result)
        result = serve({**common, "observed": result["observed"]})
    return joined_results.join(steps, result)
