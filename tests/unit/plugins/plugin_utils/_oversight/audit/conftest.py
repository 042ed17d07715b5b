# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Fixtures of the audit: a vault with an archive, and the audit run as the module's process."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from auditing import gathered_facts as made
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import fleet_audit
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import MemoryVault

DEFAULTS = {
    "declared": {},
    "tokens": {},
    "requesters": {},
    "renewal": {},
    "recovery_groups": [],
    "trust_anchors": [],
    "vouched_certificates": [],
    "expiring_within": "30d",
    "weak_keys": "off",
    "accepted": [],
    "expected_heads": [],
    "known_log_problems": [],
    "log_signing_certificates": [],
    "respond": True,
    "fail_at": "never",
    "known_lost_heads": [],
    "limit": None,
    "outcome_dir": None,
}


@pytest.fixture(autouse=True)
def clock(monkeypatch: pytest.MonkeyPatch) -> None:
    """The audit's time stands still."""
    monkeypatch.setattr(fleet_audit.times, "now", lambda: made.NOW)


@pytest.fixture
def vault() -> MemoryVault:
    return MemoryVault()


def sound_host() -> made.Host:
    """A host on which nothing is wrong: a signing key with its certificate, an authority, an SSH key."""
    host, key = made.Host(), made.new_key()
    host.key("/etc/tls.key", key, usage="authentication")
    host.certificate("/etc/tls.pem", key, subject="www")
    host.certificate("/etc/ssl/ca.pem", made.new_key(), ("keyCertSign",), subject="CA", ca=True)
    ssh = {"certificates": [], "ssh_uses": ["/etc/ssh/ssh_host_ecdsa_key.pub"], "receipt": None}
    host.key("/etc/ssh/ssh_host_ecdsa_key", container="openssh", evidence=ssh)
    return host


def agent(name: str, days: int = 365) -> RecordedAgent:
    """An agent whose certificates end so many days after they began, ten days ago."""
    key = made.new_key()
    data = made.der(made.certificate(key, f"{name} agent", ("keyAgreement",), days=days))
    return RecordedAgent(name, made.key_id_of(key), data, data, "1" * 64, canonical.hash_bytes(name.encode()))


def archive(
    vault: MemoryVault,
    key: object,
    agents: tuple[RecordedAgent, ...] = (),
    threshold: int = 2,
    parts: bool = True,
    place: str = "/k",
    usage: str = "key_agreement",
    algorithm: str = "ec-p256",
    certificates: tuple[bytes, ...] = (),
) -> dict:
    """Archive a key as far as the audit looks; returns its receipt."""
    agents = agents or _AGENTS
    key_id, sealed = made.key_id_of(key), canonical.hash_bytes(b"sealed" + made.spki(key))
    new = Record(
        key_id=key_id,
        number=1,
        key_owner="web1",
        usage=usage,
        algorithm=algorithm,
        public_key=made.spki(key),
        host="web1",
        place=place,
        created="2026-11-01T00:00:00Z",
        sealed_key=sealed,
        certificates=certificates,
        groups=(RecordedGroup("admins", threshold, "3" * 32, agents),),
    )
    if parts:
        shares = {paths.share(member.agent_id, member.share): b"share" for member in agents}
        vault.create({paths.sealed_key(sealed): b"sealed", **shares})
    story.add_record(vault, new)
    return {"key_id": key_id, "usage": usage, "sealed_key": sealed, "log_number": 0, "log_digest": "0" * 64}


_AGENTS = (agent("carol"), agent("dave"))


@pytest.fixture
def audit(vault: MemoryVault) -> Callable[..., dict]:
    """``audit(hosts, **options)`` runs the process; hosts are gathered_facts.Host by name."""

    def run(hosts: dict, check_mode: bool = False, use_vault: bool = True, **options: object) -> dict:
        def call(*_arguments: object, **_keywords: object) -> None:
            raise AssertionError("nothing runs on a host")

        gathered = {name: host.result() if isinstance(host, made.Host) else host for name, host in hosts.items()}
        params = {**DEFAULTS, "gathered": gathered, **options}
        policy, opened = params.pop("policy", None), params.pop("vault", vault)
        task = ControllerTask(
            params,
            opened if use_vault else None,
            check_mode,
            "localhost",
            "ops",
            call,
            policy=policy,
            hosts=params.pop("inventory", ["web1"]),
        )
        return fleet_audit.run(task)

    return run


def list_findings(result: dict) -> list[tuple[str, str, str]]:
    """Kind, host and place of every finding."""
    return sorted((row["id"], row["host"], row["place"]) for row in result["audit"]["findings"])
