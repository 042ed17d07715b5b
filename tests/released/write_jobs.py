# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes what nightly runs keep on the controller."""

from __future__ import annotations

import datetime
import json

from recording import start_scenario, write_facts
from rotation.job_place import GOOD_STATISTICS, ScheduledJob

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import IssuerUnavailable
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import scheduled_run
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.back_off import BackOff
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.renewal_answers import (
    StoredAnswer,
    Window,
)


def write_job_that_uses_apply() -> None:
    """Run a job once, with a stand-in for a play that calls the role apply."""
    directory = start_scenario("apply-job")
    calls = {"reached_hosts": ["web1"], "failed_hosts": [], "interrupted_hosts": [], "has_empty_play": False}
    job = ScheduledJob(directory / "job", json.dumps({**GOOD_STATISTICS, "apply": calls}))
    assert job.run() == (0, "")
    write_facts(directory)


def write_renewal_window() -> None:
    """Store an ACME server's renewal window for six hours. No server is contacted."""
    directory = start_scenario("acme-renewal")
    url = "https://acme.invalid/directory"
    identifier = "aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE"
    window_start = times.now().replace(microsecond=0) + datetime.timedelta(days=30)
    with messages.collect() as collector:
        StoredAnswer(url, identifier).store_window(
            Window(window_start, "https://acme.invalid/incident"), seconds=6 * 3600
        )
    assert not collector.reported
    write_facts(directory, url=url, identifier=identifier, window_start=window_start.isoformat())


def write_acme_failure() -> None:
    """Store a scheduled job's first failure to get an ACME server's directory. No server is contacted."""
    directory = start_scenario("acme-failure")
    url = "https://acme.invalid/directory"
    subject = ["directory"]
    with messages.collect() as collector, scheduled_run.enter({scheduled_run.VARIABLE: True}):
        BackOff(url, subject).record_failure(IssuerUnavailable("down for maintenance"))
    assert not collector.reported
    write_facts(directory, url=url, subject=subject)


def main() -> None:
    write_job_that_uses_apply()
    write_renewal_window()
    write_acme_failure()


if __name__ == "__main__":
    main()
