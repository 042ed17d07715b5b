# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code reads what a release's nightly runs kept on the controller (tests/released/write_jobs.py)."""

from __future__ import annotations

import json
import shutil

import pytest
from rotation.job_place import ScheduledJob

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import IssuerUnavailable
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import scheduled_run
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.back_off import BackOff
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.renewal_answers import StoredAnswer

from .recordings import RELEASES_SINCE_2_0, SINCE_1_7, SINCE_2_0, Load


@SINCE_1_7
def test_a_job_that_has_used_apply_fails_if_it_no_longer_does(load: Load) -> None:
    old = load("apply-job")
    job = ScheduledJob(old.directory / "upgraded", json.dumps({"hosts": {"failed": 0}}))
    shutil.copytree(old.directory / "job/state", job.folder / "state", dirs_exist_ok=True)
    status, message = job.run()
    assert status == 70
    assert "this run has not called it" in message
    assert "assuming" not in job.read("log/job/job.log")


@SINCE_1_7
def test_a_renewal_window_is_kept_until_the_server_may_be_asked_again(load: Load, reported: list) -> None:
    old = load("acme-renewal")
    answer = StoredAnswer(old.facts["url"], old.facts["identifier"])
    assert answer.read_window().start.isoformat() == old.facts["window_start"]
    assert answer.read_window().explanation_url == (
        "https://acme.invalid/incident" if old.release in RELEASES_SINCE_2_0 else ""
    )
    old.advance_clock(days=1)
    assert answer.read_window() is None
    assert reported == []


@SINCE_2_0
def test_only_a_scheduled_job_waits_after_an_acme_failure(load: Load, reported: list) -> None:
    old = load("acme-failure")
    back_off = BackOff(old.facts["url"], old.facts["subject"])
    back_off.require_passed()
    with scheduled_run.enter({scheduled_run.VARIABLE: True}):
        with pytest.raises(IssuerUnavailable, match="down for maintenance"):
            back_off.require_passed()
        old.advance_clock(days=1)
        back_off.require_passed()
    assert reported == []
