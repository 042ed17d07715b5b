# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A quorum unfreezes only the revisions that name it, and the status agrees with a real recovery."""

from __future__ import annotations

from agents import company

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import freeze_standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


def test_unfreezing_one_revision_leaves_the_other_frozen(tmp_path):
    firm = company.Company(tmp_path, company.enrol(tmp_path / "people"))
    key_id = firm.archive("mail1")
    firm.members["office"] = ["emil", "nina", "otto"]
    firm.archive("mail1")
    with open_vault({"path": str(firm.path)}) as vault:
        freezes.freeze(vault, key_id, "a test")
        freeze_id = freeze_standing.find_frozen(vault, [key_id])[key_id].freeze_id

    for name in ("anna", "ben"):
        firm.people[name].lift(firm.path, key_id, freeze_id)
    assert firm.recover(firm.path, "mail1", ["anna", "ben"])
    assert not firm.recover(firm.path, "mail1", ["emil", "nina"])
    assert firm.read_status()["keys"][key_id]["obstacle"] == "frozen"

    for name in ("emil", "nina"):
        firm.people[name].lift(firm.path, key_id, freeze_id)
    assert firm.recover(firm.path, "mail1", ["emil", "nina"])
    assert firm.read_status()["keys"][key_id]["recoverable"]
