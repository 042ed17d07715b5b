# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks of docs/reference/escrow.md: a deposit, its verification by the agency, and the receipt."""

from __future__ import annotations

from pathlib import Path

from plays import story
from plays.local_play import Controller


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
