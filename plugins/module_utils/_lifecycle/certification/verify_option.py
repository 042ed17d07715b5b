# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate a key's option ``verify``. served_certificates.py makes the observation that it describes."""

from __future__ import annotations

import ipaddress
import re

from ..._base.errors import OptionError
from ..._protocol.key_services import VerifyOption

_MAX_PORT = 65535
#: In seconds.
_MAX_TIMEOUT = 3600
HOST_NAME = re.compile(r"(?=.{1,254}\Z)([A-Za-z0-9_-]{1,63}\.)*[A-Za-z0-9_-]{1,63}\.?")


def check(verify: VerifyOption, has_certificate: bool) -> None:
    """Raise OptionError unless ``verify`` describes exactly one valid observation. The caller names the key."""
    port = verify["port"]
    command = verify["command"]
    if (port is None) == (command is None):
        raise OptionError("verify: give either port or command, as in verify: {port: 443}")
    if not 1 <= verify["timeout"] <= _MAX_TIMEOUT:
        raise OptionError(f"verify.timeout: give a number of seconds from 1 to {_MAX_TIMEOUT}")

    if command is not None:
        if verify["address"] is not None or verify["server_name"] is not None or verify["starttls"] is not None:
            raise OptionError("verify: address, server_name and starttls apply only to port; remove them")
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


def _check_names(address: str | None, server_name: str | None) -> None:
    """Raise OptionError if the address to connect to, or the name to ask for, is malformed."""
    if server_name is not None and not HOST_NAME.fullmatch(server_name):
        raise OptionError("verify.server_name: give one DNS name in ASCII, without a wildcard or port")
    if address is None or HOST_NAME.fullmatch(address):
        return
    try:
        ipaddress.ip_address(address)
    except ValueError as error:
        raise OptionError(
            "verify.address: give an IP address or a DNS name in ASCII, without brackets or port"
        ) from error
