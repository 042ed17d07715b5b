# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code recovers and rotates a release's age identities (tests/released/write_age.py); age verifies them."""

from __future__ import annotations

import json
import shutil
import subprocess

import pytest

from .recordings import Load, Recording

pytestmark = pytest.mark.needs("age")

IDENTITIES = "backup1/keys.txt"


def list_recipients(old: Recording) -> list[str]:
    return subprocess.check_output(["age-keygen", "-y", old.directory / IDENTITIES], text=True).split()


def assert_messages_decrypt(old: Recording) -> None:
    for name in ("old", "new"):
        command = ["age", "--decrypt", "--identity", IDENTITIES, f"{name}.age"]
        assert subprocess.check_output(command, cwd=old.directory, text=True) == name


def test_the_identities_of_a_lost_host_are_recovered_in_order(load: Load) -> None:
    old = load("age")
    recipients = list_recipients(old)
    host_directory = old.directory / "backup1"
    shutil.rmtree(host_directory)
    host_directory.mkdir(mode=0o700)
    assert "2 keys are lost" in old.play("provision", succeeds=False).message

    variables = {
        "keyops_host": "backup1",
        "keyops_reason": "a test",
        "keyops_requester_key": str(old.directory / "rescue/requester.key"),
        "keyops_requester_certificate": str(old.directory / "rescue/requester.pem"),
    }
    old.play("request", **variables)
    id_lines = (old.directory / "controller-state/keyops-controller/ids.jsonl").read_text().splitlines()
    request_id = json.loads(id_lines[-1])["request_id"]
    old.approve(request_id, "backup1")
    old.play("recover", keyops_request_id=request_id, **variables)
    assert list_recipients(old) == recipients
    assert_messages_decrypt(old)


def test_another_rotation_keeps_the_earlier_identities(load: Load) -> None:
    old = load("age")
    recipients = list_recipients(old)
    assert not old.play("provision").changed
    old.play("rotate", keyops_rotate_before=old.now.strftime("%Y-%m-%dT%H:%M:%SZ"))
    assert list_recipients(old)[1:] == recipients
    assert_messages_decrypt(old)
