# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The staff list changes, ``people`` runs every night, and the help desk takes the files."""

from __future__ import annotations

import datetime

from simulation import pki
from simulation.checks.transition import require
from simulation.choices import Choices, NotApplicable
from simulation.faults import Fault
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.staff import ENCRYPTION, SIGNING, Employee, Staff
from simulation.steps import keys
from simulation.steps.registry import step

NIGHTLY = Run("people")
_MAX_ROWS = 4
#: A run has fewer durable writes than a provisioning of the fleet, so higher numbers would mostly come too late.
_MAX_KILL = 70
_MISTYPED_VAULT = Fault("typo", "vault")


def get_staff(simulation: Simulation) -> Staff:
    """Return the staff, or raise NotApplicable if the fleet has no station."""
    if simulation.world.staff is None:
        raise NotApplicable("there is no station")
    return simulation.world.staff


def list_working(simulation: Simulation) -> list[Employee]:
    """Return the people on the list who have no last day, and whom nobody has reported as gone."""
    rows = get_staff(simulation).list_rows()
    return [employee for employee in rows if employee.left is None and not employee.is_dismissed]


def choose_employee(choices: Choices, candidates: list[Employee]) -> Employee:
    """Choose one of these people by ID."""
    return choices.one("person", {employee.id: employee for employee in candidates})


def choose_manner(simulation: Simulation, choices: Choices) -> Manner:
    """Choose how a run of ``people`` goes. Without receipts, a station cannot tell a mistyped vault from a new one."""
    manner = Manner.choose(choices, max_kill=_MAX_KILL)
    has_receipts = any(get_staff(simulation).station.disk.glob("state/receipts/*"))
    return Manner() if manner.fault == _MISTYPED_VAULT and not has_receipts else manner


def choose_night(simulation: Simulation, choices: Choices) -> Manner | None:
    """Choose how the next run goes, or None if more happens before it."""
    return None if choices.flag("later", 0.15) else choose_manner(simulation, choices)


def pass_night(simulation: Simulation, manner: Manner | None) -> None:
    """Run ``people`` as ``choose_night`` has chosen."""
    if manner:
        simulation.run(NIGHTLY, manner)


@step("staff", weight=1)
def add_station(simulation: Simulation, choices: Choices) -> None:
    """Install a station, and deliver the first keys of two people. Unless ``waiting``, they take them."""
    world = simulation.world
    if world.staff or world.is_post_quantum:
        raise NotApplicable
    is_spreadsheet = choices.flag("spreadsheet", 0.5)
    has_plaintext_pages = choices.flag("plaintext", 0.2)
    has_share = choices.flag("share", 0.3)
    is_waiting = choices.flag("waiting", 0.2)
    has_private_ca = bool(world.mesh) and choices.flag("private_ca", 0.7)

    staff = world.add_staff()
    staff.is_spreadsheet = is_spreadsheet
    staff.has_plaintext_pages = has_plaintext_pages
    staff.has_private_ca = has_private_ca
    if has_share:
        staff.use_share()
    staff.hire()
    staff.hire()
    simulation.run(NIGHTLY)
    if not is_waiting:
        staff.take()


@step("staff", weight=2)
def people(simulation: Simulation, choices: Choices) -> None:
    """Make the world match the list."""
    get_staff(simulation)
    simulation.run(NIGHTLY, choose_manner(simulation, choices))


@step("staff", weight=3)
def renew_people(simulation: Simulation, choices: Choices) -> None:
    """Let time pass, until certificates are still valid, due or expired, and then run ``people``."""
    get_staff(simulation)
    days = choices.one("days", [8, 25, 65, 85, 100, 400])
    manner = choose_manner(simulation, choices)
    simulation.world.clock.advance(days=days)
    simulation.run(NIGHTLY, manner)


@step("staff", weight=6)
def take_files(simulation: Simulation, choices: Choices) -> None:
    """Take everyone's files and pages from the station, or one person's, or only the files."""
    staff = get_staff(simulation)
    waiting_ids = {path.name.partition("_")[0] for path in staff.list_waiting("files") + staff.list_waiting("pages")}
    if not waiting_ids:
        raise NotApplicable
    employee = choices.maybe("person", {name: staff.employees[name] for name in sorted(waiting_ids)}, 0.25)
    kinds = ("files",) if choices.flag("without_pages", 0.15) else ("files", "pages")
    manner = choose_night(simulation, choices)
    staff.take(employee, kinds)
    pass_night(simulation, manner)


@step("staff", weight=2)
def join_staff(simulation: Simulation, choices: Choices) -> None:
    """Add a person, who may have an imported key under another owner's name, or only that owner's address."""
    staff = get_staff(simulation)
    if len(list_working(simulation)) >= _MAX_ROWS:
        raise NotApplicable
    imported = choices.maybe("imported", ["own", "namesake"], 0.5)
    manner = choose_night(simulation, choices)

    employee = staff.hire()
    if imported:
        key = simulation.ledger.add_key(pki.generate_key())
        key.has_messages = True
        owner = staff.invent_word("legacy") if imported == "own" else employee.addresses[0]
        keys.import_keystore(simulation, key, staff.station, False, Manner(), owner)
        employee.former_owners = [owner] if imported == "own" else []
    pass_night(simulation, manner)


@step("staff", weight=3)
def marry(simulation: Simulation, choices: Choices) -> None:
    """Change a person's name, address or both, or add an address."""
    staff = get_staff(simulation)
    employee = choose_employee(choices, list_working(simulation))
    change = choices.one("change", ["name", "address", "both", "alias"])
    manner = choose_night(simulation, choices)
    if change in ("name", "both"):
        employee.names.append(f"{employee.names[-1].split()[0]} {staff.invent_word('Family')}")
    if change in ("address", "both"):
        employee.set_addresses(staff.invent_address())
    if change == "alias":
        employee.set_addresses(*employee.addresses, staff.invent_address())
    pass_night(simulation, manner)


@step("staff", weight=2)
def leave_staff(simulation: Simulation, choices: Choices) -> None:
    """Enter a person's last day: yesterday, today or a later one."""
    working = list_working(simulation)
    employee = choose_employee(choices, working if len(working) > 1 else [])
    days = choices.maybe("notice", [1, 20], 0.3) or 0
    manner = choose_night(simulation, choices)
    employee.left = simulation.world.clock.now().date() + datetime.timedelta(days=days - 1)
    pass_night(simulation, manner)


@step("staff", weight=1)
def leave_while_station_is_down(simulation: Simulation, choices: Choices) -> None:
    """Enter a past last day on a night when the station does not answer, and run again once it does."""
    working = list_working(simulation)
    employee = choose_employee(choices, working if len(working) > 1 else [])
    station = get_staff(simulation).station
    employee.left = simulation.world.clock.now().date() - datetime.timedelta(days=1)
    station.is_reachable = False
    pass_night(simulation, Manner())
    station.is_reachable = True
    pass_night(simulation, Manner())


@step("staff", weight=3)
def return_to_staff(simulation: Simulation, choices: Choices) -> None:
    """Clear a person's last day."""
    rows = get_staff(simulation).list_rows()
    employee = choose_employee(choices, [employee for employee in rows if employee.left and not employee.is_dismissed])
    manner = choose_night(simulation, choices)
    employee.left = None
    pass_night(simulation, manner)


@step("staff", weight=1)
def drop_row(simulation: Simulation, choices: Choices) -> None:
    """Let a row vanish from the list."""
    working = list_working(simulation)
    employee = choose_employee(choices, working if len(working) > 1 else [])
    manner = choose_night(simulation, choices)
    employee.is_listed = False
    pass_night(simulation, manner)


@step("staff", weight=3)
def restore_row(simulation: Simulation, choices: Choices) -> None:
    """Put a vanished row back."""
    everyone = get_staff(simulation).employees.values()
    employee = choose_employee(choices, [employee for employee in everyone if not employee.is_listed])
    manner = choose_night(simulation, choices)
    employee.is_listed = True
    pass_night(simulation, manner)


@step("staff", weight=1.5)
def pass_address(simulation: Simulation, choices: Choices) -> None:
    """Give a person another address, and the old one to a new ID, who may order a new device at once."""
    staff = get_staff(simulation)
    working = list_working(simulation)
    employee = choose_employee(choices, working if len(working) < _MAX_ROWS else [])
    has_left = choices.flag("left", 0.5)
    manner = choose_manner(simulation, choices)

    address = employee.addresses[0]
    if has_left:
        employee.left = simulation.world.clock.now().date() - datetime.timedelta(days=1)
    employee.set_addresses(staff.invent_address())
    if not simulation.run(NIGHTLY).has_failed_task:
        staff.hire(address)
        simulation.run(NIGHTLY, manner)


@step("staff", weight=1)
def swap_addresses(simulation: Simulation, choices: Choices) -> None:
    """Run one night with two people's addresses exchanged by mistake, which must give neither a file."""
    working = list_working(simulation)
    first = choose_employee(choices, working if len(working) > 1 else [])
    second = working[working.index(first) - 1]
    if simulation.run(NIGHTLY).has_failed_task:
        return
    released = len(simulation.state.released)
    first.addresses, second.addresses = second.addresses, first.addresses
    outcome = simulation.run(NIGHTLY)
    first.addresses, second.addresses = second.addresses, first.addresses
    is_held = outcome.has_failed_task and len(simulation.state.released) == released
    require(is_held, "people: mixed rows applied", f"{first.id} and {second.id}")


@step("staff", weight=1)
def change_purposes(simulation: Simulation, choices: Choices) -> None:
    """Stop delivering signing keys, or begin again."""
    staff = get_staff(simulation)
    manner = choose_night(simulation, choices)
    staff.purposes = [ENCRYPTION] if SIGNING in staff.purposes else [ENCRYPTION, SIGNING]
    pass_night(simulation, manner)


@step("staff", weight=1)
def change_entry(simulation: Simulation, choices: Choices) -> None:
    """Give one entry another algorithm, perhaps while a delivery is unfinished."""
    staff = get_staff(simulation)
    purpose = choices.one("purpose", staff.purposes)
    manner = choose_night(simulation, choices)
    staff.algorithms[purpose] = "ec-p384" if staff.algorithms[purpose] == "ec-p256" else "ec-p256"
    pass_night(simulation, manner)


@step("staff", weight=1.5)
def rebuild_station(simulation: Simulation, choices: Choices) -> None:
    """Give the station a new disk, after the help desk has taken what is waiting."""
    staff = get_staff(simulation)
    manner = choose_night(simulation, choices)
    staff.take()
    staff.station.install()
    pass_night(simulation, Manner() if manner and manner.fault == _MISTYPED_VAULT else manner)
