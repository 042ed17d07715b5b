# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host uses another vault only if its variables show it, and remedies then select the task's vault."""

from __future__ import annotations

import pytest
from ansible.errors import AnsibleTemplatePluginError
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar

from ansible_collections.keyops.lifecycle.plugins.lookup.vault import LookupModule
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import vault_remedies
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_vaults import HostVaults

PRODUCTION = {"path": "/srv/production.db"}
STAGING = {"path": "/srv/staging.db"}
SERVER = {"backend": "openbao", "url": "https://vault.example.com"}


class HostVariables(dict):
    """The part of Ansible's ``hostvars`` that the collection uses."""

    raw_get = dict.__getitem__


def build_variables(current, **vaults):
    hostvars = HostVariables(localhost={})
    for host, vault in vaults.items():
        hostvars[host] = {"keyops_vault": vault} if vault else {}
    groups = {"all": [host for host in vaults if host != "localhost"]}
    return {**hostvars[current], "inventory_hostname": current, "hostvars": hostvars, "groups": groups}


def compare(vault, current, **vaults):
    return HostVaults(Templar(DataLoader()), build_variables(current, **vaults), vault)


@pytest.mark.parametrize(
    ("own", "other", "differs"),
    [
        (PRODUCTION, STAGING, True),
        (PRODUCTION, SERVER, True),
        (PRODUCTION, {"path": "/srv//production.db", "create": False}, False),
        (PRODUCTION, None, False),
        (SERVER, {**SERVER, "url": "https://VAULT.example.com/", "mount": "keyops", "token": "another"}, False),
        (SERVER, {**SERVER, "mount": "staging"}, True),
        (SERVER, {**SERVER, "namespace": "staging"}, True),
    ],
)
def test_vaults_are_compared_by_their_location(own, other, differs):
    assert compare(own, "web1", web1=own, web2=other).uses_other_vault("web2") == differs


@pytest.mark.parametrize("current", ["web1", "localhost"])
def test_a_vault_that_the_play_sets_is_that_of_every_host(current):
    vaults = compare({"path": "/srv/mistyped.db"}, current, web1=PRODUCTION, web2=STAGING)
    assert not vaults.uses_other_vault("web2")
    assert vaults.find_selector() is None


@pytest.mark.parametrize(
    ("default", "neighbour", "selector"),
    [(STAGING, PRODUCTION, None), (PRODUCTION, STAGING, "stage1"), (None, PRODUCTION, "stage1"), (None, STAGING, None)],
)
def test_a_selection_is_needed_unless_the_controller_finds_the_vault(default, neighbour, selector):
    assert compare(STAGING, "stage1", localhost=default, stage1=STAGING, web1=neighbour).find_selector() == selector


def test_only_the_playbooks_of_the_controller_get_the_selection(reported):
    command = "ansible-playbook -i '/our fleet/hosts' keyops.lifecycle."
    remedies = [{"text": name, "action": "run", "playbook": name} for name in ("merge", "archive")]
    result = {"msg": f"{command}merge -e a=b, and {command}archive", "remedies": remedies}
    vaults = compare(STAGING, "stage1", localhost=PRODUCTION, stage1=STAGING)

    redirected = vault_remedies.redirect(result, vaults, is_selected=False)

    assert redirected["msg"] == f"{command}merge -e keyops_vault_of=stage1 -e a=b, and {command}archive"
    assert [remedy.get("keyops_vault_of") for remedy in redirected["remedies"]] == ["stage1", None]
    assert "run merge with -e keyops_vault_of=stage1" in reported[0].remedy.text


def look_up(current, selected, duty="auditor", **of_stage1):
    variables = build_variables(current, localhost=PRODUCTION, web1=PRODUCTION, stage1=STAGING, db1=None)
    variables["hostvars"]["stage1"].update(of_stage1)
    return LookupModule(templar=Templar(DataLoader())).run([duty], {**variables, "keyops_vault_of": selected})[0]


def test_the_selection_applies_only_to_the_controller():
    assert look_up("localhost", "stage1") == STAGING
    assert look_up("web1", "stage1") == PRODUCTION


@pytest.mark.parametrize(("host", "cause"), [("stag1", "did you mean stage1"), ("db1", "db1 has no keyops_vault")])
def test_a_selection_without_a_vault_is_refused(host, cause):
    with pytest.raises(AnsibleTemplatePluginError, match=cause):
        look_up("localhost", host)


def test_the_officers_login_must_be_for_the_selected_vault():
    officer = {**STAGING, "create": False}
    assert look_up("localhost", "stage1", "migrator", keyops_officer_vault=officer) == officer
    with pytest.raises(AnsibleTemplatePluginError, match="keyops_officer_vault is not the vault of stage1"):
        look_up("localhost", "stage1", "migrator", keyops_officer_vault=PRODUCTION)
