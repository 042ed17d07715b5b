# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""key_compromise acts only on a current vault, and never advises removing the only usable copy of a key."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest
from rotation.removal_site import Site

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError, VaultRolledBack
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import standing


@pytest.fixture
def site(tmp_path: Path) -> Site:
    site = Site(tmp_path)
    site.declare()
    site.provision()
    return site


def _list_banned(site: Site) -> set[str]:
    with site.open_vault() as vault:
        return set(standing.list_banned(vault))


def _report(site: Site, key_id: str) -> dict:
    return site.compromise(key_ids=[key_id], fleet=["mail1"], found={"mail1": site.search()})


@pytest.mark.parametrize("check_mode", [False, True])
def test_a_rolled_back_vault_is_refused_until_the_rollback_is_accepted(site, check_mode):
    key_id = site.generate()
    site.roll_back()
    with pytest.raises(VaultRolledBack, match=r"^the task was refused, .*keyops_accept_rollback=REASON"):
        site.compromise(key_ids=[key_id], check_mode=check_mode)
    assert _list_banned(site) == set()
    site.firm.controller.run("vault_merge", accept_rollback="disk failure", recovery_groups=site.firm.groups())
    site.compromise(key_ids=[key_id])
    assert _list_banned(site) == {key_id}


def test_a_copy_of_a_recoverable_key_is_to_be_removed(site):
    key_id = site.generate()
    copy = Path(shutil.copy(site.keys[0]["key"], site.key_dir / "copy.key"))
    site.rotate(key_id)
    site.end_retention()
    (step,) = _report(site, key_id)["left"]
    assert step.startswith(f"Remove mail1:{copy}")
    copy.unlink()
    assert _report(site, key_id)["left"] == []


def test_the_only_usable_copy_is_kept_until_archive_makes_it_recoverable(site):
    key_id = site.generate()
    site.compromise(key_ids=[key_id])
    site.rotate(key_id)
    site.replace_quorum()
    result = _report(site, key_id)
    assert result["recoverable"] == []
    (step,) = result["left"]
    assert step.startswith("Keep ")
    assert "make it recoverable with the playbook apply" in step
    site.archive()
    assert _report(site, key_id)["recoverable"] == [key_id]
    assert site.recover(key_id) == key_id


def test_a_host_with_an_unrecoverable_key_is_not_to_be_wiped_without_a_copy(site):
    site.generate()
    assert "Save its disk" not in site.compromise(host="mail1")["left"][-1]
    site.replace_quorum()
    warning = f"Save its disk before you wipe it: today's agents cannot recover mail1:{site.keys[0]['key']}."
    assert site.compromise(host="mail1")["left"][-1].endswith(warning)


def test_a_copy_is_not_to_be_removed_while_the_vault_records_its_agents_as_lost(site):
    key_id = site.generate()
    site.rotate(key_id)
    site.lose_quorum()
    site.generate(recovery_groups=site.firm.groups())
    site.firm.lost = set()
    (step,) = _report(site, key_id)["left"]
    assert step.startswith("Keep ")


def test_the_report_does_not_overwrite_a_key(site):
    key_id = site.generate()
    with pytest.raises(KeyopsError):
        site.compromise(key_ids=[key_id], dest=site.keys[0]["key"])
    assert site.has(key_id)


def test_a_recoverable_copy_is_to_be_removed(site):
    key_id = site.generate()
    site.rotate(key_id)
    (step,) = _report(site, key_id)["left"]
    path = re.match(r"Remove mail1:(\S+) ", step)[1]
    site.host.run("private_key", keys=[{"key": path, "state": "absent"}])
    assert _report(site, key_id)["left"] == []


@pytest.mark.parametrize("check_mode", [False, True])
def test_many_hosts_are_counted_on_the_screen_and_named_in_the_report(site, tmp_path, check_mode):
    left_out = [f"out{number:02}" for number in range(25)]
    found = {f"down{number:02}": {"unreachable": True, "msg": "timeout"} for number in range(12)}
    options = {"key_ids": [site.generate()], "fleet": [*left_out, *found], "found": found, "check_mode": check_mode}
    report = tmp_path / "report"
    result = site.compromise(dest=str(report), **options)
    counts = [line.partition(";")[0] for line in result["lines"] if line.endswith("the report lists all)")]
    assert counts == ["  (2 more", "  (15 more"]
    outside, unreached = result["left"][:2]
    assert re.match(r"Hosts outside --limit .*: out00, .*, out09 and 15 more\. Run this again with all hosts", outside)
    assert re.match(r"Make down00, .*, down09 and 2 more reachable", unreached)

    complete = "\n".join(site.compromise(**options)["lines"]) if check_mode else report.read_text()
    assert all(f"\n  {host}" in complete for host in options["fleet"])
