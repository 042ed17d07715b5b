# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep a run from trying a rejected PIN again: on the same host, or on any host that shares the HSM.

Every call to a host passes through ``call``. The host gets the rejections that concern it, refuses to repeat them
(module_utils/_base/rejected_pins.py), and returns its own verdicts.

- No two calls try a PIN at once. A task holds the locks of its shared HSMs (shared_hsms.py), and a call holds that of
  its host, to which several hosts may have delegated a task.
- PINs are stored as HMACs. Their keys derive from a secret in the memory of ansible-playbook, and each host or shared
  HSM has its own. A host can therefore neither test nor block the PINs of tokens that it does not use.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import mmap
import os
import re
import secrets
import tempfile
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from ...module_utils._base import sync_points
from ...module_utils._base.errors import FormatError, KeyReferenceError
from ...module_utils._base.formats.canonical import check_digest
from ...module_utils._base.locations import uri
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.rejected_pins import compute_digest
from ...module_utils._protocol.common import TaskResult
from ...module_utils._protocol.logins import Scope, Verdict
from .host_reply import explain_malformed_reply
from .hsm_keys import SharedKey

_MAX_VERDICTS = 1000


class RunMemory:
    """What the workers of one run share: a secret, a log of changes to named sets, and locks.

    The log is a file without a name. A killed worker releases its locks, and at worst leaves an incomplete line.
    """

    def __init__(self) -> None:
        """Start a run. Workers must be forked afterwards."""
        self.secret = secrets.token_hex(32)
        with tempfile.TemporaryFile(prefix="keyops-logins-") as file:
            self._descriptor = os.dup(file.fileno())
        fcntl.fcntl(self._descriptor, fcntl.F_SETFL, os.O_APPEND)
        self._lost_note = mmap.mmap(-1, 1)  # the workers share it, and it needs no disk space
        self._problem = mmap.mmap(-1, 1)

    @property
    def has_problem(self) -> bool:
        """Whether any worker has called ``report_problem``."""
        return bool(self._problem[0])

    def report_problem(self) -> None:
        """Let the run fail at its end (run_problems.py), even if the disk has no room for the problem's text."""
        self._problem[0] = 1

    @property
    def has_lost_note(self) -> bool:
        """Whether any worker has called ``report_lost_note``."""
        return bool(self._lost_note[0])

    def report_lost_note(self) -> None:
        """Tell all workers that a note (run_notes.py) could not be written."""
        self._lost_note[0] = 1

    def close(self) -> None:
        """End the run."""
        os.close(self._descriptor)

    def read(self, name: str) -> set[str]:
        """Return the members of a set. ``name`` and the members are hexadecimal."""
        content = os.pread(self._descriptor, os.fstat(self._descriptor).st_size, 0).decode()
        members = set()
        for sign, member in re.findall(rf"\n{re.escape(name)} ([+-])(.*)", content):
            if sign == "+":
                members.add(member)
            else:
                members.discard(member)
        return members

    def change(self, name: str, member: str, is_member: bool) -> None:
        """Add a member to a set, or remove it."""
        os.write(self._descriptor, f"\n{name} {'+' if is_member else '-'}{member}".encode())

    @contextlib.contextmanager
    def locked(self, name: str) -> Iterator[None]:
        """Hold the lock for a digest, which is one byte of the file. Its holder only waits for one call to a host."""
        offset = int(name[:12], 16)
        fcntl.lockf(self._descriptor, fcntl.LOCK_EX, 1, offset)
        sync_points.mark()
        try:
            yield
        finally:
            fcntl.lockf(self._descriptor, fcntl.LOCK_UN, 1, offset)


#: Ansible imports an action in its main process, before it forks the task's workers.
_run = RunMemory()


def get_memory() -> RunMemory:
    """Return what the workers of this run share."""
    return _run


@dataclass(frozen=True)
class _Scope:
    """The tokens of a host, or one token of a shared HSM; ``name`` is that of the host or the HSM."""

    name: str
    is_shared: bool = False
    selectors: Mapping[str, str] = field(default_factory=dict)

    def derive(self, purpose: str) -> str:
        """Return a digest for this host or HSM in this run."""
        return compute_digest(_run.secret, purpose, str(self.is_shared), self.name)

    def build_request(self) -> Scope:
        """Return what the host needs to know."""
        rejected = sorted(_run.read(self.derive("rejected")))
        return Scope(
            selectors=dict(self.selectors), is_shared=self.is_shared, key=self.derive("key"), rejected=rejected
        )

    def record(self, verdict: Verdict) -> None:
        """Add a rejection to the run's memory, or withdraw one because the token has been given that PIN."""
        name = self.derive("rejected")
        is_rejected = not verdict["is_accepted"]
        if is_rejected != (verdict["login"] in _run.read(name)):
            _run.change(name, verdict["login"], is_rejected)


def call(
    host: str, shared_keys: Iterable[SharedKey], sent: object, send: Callable[[str | None], TaskResult]
) -> TaskResult:
    """Make one call to a host, and return its result without the verdicts.

    Args:
        shared_keys: The host's keys on shared HSMs, whose locks the caller holds.
        sent: All data of the call.
        send: Makes the call with this value of the internal option ``logins``.
    """
    if not _has_pin(sent):
        return send(None)

    own_scope = _Scope(host)
    scopes = [*_list_shared_scopes(shared_keys), own_scope]
    with _run.locked(own_scope.derive("lock")):
        result = send(json.dumps([scope.build_request() for scope in scopes]))
        for verdict in _check_verdicts(result.pop("logins", []), len(scopes)):
            scopes[verdict["scope"]].record(verdict)
    return result


def _has_pin(value: object) -> bool:
    """Return whether a JSON value has a PIN or a ``pin-source``, at any depth."""
    if isinstance(value, str):
        return "pin-source=" in value
    if isinstance(value, dict):
        if any(member and str(name).rpartition("_")[2] == "pin" for name, member in value.items()):
            return True
        return any(map(_has_pin, value.values()))
    return isinstance(value, (list, tuple)) and any(map(_has_pin, value))


def _list_shared_scopes(shared_keys: Iterable[SharedKey]) -> list[_Scope]:
    """Return one scope for each token that has one of these keys."""
    scopes = []
    for hsm, store in sorted({(key.hsm, KeyLocation.parse(key.identity).store_identity) for key in shared_keys}):
        try:
            token = uri.parse(store)
        except KeyReferenceError:  # it leads to no login, and the host reports it
            continue
        attributes = {"label": token.token, "serial": token.serial}
        scopes.append(_Scope(hsm, True, {name: value for name, value in attributes.items() if value}))
    return scopes


def _check_verdicts(verdicts: object, scope_count: int) -> Sequence[Verdict]:
    """Return a host's verdicts, or raise FormatError."""
    with explain_malformed_reply("its logins"):
        if not isinstance(verdicts, list) or len(verdicts) > _MAX_VERDICTS:
            raise FormatError("they are not a short list")
        for verdict in verdicts:
            if not isinstance(verdict, dict) or set(verdict) != set(Verdict.__annotations__):
                raise FormatError("an entry has other members")
            if not isinstance(verdict["scope"], int) or verdict["scope"] not in range(scope_count):
                raise FormatError("an entry is about an unknown token")
            check_digest(verdict["login"])
    return verdicts
