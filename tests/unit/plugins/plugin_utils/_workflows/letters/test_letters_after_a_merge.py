# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Letters complete a change of agents for the one key that a merge has left with the former agents."""

from __future__ import annotations

import shutil

import pytest


@pytest.mark.parametrize("members", [["dora", "ben", "carl"], ["dora", "ben", "carl", "emil"]])
def test_letters_bring_the_colliding_key_to_the_agents_of_today(post, firm, members, tmp_path):
    former_members = firm.members["office"]
    backup = shutil.copy(firm.path, tmp_path / "backup.db")
    firm.archive("mail3")
    firm.members["office"] = members
    post.converge()

    newer = shutil.copy(firm.path, tmp_path / "newer.db")
    shutil.copy(backup, firm.path)
    firm.controller.run("vault_merge", accept_rollback="a test", accept_new_vault="a test")
    firm.members["office"] = former_members
    firm.archive("mail3")
    firm.members["office"] = members
    firm.controller.run("vault_merge", copy=str(newer), recovery_groups=firm.groups(), accept_rollback="a test")
    assert firm.recover(firm.path, "mail1", ["dora", "ben"])
    assert not firm.recover(firm.path, "mail3", ["dora", "ben"])

    assert post.converge()
    assert firm.recover(firm.path, "mail3", ["dora", "ben"])
