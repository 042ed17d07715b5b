# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Escrow in docs/reference/vault.md: a deposit, its verification, the receipt, and a release by letters."""

from __future__ import annotations

import re
from pathlib import Path

from agents import company
from agents.correspondence import CODE
from click.testing import CliRunner
from plays import story
from plays.local_play import Controller

from keyops_agent import cli


def test_deposit_verify_and_keep_the_receipt(tmp_path: Path) -> None:
    scene = story.create_scene(tmp_path / "scene")
    (tmp_path / "plays").mkdir()
    host = scene.machine("mail1")
    scene.generate(host)
    scene.archive(host)
    for name in ("owner", "agency"):
        story.create_key_and_certificate(
            tmp_path / f"{name}.key", tmp_path / f"{name}.pem", name, "EC:P-256", "digitalSignature"
        )
    controller = Controller(tmp_path / "plays")
    variables = {
        "keyops_deposit_file": str(tmp_path / "deposit.db"),
        "keyops_deposit_group": "office",
        "keyops_deposit_key": str(tmp_path / "owner.key"),
    }
    controller.playbook(host, "deposit", variables)
    receipt = {"keyops_deposit_receipt": str(tmp_path / "receipt")}
    verifying = {
        "keyops_deposit_key": str(tmp_path / "agency.key"),
        **receipt,
        "keyops_depositor_certificate": str(tmp_path / "owner.pem"),
    }
    output = controller.playbook(host, "verify_deposit", {**variables, **verifying})
    assert "The deposit is intact: 1 key(s) of mail1" in " ".join(output.split())
    keeping = {**receipt, "keyops_deposit_receipt_certificate": str(tmp_path / "agency.pem")}
    assert "Archived or changed since: none." in " ".join(controller.playbook(host, "deposit", keeping).split())


def test_the_agency_releases_a_key_by_letters(tmp_path: Path) -> None:
    for name in ("owner", "agency", "plays"):
        (tmp_path / name).mkdir(mode=0o700)
    firm = company.Company(tmp_path / "owner", company.enrol(tmp_path / "people"), escrow=True)
    firm.archive("mail1")
    firm.write_deposit()
    agency = tmp_path / "agency"
    deposit = firm.deposit_path.rename(agency / "example.db")
    host = story.Machine("release1", agency, deposit)
    controller = Controller(tmp_path / "plays")
    state = {"keyops_state_dir": str(agency / "state")}

    request = {"keyops_key_owner": "owner", "keyops_request_all": True, "keyops_reason": "court order 7 AZ 12"}
    output = controller.playbook(host, "request", {**state, **request})
    request_id = re.findall("Request ID: ([0-9a-f]{64})", output)[0]
    code = re.findall(CODE, output)[0]

    assert set(re.findall(r"Send to (\w+):", output)) == set(firm.members["notary"])
    assert "keyops_recover_into" in output and "/root/released" in output

    for name in firm.members["notary"]:
        (letter,) = agency.glob(f"letters/outbox/{name}-*.letter.txt")
        arguments = ["answer", letter, "--dir", firm.people[name].folder, "--output", agency / "letters/inbox"]
        answered = CliRunner().invoke(cli.main, list(map(str, arguments)), input=code, catch_exceptions=False)
        assert answered.exit_code == 0, answered.output

    recovery = {"keyops_request_id": request_id, "keyops_recover_into": {"folder": str(agency / "released")}}
    controller.playbook(host, "recover", {**state, **recovery})
    (released,) = agency.glob("released/*.key")
    assert released.read_bytes() == (firm.directory / "mail1/mail.key").read_bytes()

    merge = {"keyops_vault_copy": str(deposit), "keyops_recovery_groups": firm.groups()}
    controller.playbook(firm.controller, "merge", merge)
    events = firm.controller.run("lifecycle_log_info")["events"]
    assert "merge" in [event["action"] for event in events]
