# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role audit keeps hosts' rows out of Ansible's variables, in private files that a failed play does not leave."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

CHECKOUT = Path(__file__).resolve().parents[3]
_FORM = (serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())


def test_rows_are_in_a_private_file_until_the_play_fails(tmp_path: Path) -> None:
    local, searched = tmp_path / "local", tmp_path / "searched"
    searched.mkdir()
    (searched / "found.key").write_bytes(ec.generate_private_key(ec.SECP256R1()).private_bytes(*_FORM))
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_audit_crypttab": "",
        "keyops_audit_paths": [str(searched)],
        "keyops_state_dir": str(tmp_path / "state"),
    }
    expected = [
        "__keyops_audit_gathered.searched.files == 1",
        "'found.key' not in __keyops_audit_gathered | to_json",
        "'found.key' in lookup('file', path)",
        "lookup('pipe', 'stat -c %a ' ~ path ~ ' ' ~ path | dirname).split() == ['600', '700']",
    ]
    path = f"{{{{ lookup('pipe', 'find {local} -name keyops-spool-*') }}}}"
    tasks = [
        {"ansible.builtin.include_role": {"name": "keyops.lifecycle.audit", "tasks_from": "gather.yml"}},
        {"ansible.builtin.assert": {"that": expected}, "vars": {"path": path}},
        {"ansible.builtin.fail": {"msg": "failed before the rows were read"}},
    ]
    play = {"hosts": "web1", "gather_facts": False, "vars": variables, "tasks": tasks}
    (tmp_path / "play.json").write_text(json.dumps([play]))
    command = ["env", f"ANSIBLE_LOCAL_TEMP={local}", "ansible-playbook", "-i", "web1,", "play.json"]
    done = subprocess.run(
        [CHECKOUT / "tests" / "tools" / "with-env", *command],
        capture_output=True,
        text=True,
        timeout=240,
        check=False,
        stdin=subprocess.DEVNULL,
        cwd=tmp_path,
        env={**os.environ, "ANSIBLE_NOCOLOR": "1"},
    )
    assert done.returncode == 2 and "failed before the rows were read" in done.stdout, done.stdout + done.stderr
    assert not list(local.iterdir())
