# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The HTTP requests that an event costs when several workers of one controller append to the log at the same time."""

from __future__ import annotations

import multiprocessing
import sys
import time
from multiprocessing.synchronize import Barrier

from distant_server import DistantServer

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

_EVENTS_PER_WRITER = 3


def count_requests_per_event(server: DistantServer, options: dict, writers: int) -> float:
    """Fork the writers, count from the time when all have opened the vault, and verify the log."""
    events = writers * _EVENTS_PER_WRITER
    expected = _verify_log(server, options) + events
    context = multiprocessing.get_context("fork")
    opened, start = (context.Barrier(writers + 1, timeout=300) for _barrier in range(2))
    workers = [
        context.Process(target=_append, args=(options, opened, start), daemon=True) for _number in range(writers)
    ]
    for worker in workers:
        worker.start()
    opened.wait()
    before = server.requests
    start.wait()
    deadline = time.monotonic() + 300
    for worker in workers:
        worker.join(max(0, deadline - time.monotonic()))
    requests = server.requests - before
    if any(worker.exitcode != 0 for worker in workers) or _verify_log(server, options) != expected:
        sys.exit(f"{writers} writers did not append {events} events.")
    return requests / events


def _append(options: dict, opened: Barrier, start: Barrier) -> None:
    with open_vault(options) as vault:
        opened.wait()
        start.wait()
        for _event in range(_EVENTS_PER_WRITER):
            event_log.append(vault, action="benchmark", outcome="success", actor="bench", host="bench")


def _verify_log(server: DistantServer, options: dict) -> int:
    """Return the number of events. A child reads them, so that no writer inherits a lock of the reading threads."""
    context = multiprocessing.get_context("fork")
    count = context.RawValue("Q", 0)

    def read() -> None:
        count.value = _count_valid_events(server, options)

    reader = context.Process(target=read)
    reader.start()
    reader.join()
    if reader.exitcode:
        sys.exit("The event log could not be verified.")
    return int(count.value)


def _count_valid_events(server: DistantServer, options: dict) -> int:
    """Verify the log. Another address and login keep what this reads out of the cache that the writers share."""
    direct = {"url": server.active().url, "auth_method": "token", "token": server.root_token}
    common = {name: value for name, value in options.items() if name not in ("role_id", "secret_id")}
    with open_vault(common | direct) as vault:
        report = event_log.verify(vault)
    if report.problems:
        sys.exit(f"The event log is invalid: {report.problems}")
    return report.head.number if report.head else 0
