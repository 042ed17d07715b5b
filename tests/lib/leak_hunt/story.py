# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The story whose every trace is searched: from enrolling agents to recovered, retired and killed keys."""

from __future__ import annotations

import base64
import json
import os
import random
import re
import signal
import sqlite3
import subprocess
import time
from collections import defaultdict
from pathlib import Path

from agents import first_proofs
from Cryptodome.Protocol.SecretSharing import Shamir
from leak_hunt import age_identities, disk_keys, key_numbers, post_quantum
from leak_hunt.needles import Secret
from leak_hunt.short_secrets import LENGTHS
from leak_hunt.world import AGENTS, World

from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import post_quantum_layer_open

#: Keys of the hosts: name, usage, algorithm, whether it has a passphrase, whether that is a nasty one.
KEYS = {
    "host1": [
        ("signature", "signature", "ec-p256", True, False),
        ("authority", "certificate_signing", "rsa-2048", True, True),
        ("login", "authentication", "ed25519", True, False),
        ("encryption", "key_transport", "rsa-2048", True, True),
        ("agreement", "key_agreement", "ec-p384", False, False),
        ("x25519", "key_agreement", "x25519", True, False),
        ("retired", "key_agreement", "ec-p256", True, False),
        ("renewed", "key_transport", "rsa-2048", True, False),
        ("seal", "signature", "ec-p256", False, False),
        ("ml-dsa", "signature", "ml-dsa-65", False, False),
        ("ml-kem", "key_transport", "ml-kem-768", False, False),
    ],
    "host2": [
        ("signature", "signature", "ec-p384", True, True),
        ("login", "authentication", "ed448", True, False),
        ("encryption", "key_transport", "rsa-3072", True, False),
        ("x448", "key_agreement", "x448", True, False),
        ("issued", "key_agreement", "ec-p256", True, False),
        *((name, "key_agreement", "ec-p256", False, False) for name in LENGTHS),
    ],
}
_REQUESTED = ("authority", "login", "signature", "encryption", "agreement", "seal", "issued", "ml-dsa")
#: Those whose certificates are rotated with them.
CERTIFIED = ("encryption", "seal")
#: A key, its successor, and those that it replaced.
_KEY_FILE = re.compile(r"(.+\.key)(\.next|\.[0-9a-f]{16})?")


def prepare(world: World) -> None:
    """Enrol the agents, and write the inventory."""
    for number, (agent, algorithm) in enumerate(zip(AGENTS, ("rsa-3072", "ec-p256", "ec-p384"), strict=True)):
        chosen = world.new_passphrase(agent, nasty=number == 1)  # it is only typed, so it belongs in no file
        options = ("--dir", world.base / "agents" / agent, "--algorithm", "encryption", algorithm)
        world.act(agent, "enrol", agent, *options, typed=[chosen, chosen])
    world.write("inventory/group_vars/all.yml", {"leak_base": str(world.base)})
    folder = world.base / "agents"
    entries = [
        f"{{{{ lookup('ansible.builtin.file', '{folder}/{agent}/agent.yml') | from_yaml }}}}" for agent in AGENTS
    ]
    world.write(
        "inventory/group_vars/fleet.yml",
        {
            "ansible_become": True,
            "keyops_vault": {"backend": "sqlite", "path": str(world.vault), "create": True},
            "keyops_post_quantum": True,
            "keyops_wheels": str(post_quantum.download_wheels()),
            "keyops_minimum_threshold": 2,
            "keyops_recovery_groups": [{"name": "office", "threshold": 2, "agents": entries}],
            "keyops_requester_key": "/etc/keyops/signature.key",
            "keyops_requester_passphrase": "{{ leak_passphrases.signature }}",
            "keyops_requester_certificate": "/etc/keyops/signature.pem",
        },
    )
    for host, rows in KEYS.items():
        _write_keys(world, host, rows)


def _write_keys(world: World, host: str, rows: list[tuple]) -> None:
    file = world.base / "inventory/host_vars" / f"{host}.yml"
    passphrases, keys = {}, []
    for name, usage, algorithm, protected, nasty in rows:
        item = {"key": f"/etc/keyops/{name}.key", "usage": usage, "algorithm": algorithm}
        if protected:
            passphrases[name] = item["passphrase"] = world.new_passphrase(f"{host} {name}", file, nasty=nasty)
        if name in _REQUESTED:
            item["request"] = {"path": f"/etc/keyops/{name}.csr", "subject": f"CN={name}.{host}.example.com"}
        if name in CERTIFIED:
            item["certificate"] = f"/etc/keyops/{name}.pem"
            item["issuer"] = "{{ leak_rotation_issuer | default(false) }}"
        if name == "issued":
            item["issuer"] = _make_issuer(world, file)
        keys.append(item)
    variables = {
        "leak_passphrases": passphrases,
        "keyops_keys": [*keys, age_identities.ITEM],
        "keyops_disks": [disk_keys.create_volume(world, host, file)],
    }
    if host == "host1":
        variables["ansible_python_interpreter"] = post_quantum.PYTHON
    world.write(f"inventory/host_vars/{host}.yml", variables)


def _make_issuer(world: World, inventory_file: Path) -> dict:
    """A CA on the controller, whose key and passphrase no host may get."""
    (world.base / "ca").mkdir(mode=0o700)
    key, certificate = world.base / "ca/ca.key", world.base / "ca/ca.pem"
    text = world.new_passphrase("file CA", inventory_file, nasty=True)
    new = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-keyout", key, "-passout", "stdin"]
    command = ["openssl", "req", "-x509", *new, "-subj", "/CN=CA", "-addext", "keyUsage=keyCertSign", "-days", "900"]
    subprocess.run([*command, "-out", certificate], input=text.encode() + b"\n", capture_output=True, check=True)
    world.add_key("file CA", key.read_bytes(), text)
    return {"authority": {"key": str(key), "key_passphrase": text, "certificate": str(certificate), "crl_url": False}}


def look_at_keys(world: World) -> None:
    """Learn the private numbers of all keys that exist now."""
    opened_by = {item.name: item.value.decode() for item in world.secrets if item.kind == "text"}
    for agent in AGENTS:
        for path in sorted((world.base / "agents" / agent).glob("*.key")):
            world.add_key(f"{agent} {path.name}", path.read_bytes(), opened_by[f"{agent}: passphrase"])
    for host in world.fleet.hosts:
        age_identities.add_secrets(world, host)
        for path in sorted((world.fleet.root(host) / "etc/keyops").iterdir()):
            named = _KEY_FILE.fullmatch(path.name)
            if named is None:
                continue
            text = opened_by.get(f"{host} {named[1].removesuffix('.key')}: passphrase")
            places = [] if b"ENCRYPTED" in path.read_bytes() else [f"{host} /etc/keyops/{path.name}"]
            world.add_key(f"{host} {named[1]}", path.read_bytes(), text, *places)
        for path in (world.fleet.root(host) / "var/lib/keyops/requests").glob("*.json"):
            content = json.loads(path.read_text())
            for name in ("one_time_key", "post_quantum_key"):
                if name in content:
                    world.add_key(f"{host} {name}", base64.b64decode(content[name]), None)


def play(world: World) -> None:
    """The story up to its good end; raises where it goes wrong."""
    prepare(world)
    world.play("prepare", debug=True)
    world.prepared = time.time()
    age_identities.generate(world, "host2")
    look_at_keys(world)
    world.play("keyops.lifecycle.provision", "--check", "--diff")
    world.play("keyops.lifecycle.provision", "--diff", debug=True)
    look_at_keys(world)
    world.play("keyops.lifecycle.provision", "--diff", pipelining=True, debug=True)
    assert (world.fleet.root("host2") / "etc/keyops/issued.pem").exists()
    world.play("look", debug=True)
    for host in ("host1", "host2"):
        certify(world, host)
    request_id = _lose_and_ask(world)
    look_at_keys(world)
    for agent in AGENTS[:2]:
        world.approve(agent, request_id)
    wanted = ("-e", "keyops_host=host1", "-e", f"keyops_request_id={request_id}")
    world.play("keyops.lifecycle.recover", *wanted, "--check", "--diff")
    world.play("keyops.lifecycle.recover", *wanted, "--diff", pipelining=True, debug=True)
    look_at_keys(world)
    for agent in AGENTS[:2]:
        first_proofs.add(world.vault, [world.base / "agents" / agent], world.get_passphrase(agent))
    world.play("retire", "--diff", debug=True)
    look_at_keys(world)


def certify(world: World, host: str) -> None:
    """A certificate for the host's requester, made by openssl behind Ansible's back."""
    folder = world.fleet.root(host) / "etc/keyops"
    text = world.get_passphrase(f"{host} signature").encode()
    command = ["openssl", "req", "-x509", "-key", folder / "signature.key", "-passin", "stdin", "-subj", f"/CN={host}"]
    done = subprocess.run(command, input=text + b"\n", capture_output=True, check=True)
    (folder / "signature.pem").write_bytes(done.stdout)


def _lose_and_ask(world: World) -> str:
    lost = ["/etc/keyops/encryption.key", "/etc/keyops/agreement.key", "/etc/keyops/ml-kem.key", age_identities.FILE]
    for path in lost:
        (world.fleet.root("host1") / path[1:]).unlink()
    (disk_key_id,) = list(disk_keys.read_sealed_keys(world, "host1"))
    wanted = {
        "keyops_request_places": lost,
        "keyops_request_keys": [{"key_id": disk_key_id, "key": disk_keys.RECOVERED}],
    }
    options = ["-e", "keyops_host=host1", "-e", "keyops_reason=lost", "-e", json.dumps(wanted)]
    output = world.play("keyops.lifecycle.request", *options, debug=True)
    match = re.search(r"Request ID: +([0-9a-f]{64})", output)
    assert match
    return match[1]


def add_shares(world: World) -> None:
    """The secret lines of all shares, opened by openssl with the agents' keys, and the keys that they combine to."""
    opened = defaultdict(list)
    with sqlite3.connect(f"file:{world.vault}?mode=ro", uri=True) as vault:
        rows = vault.execute(
            "select path, content from object where path like 'shares/%' or path like 'layered/%'"
        ).fetchall()
    names = {_agent_id(world, agent): agent for agent in AGENTS}
    for path, content in rows:
        agent = names[path.split("/")[1]]
        if path.startswith("layered/"):
            key = key_numbers.load(
                (world.base / f"agents/{agent}/post-quantum.key").read_bytes(), world.get_passphrase(agent)
            )
            content = post_quantum_layer_open.remove_layer(content, key, path.split("/")[2])
        lines = _open_share(world, agent, content).decode().split("\n")
        kek_id = next(line for line in lines if line.startswith("kek-id: "))
        values = [line.split("-", 1) for line in lines if re.fullmatch(r"[0-9]+-[0-9a-f]{32}", line)]
        for half, (_number, value) in enumerate(values):
            world.secrets.append(Secret(f"share {path}: half {half}", bytes.fromhex(value)))
        opened[kek_id].append([(int(number), bytes.fromhex(value)) for number, value in values])
    for kek_id, shares in opened.items():
        halves = [Shamir.combine([share[half] for share in shares[:2]], ssss=True) for half in (0, 1)]
        world.secrets.append(Secret(f"key-encryption key {kek_id}", b"".join(halves)))


def _agent_id(world: World, agent: str) -> str:
    key = (world.base / "agents" / agent / "encryption.key").read_bytes()
    return key_numbers.key_id(key_numbers.load(key, world.get_passphrase(agent)))


def _open_share(world: World, agent: str, content: bytes) -> bytes:
    text = world.get_passphrase(agent)
    key = world.base / "agents" / agent / "encryption.key"
    share = world.base / "search" / "share.der"
    share.write_bytes(content)
    command = [
        "openssl",
        "cms",
        "-decrypt",
        "-binary",
        "-inform",
        "DER",
        "-in",
        share,
        "-inkey",
        key,
        "-passin",
        "stdin",
    ]
    return subprocess.run(command, input=text.encode() + b"\n", capture_output=True, check=True).stdout


def be_killed(world: World) -> None:
    """Two runs that are killed while the module works: the controller's process, and the module's own."""
    for victim in ("controller", "module"):
        file = world.base / f"{victim}.yml"
        texts = [world.new_passphrase(f"host2 {victim}{number}", file, nasty=True) for number in range(2)]
        keys = [
            {
                "key": f"/etc/keyops/{victim}{number}.key",
                "usage": "key_transport",
                "algorithm": "rsa-4096",
                "passphrase": text,
            }
            for number, text in enumerate(texts)
        ]
        world.write(f"{victim}.yml", {"leak_slow_keys": keys})
        started = world.start("slow", "-e", f"@{file}", debug=victim == "module")
        module = module_process(world, "host2")
        time.sleep(random.uniform(0.2, 0.7))
        if victim == "controller":
            os.killpg(started.pid, signal.SIGKILL)
        else:
            os.kill(module, signal.SIGKILL)
        started.wait(600)  # the run goes on if that process had already ended its step
        while modules(world, "host2"):
            time.sleep(0.1)
    look_at_keys(world)


def module_process(world: World, host: str) -> int:
    """The number of a module's process on the host, as soon as there is one."""
    end = time.monotonic() + 600
    while time.monotonic() < end:
        processes = modules(world, host)
        if processes:
            return processes[-1]
        time.sleep(0.01)
    raise AssertionError("the module was never seen")


def modules(world: World, host: str) -> list[int]:
    """The numbers of all modules' processes on the host."""
    interpreters = ("/usr/bin/python3", post_quantum.PYTHON)
    return sorted(pid for pid, command in world.fleet.processes(host) if command.startswith(interpreters))
