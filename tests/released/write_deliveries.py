# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes the stations whose notes, letters and journals have what 1.5.0 added to those of write_people.py."""

from __future__ import annotations

import datetime
import re
import shutil
from unittest import mock

from click.testing import CliRunner
from issuers import authorities
from plays import story
from recording import Fleet
from write_people import Station

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import spoken_code, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.people import releases
from keyops_agent import cli

BEN = {"id": "ben", "name": "Ben Roth", "email": "roth@example.com"}


def list_request_ids(fleet: Fleet) -> list[str]:
    with story.open_vault(fleet.shared["keyops_vault"], True) as vault:
        return sorted(set(re.findall(r"requests/([0-9a-f]{64})", " ".join(vault.list("requests/")))))


def write_mobile_files() -> None:
    """Write a file for each key. One delivery fails before their release, and of another only the first is taken."""
    station = Station("mobile-unreleased")
    station.row["profile"] = "mobile"
    with mock.patch.object(releases, "release", side_effect=FileError("the disk is full")):
        station.play("people", succeeds=False)
    station.finish()

    station = Station("mobile-waiting")
    station.row["profile"] = "mobile"
    station.play("people")
    first, _second = sorted(station.directory.glob("station/state/people/files/anna_*"))
    first.rename(station.taken / first.name)
    station.play("people")
    station.finish()


def write_upn_and_spelling() -> None:
    station = Station("upn")
    station.row.update(email="Anna.Berg@example.com", upn="aberg@corp.example.com")
    variables = station.hosts["station"]
    variables["keyops_people_columns"] = {"upn": "upn"}
    variables["keyops_people_keys"].append({"purpose": "tls_client", "algorithm": "ec-p256"})
    station.supply()
    station.finish()


def write_added_device() -> None:
    """Deliver the signing key for a second device. Its decryption keys wait for the agents."""
    station = Station("added-device")
    station.supply()
    order = {"keyops_people_add_device": "anna", "keyops_reason": "a phone"}
    station.play("people", **order)
    (request_id,) = list_request_ids(station)
    station.finish(order=order, request_id=request_id)


def write_joint_letters() -> None:
    """Order new devices for two people. The reply of agent-1 is in the inbox, and agent-2 has not answered."""
    station = Station("joint-order")
    station.hosts["station"]["keyops_people"].append(BEN)
    station.supply()
    order = {"keyops_people_new_device": "anna,ben", "keyops_reason": "new laptops"}
    station.play("people", **order)

    code = spoken_code.format_code(spoken_code.hash_requests(list_request_ids(station)))
    letters = station.scene.vault_path.parent / "letters"
    agent = station.scene.agents[0]
    (letter,) = letters.glob(f"joint/{agent.name}-*")
    command = ["answer", str(letter), "--dir", str(agent.folder), "--output", str(letters / "inbox")]
    answered = CliRunner().invoke(cli.main, command, f"{code}\n", catch_exceptions=False)
    assert answered.exit_code == 0, answered.output
    station.finish(order=order, code=code)


def write_abandoned_key() -> None:
    """Change the signing key's entry while a CA holds the requests 1 and 2. It then approves all three."""
    station = Station("changed-entry")
    ca = station.use_queueing_ca()
    station.play("people")
    station.hosts["station"]["keyops_people_keys"][1]["subject"] = {"O": "Example"}
    station.play("people")
    for reference in ("1", "2", "3"):
        ca.approve(reference)
    station.finish()


def write_expired_keys() -> None:
    """Renew the keys, and change the note after the first certificates have expired, which drops their delivery."""
    station = Station("expired")
    station.supply()
    start = times.now()
    with mock.patch.object(times, "now", return_value=start + datetime.timedelta(days=15)):
        station.supply()
    with mock.patch.object(times, "now", return_value=start + datetime.timedelta(days=21)):
        station.row["name"] = "Anna Roth"
        station.play("people")
        station.finish()


def write_forgotten_keys() -> None:
    """Restore a backup that lacks the keys of a resend. The file that replaces them waits."""
    station = Station("forgotten")
    station.supply()
    backup = station.scene.vault_path.read_bytes()
    station.play("people", keyops_people_resend="anna", keyops_reason="a ticket")
    station.supply()
    station.scene.vault_path.write_bytes(backup)
    station.play("merge", keyops_accept_rollback="disk failure")
    assert "delivered-keys-not-in-vault" in station.play("people", succeeds=False).message
    station.finish()


def write_former_ca() -> None:
    station = Station("former-ca")
    station.supply()
    ca = authorities.authority(station.directory / "next-ca", days=3650)
    authority = {"key": str(ca.key), "certificate": str(ca.certificate), "crl_url": False}
    station.shared["keyops_issuer"] = {"authority": authority}
    station.play("people")
    station.finish()


def write_withheld_revocations() -> None:
    """Record anna's departure at a CA whose records lack that of ben, which ``complete-records`` has."""
    station = Station("withheld")
    ben = dict(BEN)
    station.hosts["station"]["keyops_people"].append(ben)
    station.supply()
    records = station.ca.folder / "ca-records"
    backup = shutil.copytree(records, station.directory / "backup")
    ben["left"] = "2020-01-31"
    station.play("people")
    records.rename(station.directory / "complete-records")
    backup.rename(records)
    station.row["left"] = "2020-01-31"
    station.play("people", succeeds=False)
    station.finish()


def main() -> None:
    write_mobile_files()
    write_upn_and_spelling()
    write_added_device()
    write_joint_letters()
    write_abandoned_key()
    write_expired_keys()
    write_forgotten_keys()
    write_former_ca()
    write_withheld_revocations()


if __name__ == "__main__":
    main()
