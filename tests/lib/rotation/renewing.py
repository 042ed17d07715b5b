# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the modules of the roles rotate and services in this process, with a model of a service manager between them.

The waits are the routine's own, with the errands answered at once. test_one_pass.py runs the real roles.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import dataclass, field
from types import SimpleNamespace
from unittest import mock

from plays import story

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.modules.key_services import ARGUMENT_SPEC
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import declarations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.loop import history, results, table
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.loop.history import HOST, Step
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.provisioning import service_reloads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.actions import SCOPES
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.routines.run import Ticket
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.routines.waits import Waits

#: A run that needs more rounds does not end.
_MAX_ROUNDS = 40
_SETTLING_TIME = ARGUMENT_SPEC["settling_time"]["default"]


@dataclass
class Service:
    """A service under systemd.

    Attributes:
        load: Reads the service's files, and returns what it then serves, or None if it rejects them.
        state: systemd's ActiveState.
        served: What it has last loaded.
        actions: The reloads and restarts so far.
        pass_time: Changes the service while the product pauses.
        properties: Its other properties in systemd.
    """

    load: Callable[[], object]
    state: str = "active"
    served: object = None
    actions: list[str] = field(default_factory=list)
    pass_time: Callable[[], None] | None = None
    properties: dict[str, str] = field(default_factory=dict)

    def act(self, action: str) -> bool:
        """Reload or restart, and return whether that has succeeded. Only a failed restart leaves the service down."""
        self.actions.append(action)
        loaded = self.load()
        if loaded is not None:
            self.served = loaded
            self.state = "active"
        elif action == "restarted":
            self.served = None
            self.state = "failed"
        return loaded is not None


@dataclass
class Roles:
    """The roles on one host.

    Attributes:
        services: The host's services, by name.
        certify: Stands for the default issuer, of the kind ``tasks``. It gets the paths of a CSR and of the reply.
        notify: Stands for ``keyops_rotation_notify``, and gets ``keyops_switched``.
        warnings: The warnings of all tasks of the last run.
        changed: Whether any task of the last run has reported a change.
        down: Whether a service has not come back in the last run.
        pauses: The seconds of each pause of the last run. No real time passes.
    """

    host: story.Machine
    services: dict[str, Service] = field(default_factory=dict)
    certify: Callable[[str, str], None] | None = None
    notify: Callable[[list[dict]], None] | None = None
    warnings: list[str] = field(default_factory=list)
    changed: bool = False
    down: bool = False
    pauses: list[float] = field(default_factory=list)

    def rotate(self, keys: list[dict], check_mode: bool = False, **options: object) -> dict:
        """Run the role rotate, and return ``keyops_rotation``. ``options`` are those of the module applied_keys."""
        self._reset()
        if self.certify:
            options.setdefault("issuer", {"tasks": self._write_task_file()})
        if self.notify:
            options.setdefault("notify_tasks", self._write_task_file())

        options = {"scope": "rotate", "keys": keys, "recovery_groups": [], **options}
        events = history.History()
        run = SimpleNamespace(
            play=SimpleNamespace(check_mode=check_mode),
            lacks_vault=False,
            send=self._run_issuer_tasks,
            wait=lambda: None,
            wait_for_round=lambda: None,
            call=lambda call, given, duty: call.read(self._run(call.module, "certified", check_mode, **given)),
        )

        def notify(served: list[str], announced: list[str], _records_loaded: bool) -> dict:
            items = key_options(
                [item for item in keys if item["key"] in served], "key_services", options.get("issuer"), True
            )
            return self._update_services(items, announced, check_mode)

        services = SimpleNamespace(notify=notify, cleared={}, has_handler=False, failure=None, outage=None)
        waits = Waits(run, options, declarations.read(keys), events, services)
        diff = []
        for _round in range(_MAX_ROUNDS):
            if not events.events or any(map(events.is_open, events.list_keys())) or not events.of(HOST, Step.ENROL):
                result = self._run("applied_keys", "", check_mode, previous=history.dump(events.events), **options)
                events.add(history.load(result["_events"]))
                diff += result["diff"]
            moves = table.choose(events)
            if not moves:
                values, failure = results.fold(events, SCOPES["rotate"])
                return {**values, "changed": self.changed, "diff": diff, **(failure.build_result() if failure else {})}
            events.add(waits.take(moves, is_last=False))
        raise AssertionError("the rotation does not end")

    def serve(self, keys: list[dict], issuer: dict | None = None) -> dict:
        """Run the role services, and return the last state of its notification."""
        self._reset()
        return self._update_services(key_options(keys, "key_services", issuer, bool(self.notify)), [], False)

    def _run_issuer_tasks(self, errand: object) -> Ticket:
        paths = errand.variables["keyops_to_certify"]
        self.certify(paths["request"], paths["certificate"])
        return Ticket(errand)

    def _reset(self) -> None:
        self.warnings = []
        self.changed = False
        self.down = False
        self.pauses = []

    def _pause(self, seconds: float) -> None:
        self.pauses.append(seconds)
        for service in self.services.values():
            if service.pass_time:
                service.pass_time()

    def _write_task_file(self) -> str:
        path = self.host.folder.parent / "tasks.yml"
        path.write_text("- ansible.builtin.ping:\n")
        return str(path)

    def _run(self, module: str, state_member: str, check_mode: bool, **options: object) -> dict:
        """Run a module. As in the roles, a failure is returned if its result has the member ``state_member``."""
        try:
            result = self.host.run(module, check_mode, **options)
        except KeyopsError as error:
            result = getattr(error, "result", {})
            if state_member not in result:
                raise
        self.warnings += result.get("warnings", [])
        self.changed |= result["changed"]
        return json.loads(json.dumps(result))

    def _update_services(self, keys: list[dict], changed_keys: list[str], check_mode: bool) -> dict:
        if not keys:
            return {}

        result = self._run("key_services", "notification", check_mode, keys=keys, changed_keys=changed_keys)
        for _round in ("new keys", "restored keys"):
            if result["notification"]["pending"]:
                result = self._notify(keys, result, check_mode)
        self.down |= result["notification"]["down"]
        return result["notification"]

    def _act(self, name: str, action: str) -> bool:
        """Reload or restart a unit and its running parts. As with systemctl, a part's failure is not reported."""
        dependency = "PropagatesReloadTo" if action == "reloaded" else "ConsistsOf"
        for part in self.services[name].properties.get(dependency, "").split():
            if self.services[part].state == "active":
                self._act(part, action)
        return self.services[name].act(action)

    def _notify(self, keys: list[dict], result: dict, check_mode: bool) -> dict:
        def run_step(observed: dict) -> dict:
            return self._run("key_services", "notification", check_mode, keys=keys, observed=observed)

        def manage(name: str, state: str, is_query: bool) -> dict:
            """Return what Ansible's module ``service`` reports."""
            if name not in self.services:
                return {"failed": True, "msg": f"Could not find the requested service {name}"}
            if is_query:
                return {"status": {"ActiveState": self.services[name].state, **self.services[name].properties}}
            if check_mode or self._act(name, state):
                return {"changed": True}
            return {"failed": True, "msg": "Job failed"}

        with mock.patch.object(service_reloads, "sleep", self._pause):
            result = service_reloads.reload(result, run_step, manage, _SETTLING_TIME, check_mode)
        if self.notify and result["switched"] and not check_mode:
            self.notify(result["switched"])
        return run_step(result["observed"])
