# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An auditor checks volumes without having their passphrases."""

import json
import subprocess
import sys

from luks import luks_images


def test_the_scan_does_not_evaluate_a_passphrase(tmp_path):
    uuid = luks_images.create(tmp_path / "data.img")
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "directory": str(tmp_path),
        "keyops_disks": [{"device": "{{ directory }}/data.img", "passphrase": "{{ withheld }}", "retired": "no"}],
    }
    options = {"volumes": {"declared_as": "keyops_disks"}, "state_dir": f"{tmp_path}/state"}
    tasks = [
        {"keyops.lifecycle.private_key_info": options, "register": "scan"},
        {"ansible.builtin.assert": {"that": f"scan.volumes.headers[0].uuid == '{uuid}'"}},
    ]
    play = {"hosts": "web1", "gather_facts": False, "vars": variables, "tasks": tasks}
    (tmp_path / "play.json").write_text(json.dumps([play]))
    command = ["ansible-playbook", "-i", "web1,", str(tmp_path / "play.json")]
    done = subprocess.run(command, capture_output=True, text=True, timeout=240, check=False, stdin=subprocess.DEVNULL)
    assert done.returncode == 0, done.stdout + done.stderr
