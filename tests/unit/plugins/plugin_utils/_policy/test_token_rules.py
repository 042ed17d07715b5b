# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rules ``extractable`` and ``through_memory``."""

from __future__ import annotations

import pytest
from guarded.bench import read_messages
from hsm import devices
from hsm.token_site import TokenSite, get_key_id
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import PolicyError, PolicyRefused
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import policy_loading

NO_MEMORY = {"all_usages": {"through_memory": "never"}}
RULE = "all_usages.through_memory"


@pytest.mark.parametrize("usage", [None, "signature", "authentication", "key_transport", "key_agreement"])
@pytest.mark.parametrize("rule", ["allowed", {"value": "allowed"}])
def test_only_the_section_for_cas_can_allow_extractable_keys(usage, rule):
    rules = {"extractable": rule}
    with pytest.raises(PolicyError, match=r"below usages\.certificate_signing"):
        policy_loading.load_policy({"usages": {usage: rules}} if usage else {"all_usages": rules})


@pytest.mark.parametrize("profile", policy_loading.PROFILES)
def test_no_profile_allows_extractable_keys(profile):
    assert "extractable" not in policy_loading.load_policy(profile).get_rules("certificate_signing")


def test_forbidden_memory_stops_generation(tmp_path):
    site = TokenSite(tmp_path, through_memory=True)
    refused = site.run("provision", {"keys": [site.item], "policy": NO_MEMORY, **site.archiving})
    assert refused["error_class"] == "PolicyRefused" and RULE in refused["msg"]
    assert site.list_objects("privkey", "ID") == []


def test_forbidden_memory_stops_rotation_but_not_recovery(tmp_path):
    site = TokenSite(tmp_path, through_memory=True)
    key_id = get_key_id(site.provision(policy={"usages": {"key_agreement": {"protection": ["token"]}}}))
    options = {"keys": [site.item], "issuer": site.issuer, "key_ids": [key_id], **site.archiving}
    assert RULE in read_messages(site.run("rotate", {**options, "policy": NO_MEMORY}))
    assert len(site.list_objects("privkey", "ID")) == 1

    site.token.remove("mail", "ops")
    keys = [site.token.key("mail", key_id=key_id, through_memory=True)]
    options = {"key_owner": "owner", "reason": "lost", **site.scene.requester(site.host)}
    request = site.succeed("recovery_request", keys=keys, policy=NO_MEMORY, **options)
    assert RULE in read_messages(request)
    for agent in site.scene.agents:
        agent.approve(site.vault_path, request["request_id"], "owner")
    keys = [site.token.key("mail", key_id=key_id)]
    recovered = site.succeed("key_recovery", request_id=request["request_id"], keys=keys, policy=NO_MEMORY)
    assert recovered["changed"] and RULE not in read_messages(recovered)  # SoftHSM has unwrapped it


@pytest.mark.full
def test_a_yubihsm_key_from_memory_is_refused_or_audited(tmp_path):
    scene = story.create_scene(tmp_path)
    host = scene.machine("mail1")
    archiving = {"key_owner": "owner", "recovery_groups": scene.groups()}
    with devices.yubihsm(tmp_path) as device:
        host.store = device.store
        reference = {"key": device.store.uri("YubiHSM", object="mail"), "pin": device.store.pins["pin"]}
        item = {**reference, "usage": "key_agreement"}
        keys = [{**item, "through_memory": True}]
        with pytest.raises(PolicyRefused, match=RULE):
            host.run("provision", keys=keys, policy=NO_MEMORY, **archiving)
        assert not device.list_objects("key")

        key_id = get_key_id(host.run("provision", keys=keys, **archiving))
        # The refusal's remedy, to remove the option, keeps the key.
        assert get_key_id(host.run("provision", keys=[item], policy=NO_MEMORY, **archiving)) == key_id
        gathered = {"mail1": host.run("private_key_info", keys=[reference])}

        device.replace_device()
        wanted = {**reference, "key_id": key_id}
        request_id = scene.ask(host, [], "owner", keys=[{**wanted, "through_memory": True}], policy=NO_MEMORY)
        for agent in scene.agents[:2]:
            agent.approve(scene.vault_path, request_id, "owner")
        assert RULE in read_messages(host.run("key_recovery", request_id=request_id, keys=[wanted], policy=NO_MEMORY))
        assert [key.key_id for key in device.list_objects("key")] == [key_id]

    audit = host.run("fleet_audit", gathered=gathered, policy=NO_MEMORY, fail_at="never")["audit"]
    assert {"KL052", "KL023"} <= {row["id"] for row in audit["findings"]}
