# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the playbook ``people`` in a test, with all the simulation's checks. The fixture ``staff_site`` provides this.

For example::

    person = staff_site.staff.hire()
    assert staff_site.run().succeeded
    (parcel,) = staff_site.take(person)
"""

from __future__ import annotations

from simulation.checks import deliveries
from simulation.ledger import Key
from simulation.parcels import Parcel
from simulation.player.runs import Outcome, Run
from simulation.runner import Manner, Simulation
from simulation.staff import Employee
from simulation.steps import agents, devices


class StaffSite:
    """A fleet whose only host is a station. Its list is empty at first.

    Attributes:
        staff: The list and the help desk. ``staff.station.variables`` takes further variables.
    """

    def __init__(self, simulation: Simulation) -> None:
        """Add the station to a simulation."""
        self.simulation = simulation
        self.clock = simulation.world.clock
        self.staff = simulation.world.add_staff()

    def run(self, manner: Manner | None = None, **variables: object) -> Outcome:
        """Run ``people`` with these extra variables."""
        return self.simulation.run(Run("people", variables), manner)

    def supply(self) -> Employee:
        """Add a person, deliver their first file, and take it. No run has noticed that yet."""
        employee = self.staff.hire()
        outcome = self.run()
        assert outcome.succeeded, outcome.message
        self.take(employee)
        return employee

    def order(self, employee: Employee, kind: str) -> dict:
        """Tell the checks of a new order, such as ``lost_device``, and return the variables for ``run``."""
        return devices.place_order(self.simulation, employee, kind).variables

    def approve(self) -> None:
        """Let the agents answer their letters, and store the replies."""
        agents.exchange_letters(self.simulation, rounds=1)

    def take(self, employee: Employee) -> list[Parcel]:
        """Take a person's waiting files and pages from the station, and return what is in them."""
        waiting = [parcel for parcel in self.list_parcels(employee) if parcel in self.simulation.state.parcels.values()]
        self.staff.take(employee)
        self.simulation.settle()
        return waiting

    def list_parcels(self, employee: Employee) -> list[Parcel]:
        """Return all files that were ever released for a person, oldest first."""
        return deliveries.list_parcels(self.simulation.state, employee)

    def list_keys(self, parcel: Parcel) -> list[Key]:
        """Return the keys in a file, the decryption keys first."""
        keys = [self.simulation.ledger.keys[key_id] for key_id in parcel.keys]
        return sorted(keys, key=lambda key: key.signs)

    def is_revoked(self, key: Key) -> bool:
        """Return whether a certificate of a key is on the CA's CRL."""
        return not self.simulation.state.revoked.isdisjoint(key.certificates)

    def list_names(self, kind: str) -> list[str]:
        """Return the names in the directory ``files``, ``pages`` or ``certificates``."""
        return [path.name for path in self.staff.list_waiting(kind)]
