# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A worker of a real Ansible finds the play's own listener for rotated keys, however it was added."""

import json
import os
import subprocess
from pathlib import Path

PROBE = """
from ansible.plugins.action import ActionBase
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import rotation_listeners

class ActionModule(ActionBase):
    def run(self, tmp=None, task_vars=None):
        return {"failed": rotation_listeners.has_any() is not self._task.args["expected"]}
"""
TOPIC = "keyops key rotated"
HANDLER = {"name": "Reload", "ansible.builtin.debug": {}}
OWN_ROLE = {"ansible.builtin.import_role": {"name": "keyops.lifecycle.rotate"}, "tags": "skipped"}
ABSENT, PRESENT = ({"probe": {"expected": expected}} for expected in (False, True))
PLAYS = {
    "only other handlers": {"tasks": [OWN_ROLE, ABSENT], "handlers": [{**HANDLER, "listen": f"no {TOPIC}"}]},
    "a topic": {"tasks": [OWN_ROLE, PRESENT], "handlers": [{**HANDLER, "listen": TOPIC}]},
    "a name": {"tasks": [PRESENT], "handlers": [{**HANDLER, "name": TOPIC}]},
    "a role of the play": {"tasks": [PRESENT], "roles": ["site"], "strategy": "free"},
    "an included role": {"tasks": [ABSENT, {"ansible.builtin.include_role": {"name": "site"}}, PRESENT]},
}


def test_only_listeners_of_the_user_count(tmp_path: Path) -> None:
    plays = [{"name": name, "hosts": "all", "gather_facts": False, **play} for name, play in PLAYS.items()]
    files = {
        "play.json": json.dumps(plays),
        "action_plugins/probe.py": PROBE,
        "roles/site/handlers/main.yml": json.dumps([{**HANDLER, "listen": ["another topic", TOPIC]}]),
    }
    for name, content in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(content)

    done = subprocess.run(
        ["ansible-playbook", "-i", "web1,", "-c", "local", "--skip-tags", "skipped", str(tmp_path / "play.json")],
        env={**os.environ, "ANSIBLE_NOCOLOR": "1"},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )

    assert done.returncode == 0 and done.stdout.count("TASK [probe]") == 6, done.stdout + done.stderr
