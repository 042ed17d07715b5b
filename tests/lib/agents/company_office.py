# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The officer of a company.Company, with the real playbook ``agents`` and the installed ``keyops-agent``."""

from __future__ import annotations

import json
import secrets
import shutil

from agents.company import Company
from agents.correspondence import Office


def open_office(firm: Company) -> Office:
    """Write the company's group ``office`` as the README shows it, in an inventory that does not list localhost."""
    site = firm.directory / "site"
    shutil.rmtree(site, ignore_errors=True)
    for name in ("agents", "group_vars"):
        (site / name).mkdir(parents=True)

    group = firm.group("office")
    for entry in group["agents"]:
        (site / "agents" / f"{entry['name']}.yml").write_text(json.dumps(entry))
    group["agents"] = "{{ lookup('keyops.lifecycle.agents', inventory_dir ~ '/agents') }}"
    variables = {"keyops_vault": {"path": str(firm.path), "create": True}, "keyops_recovery_groups": [group]}
    (site / "group_vars/all.json").write_text(json.dumps(variables))
    (site / "inventory").write_text("mail1 ansible_connection=local\n")

    for agent in firm.people.values():  # their keys are not encrypted, but Office expects this file
        (agent.folder / "passphrase").write_text(secrets.token_hex(16))
    return Office([str(site / "inventory")], firm.people["anna"].folder.parent)
