# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Promise 4: whatever the status lists as open for an incident, the incident's playbook fails for.

Both are compared as the operator reads them. The status names only the first three problems of each kind.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator

from simulation import drill
from simulation.checks.transition import Transition, require

_MODULES = {"compromise": "key_compromise", "retire_host": "host_retirement"}
#: How the status words each kind of problem. ``incident`` is how a run names it, and ``subject`` what it must list.
_PROBLEMS = {
    "compromise": {
        "a stolen key in use": r"(?P<subject>\S+) still uses the stolen key (?P<incident>\w+)",
        "an unconfirmed service": r"a service on (?P<subject>\S+) may still use the stolen key (?P<incident>\w+)",
        "a stolen key's certificate": r"the stolen key (?P<incident>\w+) is not revoked: (?P<subject>serial \w+)",
        "an unknown host": r"(?P<subject>\S+), which the inventory lacks, has the stolen key (?P<incident>\w+)",
        "a stolen key's request": r"holds (?P<subject>request \S+) for the stolen or retired key (?P<incident>\w+)",
        "a compromised host": r"(?P<subject>(?P<incident>\S+)) is compromised",
        "a departure": r"(?P<incident>\S+) has left\. Finish revoking the (?P<subject>certificate)",
    },
    "retire_host": {
        "a retired host's certificate": r"the retired host (?P<incident>\S+) is not revoked: (?P<subject>serial \w+)",
        "an interrupted retirement": r"the retirement of (?P<subject>(?P<incident>\S+)) has not removed its keys",
    },
}
#: The beginnings of the headings under which a report lists the certificates that are still valid.
_OPEN_SECTIONS = ("To be revoked by hand", "Recorded by the CA, but on no CRL yet", "Not revoked before")


def check_playbook_lists_what_status_lists(step: Transition) -> Iterator[str]:
    """Require that a run which has reached its report fails for each open problem of its incident."""
    playbook = step.run.playbook
    if playbook not in _MODULES or step.run.check_mode or step.is_mistyped or not _has_reached_its_end(step):
        return
    status = drill.read_status_file(step.world)
    if status["stale"]:
        return

    results = _read_last_results(step)
    incidents = _list_incidents(step, results)
    listed = "\n".join(
        [step.outcome.message, *(line for result in results for line in _list_open_certificates(result))]
    )
    problems = "\n".join(row["text"] for row in status["next"] if row["text"].startswith("Unfinished"))
    for kind, pattern in _PROBLEMS[playbook].items():
        for problem in re.finditer(pattern, problems):
            if problem["incident"] in incidents:
                is_listed = re.search(rf"\b{re.escape(problem['subject'])}\b", listed)
                require(is_listed, "4: two lists", f"{playbook} does not fail for what the status lists: {problem[0]}")
                yield f"4: the playbook lists {kind}, as the status does"
    yield f"4: {playbook} lists all that the status does"


def _has_reached_its_end(step: Transition) -> bool:
    """Return whether the run has succeeded, or has failed only for the work that it has listed."""
    if step.outcome.was_killed:
        return False
    results = _read_last_results(step)
    remaining = {" ".join(result["left"]) for result in results}
    remaining.update(problem.text for problem in step.outcome.problems)
    return bool(results) and all(failure.get("msg") in remaining for failure in step.outcome.failures)


def _read_last_results(step: Transition) -> list[dict]:
    """Return, for each host that has run the incident's module, its last successful result."""
    results = {}
    for line in step.outcome.output.splitlines():
        host, separator, text = line.partition(f" keyops.lifecycle.{_MODULES[step.run.playbook]} {{")
        if separator and "left" in (result := json.loads(f"{{{text}")):
            if "lines" in result:
                results[host] = result
            else:  # a retirement's last step adds the members' files
                results[host]["left"] += result["left"]
    return list(results.values())


def _list_incidents(step: Transition, results: list[dict]) -> set[str]:
    """Return the short key IDs, hosts and owners that the run is about."""
    if step.run.playbook == "retire_host":
        return set(step.run.list_named_hosts())
    (result,) = results
    names = {step.run.variables.get(name, "") for name in ("keyops_compromised_host", "keyops_departed_owner")}
    return names | {key_id[:16] for key_id in result["key_ids"]}


def _list_open_certificates(result: dict) -> Iterator[str]:
    """Yield the report's valid certificates, if the run fails. Its message only counts them."""
    heading = ""
    for line in result["lines"]:
        if not line.startswith(" "):
            heading = line
        elif result["left"] and heading.startswith(_OPEN_SECTIONS):
            yield line
