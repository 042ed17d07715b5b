# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A folder of PKCS#12 files moves into the vault with the play of move-in.md, and a quorum gives a key back.

KEYOPS_PKCS12_FILES=200 tests/tools/with-env pytest -s tests/integration/archive/test_pkcs12_folder.py
"""

from __future__ import annotations

import json
import os
import re
import secrets
import time
from pathlib import Path

import yaml
from plays import host_side, story
from plays.local_play import Controller

PAGE = Path(__file__).parents[3] / "docs/how-to/move-in.md"
FILES = int(os.environ.get("KEYOPS_PKCS12_FILES", "4"))
OWNER = "alice@example.com"


def make(path: Path, passphrase: str) -> None:
    """What an authority or a mail program exports."""
    key, certificate = path.with_suffix(".key"), path.with_suffix(".pem")
    story.create_key_and_certificate(key, certificate, path.stem, "RSA:2048", "keyEncipherment")
    inputs = ("-inkey", key, "-in", certificate, "-passout", f"pass:{passphrase}", "-out", path)
    host_side.openssl("pkcs12", "-export", "-name", path.stem, *inputs)
    key.unlink(), certificate.unlink()


def example(title: str) -> list | dict:
    """A file that the page shows, by the comment in its first line."""
    match = re.search(rf"```yaml\n(# {re.escape(title)}.*?)```", PAGE.read_text(), re.DOTALL)
    assert match is not None
    return yaml.safe_load(match[1])


def test_the_play_of_the_page(tmp_path: Path) -> None:
    scene = story.create_scene(tmp_path / "scene")
    host, controller = scene.machine("office"), Controller(tmp_path)
    passphrases = {host.folder / f"alice-{number}.p12": secrets.token_urlsafe(12) for number in range(FILES)}
    for path, passphrase in passphrases.items():
        make(path, passphrase)

    (name,) = example("old-keys.yml")
    (tmp_path / "old-keys.yml").write_text(json.dumps({name: {str(path): text for path, text in passphrases.items()}}))
    (play,) = example("archive-old-keys.yml")
    state = str(host.folder / "state")
    play["vars"] = {
        "keyops_vault": {"path": str(scene.vault_path), "create": True},
        "keyops_recovery_groups": scene.groups(),
    }
    play["module_defaults"] = {"keyops.lifecycle.key_archive": {"state_dir": state}}
    playbook = tmp_path / "archive-old-keys.yml"
    playbook.write_text(json.dumps([{**play, "hosts": host.name}]))
    begin = time.monotonic()
    output = controller.start_file(host, playbook).finish()
    print(f"{FILES} PKCS#12 files archived in one task: {time.monotonic() - begin:.1f} s with the start of Ansible")
    assert "changed=1" in output
    assert not any(passphrase in output for passphrase in passphrases.values())
    assert "changed=0" in controller.start_file(host, playbook).finish()

    wanted = list(passphrases)[FILES // 2]
    unlocked = ("-passin", f"pass:{passphrases[wanted]}", "-nocerts", "-nodes")
    public_key = host_side.openssl("pkey", "-pubout", stdin=host_side.openssl("pkcs12", "-in", wanted, *unlocked))
    key_id = story.canonical.hash_bytes(host_side.openssl("pkey", "-pubin", "-outform", "DER", stdin=public_key))
    for path in passphrases:
        path.unlink()
    request_id = scene.ask(host, [key_id], owner=OWNER)
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, OWNER)
    back = host.folder / "back"
    into = {"keyops_recover_into": {"folder": str(back)}}
    controller.playbook(host, "recover", {"keyops_request_id": request_id, "keyops_state_dir": state, **into})
    assert host_side.openssl("pkey", "-in", back / f"{key_id}.key", "-pubout") == public_key
    assert (back / f"{key_id}.pem").exists()
