# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes the notes and events from which the status and the agents learn of unresolved problems."""

from __future__ import annotations

from pathlib import Path

from faults import outside
from plays import host_side
from recording import Fleet


def write_banned_ca() -> None:
    """Ban an intermediate CA in a run that leaves out web1, which has a certificate from it."""
    fleet = Fleet("banned-ca")
    directory = fleet.add_host("ca1").folder
    files = {"key": str(directory / "issuing.key"), "certificate": str(directory / "issuing.pem")}
    root = {"authority": {**fleet.ca_options, "days": 1825}}
    fleet.hosts["ca1"]["keyops_keys"] = [{**files, "purpose": "ca", "names": ["Issuing CA"], "issuer": root}]
    host = fleet.add_host("web1")
    fleet.add_key(host, "www", "authentication", issuer={"authority": {**files, "host": "ca1", "days": 20}})
    fleet.play("provision")

    incident = {"keyops_compromised_keys": [outside.key_id(Path(files["key"]))], "keyops_reason": "stolen"}
    fleet.play("compromise", limit="localhost,ca1", succeeds=False, **incident)
    fleet.finish()


def write_reported_revocation() -> None:
    """Revoke a certificate without an incident."""
    fleet = Fleet("reported-revocation")
    host = fleet.add_host("web1")
    item = fleet.add_key(host, "www", "authentication")
    fleet.play("provision")
    host.run("revoked_certificates", certificates=[Path(item["certificate"]).read_text()], **fleet.ca_options)
    fleet.finish()


def write_rollback() -> None:
    """Rotate a key whose verification fails for as long as the file ``works`` is missing."""
    fleet = Fleet("rollback")
    host = fleet.add_host("web1")
    marker = host.folder / "works"
    item = fleet.add_key(host, "www", "authentication", verify={"command": ["test", "-e", str(marker)], "timeout": 1})
    marker.touch()
    fleet.play("provision")
    marker.unlink()
    fleet.play("rotate", succeeds=False, keyops_rotate_key_ids=[outside.key_id(Path(item["key"]))])
    fleet.finish()


def write_uncertified_key() -> None:
    fleet = Fleet("uncertified")
    fleet.add_key(fleet.add_host("web1"), "www", "authentication", issuer=False)
    fleet.play("provision")
    fleet.finish()


def write_missed_keys() -> None:
    """Let a run miss two certificates: ``lost`` without its key, and ``swapped`` with another key in its place."""
    fleet = Fleet("missed-keys")
    host = fleet.add_host("web1")
    items = {name: fleet.add_key(host, name, "authentication") for name in ("lost", "swapped")}
    fleet.play("provision")
    certified = {item["key"]: outside.key_id(Path(item["key"])) for item in items.values()}
    for item in items.values():
        Path(item["key"]).unlink()
        Path(item["certificate"]).unlink()
    other_key = ["-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256"]
    host_side.openssl("genpkey", *other_key, "-out", items["swapped"]["key"])
    items["swapped"]["issuer"] = False
    fleet.play("rotate", succeeds=False)
    fleet.finish(certified=certified)


def write_reassigned_key() -> None:
    """Name another owner in the item of a person who has left."""
    fleet = Fleet("reassigned")
    item = fleet.add_key(fleet.add_host("desk1"), "mail", "key_agreement", key_owner="alice@example.com")
    fleet.play("provision")
    fleet.play("compromise", keyops_departed_owner="alice@example.com", keyops_reason="resigned")
    item["key_owner"] = "bob@example.com"
    fleet.play("provision")
    fleet.finish()


def write_request_against_policy() -> None:
    """Request a key's recovery to a file, although the policy requires a token, and write the letters."""
    fleet = Fleet("against-policy")
    fleet.add_key(fleet.add_host("mail1"), "mail", "key_agreement")
    fleet.play("provision")
    (key_id,) = fleet.list_archived_keys()
    request = fleet.rescue.run(
        "recovery_request",
        keys=[{"key_id": key_id, "key": str(fleet.rescue.folder / "mail.key")}],
        key_owner="mail1",
        reason="lost",
        policy={"all_usages": {"protection": ["token"]}},
        **fleet.requester,
    )
    fleet.rescue.run("recovery_agents", recovery_groups=fleet.scene.groups())
    fleet.finish(key_id=key_id, request_id=request["request_id"])


def main() -> None:
    write_banned_ca()
    write_reported_revocation()
    write_rollback()
    write_uncertified_key()
    write_missed_keys()
    write_reassigned_key()
    write_request_against_policy()


if __name__ == "__main__":
    main()
