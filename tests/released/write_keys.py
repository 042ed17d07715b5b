# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes post-quantum keys, and a vault's notes and indexes about archived keys."""

from __future__ import annotations

from faults import outside
from plays import host_side
from recording import Fleet

#: The collection writes an index or a summary only for about this many hosts, location notes and events.
INDEXED_HOSTS = 10
SUMMARIZED_NOTES = 8
INDEXED_EVENTS = 50


def write_shared_key() -> None:
    """Recover the key of mail1 to mail2, which has no certificate yet, and which none of its records names."""
    fleet = Fleet("shared-key")
    first = fleet.add_host("mail1")
    item = fleet.add_key(first, "mail", "key_agreement")
    item["request"].update(subject_alt_name=["email:office@example.com"], extended_key_usage=["emailProtection"])
    fleet.play("provision")
    key_id = outside.key_id(first.folder / "mail.key")

    second = fleet.add_host("mail2", keyops_key_owner="mail1")
    copy = fleet.add_key(second, "mail", "key_agreement")
    copy["request"] = {**item["request"], "path": copy["request"]["path"]}
    request_id = fleet.scene.ask(second, [key_id], owner="mail1")
    fleet.approve(request_id, "mail1")
    fleet.scene.recover(second, request_id, key_id)
    fleet.scene.archive(second, key_owner="mail1")

    first.hosts = [f"mail{number}" for number in range(1, INDEXED_HOSTS + 1)]
    fleet.scene.generate(first, "other.key")
    fleet.scene.archive(first, "other.key")
    fleet.finish(key_id=key_id, host_names=first.hosts)


def write_long_history() -> None:
    """Write enough for a summary of locations and an index of events, and raise an alarm about the first key."""
    fleet = Fleet("long-history")
    host = fleet.add_host("mail1")
    key_ids = []
    for number in range(SUMMARIZED_NOTES):
        key_ids.append(fleet.scene.generate(host, f"{number}.key"))
        fleet.scene.archive(host, f"{number}.key")

    certificate = host.folder / "0.pem"
    signing = ["-subj", "/CN=signer", "-addext", "keyUsage=critical,digitalSignature,nonRepudiation"]
    host_side.openssl("req", "-x509", "-key", host.folder / "0.key", *signing, "-out", certificate)
    fleet.scene.archive(host, "0.key", on_refusal="skip")

    for _event in range(INDEXED_EVENTS - 2 * SUMMARIZED_NOTES):
        fleet.scene.generate(host, "temporary.key")
        (host.folder / "temporary.key").unlink()
    host.run("archive_status", recovery_groups=fleet.scene.groups())
    fleet.finish(key_ids=key_ids)


def write_post_quantum_keys() -> None:
    fleet = Fleet("post-quantum")
    for agent in fleet.scene.agents:
        agent.make_post_quantum_key()
    fleet.shared["keyops_recovery_groups"] = fleet.scene.groups()
    host = fleet.add_host("mail1")
    fleet.add_key(host, "mail", "key_transport", algorithm="ml-kem-768")
    fleet.add_key(host, "signing", "signature", algorithm="ml-dsa-65")
    fleet.play("provision")
    (key_id,) = fleet.list_archived_keys()
    request_id = fleet.scene.ask(host, [key_id])
    fleet.approve(request_id, "mail1")
    fleet.finish(key_id=key_id, request_id=request_id)


def main() -> None:
    write_shared_key()
    write_long_history()
    write_post_quantum_keys()


if __name__ == "__main__":
    main()
