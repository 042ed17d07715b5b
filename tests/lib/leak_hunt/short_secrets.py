# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Passphrases of 4 to 8 characters, taken from key IDs that modules return: Ansible's masking would destroy those."""

from __future__ import annotations

import subprocess
from dataclasses import dataclass, field
from pathlib import Path

from leak_hunt import key_numbers
from leak_hunt.world import AGENTS, World

#: The keys of host2 that get such a passphrase, and its length.
LENGTHS = {"short4": 4, "short6": 6, "short8": 8}


@dataclass
class ShortKeys:
    """Key IDs and passphrases by name, and the requester's passphrase."""

    key_ids: dict[str, str] = field(default_factory=dict)
    passphrases: dict[str, str] = field(default_factory=dict)
    requester: str = ""


def play(world: World, requester_passphrase: str) -> ShortKeys:
    """Encrypt the keys anew with parts of their IDs, behind Ansible's back, then do everything with them."""
    keys = ShortKeys()
    folder = world.fleet.root("host2") / "etc/keyops"
    for name, length in LENGTHS.items():
        path = folder / f"{name}.key"
        keys.key_ids[name] = key_id = key_numbers.key_id(key_numbers.load(path.read_bytes(), None))
        keys.passphrases[name] = key_id[30 : 30 + length]
        _encrypt(path, None, keys.passphrases[name])
        (world.fleet.root("host2") / "var/lib/keyops/receipts" / f"{key_id}.json").unlink()
    keys.requester = keys.key_ids["short4"][40:46]
    _encrypt(folder / "signature.key", requester_passphrase, keys.requester)
    items = [{"key": f"/etc/keyops/{name}.key", "passphrase": text} for name, text in keys.passphrases.items()]
    declared = {"usage": "key_agreement", "accept_declared_usage": True}
    variables = {
        "leak_short": [{**item, **declared} for item in items],
        "leak_short_back": [{**item, "key_id": key_id} for item, key_id in zip(items, keys.key_ids.values())],
        "leak_short_wanted": [{"key_id": key_id} for key_id in keys.key_ids.values()],
        "leak_short_requester": keys.requester,
    }
    requests = world.fleet.root("host2") / "var/lib/keyops/requests"
    earlier_requests = set(requests.glob("*.json"))
    options = ("-e", f"@{world.write('short.yml', variables)}")
    world.play("short", *options, debug=True)
    (request_file,) = set(requests.glob("*.json")) - earlier_requests
    for agent in AGENTS[1:]:
        world.approve(agent, request_file.stem)
    world.play("short_recovery", *options, "-e", f"leak_short_request_id={request_file.stem}", debug=True)
    return keys


def _encrypt(path: Path, old: str | None, new: str) -> None:
    # A new process's arguments would be seen by the sampler, which is there to see that; so by descriptors.
    command = ["openssl", "pkcs8", "-topk8", "-in", path, "-passin", "fd:0", "-passout", "fd:0"]
    texts = f"{old or 'none'}\n{new}\n".encode()
    done = subprocess.run(command, input=texts, capture_output=True, check=True)
    path.write_bytes(done.stdout)
