# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Promise 3, for the status: after a successful run, a new controller reports the certificates that the hosts have."""

from __future__ import annotations

from collections.abc import Iterator

from cryptography import x509

from simulation import drill, locations, pki
from simulation.checks.transition import Transition, require
from simulation.hosts import Host

_PROMISE = "3: status"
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
    has_issuer = any(_uses_the_ca(host) for host in step.list_hosts())
    if step.run.playbook == "rotate" and crl is not None and has_issuer:
        for ca in status["certificates"]["cas"]:
            if ca["name"] == crl.issuer.rfc4514_string():
                require(ca["crl_expires"] == crl.next_update_utc.strftime(_TIME_FORMAT), _PROMISE, f"the CRL of {ca}")
                yield "3: the status has the CRL"


def _uses_the_ca(host: Host) -> bool:
    return any("request" in item and "issuer" not in item for item in host.list_present_items().values())


def _list_observed_items(step: Transition, host: Host) -> list[dict]:
    """Return the items whose status the run must update. provision skips delivered keys, and deliver all others."""
    delivered = set()
    for export in host.variables.get("keyops_exports", ()):
        delivered.update(entry["key"] for entry in export["keys"] if entry["key"] not in step.after.files)

    items = list(host.items.values())
    if step.run.playbook == "provision":
        return [item for item in items if item["key"] not in delivered]
    if step.run.playbook == "deliver":
        return [item for item in items if item["key"] in delivered]
    return items


def _check_host(step: Transition, host: Host, rows: dict[str, dict]) -> Iterator[str]:
    for item in _list_observed_items(step, host):
        row = rows.get(locations.get_name(item["key"]))
        detail = f"for {item['key']}, it has {row}"
        chain = _read_chain(step, item)
        if row is None and step.is_skipped(item):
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
        require(not row["unverified"], _PROMISE, detail)
        is_usable = end > step.world.clock.now() and chain[0].serial_number not in step.ledger.told.revocations
        require(is_usable or row["state"] not in ("valid", "due"), _PROMISE, detail)
        yield f"3: the status has a certificate that is {row['state']}"


def _read_chain(step: Transition, item: dict) -> list[x509.Certificate]:
    """Return the certificates of an item's key, if it should exist and has any."""
    key = step.after.find_key(item["key"])
    content = step.after.files.get(item.get("certificate"), b"")
    if key is None or item.get("state") == "absent" or b"BEGIN CERTIFICATE-" not in content:
        return []
    chain = x509.load_pem_x509_certificates(content)
    return chain if pki.compute_key_id(chain[0].public_key()) == key.key_id else []
