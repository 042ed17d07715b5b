# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""After a lost quorum, the commands that the status prints are run as printed."""

from __future__ import annotations

import json
import re
import shlex
import subprocess
import sys

import pytest
from agents import lost_quorum
from agents.lost_quorum import Firm, Officer
from plays import local_play


@pytest.fixture
def firm(tmp_path):
    """The key of mail1 is archived to 2 of anna, ben and carl."""
    made = Firm(tmp_path, lost_quorum.enrol(tmp_path / "people"))
    made.archive("mail1")
    return made


def write_inventory(firm):
    host = firm.directory / "mail1"
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_vault": {"path": str(firm.path), "create": True},
        "keyops_recovery_groups": firm.groups(),
    }
    mail1 = {
        "keyops_state_dir": str(host / "state"),
        "keyops_key_owner": "owner",
        "keyops_keys": [{"key": str(host / "mail.key"), "usage": "key_agreement", "algorithm": "ec-p256"}],
    }
    (firm.directory / "inventory.json").write_text(json.dumps({"all": {"vars": variables, "hosts": {"mail1": mail1}}}))


def run(firm, command):
    """Return the exit code and the output of a command line."""
    done = subprocess.run(
        [local_play.CHECKOUT / "tests/tools/with-env", *shlex.split(command)],
        cwd=firm.directory,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
        timeout=600,
    )
    return done.returncode, done.stdout + done.stderr


def play(firm, playbook, arguments=""):
    return run(firm, f"ansible-playbook -i inventory.json keyops.lifecycle.{playbook} {arguments}")


def find_command(text, playbook):
    """Return the first printed command that runs a playbook."""
    return re.findall(rf"ansible-playbook -i \S+ keyops\.lifecycle\.{playbook}[^\"\n]*", text)[0]


def test_the_commands_that_the_status_prints_lead_to_success(firm):
    gone = firm.archive("gone")
    firm.lose(anna="dora", ben="emil", carl="finn")
    write_inventory(firm)
    code, status = play(firm, "status")
    assert code == 2, status

    assert "Recorded the group office" in play(firm, "agents")[1]
    code, text = run(firm, find_command(status, "apply"))
    assert code == 0, text
    write_off = find_command(status, "agents -e keyops_write_off")
    code, text = run(firm, write_off.replace("KEY_ID", gone).replace("REASON", "stolen"))
    assert "Wrote off" in text, text
    assert "Waiting for dora, emil, finn. Run this playbook again" in text, text

    Officer(firm).finish()
    code, text = play(firm, "agents")
    assert code == 0, text
    assert "The former agents anna, ben, carl" in text
    code, text = play(firm, "status")
    assert code == 0, text
    assert "keyops.lifecycle.agents" not in text


def test_the_approval_of_a_retirement_verifies_the_new_shares(firm):
    firm.lose(anna="dora", ben="emil")
    firm.archive("mail1")
    officer = Officer(firm)
    officer.reply(officer.find_letter("carl"))
    letter = officer.keep_letter("dora")

    key = firm.people["dora"].folder / "encryption.key"
    own_key = key.read_bytes()
    key.write_bytes((firm.people["emil"].folder / "encryption.key").read_bytes())
    answered = officer.answer(letter["files"])
    assert answered.exit_code == 1, answered.output
    officer.deliver(answered.replies)
    officer.run()
    assert firm.count_first_shares() == 3

    key.write_bytes(own_key)
    officer.reply(letter)
    officer.run()
    assert firm.count_first_shares() == 0
