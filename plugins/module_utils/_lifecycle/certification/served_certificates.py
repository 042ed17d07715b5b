# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Observe whether a service serves a key's certificate, as the key's option ``verify`` asks.

A reload is asynchronous and a service may start slowly, so the observation is repeated until it succeeds or
``timeout`` has passed. ``tls_probe.py`` connects to a port, and ``command_probe.py`` runs a command.
"""

from __future__ import annotations

import itertools
import time
from collections.abc import Iterator, Mapping, Sequence

from ..._protocol.key_services import VerifyOption
from .verify_option import HOST_NAME

#: In seconds.
_FIRST_PAUSE = 0.1
_LONGEST_PAUSE = 1.0


def find_problem(verify: VerifyOption, leaf: bytes | None, environment: Mapping[str, str]) -> str | None:
    """Return None as soon as the service is observed to work, or the reason why it was not within ``timeout``.

    Args:
        verify: An option that ``verify_option.check`` has accepted.
        leaf: The DER certificate that ``port`` must serve.
        environment: Additional environment variables for ``command``.
    """
    if verify["command"] is not None:
        return _find_command_problem(verify["command"], environment, verify["timeout"])
    if verify["port"] is None or leaf is None:
        return "there is no certificate to compare with the served one"

    # Not at the top: importing ssl is slow.
    from . import tls_probe

    names: Sequence[str | None] = [verify["server_name"]]
    if not verify["server_name"]:
        names = list_server_names(tls_probe.list_dns_names(leaf)) or names
    problems = {}
    for seconds, name in zip(schedule_attempts(verify["timeout"]), itertools.cycle(names)):
        problem = tls_probe.find_problem(verify["address"], verify["port"], name, leaf, seconds, verify["starttls"])
        if problem is None:
            return None
        problems[name] = problem
    return next(iter(problems.values()))


def is_listening(address: str | None, port: int) -> bool:
    """Return whether any server accepts connections on a port."""
    # Not at the top: importing ssl is slow.
    from . import tls_probe

    return tls_probe.is_listening(address, port)


def _find_command_problem(command: Sequence[str], environment: Mapping[str, str], timeout: int) -> str | None:
    """Run a command until it succeeds or ``timeout`` seconds have passed. Return why it failed, or None."""
    # Not at the top: most keys verify a port.
    from . import command_probe

    problem = None
    for seconds in schedule_attempts(timeout):
        try:
            status, output = command_probe.run(command, environment, seconds)
        except OSError as error:
            return f"the command {command[0]} cannot be run or stopped ({error.strerror}); correct verify.command"
        if status == 0:
            return None
        # The deadline may cut the last attempt short. An earlier, complete one explains more.
        if status is not None or problem is None:
            problem = command_probe.describe_failure(command[0], status, output)
    return problem


def schedule_attempts(timeout: int) -> Iterator[float]:
    """Yield the seconds that remain for each attempt, with a growing pause between attempts."""
    deadline = time.monotonic() + timeout
    yield timeout
    pause = _FIRST_PAUSE
    while time.monotonic() + pause < deadline:
        time.sleep(pause)
        yield deadline - time.monotonic()
        pause = min(2 * pause, _LONGEST_PAUSE)


def list_server_names(dns_names: Sequence[str]) -> list[str]:
    """Return the exact ones of a certificate's DNS names, and then a name that each wildcard matches.

    A server may be configured for only some of them.
    """
    wildcard_matches = [name.replace("*", "keyops-verify", 1) for name in dns_names]
    return [name for name in dict.fromkeys([*dns_names, *wildcard_matches]) if HOST_NAME.fullmatch(name)]
