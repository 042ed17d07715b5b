# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The HTTP requests of reports, retirements and incidents, in an OpenBao vault with a long history.

    tests/tools/with-env python tests/benchmark/incident.py [--generations 100 1000] [--runs PLAYBOOK ...]
        [--baseline COMMIT] [--keep DIRECTORY]

served_history.py describes the vault. The inventory has all its hosts, and the audit is limited to one of them. Only
three hosts have files, so ``compromise``, which searches every host, and ``request`` get an inventory of those three.
Each playbook of each version starts with a new copy of the same vault and hosts, on a controller without state. Some
playbooks then run again on that controller.

``--keep`` saves the time to build a history again. The agents' certificates in a kept history expire after 30 days.

How ``status`` grows with the history:

    tests/tools/with-env python tests/benchmark/incident.py --generations 1000 10000 --runs status
"""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Iterator
from pathlib import Path

from measure import BUILD, CHECKOUT, FOLDER, export_commit, fresh_folder

sys.path[:0] = [str(BUILD / "collections"), str(CHECKOUT / "tests" / "lib")]

import goals
import served_history
from history_controller import Controller, Cost
from served_history import HOSTS, History

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import alarms, standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

#: The most requests of each row, with up to ``GOALS_APPLY_UP_TO`` generations.
GOALS = {
    "status, without state": 10_000,
    "status, the second time": 500,
    "audit, the second time": 500,
    "agents --check, after a real run": 500,
    "compromise, up to the first ban": 500,
    "compromise, in all": 10_000,
    "retire_host, without state": 10_000,
}
GOALS_APPLY_UP_TO = 1000
_COMPROMISED_HOST, _HOST_WITH_LOST_KEY, _AUDITED_HOST = HOSTS
_TIMES = ("without state", "the second time")

#: The name of each row, with a run's cost or a number of requests.
Rows = Iterator[tuple[str, Cost | int]]


def _measure_status(history: History, collections: Path) -> Rows:
    controller = Controller(history, collections, list(history.key_ids))
    for time in _TIMES:
        yield f"status, {time}", controller.play("status", "auditor", rf"\b{history.generations} recoverable")


def _measure_audit(history: History, collections: Path) -> Rows:
    controller = Controller(history, collections, list(history.key_ids))
    evidence = rf"Archived keys: {history.generations} recoverable"
    for time in _TIMES:
        yield f"audit, {time}", controller.play("audit", "auditor", evidence, "--limit", f"{_AUDITED_HOST},localhost")


def _measure_request(history: History, collections: Path) -> Rows:
    def request(reason: str) -> Cost:
        variables = json.dumps({"keyops_host": _HOST_WITH_LOST_KEY, "keyops_reason": reason})
        controller = Controller(history, collections)
        return controller.play("request", "restorer", "keyops-agent answer", "-e", variables)

    (history.scene.folder / _HOST_WITH_LOST_KEY / "mail.key").unlink()
    yield "request, before agents has ever run", request("the first request")
    _write_marker_of_agents(history)
    yield "request, after agents has run", request("the second request")


def _measure_agents(history: History, collections: Path) -> Rows:
    _write_marker_of_agents(history)
    for agent in history.scene.agents:  # otherwise, the playbook would write letters that ask for these proofs
        agent.prove(history.scene.vault_path, vault=history.logins.log_in(agent.name))
    controller = Controller(history, collections, list(history.key_ids))
    unchanged = r"localhost .* changed=0 "
    yield "agents --check, without state", controller.play("agents", "migrator", unchanged, "--check")
    controller.play("agents", "migrator", unchanged)  # a run in check mode leaves no state on the controller
    yield "agents --check, after a real run", controller.play("agents", "migrator", unchanged, "--check")


def _measure_retirement(history: History, collections: Path) -> Rows:
    _write_marker_of_agents(history)
    controller = Controller(history, collections, list(history.key_ids))
    for row, host in (("without state", HOSTS[2]), ("the next host", HOSTS[1])):
        variables = json.dumps({"keyops_host": host, "keyops_reason": "replaced"})
        cost = controller.play("retire_host", "migrator", '"Revoked:"', "-e", variables)
        if any((history.scene.folder / host).glob("*.key*")):
            sys.exit(f"retire_host has left keys on {host}.")
        yield f"retire_host, {row}", cost


def _measure_compromise(history: History, collections: Path) -> Rows:
    _write_marker_of_agents(history)
    variables = json.dumps({"keyops_compromised_host": _COMPROMISED_HOST, "keyops_reason": "intrusion"})
    before = history.server.requests
    history.server.first_ban.value = 0
    controller = Controller(history, collections)
    # The playbook fails until the host is rebuilt.
    cost = controller.play("compromise", "migrator", '"Revoked:"', "-e", variables, must_succeed=False)
    with open_vault(history.logins.log_in("auditor"), True) as vault:
        if standing.list_banned_with_host(vault, _COMPROMISED_HOST) != set(history.key_ids[_COMPROMISED_HOST]):
            sys.exit(f"compromise has not banned exactly the keys of {_COMPROMISED_HOST}.")
    yield "compromise, up to the first ban", history.server.first_ban.value - before
    yield "compromise, in all", cost


def _write_marker_of_agents(history: History) -> None:
    """Write the marker that the playbook agents leaves in the vault."""
    with open_vault(history.logins.log_in("migrator")) as vault:
        alarms.add_logged(vault, {})


RUNS = {
    "status": _measure_status,
    "audit": _measure_audit,
    "request": _measure_request,
    "agents": _measure_agents,
    "compromise": _measure_compromise,
    "retire_host": _measure_retirement,
}


def measure_playbook(playbook: str, name: str, collections: Path, history: History) -> dict[str, int]:
    """Print a playbook's rows for one version of the collection, and return the requests of each row."""
    requests = {}
    for row, cost in RUNS[playbook](history, collections):
        print(f"{name}, {row}: {cost}", flush=True)
        requests[row] = cost.requests if isinstance(cost, Cost) else cost
    return requests


def _parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--generations", type=int, nargs="+", default=[100, 1000], help="default: %(default)s")
    parser.add_argument("--runs", nargs="+", choices=RUNS, default=list(RUNS), help="default: all")
    parser.add_argument("--baseline", metavar="COMMIT", help="also measure this commit")
    parser.add_argument("--keep", type=Path, metavar="DIRECTORY", help="build each history there, or reuse it")
    options = parser.parse_args()
    minimum = len(HOSTS) * served_history.GENERATIONS_PER_HOST
    if min(options.generations) < minimum:
        parser.error(f"--generations must be at least {minimum}")
    return options


def main() -> None:
    options = _parse_arguments()
    fresh_folder()
    parent = (options.keep or FOLDER).resolve()
    parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    baseline = export_commit(options.baseline) if options.baseline else None

    for generations in options.generations:
        print(f"{generations} generations", flush=True)
        requests = {}
        for playbook in options.runs:
            if baseline:
                with served_history.serve(parent, generations) as history:
                    measure_playbook(playbook, options.baseline, baseline, history)
            with served_history.serve(parent, generations) as history:
                requests |= measure_playbook(playbook, "this checkout", BUILD / "collections", history)
        for row, goal in GOALS.items():
            if row in requests and generations <= GOALS_APPLY_UP_TO:
                goals.tell_most(f"requests of {row}", requests[row], goal)


if __name__ == "__main__":
    main()
