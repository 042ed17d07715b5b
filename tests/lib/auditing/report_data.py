# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Sample data for audit reports: a varied audit outcome that includes hostile strings, and the history before it."""

from __future__ import annotations

import base64
import hashlib
import random

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.algorithms import BY_NAME
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import der, identity
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import (
    accepted_findings,
    all_findings,
    audit_outcome,
    gathered_facts,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit.fleet_facts import (
    AuditTime,
    ObservedVault,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import policy_loading
from auditing import gathered_facts as fake_facts

#: Strings that a hostile certificate or file name may contain. They set ``window.hacked`` if a browser executes them.
HOSTILE = (
    "</script><script>window.hacked=1</script>",
    '"><img src=x onerror="window.hacked=1">',
    "' onmouseover='window.hacked=1",
    "{{ 7 * 7 }}<svg onload=window.hacked=1>",
    "<!--<script>",
)
_ALGORITHMS = {
    "signature": ("ec-p256", "ed25519", "rsa-3072"),
    "authentication": ("ec-p256", "ec-p384", "rsa-2048"),
    "key_transport": ("rsa-3072", "rsa-4096"),
    "key_agreement": ("ec-p256", "x25519"),
    None: ("rsa-1024", "ec-p521"),
}
_KEY_USAGE_BITS = {
    "signature": ["digitalSignature"],
    "authentication": ["digitalSignature"],
    "key_transport": ["keyEncipherment"],
    "key_agreement": ["keyAgreement"],
}


def build_fleet_facts(hosts: int, keys: int, seed: int = 1) -> dict:
    """Return fake results of the module private_key_info by host name, for ``hosts`` hosts and ``keys`` keys in total.

    Most keys would pass an audit. No real keys are generated, so that this is fast.
    """
    rng = random.Random(seed)
    names = ["mail", "web", "db", "build", "vpn", "ldap", "app", "proxy"]
    fleet = {f"{names[number % 8]}{number // 8 + 1}.example.com": fake_facts.Host() for number in range(hosts)}
    host_list = list(fleet.values())
    for number in range(keys):
        _add_random_key(host_list[number % hosts], number, rng)
    return {name: host.result() for name, host in fleet.items()}


def _add_random_key(host: fake_facts.Host, number: int, rng: random.Random) -> None:
    """Add a random fake key, and usually a certificate for it, to a host's result of the module private_key_info."""
    usage = rng.choices(list(_ALGORITHMS), (4, 8, 5, 3, 1))[0]
    algorithm = rng.choice(_ALGORITHMS[usage])
    public_key = _build_fake_public_key(algorithm, rng.getrandbits(256))
    key_id = hashlib.sha256(public_key).hexdigest()
    day = f"20{rng.randint(22, 26)}-0{rng.randint(1, 9)}-1{rng.randint(0, 9)}T00:00:00Z"
    path = f"/etc/keyops/service-{number}.key"
    host.keys.append(
        {
            "key": path,
            "found": True,
            "part": None,
            "embedded": False,
            "exists": True,
            "key_id": key_id,
            "usage": usage,
            "algorithm": algorithm,
            "container": "pkcs8",
            "encrypted": rng.random() < 0.1,
            "public_key": _encode_public_key_pem(public_key),
            "mode": rng.choices(("0600", "0640", "0644"), (30, 3, 1))[0],
            "owner": "root",
            "group": "root",
            "modified": day,
            "hard_links": 1,
            "archivable": False,
            "refusal": None,
            "error": None,
            "evidence": {"certificates": [], "ssh_uses": [], "receipt": None},
        }
    )
    if usage and rng.random() < 0.95:
        host.certificates.append(
            {
                "paths": [f"/etc/keyops/service-{number}.pem"],
                "key_id": key_id,
                "subject": f"CN=service {number}",
                "key_usage": _KEY_USAGE_BITS[usage],
                "extended_key_usage": None,
                "ca": False,
                "content": None,
                "not_before": day,
                "not_after": "2029-01-01T00:00:00Z",
            }
        )


def _build_fake_public_key(algorithm: str, number: int) -> bytes:
    """Return a well-formed SubjectPublicKeyInfo that holds ``number`` instead of a real key, which is faster."""
    kind, _separator, size = algorithm.partition("-")
    if kind == "rsa":
        return identity.encode_rsa_public_key(1 << (int(size) - 1) | number, 65537)
    oid = BY_NAME[algorithm].oid
    if kind == "ec":
        return identity.encode_ec_public_key(oid, b"\x04" + number.to_bytes(64, "big"))
    return identity.encode_subject_public_key_info(der.oid(oid), number.to_bytes(32, "big"))


def _encode_public_key_pem(public_key: bytes) -> str:
    return f"-----BEGIN PUBLIC KEY-----\n{base64.b64encode(public_key).decode()}\n-----END PUBLIC KEY-----\n"


def build_outcome_and_history(hosts: int = 8, keys: int = 120, hostile: bool = True) -> tuple[dict, list[dict]]:
    """Return a sample audit result for this many hosts and keys, and summaries of past audits that end with its own.

    With ``hostile``, some paths and certificate subjects contain HTML and script injection strings.
    """
    fleet = build_fleet_facts(hosts, keys)
    if hostile:
        _insert_hostile_strings(next(iter(fleet.values())))
    fleet["lost.example.com"] = {"failed": True, "msg": "Failed to connect to the host via ssh"}

    settings = all_findings.AuditSettings(
        policy_loading.load_policy("nist-sp800-57"),
        AuditTime(fake_facts.NOW, fake_facts.datetime.timedelta(days=30)),
        weak_keys="off",
    )
    observed = gathered_facts.read_hosts(fleet, {})
    encryption_usages = ("key_transport", "key_agreement")
    encryption_keys = []
    for host in observed:
        encryption_keys += [key for key in host.keys if key.usage in encryption_usages]
    vault = ObservedVault(records={}, head=(4711, "ab" * 32))
    evaluation = all_findings.evaluate_fleet(observed, vault, settings)

    first = next(finding for finding in evaluation.findings if finding.kind.id == "KL003")
    item = {"id": "KL003", "fingerprint": first.fingerprint, "reason": HOSTILE[0], "expires": "2027-01-01"}
    acceptances = accepted_findings.read_acceptances([item], fake_facts.NOW.date())
    outcome = audit_outcome.build_outcome(observed, vault, settings, evaluation, acceptances)

    # Pretend that most encryption keys are archived: real records need cryptography, and the report does not read them.
    encryption_rows = [row for row in outcome["keys"] if row["usage"] in encryption_usages]
    for number, row in enumerate(encryption_rows):
        row["archived"] = number % 5 != 0
    outcome["summary"]["archived"] = len(encryption_keys) - len(encryption_keys) // 5
    outcome["responses"] = []
    return outcome, _build_history(outcome)


def _insert_hostile_strings(result: dict) -> None:
    """Put HTML and script injection strings into the paths and subjects of a host's first keys and certificates."""
    for number, text in enumerate(HOSTILE):
        result["results"][number]["key"] = f"/srv/{text}.key"
        result["certificates"][number]["subject"] = f"CN={text}"
        result["certificates"][number]["paths"] = [f"/srv/{text}.pem"]


def _build_history(outcome: dict) -> list[dict]:
    """Return ten invented monthly summaries with a falling number of findings, followed by the outcome's summary."""
    summary = outcome["summary"]
    rng = random.Random(2)
    history = []
    for month in range(1, 11):
        factor = 1 + (11 - month) * 0.12
        counts = {name: int(count * factor + rng.randint(0, 3)) for name, count in summary["findings"].items()}
        history.append({"time": f"2026-{month:02}-15T08:00:00Z", "summary": {**summary, "findings": counts}})
    history.append({"time": outcome["time"], "summary": summary})
    return history
