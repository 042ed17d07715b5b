# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Exit codes of the playbooks, as users run them."""

import json
import os
import shutil
import subprocess
import sys

import pytest
from agents import command, company
from plays import local_play


def play(directory, name, inventory, *arguments, **environment):
    (directory / "inventory.json").write_text(json.dumps({"all": inventory}))
    argv = [local_play.CHECKOUT / "tests/tools/with-env", "ansible-playbook", "-i", "inventory.json"]
    done = subprocess.run(
        [*argv, f"keyops.lifecycle.{name}", *arguments],
        cwd=directory,
        env={**os.environ, **environment},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
        timeout=600,
    )
    return done.returncode, done.stdout + done.stderr


def test_the_status_contacts_no_host_and_fails_for_a_key_that_is_not_recoverable(tmp_path):
    firm = company.Company(tmp_path, company.enrol(tmp_path / "people"))
    key_id = firm.archive("mail1")
    firm.controller.run("key_hold", keys=[key_id], reason="{{ 6 * 7 }}")

    def show(*arguments):
        own = {"keyops_vault": {"path": str(firm.path), "create": True}, "keyops_recovery_groups": firm.groups()}
        hosts = {"mail1": {**own, "ansible_connection": "there-is-no-such-plugin"}}
        return play(tmp_path, "status", {"hosts": hosts, "vars": {"keyops_strict": True}}, *arguments)

    code, text = show()
    assert code == 0 and "1 recoverable" in text and "1 key: {{ 6 * 7 }}" in text and "Without a host" not in text, text
    firm.lost = {"anna", "ben"}
    code, text = show("-e", "keyops_find=mail1 keyops_status_file=out.json")
    assert code == 2 and key_id in text and "lost: anna, ben" in text, text
    assert json.loads((tmp_path / "out.json").read_text())["counts"]["not_recoverable"] == 1


@pytest.mark.full
def test_the_audit_waits_for_a_slow_host_under_the_strategy_free(tmp_path):
    slow = tmp_path / "slow-python"
    slow.write_text(f'#!/bin/sh\nsleep 5; exec {sys.executable} "$@"\n')
    slow.chmod(0o700)
    (tmp_path / "keys").mkdir()
    hosts = {"a": {"ansible_python_interpreter": sys.executable}, "b": {"ansible_python_interpreter": str(slow)}}
    common = {
        "ansible_connection": "local",
        "keyops_audit_crypttab": "",
        "keyops_audit_paths": [f"{tmp_path}/keys"],
        "keyops_state_dir": f"{tmp_path}/state",
    }
    code, text = play(tmp_path, "audit", {"hosts": hosts, "vars": common}, ANSIBLE_STRATEGY="free")
    assert code == 0, text


def test_decide_merge_and_deposit_fail_while_work_is_left(tmp_path):
    firm = company.Company(tmp_path, company.enrol(tmp_path / "people"), escrow=True)
    key_id = firm.archive("mail1")

    def run(name, variables):
        own = {
            "keyops_vault": {"path": str(firm.path), "create": True},
            "keyops_recovery_groups": firm.groups(),
            "keyops_strict": True,
        }
        return play(tmp_path, name, {"hosts": {"mail1": {}}, "vars": own}, "-e", variables)

    firm.people["ben"].make_post_quantum_key()
    firm.controller.run("share_protection", recovery_groups=firm.groups())
    code, text = run("decide", f"keyops_purpose=protect keyops_decision_id={firm.ask_decision('protect', key_id)}")
    assert code == 2 and "0 of 1 key(s) are protected" in text and "Waiting for: anna, ben" in text, text

    copy = shutil.copy(firm.path, tmp_path / "copy.db")
    firm.people["nina"].hand_over(copy, firm.people["pia"])
    firm.people["pia"].take_over(copy, firm.people["nina"])
    code, text = run("merge", f"keyops_vault_copy={copy}")
    assert code == 2 and "1 statement(s) in the copy were not merged" in text, text
    firm.replace("notary", "nina", "pia")
    code, text = run("merge", f"keyops_vault_copy={copy} keyops_accept_rollback=test")
    assert code == 0 and "signed by: " in text, text

    files = f"keyops_deposit_file={firm.deposit_path} keyops_deposit_key={tmp_path}/people/officer.key"
    code, text = run("deposit", f"keyops_deposit_group=notary {files}")
    assert code == 2 and "cannot decrypt 1 key(s)" in text, text


def test_a_failed_proof_fails_the_answer_and_the_playbook_agents(tmp_path):
    firm = company.Company(tmp_path, company.enrol(tmp_path / "people"))
    firm.archive("mail1")
    firm.controller.run("recovery_agents", recovery_groups=firm.groups())
    anna = firm.people["anna"].folder
    shutil.copy(firm.people["ben"].folder / "encryption.key", anna)

    answered = command.run(*command.list_answer_arguments(anna, firm.path, "prove"), status=1)
    assert "the step is incomplete, and your reply says so" in answered, answered
    own = {"keyops_vault": {"path": str(firm.path), "create": True}, "keyops_recovery_groups": firm.groups()}
    code, text = play(tmp_path, "agents", {"hosts": {"mail1": {}}, "vars": own})
    assert code == 2 and "FAILED" in text.split("TASK [Show the progress]")[1].split("TASK [")[0], text
