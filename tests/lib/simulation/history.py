# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Draw a history from a seed, replay one from its commands, and shrink one that breaks a promise."""

from __future__ import annotations

import contextlib
import os
import random
import tempfile
import time
import traceback
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from simulation import runner, starts, summary, tokens
from simulation.checks.transition import Broken
from simulation.choices import Choices, Command, NotApplicable
from simulation.clock import Clock
from simulation.faults import Play
from simulation.player import playbooks
from simulation.runner import Simulation
from simulation.steps import STEPS, application

#: Each history has these subjects, and each other one with this probability.
_PERMANENT_SUBJECTS = ("routine",)
_SUBJECT_PROBABILITY = 0.55
#: How many histories end with the application's steps.
_APPLICATION_PROBABILITY = 0.3
#: The factor for the weights of the steps that have the subject of the start.
_EMPHASIS = 2
#: A file system in memory makes the product's many calls of fsync cheap.
_MEMORY = "/dev/shm"


@dataclass
class Result:
    """What became of one history.

    Attributes:
        promise: The promise that was broken, or the class of an unexpected exception; None if the history has passed.
        trace: The commands, and the runs within each.
        omissions: Why any of the given commands, or of their arguments, were left out.
        ending: The files, vault objects, services and revocations at the end, without anything random.
    """

    commands: list[Command] = field(default_factory=list)
    promise: str | None = None
    detail: str = ""
    trace: list[str] = field(default_factory=list)
    omissions: list[str] = field(default_factory=list)
    ending: list[str] = field(default_factory=list)
    counts: Counter[str] = field(default_factory=Counter)


def draw(seed: str, length: int, parent: Path | None = None) -> Result:
    """Prepare the seed's start, take random steps, and then follow the remedies. The world is in ``parent``.

    ``length`` counts the steps between ``fleet`` and ``repair``, including those that prepare the start,
    but not the application's, which follow the others.
    """
    start = choose_start(seed)
    chance = random.Random(seed)
    subjects = sorted({step.subject for step in STEPS.values()} - {application.SUBJECT})
    chosen = [subject for subject in subjects if chance.random() < _SUBJECT_PROBABILITY]
    if "tokens" in chosen and tokens.explain_missing_library():
        chosen.remove("tokens")
    weights = {name: step.weight for name, step in STEPS.items() if step.subject in (*chosen, *_PERMANENT_SUBJECTS)}
    for name in start.favoured_steps:
        weights[name] = STEPS[name].weight
    for name, step in STEPS.items():
        if step.subject == start.subject:
            weights[name] = step.weight * _EMPHASIS
    if start.only_steps:
        weights = dict.fromkeys(start.only_steps, 1)

    def take_steps(simulation: Simulation, result: Result) -> None:
        prepare(simulation, start, chance, result)
        untried = list(start.favoured_steps)
        chance.shuffle(untried)
        latest: dict[str, str] = {}
        while len(result.commands) <= length:
            if untried:
                name = untried.pop()
            else:
                (name,) = chance.choices(list(weights), list(weights.values()))
            take_step(simulation, name, Choices(chance, latest=latest), result)
            latest.update(result.commands[-1].arguments)
        if has_application(seed) and not start.only_steps:
            for name in application.SEQUENCE:
                take_step(simulation, name, Choices(chance), result)
        take_step(simulation, "repair", Choices(chance), result)

    return _simulate(take_steps, playbooks.play, Clock(), parent)


def choose_start(seed: str) -> starts.Start:
    """Return the seed's start, if this machine can prepare it."""
    start = starts.get_start(seed)
    return starts.SCRATCH if start.needs_tokens and tokens.explain_missing_library() else start


def has_application(seed: str) -> bool:
    """Return whether the seed's history takes the application's steps."""
    return random.Random(f"{seed} application").random() < _APPLICATION_PROBABILITY


def prepare(simulation: Simulation, start: starts.Start, chance: random.Random, result: Result) -> None:
    """Draw a fleet, and take the steps of a start. Raise ValueError if one of them is not applicable."""
    simulation.counts[f"start: {start.name}"] += 1
    take_step(simulation, "fleet", Choices(chance, omitted=start.omitted_fleet_choices), result)
    simulation.counts["start: a role declares keys"] += simulation.world.key_layout is not None
    for line in start.commands:
        command = Command.parse(line)
        obstacle = take_step(simulation, command.step, Choices(given=command.arguments), result)
        if obstacle:
            raise ValueError(f"the start {start.name!r} cannot be prepared: {command}: {obstacle}")


def replay(commands: list[Command], play: Play = playbooks.play, clock: Clock | None = None) -> Result:
    """Take the steps of these commands, except those that are no longer applicable."""

    def take_steps(simulation: Simulation, result: Result) -> None:
        for command in commands:
            choices = Choices(given=command.arguments)
            obstacle = take_step(simulation, command.step, choices, result)
            unused = command.arguments.keys() - choices.made.keys()
            if obstacle:
                result.omissions.append(f"{command}: {obstacle}")
                if not result.commands:  # there is no fleet
                    return
            elif unused:
                known = ", ".join(dict.fromkeys([*choices.made, *choices.optional]))
                result.omissions.append(f"{command}: {', '.join(sorted(unused))} is not used; the step takes {known}")

    return _simulate(take_steps, play, clock or Clock())


def parse(text: str) -> list[Command]:
    """Return the commands in a text with one on each line, or raise ValueError. ``#`` begins a comment."""
    lines = [line.partition("#")[0].strip() for line in text.splitlines()]
    commands = [Command.parse(line) for line in lines if line]
    for command in commands:
        if command.step not in STEPS:
            raise ValueError(f"there is no step {command.step!r}; the steps are {', '.join(sorted(STEPS))}")
    if not commands or commands[0].step != "fleet":
        raise ValueError("a history begins with the step fleet")
    return commands


def take_step(simulation: Simulation, name: str, choices: Choices, result: Result) -> str | None:
    """Take one step and record it in ``result``. If it is not applicable, return why."""
    position = len(result.trace)
    result.commands.append(Command(name, choices.made))
    try:
        STEPS[name].act(simulation, choices)
    except NotApplicable as error:
        result.commands.pop()
        simulation.counts[f"step: {name} is not applicable"] += 1
        return str(error) or "it is not applicable in this state"
    except Exception:
        result.trace.insert(position, str(result.commands[-1]))
        raise
    result.trace.insert(position, str(result.commands[-1]))
    simulation.counts[f"step: {name}"] += 1
    simulation.settle()
    simulation.check_status()
    return None


@contextlib.contextmanager
def create_directory(parent: Path | str | None = None) -> Iterator[Path]:
    """Provide a temporary directory for a world."""
    if parent is None and os.access(_MEMORY, os.W_OK):
        parent = _MEMORY
    with tempfile.TemporaryDirectory(prefix="keyops-simulation-", dir=parent) as name:
        yield Path(name).resolve()


def _simulate(
    take_steps: Callable[[Simulation, Result], None], play: Play, clock: Clock, parent: Path | None = None
) -> Result:
    result = Result()

    def trace(line: str) -> None:
        result.trace.append(f"    {line}")

    with create_directory(parent) as directory, runner.start(directory, clock, play, trace) as simulation:
        result.counts = simulation.counts
        try:
            take_steps(simulation, result)
        except Broken as error:
            result.promise = error.promise
            result.detail = str(error)
        except Exception as error:  # noqa: BLE001 - a defect of the product or of a step, which is shrunk like the others
            result.promise = type(error).__name__
            result.detail = traceback.format_exc()

        result.trace = [summary.make_readable(simulation, line) for line in result.trace]
        result.detail = summary.make_readable(simulation, result.detail)
        result.ending = summary.describe_world(simulation)
    return result


def shrink(failure: Result, seconds: float) -> Result:
    """Return the shortest history that breaks the same promise and that can be found in this time."""
    deadline = time.monotonic() + seconds

    def attempt(commands: list[Command]) -> bool:
        nonlocal failure
        if time.monotonic() > deadline:
            return False
        result = replay(commands)
        if result.promise == failure.promise:
            failure = result
        return result is failure

    # The first command sets up the fleet, and the last one breaks the promise.
    size = max((len(failure.commands) - 2) // 2, 1)
    while size:
        start = 1
        while start < len(failure.commands) - 1:
            end = min(start + size, len(failure.commands) - 1)
            if not attempt(failure.commands[:start] + failure.commands[end:]):
                start += size
        size //= 2

    for index, command in enumerate(list(failure.commands)):
        for name in command.arguments:
            commands = list(failure.commands)
            if index < len(commands):
                arguments = {other: value for other, value in commands[index].arguments.items() if other != name}
                commands[index] = Command(commands[index].step, arguments)
                attempt(commands)
    return failure
