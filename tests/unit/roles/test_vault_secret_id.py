# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The role vault says how long a secret ID is good in a unit that people use for such a time."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

import yaml

CHECKOUT = Path(__file__).resolve().parents[3]
WORDS = {
    0: "never expires",
    45: "is valid for 45 seconds",
    600: "is valid for 10 minutes",
    3600: "is valid for 60 minutes",
    9000: "is valid for 2.5 hours",
    86400: "is valid for 24 hours",
    7776000: "is valid for 90 days",
}


def test_how_long_a_secret_id_is_good(tmp_path: Path) -> None:
    task = yaml.safe_load((CHECKOUT / "roles/vault/tasks/duties.yml").read_text())[-1]
    tasks = [
        {**task, "vars": {**task["vars"], "__keyops_vault_duties_result": {"secret_id_seconds": seconds}}}
        for seconds in (*WORDS, None)
    ]
    play = {"hosts": "localhost", "connection": "local", "gather_facts": False, "tasks": tasks}
    (tmp_path / "play.json").write_text(json.dumps([play]))
    command = [CHECKOUT / "tests/tools/with-env", "ansible-playbook", "-i", "localhost,", "play.json"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=120)
    text = done.stdout + done.stderr
    assert done.returncode == 0, text
    assert [line for line in text.splitlines() if line.startswith("A new secret ID")] == [
        f"A new secret ID {words}." for words in WORDS.values()
    ]
