# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""With ansible-playbook: a policy that cannot be read does not stop a recovery, and a drill is exempt."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from plays import story

from ansible_collections.keyops.lifecycle.tests.unit.roles.test_adopt import write_inventory
from ansible_collections.keyops.lifecycle.tests.unit.roles.test_audit_folder import run


def lose_key(directory: Path, policy: object) -> Path:
    """Archive and remove a key of the host mail1, and return the path of an inventory with this policy."""
    scene = story.create_scene(directory, agents=2)
    host = scene.machine("mail1")
    scene.generate(host)
    scene.archive(host)
    (host.folder / "mail.key").unlink()
    requester = scene.requester(host)
    variables = {
        "keyops_keys": [{"key": str(host.folder / "mail.key"), "usage": "key_agreement"}],
        "keyops_state_dir": str(host.folder / "state"),
        "keyops_recovery_groups": scene.groups(),
        "keyops_requester_key": requester["signing_key"],
        "keyops_requester_certificate": Path(requester["signing_certificate"]).read_text(),
        "keyops_policy": policy,
    }
    return write_inventory(directory, mail1=variables)


@pytest.mark.parametrize("is_missing", [True, pytest.param(False, marks=pytest.mark.full)])
def test_missing_or_empty_policy_file_only_warns(tmp_path: Path, is_missing: bool) -> None:
    inventory = lose_key(tmp_path, f"{{{{ lookup('file', '{tmp_path}/policy.yml') | from_yaml }}}}")
    if not is_missing:
        (tmp_path / "policy.yml").touch()
    play = {"hosts": "mail1", "gather_facts": False, "roles": ["keyops.lifecycle.recovery"]}
    (tmp_path / "play.yml").write_text(json.dumps([play]))

    code, text = run(tmp_path, inventory, "play.yml", "-e", "keyops_reason=lost")

    assert code == 0 and "Request ID" in text, text[-3000:]
    assert "the policy is not checked" in text


def test_drill_is_exempt(tmp_path: Path) -> None:
    inventory = lose_key(tmp_path, {"all_usages": {"protection": ["token"]}})
    variables = {"keyops_host": "mail1", "keyops_drill_folder": str(tmp_path / "drill")}

    code, text = run(tmp_path, inventory, "keyops.lifecycle.drill", "-e", json.dumps(variables))

    assert code == 0 and "Request ID" in text, text
    assert "against the policy" not in text
