# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The play of modules.md, and which tasks use their host's policy."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
import yaml
from issuers.new_fleet import NewFleet
from plays import host_side, own_plays
from plays.local_play import CHECKOUT, task
from plays.own_plays import build_play, include

POLICY_GROUP = "group/keyops.lifecycle.policy"
#: It forbids the algorithm of the keys of requesters and of the role testing.
POLICY = {"extends": "default", "all_usages": {"algorithms": ["ec-p384"]}}


@pytest.fixture
def fleet(tmp_path: Path) -> NewFleet:
    """A strict host that gets its vault, agents and CA from the role testing."""
    fleet = NewFleet(tmp_path, "mail")
    fleet.hosts["mail"] = {
        "mail_dir": str(tmp_path / "mail"),
        "keyops_testing_dir": str(tmp_path / "testing"),
        "keyops_testing_ca": True,
        "keyops_policy": "default",
        "keyops_strict": True,
    }
    return fleet


def run(fleet: NewFleet, *plays: dict) -> str:
    """Run the plays, assert success, and return the output on one line."""
    done = own_plays.run(fleet, list(plays))
    assert done.returncode == 0, (done.stdout + done.stderr)[-4000:]
    return " ".join((done.stdout + done.stderr).split())


def test_the_example_changes_nothing_in_a_second_run(fleet: NewFleet, tmp_path: Path) -> None:
    page = (CHECKOUT / "docs/reference/playbooks.md").read_text()
    (example,) = yaml.safe_load(re.findall(r"```yaml\n(.*?)```", page, re.DOTALL)[0])
    plays = [build_play("mail", include("testing")), example]

    first = run(fleet, *plays)
    assert re.search(r"\[Add the certificate to the archive\] \*+ changed", first)
    host_side.openssl("verify", "-CAfile", tmp_path / "testing/ca.pem", tmp_path / "mail/mail.pem")
    assert " changed=0 " in run(fleet, *plays)


@pytest.mark.full
def test_only_the_users_task_without_an_option_uses_the_policy(fleet: NewFleet, tmp_path: Path) -> None:
    (tmp_path / "policy.yml").write_text(yaml.safe_dump(POLICY))
    item = {"key": str(tmp_path / "mail/mail.key"), "usage": "key_agreement", "algorithm": "ec-p384"}
    policy = "{{ lookup('ansible.builtin.file', 'policy.yml') | from_yaml }}"
    fleet.hosts["mail"].update(keyops_keys=[item], keyops_policy=policy, keyops_testing_ca=False)
    defaults = {POLICY_GROUP: {"policy": "{{ keyops_policy }}"}}
    keys = [{"key": str(tmp_path / "mail/jwt.key"), "usage": "signature", "algorithm": "ec-p256"}]
    options = {"keys": keys, "state_dir": "{{ keyops_state_dir }}"}
    refused = {**task("private_key", **options, vault=None), "register": "refused"}
    refused["failed_when"] = "refused.error_class | default('') != 'PolicyRefused'"
    lose = {"ansible.builtin.file": {"path": item["key"], "state": "absent"}}
    roles = [include("testing"), include("provision"), lose, include("recovery")]
    request = task("csr", keys=[{"key": keys[0]["key"], "path": str(tmp_path / "mail/jwt.csr"), "subject": "CN=jwt"}])
    request["keyops.lifecycle.csr"]["state_dir"] = options["state_dir"]
    request.update(register="refused", failed_when=refused["failed_when"])
    exempt = task("private_key", **options, vault=None, policy=None)

    run(fleet, build_play("mail", *roles, refused, exempt, module_defaults=defaults), build_play("mail", request))

    assert (tmp_path / "mail/jwt.key").exists() and not (tmp_path / "mail/jwt.csr").exists()
