# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks continue the requests that a release left at a CA (tests/released/write_held_requests.py)."""

from __future__ import annotations

from .recordings import SINCE_1_4, Load, Recording

pytestmark = SINCE_1_4


def count_submissions(old: Recording) -> int:
    return len(list(old.directory.glob("queueing-ca/queue/*.csr")))


def test_a_pending_request_is_shown_until_it_is_fetched(load: Load) -> None:
    old = load("pending-request")
    assert "Pending at CA" in old.play("status").screen
    old.play("provision")
    assert (old.directory / "web1/www.pem").read_text() == (old.directory / "queueing-ca/queue/1.answer").read_text()
    assert count_submissions(old) == 1
    assert "Pending at CA" not in old.play("status").screen


def test_a_retirement_names_the_pending_request(load: Load) -> None:
    outcome = load("pending-request").play("retire_host", succeeds=False, keyops_host="web1", keyops_reason="replaced")
    assert "Have the CA deny request 1 " in outcome.screen


def test_a_denied_request_is_not_submitted_again(load: Load) -> None:
    old = load("denied-request")
    assert "no ticket" in old.play("provision", succeeds=False).message
    assert count_submissions(old) == 1


def test_a_certificate_is_revoked_by_the_tasks_that_ordered_it(load: Load) -> None:
    old = load("answered-request")
    old.play("retire_host", keyops_host="web1", keyops_reason="replaced")
    assert (old.directory / "queueing-ca/index.txt").read_text().startswith("R\t")
