# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a release wrote on hosts, at agents and in its vault, opens in this checkout, with the inventory of then."""

from __future__ import annotations

import json
import os
import random
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from agents.layers import count_unprotected_keys
from faults import killing, outside
from harness import prerequisites, soak
from plays import story

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

RELEASED = Path(__file__).parents[2] / "released"
KINDS = ("encryption", "signing", "wrapping")
ARCHIVES = sorted(RELEASED.glob("*.tar.xz"))


class Fleet:
    """The release's machines. They know each other below /srv, which is a folder of the test's own for each command."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder

    def run(self, *command: str) -> subprocess.CompletedProcess[str]:
        prerequisites.require("root")
        script = 'mount --bind "$1" /srv && shift && exec "$@"'
        program = [str(shutil.which("unshare")), "--mount", "--propagation", "private"]
        environment = {**os.environ, "ANSIBLE_NOCOLOR": "1", "ANSIBLE_LOCALHOST_WARNING": "0"}
        whole = [*program, "sh", "-c", script, "sh", str(self.folder), *command]
        return subprocess.run(whole, env=environment, capture_output=True, text=True, timeout=600, check=False)

    def play(self, names: str, *options: str) -> str:
        """Run playbooks of the collection to their success; returns what they printed."""
        playbooks = [f"keyops.lifecycle.{name}" for name in names.split()]
        played = self.run("ansible-playbook", "-i", str(RELEASED / "inventory.yml"), *playbooks, *options)
        assert played.returncode == 0, played.stdout[-4000:] + played.stderr[-2000:]
        return played.stdout


@pytest.fixture(params=ARCHIVES, ids=lambda path: path.name.partition(".")[0])
def fleet(request: pytest.FixtureRequest, tmp_path: Path) -> Fleet:
    subprocess.run(["tar", "--extract", "--file", str(request.param), "--directory", str(tmp_path)], check=True)
    return Fleet(tmp_path)


def test_an_upgrade_keeps_everything(fleet: Fleet) -> None:
    assert set(re.findall("changed=([0-9]+)", fleet.play("apply status"))) == {"0"}
    key = fleet.folder / "mail1" / "encryption.key"
    lost = key.read_bytes()
    key.unlink()

    asked = fleet.play("request", "-e", "keyops_host=mail1 keyops_reason='the key was deleted'")
    request = re.search("Request ID: +([0-9a-f]{64})", asked)[1]
    for name in ("agent-1", "agent-3"):
        agent = story.Agent(name, fleet.folder / name)
        agent.approve(fleet.folder / "vault.db", request, "mail1", **passphrases(agent))
    fleet.play("recover verify_log", "-e", f"keyops_host=mail1 keyops_request_id={request}")

    assert key.read_bytes() == lost
    opened = fleet.run(
        "openssl", "cms", "-decrypt", "-inform", "DER", "-in", "/srv/message.p7m", "-inkey", "/srv/mail1/encryption.key"
    )
    assert opened.stdout == "Encrypted before the upgrade.\n", opened.stderr


@pytest.mark.full
@pytest.mark.parametrize("fleet", [RELEASED / "b7604eb.tar.xz"], ids=["1.1.0"], indirect=True)
def test_an_upgraded_fleet_is_audited_and_rotated(fleet: Fleet) -> None:
    key = fleet.folder / "files1/files.key"
    released = key.read_bytes()
    key_id = outside.key_id(key)

    audit_variables = {
        "keyops_audit_paths": ["/srv/{{ inventory_hostname }}"],
        "keyops_audit_crypttab": "",
        "keyops_audit_dir": "/srv/audit",
    }
    fleet.play("provision status audit", "-e", json.dumps(audit_variables))
    audit = json.loads((fleet.folder / "audit/audit.json").read_text())
    assert audit["status"]["counts"]["recoverable"] == 3
    assert audit["summary"]["keys"] == 4
    assert audit["findings"] == []

    fleet.play("rotate", "-e", json.dumps({"keyops_rotate_key_ids": [key_id]}))
    assert outside.key_id(key) != key_id
    assert key.with_name(f"files.key.{key_id[:16]}").read_bytes() == released


@pytest.mark.parametrize("fleet", [RELEASED / "a03f6f0.tar.xz"], ids=["before the layer"], indirect=True)
def test_old_shares_get_their_layer(fleet: Fleet) -> None:
    """However often it is killed; and no key counts as protected before that is true."""
    agents = [story.Agent(f"agent-{number}", fleet.folder / f"agent-{number}") for number in (1, 2, 3)]
    for agent in agents:
        agent.make_post_quantum_key(signing_key_passphrase=f"public passphrase of {agent.name}")
    groups = [{"name": "security-office", "threshold": 2, "agents": [agent.option() for agent in agents]}]
    controller = story.Machine("controller", fleet.folder, fleet.folder / "vault.db")

    def protect() -> dict:
        return controller.run("share_protection", recovery_groups=groups)

    shutil.copy(fleet.folder / "vault.db", fleet.folder / "untouched.db")
    needed = killing.run_in_child(protect)[1]
    (fleet.folder / "untouched.db").replace(fleet.folder / "vault.db")
    for _kill in range(soak.times(3, soaked=100)):
        killing.run_in_child(protect, random.uniform(0, needed))
        assert count_unprotected_keys(controller.vault_path) > 0
    protect()
    assert not protect()["changed"]
    assert count_unprotected_keys(controller.vault_path) == 3
    with open_vault({"backend": "sqlite", "path": str(fleet.folder / "vault.db")}, False) as vault:
        plain = vault.list("shares/")
        assert [path.partition("/")[2] for path in vault.list("layered/")] == [path.partition("/")[2] for path in plain]
        vault.destroy(plain)
    assert count_unprotected_keys(controller.vault_path) == 0
    for agent in agents:
        proof = agent.prove(fleet.folder / "vault.db", **passphrases(agent))
        assert proof["opened"] == len(proof["results"]) > 0


def passphrases(agent: story.Agent) -> dict[str, str]:
    """Of all the agent's keys."""
    return {f"{kind}_key_passphrase": f"public passphrase of {agent.name}" for kind in KINDS}
