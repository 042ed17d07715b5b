# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""For each policy check of each action, a function that prepares a task to which its rules apply."""

from __future__ import annotations

import grp
import os
from dataclasses import replace
from pathlib import Path

from faults import outside

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import guards
from guarded.bench import PASSWORD, Attempt, Bench

#: For each rule, a value that the bench's key, certificate or recovery group violates.
VIOLATED = {
    "algorithms": ["ec-p384"],
    "protection": ["token"],
    "maximum_mode": "0400",
    "owners": ["another-user"],
    "groups": ["another-group"],
    "encrypted_file": "required",
    "archive": "required",
    "export": "never",
    "required_recovery_groups": ["notary"],
    "allowed_recovery_groups": ["notary"],
    "minimum_threshold": 3,
    "minimum_agents": 5,
    "post_quantum_layer": "required",
    "minimum_layer_algorithm": "ml-kem-1024",
    "certificate_max_validity": "1d",
    "certificate_required_key_usage": ["keyEncipherment"],
    "certificate_forbidden_key_usage": ["keyAgreement"],
    "certificate_required_extended_key_usage": ["serverAuth"],
    "certificate_forbidden_extended_key_usage": ["emailProtection"],
}


def _only(rule: str, attempt: Attempt, value: object = None) -> Attempt:
    """Try one rule. For an action that runs another one's entry file, that shows that it passes the policy on."""
    return replace(attempt, rules={rule: value or VIOLATED[rule]}, is_partial=True)


def _generate(bench: Bench) -> Attempt:
    item = bench.declare(mode="0640", group=grp.getgrgid(os.getgid()).gr_name)
    return Attempt({"keys": [item]}, bench.key.exists)


def _waive_archive(bench: Bench) -> Attempt:
    bench.succeed("private_key", keys=[bench.declare()])
    return Attempt({"keys": [bench.declare(state="absent", destroy_unarchived=True)]}, lambda: not bench.key.exists())


def _waive_declared_archive(bench: Bench) -> Attempt:
    attempt = _waive_archive(bench)
    attempt.options.update(key_owner="owner")
    return attempt


def _archive(bench: Bench) -> Attempt:
    bench.succeed("private_key", keys=[bench.declare()])
    bench.firm.replace("office", "carl", "pia")
    options = {"keys": [{"key": str(bench.key)}], **bench.archiving}
    return Attempt(options, bench.watch_vault("records/"), {"archive": "never"})


def _import(bench: Bench) -> Attempt:
    bench.create_vault()
    return _only("minimum_threshold", Attempt(bench.declare_import(), bench.watch_vault("records/")))


def _protect_volume(bench: Bench) -> Attempt:
    bench.create_vault()
    return _only("minimum_threshold", Attempt(bench.declare_volume(), bench.watch_vault("records/")))


def _build_csr_item(bench: Bench) -> dict:
    return {"key": str(bench.key), **bench.declare_certified()["request"]}


def _create_csr(bench: Bench) -> Attempt:
    bench.firm.archive("mail1")
    return Attempt({"keys": [{**_build_csr_item(bench), "require_receipt": False}]}, bench.csr.exists)


def _sign(bench: Bench, csr: Path) -> str:
    """Return the CA's answer to a CSR."""
    authority = bench.issuer["authority"]
    return bench.succeed("signed_certificates", requests=[csr.read_text()], **authority)["results"][0]["issued"]


def _install_certificate(bench: Bench) -> Attempt:
    bench.firm.archive("mail1")
    bench.succeed("csr", keys=[_build_csr_item(bench)])
    item = {"path": str(bench.csr), "certificate": str(bench.certificate), "issued": _sign(bench, bench.csr)}
    return Attempt({"keys": [item]}, bench.certificate.exists)


def _switch(bench: Bench) -> Attempt:
    """Another program has put the successor's certificate in place."""
    bench.succeed("provision", keys=[bench.declare_certified()], issuer=bench.issuer, **bench.archiving)
    successor = bench.declare_certified(key=f"{bench.key}.next")
    successor["request"]["path"] = f"{bench.csr}.next"
    successor["certificate"] = f"{bench.certificate}.next"
    bench.succeed("provision", keys=[successor], issuer=bench.issuer, **bench.archiving)
    key_id = outside.key_id(bench.key)
    item = {"key": str(bench.key), "certificate": str(bench.certificate), "request": str(bench.csr)}
    return Attempt({"keys": [item]}, lambda: outside.key_id(bench.key) != key_id)


def _export(bench: Bench) -> Attempt:
    bench.succeed("provision", keys=[bench.declare_certified()], issuer=bench.issuer, **bench.archiving)
    dest = bench.directory / "owner.p12"
    key = {"key": str(bench.key), "certificate": str(bench.certificate)}
    exports = [{"dest": str(dest), "password": PASSWORD, "keys": [key]}]
    return Attempt({"exports": exports, "key_owner": "owner"}, dest.exists)


def _weaken_group(bench: Bench) -> None:
    """Replace 3 of 5 agents with 2 of 4. Of the new agents, one has no post-quantum key and one has ML-KEM-768."""
    firm = bench.firm
    firm.members["office"] = ["anna", "ben", "carl", "emil", "finn"]
    firm.thresholds["office"] = 3
    firm.archive("mail1")
    firm.members["office"] = ["anna", "ben", "dora", "pia"]
    firm.thresholds["office"] = 2


def _start_resharing(bench: Bench) -> Attempt:
    _weaken_group(bench)
    outbox = bench.vault_path.parent / "letters/outbox"
    return Attempt({"recovery_groups": bench.firm.groups()}, lambda: any(outbox.glob("*")))


def _provision(rule: str, is_done: str):
    """Return a row that provisions a certified key. ``is_done`` names the file or the vault's prefix that appears."""

    def prepare(bench: Bench) -> Attempt:
        bench.create_vault()
        options = {"keys": [bench.declare_certified()], "issuer": bench.issuer, **bench.archiving}
        return _only(rule, Attempt(options, _watch(bench, is_done)))

    return prepare


def _rotate(rule: str, is_done: str):
    """Return a row that rotates a certified key."""

    def prepare(bench: Bench) -> Attempt:
        options = {"keys": [bench.declare_certified()], "issuer": bench.issuer, **bench.archiving}
        bench.succeed("provision", **options)
        options["key_ids"] = [outside.key_id(bench.key)]
        return _only(rule, Attempt(options, _watch(bench, is_done)))

    return prepare


def _deliver(rule: str):
    """Return a row that gives a person their first key."""

    def prepare(bench: Bench) -> Attempt:
        bench.create_vault()
        return _only(rule, Attempt(bench.declare_people(), bench.has_file_for_person))

    return prepare


def _watch(bench: Bench, name: str):
    """Return a function that tells whether a prefix of the vault, or the host's files of a name, have new content."""
    if name.endswith("/"):
        return bench.watch_vault(name)

    def read() -> set[bytes]:
        return {path.read_bytes() for path in bench.host.folder.glob(f"{name}*")}

    before = read()
    return lambda: not read() <= before


def _provision_without_archive(bench: Bench) -> Attempt:
    return Attempt({"keys": [bench.declare(archive=False)], **bench.archiving}, bench.key.exists)


def _rotate_without_archive(bench: Bench) -> Attempt:
    key_id = bench.firm.archive("mail1")
    options = {"keys": [bench.declare(archive=False)], "key_ids": [key_id], **bench.archiving}
    return Attempt(options, _watch(bench, "mail.key"))


def _expend_old_key(bench: Bench) -> Attempt:
    key_id = bench.succeed("private_key", keys=[bench.declare()])["results"][0]["key_id"]
    bench.succeed("rotate", keys=[bench.declare(archive=False)], key_ids=[key_id])
    (old,) = bench.host.folder.glob("mail.key.*")
    options = {"keys": [bench.declare(old_keys="expendable")], "keep": "0d", **bench.archiving}
    return Attempt(options, lambda: not old.exists())


def _for_ca(attempt: Attempt) -> Attempt:
    """Try one rule for the CA's key. test_ca_key_policy.py tries the others."""
    return _only("encrypted_file", replace(attempt, usage="certificate_signing"))


def _sign_first(bench: Bench) -> Attempt:
    bench.firm.archive("mail1")
    bench.succeed("csr", keys=[_build_csr_item(bench)])
    records = bench.directory / "ca-records"
    options = {**bench.issuer["authority"], "requests": [bench.csr.read_text()], "records": str(records)}
    return _for_ca(Attempt(options, lambda: any(records.rglob("issued/*"))))


def _order_first(bench: Bench) -> Attempt:
    bench.firm.archive("mail1")
    bench.succeed("csr", keys=[_build_csr_item(bench)])
    item = {"path": str(bench.csr), "certificate": str(bench.certificate), "issuer": bench.issuer}
    return _for_ca(Attempt({"keys": [item]}, bench.certificate.exists))


def _provision_first(bench: Bench) -> Attempt:
    return _for_ca(_provision("encrypted_file", "mail.key")(bench))


def _rotate_uncertified(bench: Bench) -> Attempt:
    key_id = bench.firm.archive("mail1")
    options = {"keys": [bench.declare_certified()], "issuer": bench.issuer, "key_ids": [key_id], **bench.archiving}
    return _for_ca(Attempt(options, _watch(bench, "mail.key")))


def _request(bench: Bench) -> Attempt:
    keys = [{"key_id": bench.firm.archive("mail1"), "key": str(bench.key)}]
    options = {"keys": keys, "key_owner": "owner", "reason": "lost", **bench.firm.scene.requester(bench.host)}
    return Attempt(options, bench.watch_vault("requests/"))


def _recover(bench: Bench) -> Attempt:
    options = _request(bench).options
    bench.key.unlink()
    request_id = bench.succeed("recovery_request", **options)["request_id"]
    for name in ("anna", "ben"):
        bench.firm.people[name].approve(bench.vault_path, request_id, "owner")
    return Attempt({"request_id": request_id, "keys": [{**options["keys"][0], "mode": "0640"}]}, bench.key.exists)


ROWS = {
    ("private_key", guards.KEY): _generate,
    ("private_key", guards.WAIVER): _waive_archive,
    ("key_archive", guards.ARCHIVING): _archive,
    ("key_import", guards.ARCHIVING): _import,
    ("disk_keys", guards.ARCHIVING): _protect_volume,
    ("csr", guards.CSR): _create_csr,
    ("key_certificate", guards.CERTIFICATE): _install_certificate,
    ("key_rotation", guards.CERTIFICATE): _switch,
    ("signed_certificates", guards.CA_KEY): _sign_first,
    ("key_certificate", guards.CA_KEY): _order_first,
    ("provision", guards.CA_KEY): _provision_first,
    ("rotate", guards.CA_KEY): _rotate_uncertified,
    ("recovery_request", guards.REQUEST): _request,
    ("key_recovery", guards.RECOVERY): _recover,
    ("key_export", guards.EXPORT): _export,
    ("recovery_agents", guards.GROUP_CHANGE): _start_resharing,
    ("provision", guards.KEY): _provision("protection", "mail.key"),
    ("provision", guards.WAIVER): _waive_declared_archive,
    ("provision", guards.NO_ARCHIVE): _provision_without_archive,
    ("provision", guards.ARCHIVING): _provision("minimum_threshold", "records/"),
    ("provision", guards.CSR): _provision("certificate_forbidden_extended_key_usage", "mail.csr"),
    ("provision", guards.CERTIFICATE): _provision("certificate_max_validity", "mail.pem"),
    ("rotate", guards.KEY): _rotate("protection", "mail.key"),
    ("rotate", guards.WAIVER): _expend_old_key,
    ("rotate", guards.NO_ARCHIVE): _rotate_without_archive,
    ("rotate", guards.ARCHIVING): _rotate("minimum_threshold", "records/"),
    ("rotate", guards.CSR): _rotate("certificate_forbidden_extended_key_usage", "mail.csr"),
    ("rotate", guards.CERTIFICATE): _rotate("certificate_max_validity", "mail.pem"),
    ("_people_keys", guards.KEY): _deliver("protection"),
    ("_people_keys", guards.ARCHIVING): _deliver("minimum_threshold"),
    ("_people_keys", guards.CSR): _deliver("certificate_forbidden_extended_key_usage"),
    ("_people_keys", guards.CERTIFICATE): _deliver("certificate_max_validity"),
    ("_people_keys", guards.EXPORT): _deliver("export"),
}
