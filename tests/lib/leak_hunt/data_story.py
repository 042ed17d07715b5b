# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A departed owner's case: what is encrypted to host1's keys is decrypted on host2, which has them in memory only."""

from __future__ import annotations

import os
import random
import re
import secrets
import signal
import time
from pathlib import Path

from key_files.post_quantum_files import openssl
from leak_hunt import post_quantum, story
from leak_hunt.needles import Secret
from leak_hunt.world import AGENTS, World

#: On host2.
FOLDER = "/srv/cases/leak"
#: Of host1, each with a CSR in its directory if it can sign one.
KEYS = ("encryption", "agreement", "ml-kem")


def play(world: World) -> None:
    """From the request to the sealed folder, with a kill on the way."""
    contents = {name: _send(world, name) for name in KEYS}
    case = {
        "keyops_host": "host2",
        "ansible_python_interpreter": post_quantum.PYTHON,
        "keyops_data_owner": "host1",
        "keyops_reason": "left",
        "keyops_data_folder": FOLDER,
        "keyops_data_sources": [{"src": f"/srv/evidence/{name}.p7m", "dest": f"mail/{name}"} for name in KEYS],
    }
    command = ("keyops.lifecycle.recover_data", "-e", f"@{world.write('case.yml', case)}")
    output = world.play(*command, "--diff", debug=True)
    story.look_at_keys(world)  # the request's one-time key
    match = re.search(r"Request ID: +([0-9a-f]{64})", output)
    assert match
    for agent in AGENTS[:2]:
        world.approve(agent, match[1])
    world.play(*command, "--check", "--diff", debug=True)
    _be_killed(world, *command)
    world.play(*command, "--diff", pipelining=True, debug=True)
    for name, content in contents.items():
        recovered = world.fleet.root("host2") / FOLDER[1:] / "mail" / name
        assert recovered.read_bytes() == content


def _send(world: World, name: str) -> bytes:
    """Something secret, which openssl encrypts to a key of host1 and lays on host2."""
    # All of it is random: the search looks for parts of a secret, so a common prefix would match the other message.
    content = secrets.token_hex(24).encode()
    world.secrets.append(Secret(f"recovered {name}", content, "text"))
    world.belongs[f"recovered {name}"] = {f"host2 {FOLDER}/mail/{name}"}
    certificate = _certify(world, world.fleet.root("host1") / f"etc/keyops/{name}.key")
    (world.base / "search" / f"{name}.pem").write_bytes(certificate)
    recipient = ("-recip", world.base / "search" / f"{name}.pem")
    folder = world.fleet.root("host2") / "srv/evidence"
    folder.mkdir(mode=0o700, exist_ok=True)
    sealed = openssl("cms", "-encrypt", "-binary", "-aes-256-gcm", "-outform", "DER", *recipient, stdin=content)
    (folder / f"{name}.p7m").write_bytes(sealed)
    return content


def _certify(world: World, key: Path) -> bytes:
    """Issue a certificate from a key's CSR or, if it has none, from its public key."""
    if key.with_suffix(".csr").exists():
        return issue(world, key.with_suffix(".csr"))
    public_key = world.base / "search" / f"{key.stem}.pub"
    openssl("pkey", "-in", key, "-pubout", "-out", public_key)
    return openssl("x509", "-new", "-subj", f"/CN={key.stem}", "-force_pubkey", public_key, *_prepare_ca(world))


def issue(world: World, request: Path) -> bytes:
    """Issue a certificate with the extensions that a CSR requests."""
    return openssl("x509", "-req", "-in", request, *_prepare_ca(world), "-copy_extensions", "copy")


def _prepare_ca(world: World) -> tuple[str, ...]:
    """Create a CA once, in a directory that is not searched, and return openssl's options for signing with it."""
    ca = world.base / "search" / "ca.pem"
    if not ca.exists():
        openssl("req", "-x509", "-newkey", "rsa:2048", "-noenc", "-subj", "/CN=CA", "-keyout", ca, "-out", f"{ca}.crt")
    return ("-CA", f"{ca}.crt", "-CAkey", str(ca))


def _be_killed(world: World, *command: object) -> None:
    """The controller dies while the host works, and so does what runs on the host."""
    started = world.start(*command, debug=True)
    story.module_process(world, "host2")
    time.sleep(random.uniform(0, 3))
    os.killpg(started.pid, signal.SIGKILL)
    started.wait(60)
    end = time.monotonic() + 600
    while story.modules(world, "host2"):
        assert time.monotonic() < end
        time.sleep(0.1)
