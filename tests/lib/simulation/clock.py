# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The simulated time, which is also the product's."""

from __future__ import annotations

import bisect
import contextlib
import datetime
import os
import time
from collections.abc import Iterator
from unittest import mock

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import served_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation import rotation_files
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.provisioning import service_reloads

CONTROLLER = "localhost"
_START = datetime.datetime(2030, 1, 1, tzinfo=datetime.timezone.utc)
#: In seconds. The kernel's clock for files lags behind by up to one tick.
_FILE_TIME_LAG = 0.01


class Clock:
    """A clock that moves only when it is told to.

    Attributes:
        errors: By the name of a host, or ``CONTROLLER``, how far that machine's clock is ahead of the true time.
    """

    def __init__(self) -> None:
        """Start at a fixed time."""
        self._real_times = [0.0]
        self._times = [_START]
        self._machine = CONTROLLER
        self.errors: dict[str, datetime.timedelta] = {}

    def now(self) -> datetime.datetime:
        """Return the true time."""
        return self._times[-1]

    def read(self) -> datetime.datetime:
        """Return the time that the machine shows on which the product is running."""
        return self.now() + self.errors.get(self._machine, datetime.timedelta(0))

    def use_machine(self, name: str) -> contextlib.AbstractContextManager:
        """Show the product this machine's clock for a while."""
        return mock.patch.object(self, "_machine", name)

    def advance(self, **period: float) -> None:
        """Let a period pass, given as for ``timedelta``."""
        self._real_times.append(time.time() - _FILE_TIME_LAG)
        self._times.append(self.now() + datetime.timedelta(**period))

    @contextlib.contextmanager
    def install(self) -> Iterator[None]:
        """Make the product use this clock. No time passes while it waits for a service, and verify tries once."""
        with (
            mock.patch.object(times, "now", self.read),
            mock.patch.object(rotation_files, "read_modification_time", self._read_modification_time),
            mock.patch.object(served_certificates, "schedule_attempts", lambda _timeout: [600]),
            mock.patch.object(service_reloads, "sleep", lambda _seconds: None),
        ):
            yield

    def _read_modification_time(self, path: str) -> str:
        index = bisect.bisect(self._real_times, os.lstat(path).st_mtime) - 1
        return times.format_time(self._times[index])


class RealClock(Clock):
    """The machine's clock, which ``ansible-playbook`` shares."""

    def now(self) -> datetime.datetime:
        """Return the current time."""
        return times.now()

    def advance(self, **period: float) -> None:
        """Wait for the next second, if the period is only meant to separate two steps."""
        assert datetime.timedelta(**period) < datetime.timedelta(hours=1), "real time cannot be skipped"
        time.sleep(1 - time.time() % 1)

    def install(self) -> contextlib.AbstractContextManager:
        """Leave the product as it is."""
        return contextlib.nullcontext()
