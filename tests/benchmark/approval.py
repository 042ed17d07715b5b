# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Two agents approve a request for 20 keys, one after the other, with the playbook ``approve``.

    tests/tools/with-env python tests/benchmark/approval.py

Each has two key files under a passphrase. Beside it stand two plays that only ping, and the stretching of a passphrase
for four key files: less cannot be.
"""

from __future__ import annotations

import hashlib
import json
import os
import resource
import secrets
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / ".build" / "collections"), str(ROOT / "tests" / "lib")]

import goals
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.containers import pbes2

KEYS, ROUNDS, GOAL = 20, 3, 4.0
_PING = [{"hosts": "localhost", "connection": "local", "gather_facts": False, "tasks": [{"ansible.builtin.ping": {}}]}]


def main() -> None:
    with tempfile.TemporaryDirectory() as made:
        folder = Path(made)
        scene = story.create_scene(folder, agents=2)
        host = scene.machine("mail1")
        names = [f"{number}.key" for number in range(KEYS)]
        key_ids = [scene.generate(host, name) for name in names]
        for name in names:
            scene.archive(host, name)
        for agent in scene.agents:
            _encrypt_keys(agent)
        (folder / "ping.json").write_text(json.dumps(_PING))
        rounds = [(_approve(scene, key_ids), _ping(folder)) for _round in range(ROUNDS)]
    approving, pinging = min(ours for ours, _theirs in rounds), min(theirs for _ours, theirs in rounds)
    print(f"approving {KEYS} keys: {approving[0]:.1f} s, {approving[1]:.1f} s of CPU")
    print(f"two plays that ping: {pinging[0]:.1f} s, {pinging[1]:.1f} s of CPU")
    start = time.process_time()
    for _file in range(4):
        hashlib.pbkdf2_hmac("sha256", b"passphrase", b"salt", pbes2.ITERATIONS, 32)
    print(f"stretching a passphrase for 4 key files: {time.process_time() - start:.1f} s of CPU")
    goals.tell_most("approving, two agents one after the other, CPU", approving[1], GOAL, " s")


def _encrypt_keys(agent: story.Agent) -> None:
    (agent.folder / "passphrase").write_text(secrets.token_hex(16))
    for kind in ("encryption", "signing"):
        path = agent.folder / f"{kind}.key"
        plain = story.openssl("pkey", "-in", path, "-outform", "DER")
        wrapped = story.openssl("pkcs8", "-topk8", "-nocrypt", "-outform", "DER", "-inform", "DER", stdin=plain)
        sealed = pbes2.encrypt(wrapped, (agent.folder / "passphrase").read_text())
        path.write_bytes(pem.write("ENCRYPTED PRIVATE KEY", sealed))


def _approve(scene: story.Scene, key_ids: list[str]) -> tuple[float, float]:
    request = scene.ask(scene.machine("mail1"), key_ids, reason=f"benchmark {secrets.token_hex(4)}")
    spent = []
    for agent in scene.agents:
        variables = {
            "keyops_vault": {"backend": "sqlite", "path": str(scene.vault_path)},
            "keyops_request_id": request,
            "keyops_expected_owner": "mail1",
            "keyops_agent": agent.name,
            "keyops_agent_dir": str(agent.folder),
            "keyops_agent_passphrase": (agent.folder / "passphrase").read_text(),
            "keyops_approve_without_asking": True,
        }
        file = agent.folder / "approve.json"
        file.write_text(json.dumps(variables))
        spent.append(_play("keyops.lifecycle.approve", "-e", f"@{file}"))
    return spent[0][0] + spent[1][0], spent[0][1] + spent[1][1]


def _ping(folder: Path) -> tuple[float, float]:
    spent = [_play(str(folder / "ping.json")) for _agent in range(2)]
    return spent[0][0] + spent[1][0], spent[0][1] + spent[1][1]


def _play(*arguments: str) -> tuple[float, float]:
    """Seconds of wall time and of CPU."""
    # As users have it: without the packed modules that the tests keep.
    environment = {name: value for name, value in os.environ.items() if name != "ANSIBLE_CALLBACK_PLUGINS"}
    begin, before = time.perf_counter(), resource.getrusage(resource.RUSAGE_CHILDREN)
    command = ["ansible-playbook", *arguments]
    done = subprocess.run(
        command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    wall, after = time.perf_counter() - begin, resource.getrusage(resource.RUSAGE_CHILDREN)
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-2000:]
    return wall, after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


if __name__ == "__main__":
    main()
