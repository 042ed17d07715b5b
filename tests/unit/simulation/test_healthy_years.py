# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An estate whose operators do their work in time stays green for years, and warns only of that work.

It has a team's own role, a manual CA, an offline root, an application that prunes its keys, and people who join and
leave. One host is rebuilt each year.
"""

import datetime
import os
from unittest import mock

import pytest
from simulation import history
from simulation.choices import Choices, Command
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.steps import agents, keys

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import task_messages

#: The jobs run once a week. No work for a person goes from due to overdue in two weeks.
WEEKS = 3 * 52 + 2
TEAMS_PLAY = Run("apply")
JOBS = (TEAMS_PLAY, Run("apply", skips_roles=True), Run("people"), Run("status"))
START = (
    "fleet extra=partner role=signing",
    "certify_by_hand host=host1",
    "move_list_into_role",
    "add_mesh",
    "take_root_offline",
    "add_station",
    "write_match",
    "correspond",
)
NEEDS_ROOT = {"offline-ca-needed", "renewal-awaits-offline-ca"}
#: The warnings that ask a person to start the root, to renew the fleet's CA, to answer the manual CA's CSR, and to
#: decide about the certificate of the rebuilt host's former key.
DUE_WORK = {*NEEDS_ROOT, "expiring-issuing-ca", "undeclared-key-due", "former-certificates-valid"}


class Estate:
    """The simulated estate, and its operators, who act on a warning a week later.

    Attributes:
        warnings: By ID, the text of the first warning of that kind.
        due: The IDs of the last week's warnings, and the actions that its reports have offered.
    """

    def __init__(self, simulation):
        self.simulation = simulation
        self.world = simulation.world
        self.warnings = {}
        self.due = set()

    def take_step(self, line):
        command = Command.parse(line)
        obstacle = history.take_step(self.simulation, command.step, Choices(given=command.arguments), history.Result())
        assert obstacle is None, line

    def run(self, run):
        """Run a job, which must pass. The simulation's checks would take most of the time, so it has none."""
        with (
            mock.patch.dict(os.environ, self.world.build_environment()),
            mock.patch.object(task_messages, "publish", self._record_messages(task_messages.publish)),
        ):
            outcome = playbooks.play(self.world.build_site(), run)
        assert outcome.succeeded, f"{self.world.clock.now()}: {run}: {outcome.message}"
        self.due.update(remedy["action"] for remedy in outcome.remedies)

    def _record_messages(self, publish):
        def record_and_publish(result, reported, *arguments, **options):
            listed = list(reported)
            for message in listed:
                self.warnings.setdefault(message.id, f"{self.world.clock.now()}: {message.format()}")
                self.due.add(message.id)
            return publish(result, listed, *arguments, **options)

        return record_and_publish

    def do_due_work(self):
        if self.due & NEEDS_ROOT:
            self.world.mesh.root_host.is_reachable = True
            self.run(TEAMS_PLAY)
            self.world.mesh.root_host.is_reachable = False
        if "expiring-issuing-ca" in self.due:
            self.world.authority.renew()
        if "renew_agent" in self.due:
            for agent in self.world.office.list_current():
                agent.renew()
        if (self.world.hosts[0].keys_dir / "partner.csr.next").exists():
            self.take_step("certify_by_hand host=host1")
        self.world.staff.take()
        self.due.clear()

    def hire_employee(self):
        self.world.staff.hire()

    def give_notice(self):
        employee = next(row for row in self.world.staff.list_rows() if row.left is None)
        employee.left = self.world.clock.now().date() + datetime.timedelta(days=10)

    def delete_rows_of_leavers(self):
        for employee in self.world.staff.list_rows():
            employee.is_listed = employee.left is None

    def prune_match(self):
        self.take_step("write_match")
        self.take_step("prune_match")

    def rebuild_host(self):
        host = self.world.hosts[1]
        host.install()
        keys.restore_lost_keys(self.simulation, host, None)


#: By the week of each year, what happens then.
EVENTS = {
    3: Estate.hire_employee,
    6: Estate.prune_match,
    8: Estate.rebuild_host,
    11: Estate.give_notice,
    14: Estate.delete_rows_of_leavers,
}


@pytest.mark.full
def test_a_healthy_estate_stays_green_for_three_years(simulation):
    estate = Estate(simulation)
    for line in START:
        estate.take_step(line)
    assert simulation.run(TEAMS_PLAY).succeeded
    issuer = simulation.world.build_site().shared["keyops_issuer"]["authority"]
    simulation.world.staff.station.variables["keyops_issuer"] = {"authority": {**issuer, "days": 180}}

    for week in range(WEEKS):
        estate.do_due_work()
        if week % 52 in EVENTS:
            EVENTS[week % 52](estate)
        for job in JOBS:
            estate.run(job)
        if week % 4 == 0:
            agents.exchange_letters(simulation, rounds=2)
            estate.run(Run("audit"))
        simulation.world.clock.advance(days=7)

    assert {name: text for name, text in estate.warnings.items() if name not in DUE_WORK} == {}
    assert estate.warnings.keys() >= NEEDS_ROOT | {"expiring-issuing-ca"}
