# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the TCP sockets on which a service's own processes listen, from Linux's ``/proc``.

A socket is left out if a connection to it could reach another service: if it is in another network namespace, or if
another process listens on the same address and port. So is whatever this user may not read.
"""

from __future__ import annotations

import glob
import ipaddress
import os
import sys
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass

from ..._protocol.key_services import Unit

_LISTEN = "0A"
_ANY_IPV4 = "0.0.0.0"  # noqa: S104 - nothing is bound here
#: The address ::1, as ``/proc/net/if_inet6`` lists it.
_IPV6_LOOPBACK = "1".zfill(32)
#: The process has exited, or is another user's; or the kernel lacks IPv6.
_UNREADABLE = (FileNotFoundError, ProcessLookupError, PermissionError)


@dataclass(frozen=True, order=True)
class Endpoint:
    """Where to connect to a listening socket, and the name of the program that has it."""

    address: str
    port: int
    program: str


def list_endpoints(units: Sequence[Unit]) -> list[Endpoint]:
    """Return the endpoints at which only these units accept connections."""
    programs = {}
    for pid in _list_processes(units):
        if _read_link(f"/proc/{pid}/ns/net") == _read_link("/proc/self/ns/net"):
            programs.update(dict.fromkeys(_list_socket_inodes(pid), _read(f"/proc/{pid}/comm").strip()))
    if not programs:
        return []

    listeners = list(_read_listeners())
    foreign = {(address, port) for inode, address, port in listeners if inode not in programs}
    endpoints = set()
    for inode, address, port in listeners:
        if inode not in programs:
            continue
        route = _list_route(address)
        if foreign.isdisjoint((receiver, port) for receiver in route):
            endpoints.add(Endpoint(route[0], port, programs[inode]))
    return sorted(endpoints)


def _list_route(address: str) -> list[str]:
    """Return where to connect to a socket with this address, and then the wildcards that get such a connection next.

    Where IPv6 is switched off, a socket on ``::`` still accepts IPv4.
    """
    if address == _ANY_IPV4:
        return ["127.0.0.1", address]
    if address != "::":
        return [address]
    if _IPV6_LOOPBACK in _read("/proc/net/if_inet6").split():
        return ["::1", address]
    return ["127.0.0.1", _ANY_IPV4, address]


def _list_processes(units: Sequence[Unit]) -> set[int]:
    """Return the processes in each unit's control group; without one, its main process and the descendants."""
    pids = [int(os.path.basename(path)) for path in glob.glob("/proc/[0-9]*")]
    groups = {unit["control_group"] for unit in units} - {"", "/"}
    members = {pid for pid in pids if groups and _is_in_group(pid, groups)}

    family = [unit["main_pid"] for unit in units if unit["main_pid"] > 1 and not unit["control_group"]]
    parents = {pid: _read_parent(pid) for pid in pids} if family else {}
    for ancestor in family:  # also visits those that it appends
        family += [pid for pid, parent in parents.items() if parent == ancestor and pid not in family]
    return members.union(family)


def _is_in_group(pid: int, groups: Collection[str]) -> bool:
    for line in _read(f"/proc/{pid}/cgroup").splitlines():
        _number, controllers, path = line.split(":", 2)
        if controllers in ("", "name=systemd") and any(f"{path}/".startswith(f"{group}/") for group in groups):
            return True
    return False


def _read_parent(pid: int) -> int | None:
    fields = _read(f"/proc/{pid}/stat").rpartition(")")[2].split()
    return int(fields[1]) if fields else None


def _list_socket_inodes(pid: int) -> list[str]:
    targets = map(_read_link, glob.glob(f"/proc/{pid}/fd/*"))
    return [target[len("socket:[") : -1] for target in targets if target.startswith("socket:[")]


def _read_listeners() -> Iterator[tuple[str, str, int]]:
    """Yield the inode, address and port of each listening TCP socket in this network namespace."""
    for table in ("tcp", "tcp6"):
        for line in _read(f"/proc/net/{table}").splitlines()[1:]:
            fields = line.split()
            if fields[3] == _LISTEN:
                address, port = fields[1].split(":")
                yield fields[9], _parse_address(address), int(port, 16)


def _parse_address(digits: str) -> str:
    """Return an address that the kernel prints as 32-bit words in the machine's byte order."""
    words = [int(digits[start : start + 8], 16) for start in range(0, len(digits), 8)]
    address = ipaddress.ip_address(b"".join(word.to_bytes(4, sys.byteorder) for word in words))
    if isinstance(address, ipaddress.IPv6Address) and address.ipv4_mapped:
        return str(address.ipv4_mapped)
    return str(address)


def _read(path: str) -> str:
    try:
        with open(path, encoding="utf-8", errors="replace") as file:
            return file.read()
    except _UNREADABLE:
        return ""


def _read_link(path: str) -> str:
    try:
        return os.readlink(path)
    except _UNREADABLE:
        return ""
