# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""People's files go astray, their devices are replaced or lost, and their keys are reported to ``compromise``."""

from __future__ import annotations

import datetime

from simulation.checks import deliveries
from simulation.choices import Choices
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.staff import ADD_DEVICE, LOST_DEVICE, NEW_DEVICE, RESEND, Employee, Order
from simulation.steps import agents, backups
from simulation.steps.registry import step
from simulation.steps.staff import choose_employee, choose_manner, choose_night, get_staff, list_working, pass_night


def place_order(simulation: Simulation, employee: Employee, kind: str) -> Run:
    """Note a new order, and return the run that starts and continues it."""
    return place_joint_order(simulation, [employee], kind)


def place_joint_order(simulation: Simulation, employees: list[Employee], kind: str) -> Run:
    """Do the same for several people, with one reason."""
    simulation.settle()
    reason = get_staff(simulation).invent_word("ticket ")
    for employee in employees:
        earlier: set[str] = set()
        for parcel in deliveries.list_parcels(simulation.state, employee):
            earlier.update(parcel.keys if parcel.is_taken else ())
        employee.orders.append(Order(kind, reason, frozenset(earlier)))
    names = ",".join(employee.id for employee in employees)
    return Run("people", {f"keyops_people_{kind}": names, "keyops_reason": reason})


def _build_run(employee: Employee, order: Order) -> Run:
    return Run("people", {f"keyops_people_{order.kind}": employee.id, "keyops_reason": order.reason})


def _list_supplied(simulation: Simulation) -> list[Employee]:
    """Return the working people for whom a file was ever released."""
    return [employee for employee in list_working(simulation) if deliveries.list_parcels(simulation.state, employee)]


def _order(simulation: Simulation, choices: Choices, kind: str) -> None:
    """Run an order. For a device, the agents may then approve, after which the operator repeats it."""
    employee = choose_employee(choices, _list_supplied(simulation))
    is_approved = kind != RESEND and not choices.flag("unapproved", 0.25)
    is_second_disturbed = is_approved and choices.flag("second", 0.5)
    manner = choose_manner(simulation, choices)

    run = place_order(simulation, employee, kind)
    simulation.run(run, Manner() if is_second_disturbed else manner)
    if is_approved:
        agents.exchange_letters(simulation, rounds=1)
        simulation.run(run, manner if is_second_disturbed else Manner())


@step("staff", weight=2)
def resend(simulation: Simulation, choices: Choices) -> None:
    """Report that a file or password never arrived."""
    _order(simulation, choices, RESEND)


@step("staff", weight=2)
def new_device(simulation: Simulation, choices: Choices) -> None:
    """Order new keys and the history for a new device."""
    _order(simulation, choices, NEW_DEVICE)


@step("staff", weight=2)
def lost_device(simulation: Simulation, choices: Choices) -> None:
    """Report a lost device."""
    _order(simulation, choices, LOST_DEVICE)


@step("staff", weight=2)
def add_device(simulation: Simulation, choices: Choices) -> None:
    """Order signing keys and the history for a further device."""
    _order(simulation, choices, ADD_DEVICE)


@step("staff", weight=1)
def new_devices(simulation: Simulation, choices: Choices) -> None:
    """Order new devices for two people at once. The agents answer their joint letters."""
    supplied = _list_supplied(simulation)
    first = choose_employee(choices, supplied if len(supplied) > 1 else [])
    second = next(employee for employee in supplied if employee is not first)
    manner = choose_manner(simulation, choices)

    run = place_joint_order(simulation, [first, second], NEW_DEVICE)
    simulation.run(run, manner)
    office = simulation.world.office
    for agent, letter in office.list_waiting_letters("joint"):
        office.answer(agent, letter)
    simulation.run(run)


@step("staff", weight=4)
def overlap_order(simulation: Simulation, choices: Choices) -> None:
    """Order a device, and let something else happen before the order is repeated. The agents may answer ``early``."""
    supplied = _list_supplied(simulation)
    employee = choose_employee(choices, supplied)
    kind = choices.one("kind", [NEW_DEVICE, LOST_DEVICE, ADD_DEVICE])
    events = ["renewal", "new_name", "added_device", "restore"]
    event = choices.one("event", [*events, "departure"] if len(supplied) > 1 else events)
    is_approved_early = choices.flag("early", 0.4)
    manner = choose_manner(simulation, choices)

    if event == "restore":
        backups.back_up(simulation, Choices())
    run = place_order(simulation, employee, kind)
    simulation.run(run)
    get_staff(simulation).take(employee)
    if is_approved_early:
        agents.exchange_letters(simulation, rounds=1)
    _interrupt_order(simulation, employee, event, manner)
    if event != "departure":
        simulation.run(run)
        agents.exchange_letters(simulation, rounds=1)
        simulation.run(run)


def _interrupt_order(simulation: Simulation, employee: Employee, event: str, manner: Manner) -> None:
    clock = simulation.world.clock
    if event == "added_device":
        simulation.run(place_order(simulation, employee, ADD_DEVICE), manner)
        return
    if event == "renewal":
        clock.advance(days=65)
    elif event == "new_name":  # it renews the keys before the request expires
        employee.names.append(f"{employee.names[-1].split()[0]} {get_staff(simulation).invent_word('Family')}")
    elif event == "departure":
        employee.left = clock.now().date() - datetime.timedelta(days=1)
    else:
        backups.restore_vault(simulation, simulation.notes["backups"][-1])
        backups.merge_newer_vault(simulation)
    pass_night(simulation, manner)


@step("staff", weight=4)
def repeat_order(simulation: Simulation, choices: Choices) -> None:
    """Repeat one of a person's orders, finished or not. The agents may have answered their letters first."""
    employee = choose_employee(choices, [employee for employee in list_working(simulation) if employee.orders])
    order = choices.one("age", dict(enumerate(employee.orders[::-1][:2])))
    is_approved = choices.flag("approved", 0.5)
    manner = choose_manner(simulation, choices)
    if is_approved:
        agents.exchange_letters(simulation, rounds=1)
    simulation.run(_build_run(employee, order), manner)


@step("staff", weight=2)
def steal_delivered_key(simulation: Simulation, choices: Choices) -> None:
    """Report a key of a person's last file as stolen, whether or not the file was taken."""
    employee = choose_employee(choices, _list_supplied(simulation))
    latest = deliveries.find_latest(deliveries.list_parcels(simulation.state, employee))
    certificate = choices.one("purpose", dict(sorted(latest.items())))
    manner = choose_night(simulation, choices)

    key = next(key for key in simulation.ledger.keys.values() if certificate.serial_number in key.certificates)
    run = Run("compromise", {"keyops_compromised_keys": [key.key_id], "keyops_reason": "it is in a public backup"})
    simulation.unfinished[key.name] = run
    simulation.run(run)
    pass_night(simulation, manner)


@step("staff", weight=1)
def dismiss_at_once(simulation: Simulation, choices: Choices) -> None:
    """Report a departure to ``compromise``, before the list has it."""
    supplied = _list_supplied(simulation)
    employee = choose_employee(choices, supplied if len(supplied) > 1 else [])
    manner = choose_night(simulation, choices)

    employee.is_dismissed = employee.may_have_left = True
    run = Run("compromise", {"keyops_departed_owner": employee.id, "keyops_reason": "dismissed"})
    simulation.unfinished[employee.id] = run
    simulation.run(run)
    pass_night(simulation, manner)
