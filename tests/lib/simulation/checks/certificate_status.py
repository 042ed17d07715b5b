# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Promise 3, for the status: after a successful run, a new controller reports the certificates that the hosts have."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator

from cryptography import x509

from simulation import drill, locations, pki
from simulation.checks import departures
from simulation.checks.transition import Transition, require
from simulation.hosts import Host

_PROMISE = "3: status"
_RESTORED = "The previous key and certificate were restored"
_FINDINGS_BY_STATE = {"revoked": "KL049", "rolled_back": "KL050"}
_TIME_FORMAT = "%Y-%m-%dT%H:%M:%SZ"


def check_status_of_certificates(step: Transition) -> Iterator[str]:
    """Compare the status with the certificate files and the CRL."""
    if not step.is_success_of("provision", "rotate", "deliver") or step.fault or not step.world.vault_path.exists():
        return
    if step.before.vault.objects == step.after.vault.objects and not step.list_changed_files():
        return
    status = drill.read_status_file(step.world)
    for host in step.list_hosts():
        listed = [row for row in status["installed"] if row["host"] == host.name]
        rows = {locations.get_name(row["key"]): row for row in listed}
        require(len(rows) == len(listed), _PROMISE, f"a key is listed in two spellings: {listed}")
        yield from _check_host(step, host, rows)

    crl = step.after.crl
    has_issuer = not step.world.is_ca_behind_tasks and any(_uses_the_ca(step, host) for host in step.list_hosts())
    if step.run.includes("rotate") and crl is not None and has_issuer:
        for ca in status["certificates"]["cas"]:
            if ca["name"] == crl.issuer.rfc4514_string():
                require(ca["crl_expires"] == crl.next_update_utc.strftime(_TIME_FORMAT), _PROMISE, f"the CRL of {ca}")
                yield "3: the status has the CRL"


def check_status_shows_what_is_unresolved(step: Transition) -> Iterator[str]:
    """Require that the status reports each rollback of a run, and each installed certificate that it has revoked."""
    if step.fault or step.run.check_mode or not step.world.vault_path.exists():
        return
    is_incident = step.run.playbook in ("compromise", "retire_host")
    candidates = step.after.revoked - step.before.ever_revoked if is_incident else ()
    newly_revoked = {serial for serial in candidates if departures.was_revoked_by_run(step, serial)}
    was_rolled_back = _RESTORED in step.outcome.output
    if not newly_revoked and not was_rolled_back:
        return

    rows = drill.read_status_file(step.world)["installed"]
    for host in step.world.hosts:
        states = {locations.get_name(row["key"]): row["state"] for row in rows if row["host"] == host.name}
        for item in host.list_present_items().values():
            state = states.get(locations.get_name(item["key"]))
            chain = _read_chain(step, item)
            if chain and chain[0].serial_number in newly_revoked and not _is_forgotten(step, host, item, rows):
                require(state not in ("valid", "due"), "3: revocation hidden", f"{item['key']} is {state}")
                yield "3: the status shows a revoked certificate"
            is_unchanged = step.before.files.get(item.get("certificate")) == step.after.files.get(
                item.get("certificate")
            )
            if is_unchanged and re.search(rf"{re.escape(item['key'])}: [^/]*{_RESTORED}", step.outcome.message):
                require(state not in ("valid", "due"), "3: rollback hidden", f"{item['key']} is {state}")
                yield "3: the status shows a rollback"


def _is_forgotten(step: Transition, host: Host, item: dict, rows: list[dict]) -> bool:
    """Return whether a restored backup knows only an earlier key of an item, as no run has shown it the present one."""
    key_id = step.after.find_key(item["key"]).key_id
    if not step.ledger.has_unmerged_rollback or (host.directory, key_id) in step.ledger.told.users:
        return False
    return not any(row["host"] == host.name and row["key_id"] == key_id for row in rows)


def check_audit_shows_what_is_unresolved(step: Transition) -> Iterator[str]:
    """Require a finding for each key file whose installed certificate the status calls revoked or rolled back."""
    if step.run.playbook != "audit" or step.fault or not step.world.vault_path.exists():
        return
    reports = [path for path in step.list_changed_files() if path.endswith("/audit.json")]
    if not reports:
        return
    findings = {(row["id"], row["host"], row["key_id"]) for row in json.loads(step.after.files[reports[0]])["findings"]}
    rows = {(row["host"], row["key"]): row for row in drill.read_status_file(step.world)["installed"]}
    for host in step.list_hosts():
        for item in host.list_present_items().values():
            row = rows.get((host.name, item["key"]))
            if not row or row["state"] not in _FINDINGS_BY_STATE or locations.is_on_token(item["key"]):
                continue
            chain = _read_chain(step, item)
            if not host.is_reachable or not chain or pki.compute_key_id(chain[0].public_key()) != row["key_id"]:
                continue
            if row["state"] == "revoked" and chain[0].serial_number not in step.ledger.told.revocations:
                continue  # a backup has put back another certificate of the key
            expected = (_FINDINGS_BY_STATE[row["state"]], host.name, row["key_id"])
            require(expected in findings, "3: audit", f"{item['key']} is {row['state']}, and has no finding")
            yield f"3: the audit shows a certificate that is {row['state']}"


def check_audit_names_missing_keys(step: Transition) -> Iterator[str]:
    """Require a finding for each declared key file that was in service and is gone, and for no present key."""
    if step.run.playbook != "audit" or step.fault or not step.world.vault_path.exists():
        return
    reports = [path for path in step.list_changed_files() if path.endswith("/audit.json")]
    if not reports:
        return
    findings = json.loads(step.after.files[reports[0]])["findings"]
    missed = {(row["host"], row["place"]): row["key_id"] for row in findings if row["id"] in ("KL031", "KL055")}
    lost_without_item = {(row["host"], row["place"]) for row in findings if row["id"] == "KL061"}
    installed = drill.read_status_file(step.world)["installed"]
    in_service = {(row["host"], row["key"]): row["key_id"] for row in installed if row["state"] in ("valid", "due")}
    for host in step.list_hosts():
        if not host.is_reachable or host not in step.world.hosts or host.variables.get("keyops_exports"):
            continue
        for item in host.list_present_items().values():
            path = item["key"]
            key = step.after.find_key(path)
            if key:
                require(missed.get((host.name, path)) != key.key_id, "3: audit", f"{path} is present, and is missed")
            elif not step.sees(item):
                if _is_only_in_the_archive(step, in_service.get((host.name, path))):
                    require((host.name, path) in lost_without_item, "3: audit", f"{path} is lost, and has no finding")
                    yield "3: the audit names a lost key of a team's play"
            elif (host.name, path) in in_service and path not in step.after.files and not locations.is_on_token(path):
                is_named = (host.name, path) in missed or step.is_skipped(item)
                require(is_named, "3: audit", f"{path} is gone, and has no finding")
                yield "3: the audit names a missing key"


def _is_only_in_the_archive(step: Transition, key_id: str | None) -> bool:
    """Return whether a key is archived, is not banned, and is on no host."""
    vault = step.after.vault
    if key_id is None or not vault.is_archived(key_id) or vault.has(f"freezes/ban/{key_id}"):
        return False
    return not step.after.is_on_a_host(step.ledger.keys[key_id])


def _uses_the_ca(step: Transition, host: Host) -> bool:
    items = filter(step.sees, host.list_present_items().values())
    return any("request" in item and "issuer" not in item for item in items)


def _list_observed_items(step: Transition, host: Host) -> list[dict]:
    """Return the items whose status the run must update. provision skips delivered keys, and deliver all others."""
    delivered = set()
    for export in host.variables.get("keyops_exports", ()):
        delivered.update(entry["key"] for entry in export["keys"] if entry["key"] not in step.after.files)

    items = [item for item in host.items.values() if step.sees(item)]
    if step.run.includes("provision"):
        return [item for item in items if item["key"] not in delivered]
    if step.run.playbook == "deliver":
        return [item for item in items if item["key"] in delivered]
    return [item for item in items if item.get("state") != "absent"]  # rotate leaves such a key and its certificate


def _check_host(step: Transition, host: Host, rows: dict[str, dict]) -> Iterator[str]:
    for item in _list_observed_items(step, host):
        row = rows.get(locations.get_name(item["key"]))
        detail = f"for {item['key']}, it has {row}"
        chain = _read_chain(step, item)
        if step.is_skipped(item) and row is None:
            continue
        if row and row["state"] == "withdrawn":
            continue
        if not chain:
            require(row is None or row["state"] == "unknown", _PROMISE, detail)
            yield "3: the status has no certificate for a key without one"
            continue

        end = min(certificate.not_valid_after_utc for certificate in chain)
        require(row and row["key_id"] == pki.compute_key_id(chain[0].public_key()), _PROMISE, detail)
        require(row["expires"] == end.strftime(_TIME_FORMAT), _PROMISE, detail)
        require(not row["unverified"] or _awaits_rotate(step, item) or _is_unobservable(host, item), _PROMISE, detail)
        if step.run.includes("rotate") and f"{item['key']}.next" not in step.after.files:
            require(row["state"] not in ("rolled_back", "revoked"), "3: unresolved", detail)
        is_usable = end > step.world.clock.now() and chain[0].serial_number not in step.ledger.told.revocations
        require(is_usable or row["state"] not in ("valid", "due"), _PROMISE, detail)
        yield f"3: the status has a certificate that is {row['state']}"


def _has_service(item: dict) -> bool:
    return any(item.get(option) for option in ("reload", "restart", "verify"))


def _is_unobservable(host: Host, item: dict) -> bool:
    """Return whether a key's service is stopped or not configured for it yet, so that no run can see it served."""
    serving = [host.items.get(name) for name, service in host.list_services().items() if service.state == "active"]
    return _has_service(item) and item not in serving


def _awaits_rotate(step: Transition, item: dict) -> bool:
    """Return whether a key without services still has its predecessor beside it, so that only rotate can verify it."""
    if step.run.includes("rotate") or _has_service(item):
        return False
    return any(copy.is_predecessor and locations.belongs_to(copy.path, item) for copy in step.after.copies)


def _read_chain(step: Transition, item: dict) -> list[x509.Certificate]:
    """Return the certificates of an item's key, if it should exist and has any."""
    key = step.after.find_key(item["key"])
    content = step.after.files.get(item.get("certificate"), b"")
    if key is None or item.get("state") == "absent" or b"BEGIN CERTIFICATE-" not in content:
        return []
    chain = x509.load_pem_x509_certificates(content)
    return chain if pki.compute_key_id(chain[0].public_key()) == key.key_id else []
