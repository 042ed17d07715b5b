# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code reads what a release's nightly runs kept on the controller (tests/released/write_jobs.py)."""

from __future__ import annotations

import json
import shutil

from rotation.job_place import ScheduledJob

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.renewal_answers import StoredAnswer

from .recordings import SINCE_1_7, Load

pytestmark = SINCE_1_7


def test_a_job_that_has_used_apply_fails_if_it_no_longer_does(load: Load) -> None:
    old = load("apply-job")
    job = ScheduledJob(old.directory / "upgraded", json.dumps({"hosts": {"failed": 0}}))
    shutil.copytree(old.directory / "job/state", job.folder / "state", dirs_exist_ok=True)
    status, message = job.run()
    assert status == 70
    assert "this run has not called it" in message
    assert "assuming" not in job.read("log/job/job.log")


def test_a_renewal_window_is_kept_until_the_server_may_be_asked_again(load: Load, reported: list) -> None:
    old = load("acme-renewal")
    answer = StoredAnswer(old.facts["url"], old.facts["identifier"])
    assert answer.read_window().start.isoformat() == old.facts["window_start"]
    old.advance_clock(days=1)
    assert answer.read_window() is None
    assert reported == []
