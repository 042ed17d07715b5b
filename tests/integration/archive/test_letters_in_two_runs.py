# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks ``drill`` and ``recover_data`` write the letters in one run and read the replies in the next."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from agents import company
from agents.post import Post
from encrypted_data import departed
from plays import host_side, story
from plays.local_play import Controller

pytestmark = pytest.mark.full


@pytest.fixture(name="firm")
def _firm(tmp_path: Path) -> company.Company:
    return company.Company(tmp_path, company.enrol(tmp_path / "people"))


def run_twice(firm: company.Company, host: story.Machine, playbook: str, variables: dict) -> str:
    """Run a playbook, let two agents answer its letters, and return the output of the same command's second run."""
    (firm.directory / "plays").mkdir()
    controller = Controller(firm.directory / "plays")
    variables = {"keyops_state_dir": str(host.folder / "state"), **variables}
    output = controller.playbook(host, playbook, variables)

    post = Post(firm)
    post.codes["the requester"] = re.search(r"Code: +([0-9 -]+[0-9])", output)[1]
    letters = sorted(post.outbox.glob("*-approve-*"))
    assert len(letters) == 3 and all(letter.name in output for letter in letters)
    for letter in letters[:2]:
        answered = post.answer([letter])
        assert answered.exit_code == 0, answered.output
        post.deliver(answered.replies)

    output = controller.playbook(host, playbook, variables)
    assert not list(post.outbox.glob("*-approve-*")) and not list(post.inbox.iterdir())
    return output


def test_a_drill_takes_two_runs(firm: company.Company) -> None:
    firm.archive("mail1")
    host = firm.scene.machine("mail1")
    variables = {"keyops_recovery_groups": firm.groups(), "keyops_drill_folder": str(host.folder / "drill")}
    assert "The drill has succeeded" in run_twice(firm, host, "drill", variables)
    assert firm.read_status()["status"]["drill"]


def test_recover_data_takes_two_runs(firm: company.Company) -> None:
    case = departed.create_case(firm.directory, [firm.people[name] for name in firm.list_present()])
    message = case.worker.folder / "mail.p7m"
    recipient = ("-recip", case.certificates / "mid.pem")
    message.write_bytes(host_side.openssl("cms", "-encrypt", "-binary", "-outform", "DER", *recipient, stdin=b"a mail"))
    requester = case.scene.requester(case.worker)
    variables = {
        "keyops_data_owner": "alice",
        "keyops_reason": "a test",
        "keyops_data_folder": str(case.folder),
        "keyops_requester_key": requester["signing_key"],
        "keyops_requester_certificate": requester["signing_certificate"],
        "keyops_data_sources": [{"src": str(message), "dest": "mail"}],
    }
    assert "Send to " not in run_twice(firm, case.worker, "recover_data", variables)
    assert (case.folder / "mail").read_bytes() == b"a mail"
