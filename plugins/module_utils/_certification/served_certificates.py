# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Observe whether a service serves a key's certificate, as the key's option ``verify`` asks.

A reload is asynchronous and a service may start slowly, so the observation is repeated until it succeeds or
``timeout`` has passed. ``tls_probe.py`` connects to a port, and ``command_probe.py`` runs a command.
"""

from __future__ import annotations

import ipaddress
import re
import time
from collections.abc import Iterator, Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_services import VerifyOption

_MAX_PORT = 65535
#: These three are in seconds.
_MAX_TIMEOUT = 3600
_FIRST_PAUSE = 0.1
_LONGEST_PAUSE = 1.0
_HOST_NAME = re.compile(r"(?=.{1,254}\Z)([A-Za-z0-9_-]{1,63}\.)*[A-Za-z0-9_-]{1,63}\.?")


def check_option(verify: VerifyOption, has_certificate: bool) -> None:
    """Raise OptionError unless ``verify`` describes exactly one valid observation. The caller names the key."""
    port = verify["port"]
    command = verify["command"]
    if (port is None) == (command is None):
        raise OptionError("verify: give either port or command, as in verify: {port: 443}")
    if not 1 <= verify["timeout"] <= _MAX_TIMEOUT:
        raise OptionError(f"verify.timeout: give a number of seconds from 1 to {_MAX_TIMEOUT}")

    if command is not None:
        if verify["address"] is not None or verify["server_name"] is not None:
            raise OptionError("verify: address and server_name apply only to port; remove them")
        if not command or not command[0] or any("\0" in argument for argument in command):
            raise OptionError("verify.command: give a list of a program and its arguments, without null characters")
    if port is not None:
        if not 1 <= port <= _MAX_PORT:
            raise OptionError(f"verify.port: give a number from 1 to {_MAX_PORT}")
        if not has_certificate:
            raise OptionError(
                "verify.port: compares the served certificate with the key's, but certificate is missing; "
                "give its path, or use verify.command"
            )
        _check_names(verify["address"], verify["server_name"])


def find_problem(verify: VerifyOption, leaf: bytes | None, environment: Mapping[str, str]) -> str | None:
    """Return None as soon as the service is observed to work, or the reason why it was not within ``timeout``.

    Args:
        verify: An option that ``check_option`` has accepted.
        leaf: The DER certificate that ``port`` must serve.
        environment: Additional environment variables for ``command``.
    """
    if verify["command"] is not None:
        return _find_command_problem(verify["command"], environment, verify["timeout"])
    if verify["port"] is None or leaf is None:
        return "there is no certificate to compare with the served one"

    # Importing ssl is slow, and most calls only check the option.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import tls_probe

    server_name = verify["server_name"] or _choose_server_name(tls_probe.list_dns_names(leaf))
    problem = None
    for seconds in _schedule_attempts(verify["timeout"]):
        problem = tls_probe.find_problem(verify["address"], verify["port"], server_name, leaf, seconds)
        if problem is None:
            break
    return problem


def _find_command_problem(command: Sequence[str], environment: Mapping[str, str], timeout: int) -> str | None:
    """Run a command until it succeeds or ``timeout`` seconds have passed. Return why it failed, or None."""
    # Most calls only check the option.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import command_probe

    problem = None
    for seconds in _schedule_attempts(timeout):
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


def _schedule_attempts(timeout: int) -> Iterator[float]:
    """Yield the seconds that remain for each attempt, with a growing pause between attempts."""
    deadline = time.monotonic() + timeout
    yield timeout
    pause = _FIRST_PAUSE
    while time.monotonic() + pause < deadline:
        time.sleep(pause)
        yield deadline - time.monotonic()
        pause = min(2 * pause, _LONGEST_PAUSE)


def _choose_server_name(dns_names: Sequence[str]) -> str | None:
    """Return the first exact one of a certificate's DNS names, or else a name that its first wildcard matches."""
    wildcard_matches = [name.replace("*", "keyops-verify", 1) for name in dns_names]
    for name in [*dns_names, *wildcard_matches]:
        if _HOST_NAME.fullmatch(name):
            return name
    return None


def _check_names(address: str | None, server_name: str | None) -> None:
    """Raise OptionError if the address to connect to, or the name to ask for, is malformed."""
    if server_name is not None and not _HOST_NAME.fullmatch(server_name):
        raise OptionError("verify.server_name: give one DNS name in ASCII, without a wildcard or port")
    if address is None or _HOST_NAME.fullmatch(address):
        return
    try:
        ipaddress.ip_address(address)
    except ValueError as error:
        raise OptionError(
            "verify.address: give an IP address or a DNS name in ASCII, without brackets or port"
        ) from error
