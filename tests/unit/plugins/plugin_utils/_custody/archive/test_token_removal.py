# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No path destroys or relabels a key that another host has on a token; on SoftHSM, verified with pkcs11-tool."""

from __future__ import annotations

import copy
import json
import shutil
import sys
from contextlib import closing
from dataclasses import replace

import pytest
from issuers import authorities
from rotation import removal_site, renewing

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    KeyExists,
    RotationRefused,
    VaultRolledBack,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import holders
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import host_states, token_users
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.key_evidence import KeyEvidence
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import paging

SHARED = "it is also in use on mail2"
#: Has another process destroy the objects that this one has listed, and then destroys them too.
DESTROY_TWICE = """
import json, subprocess, sys
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import key_pairs, library, objects, session
asked = json.load(sys.stdin)
facts, token = library.find(library.load(asked["library"]), {"token": "ops"})
tool = ["pkcs11-tool", "--module", asked["library"], "--token-label", "ops", "--login", "--pin", asked["pin"]]
with session.opened(token, asked["pin"], writable=True) as opened:
    listed = objects.survey(opened)
    for kind in ("privkey", "pubkey"):
        subprocess.run([*tool, "--delete-object", "--type", kind, "--label", "www"], check=True, capture_output=True)
    for item in listed:
        key_pairs.destroy_object(item)
print(json.dumps({"destroyed": len(listed)}))
"""


@pytest.fixture
def first(tmp_path):
    site = removal_site.Site(tmp_path)
    site.use_token()
    return site


def join(site):
    """Return the host mail2, which declares the same keys on the same token."""
    other = copy.copy(site)
    other.host = replace(site.host, name="mail2", folder=site.directory / "mail2", calls=[])
    other.key_dir = other.host.folder / "keys"
    other.key_dir.mkdir(parents=True, mode=0o700)
    other.keys = copy.deepcopy(site.keys)
    return other


def share(site, usage="signature", **options):
    """Have both hosts provision one key without a certificate; return mail2 and the key ID."""
    site.declare("www", usage, **options)
    other = join(site)
    key_id = site.provision()["generated"]["results"][0]["key_id"]
    other.provision()
    return other, key_id


def share_certified(site):
    """Have both hosts provision one key, each with a certificate; return mail2, the key ID and the issuer."""
    site.declare("www", "authentication")
    other = join(site)
    issuer = {"authority": {"key": str(site.ca.key), "certificate": str(site.ca.certificate), "days": 20}}
    for each in (site, other):
        request = {"path": str(each.key_dir / "www.csr"), "subject": "CN=www", "extended_key_usage": ["clientAuth"]}
        each.keys[0]["request"] = request
        place = each.keys[0]["key"].partition("?")[0]
        with messages.collect([{"id": "cloned-signing-key", "place": place, "key_id": ""}]):
            result = each.host.run("provision", keys=each.keys, issuer=issuer, key_owner="owner")
    return other, result["generated"]["results"][0]["key_id"], issuer


def forget_users(site, *prefixes):
    """Remove the notes that earlier releases did not write."""
    omitted = ("signing/token/", "signing/user/", *prefixes)
    objects = {}
    with closing(site.open_vault()) as vault:
        for prefix in paths.PREFIXES:
            objects.update(paging.walk_objects(vault, f"{prefix}/"))
    assert all(any(path.startswith(prefix) for path in objects) for prefix in omitted)
    site.firm.path.unlink()
    with closing(site.open_vault()) as vault:
        vault.create({path: content for path, content in objects.items() if not path.startswith(omitted)})


def find_users(site, key_id):
    with closing(site.open_vault()) as vault:
        return holders.find_token_users(KeyEvidence(vault, [key_id]), site.host.hosts)[key_id]


def test_absent_key_is_destroyed_by_its_last_user(first):
    second, key_id = share(first)
    for check_mode in (True, False, False):
        result = first.remove_alone(check_mode=check_mode)
        assert not result["changed"] and result["results"][0]["action"] == "kept"
        assert SHARED in result["warnings"][0]
    assert first.has(key_id)
    assert second.remove_alone()["changed"]
    assert not first.has(key_id)


def test_regenerate_is_refused(first):
    _second, key_id = share(first)
    first.keys[0].update(regenerate="always", destroy_unarchived=True)
    with pytest.raises(RotationRefused, match=SHARED):
        first.generate()
    assert first.has(key_id)


def test_switch_is_refused(first):
    _second, key_id = share(first)
    first.host.run(
        "private_key", keys=[first.token.key("www.next", usage="signature", algorithm="ec-p256", sealed=False)]
    )
    before = first.token.objects()
    with pytest.raises(RotationRefused, match=f"{SHARED}.*shared_hsm"):
        first.host.run("key_rotation", keys=key_options(first.keys, "key_rotation"))
    assert first.token.objects() == before and first.has(key_id)


@pytest.mark.parametrize(
    "options", [{}, {"usage": "key_agreement"}, {"usage": "key_agreement", "archive": False}], ids=str
)
def test_retirement_leaves_the_key_and_says_so(first, options):
    _second, key_id = share(first, **options)
    report = "\n".join(first.retire()["lines"])
    assert first.has(key_id)
    assert "Not removed, because other hosts use them" in report and SHARED in report
    assert "Removed" not in report


def test_another_hosts_predecessor_and_successor_are_no_copies_and_are_not_retired(first):
    item = first.declare("www")
    old_id = first.provision()["generated"]["results"][0]["key_id"]
    first.rotate(old_id)
    second = join(first)
    second.provision()
    gathered = {"mail1": first.search(), "mail2": second.search()}
    declared = dict.fromkeys(gathered, first.keys)
    findings = first.firm.controller.run("fleet_audit", gathered=gathered, declared=declared)["audit"]["findings"]
    assert [finding for finding in findings if finding["place"].startswith("pkcs11:")] == []

    successor = {**item, "key": item["key"].replace("object=www", "object=www.next")}
    next_id = first.host.run("private_key", keys=key_options([successor], "private_key"))["results"][0]["key_id"]
    second.keys[0]["destroy_unarchived"] = True
    assert "object=www.next" in " ".join(second.retire()["lines"])
    assert first.has(old_id) and first.has(next_id)


def test_retirement_of_the_last_user_destroys_the_key(first):
    second, key_id = share(first)
    first.retire()
    second.retire()
    assert not first.has(key_id)


def test_hosts_that_give_a_key_up_at_once_destroy_it(first):
    second, key_id = share(first)

    def remove_meanwhile(step, relay):
        if step == "confirmed":
            second.remove_alone()
        return relay

    first.host.on_relay = remove_meanwhile
    first.remove_alone()
    assert not first.has(key_id)


@pytest.mark.parametrize("option", [{"state": "absent"}, {"regenerate": "always"}], ids=str)
def test_key_that_appears_after_the_check_is_not_destroyed(first, option):
    first.declare("www", "signature")
    first.generate()
    other = join(first)
    other.keys[0]["regenerate"] = "always"
    first.keys[0].update(option)
    new_ids = []

    def replace_meanwhile(step, relay):
        if step == "confirmed":
            new_ids.append(other.generate(vault=None))
        return relay

    first.host.on_relay = replace_meanwhile
    if "state" in option:
        assert not first.remove_alone()["changed"]
    else:
        with pytest.raises(KeyExists, match="meanwhile"):
            first.generate()
    assert first.has(new_ids[0])


def copy_token(first):
    """Provision a decryption key, and give mail2 a token of its own with a copy; return mail2 and the key ID."""
    first.declare("mail")
    key_id = first.provision()["generated"]["results"][0]["key_id"]
    second = join(first)
    shutil.copytree(first.host.folder / "state", second.host.folder / "state")
    directory = second.host.folder / "hsm"
    shutil.copytree(first.token.store.folder, directory)
    configuration = directory / "softhsm2.conf"
    configuration.write_text(f"directories.tokendir = {directory}/tokens\n")
    second.token = copy.copy(first.token)
    second.token.store = second.host.store = replace(
        first.token.store, environment={"SOFTHSM2_CONF": str(configuration)}
    )
    second.provision()
    return second, key_id


def test_split_shared_gives_hosts_with_separate_tokens_their_own_keys(first):
    second, key_id = copy_token(first)
    for site in (first, second):
        site.keys[0]["split_shared"] = True
        result = renewing.Roles(site.host).rotate(
            site.keys, key_ids=[key_id], key_owner="owner", recovery_groups=first.firm.groups()
        )
        assert not result.get("failed"), result["msg"]
        assert site.has(result["outcomes"][site.keys[0]["key"]]["key_id"]) and site.has(key_id)


@pytest.mark.full
def test_a_cloned_token_is_a_problem_whose_remedy_works(first, reported):
    first.declare("www", usage="signature")
    second, key_id = copy_token(first)
    first.host.hosts = second.host.hosts = ["mail1", "mail2"]
    second.provision()
    (problem,) = {message for message in reported if message.id == "cloned-signing-key"}
    assert "new label (object=)" in problem.remedy.text
    reported.clear()

    second.declare("www2", usage="signature")
    second.keys[0]["state"] = "absent"
    result = second.provision()
    assert "cloned-signing-key" not in [message.id for message in reported]
    assert first.has(key_id) and not first.has(result["generated"]["results"][-1]["key_id"])


def test_copies_on_separate_tokens_are_both_removed_in_the_end(first):
    second, key_id = copy_token(first)

    assert SHARED in first.remove_alone()["warnings"][0]
    second.remove_alone()
    assert first.has(key_id) and not second.has(key_id)
    first.remove_alone()
    assert not first.has(key_id)


@pytest.mark.parametrize("options", [{"split_shared": True}, {"usage": "key_agreement"}], ids=str)
def test_due_key_gets_no_successor_and_the_remedy_works(first, options):
    second, key_id = share(first, **options)
    before = first.token.objects()
    result = renewing.Roles(first.host).rotate(
        first.keys, key_ids=[key_id], key_owner="owner", recovery_groups=first.firm.groups()
    )
    assert result["error_class"] == "RotationRefused" and "another label" in result["msg"]
    assert ("split_shared" in result["msg"]) == (options.get("usage") == "key_agreement")
    assert first.token.objects() == before

    for site in (first, second):
        site.declare("www2", **{"usage": "signature", **options})
        site.keys[0]["state"] = "absent"
    first.keys[0]["destroy_unarchived"] = second.keys[0]["destroy_unarchived"] = True
    new_ids = {site.provision()["generated"]["results"][1]["key_id"] for site in (first, second)}
    assert len(new_ids) == 1 and first.has(new_ids.pop()) and not first.has(key_id)


@pytest.mark.parametrize("is_key_due", [False, True])
def test_due_certificate_is_renewed_for_the_same_key_unless_another_is_requested(
    first, monkeypatch, reported, is_key_due
):
    # The token's helper process reads the real clock, so the first certificates are issued in the past.
    first.ca = authorities.authority(first.directory / "older-ca", days=90)
    authorities.backdate(first.ca, days=30)
    with monkeypatch.context() as past:
        removal_site.advance_clock(past, -19 * 86400)
        _second, key_id, issuer = share_certified(first)
    certificate = (first.key_dir / "www.pem").read_text()
    roles = renewing.Roles(first.host)
    result = roles.rotate(first.keys, issuer=issuer, key_ids=[key_id] if is_key_due else [])
    if is_key_due:
        assert SHARED in result["msg"]
    else:
        assert not result.get("failed"), result["msg"]
        assert {message.id for message in reported if SHARED in message.cause} == {"renewed-instead-of-replaced"}
        assert (first.key_dir / "www.pem").read_text() != certificate
    assert first.has(key_id)


def test_request_for_confirmation_announces_the_replacement_to_the_policy(first):
    first.declare("www", "signature", regenerate="always")
    key_id = first.generate()
    actions = []

    def announce(step, relay):
        return {**relay, "announce": True} if step is None else relay

    def note_action(step, results, relay):
        actions.append((step, results[0]["action"], first.has(key_id)))
        return results, relay

    first.host.on_relay = announce
    first.host.on_reply = note_action
    first.generate()
    assert actions == [(None, "replaced", True), ("confirmed", "replaced", False)]


def test_banned_key_is_replaced(first):
    _second, key_id = share(first)
    first.compromise(key_ids=[key_id])
    result = renewing.Roles(first.host).rotate(first.keys)
    assert not result.get("failed"), result["msg"]
    assert not first.has(key_id)


def test_retention_leaves_an_old_key_that_another_host_declares(first):
    first.declare("mail")
    key_id = first.provision()["generated"]["results"][0]["key_id"]
    first.rotate(key_id)
    second = join(first)
    second.keys = [{**first.token.key(f"mail.{key_id[:16]}"), "usage": "key_agreement"}]
    second.generate()
    roles = renewing.Roles(first.host)
    result = roles.rotate(first.keys, keep="0d", key_owner="owner", recovery_groups=first.firm.groups())
    assert not result.get("failed"), result["msg"]
    assert any(SHARED in warning for warning in roles.warnings)
    assert first.has(key_id)


def test_finishing_a_rotation_keeps_an_old_signing_key_that_another_host_declares(first):
    # Unlike the collection's own, this key can be relabelled, so it outlives the switch.
    item = first.declare("www", "signature")
    unsealed = first.token.key("www", usage="signature", algorithm="ec-p256", sealed=False)
    key_id = first.host.run("private_key", keys=[unsealed])["results"][0]["key_id"]
    first.host.run("private_key", keys=[{**unsealed, **first.token.key("www.next")}])
    rotated = key_options([item], "key_rotation")
    old = first.host.run("key_rotation", keys=rotated)["results"][0]["old"]
    with closing(first.open_vault()) as vault:
        token_users.record(vault, "mail2", {old: key_id})
    result = first.host.run("key_rotation", keys=rotated, state="announced")
    assert "other hosts may use it" in result["warnings"][0]
    assert first.has(key_id)


def test_rolled_back_vault_cannot_tell_that_a_key_is_unshared(first):
    first.declare("www", "signature")
    key_id = first.generate()
    first.roll_back()
    with pytest.raises(VaultRolledBack):
        first.remove_alone()
    result = renewing.Roles(first.host).rotate(first.keys, key_ids=[key_id])
    assert result["error_class"] == "RotationRefused" and "rolled back" in result["msg"]
    assert first.has(key_id)


def test_host_that_the_inventory_lacks_counts_until_it_is_retired(first):
    second, key_id = share(first)
    first.host.hosts = ["mail1"]
    assert "keyops_host_is_gone=true" in first.remove_alone()["warnings"][0]
    second.host.hosts = ["mail1"]
    second.retire(is_gone=True)
    first.remove_alone()
    assert not first.has(key_id)


def test_keys_from_before_a_rebuild_do_not_count(first):
    _second, key_id = share(first)
    first.retire()
    with closing(first.open_vault()) as vault:
        host_states.add(vault, "mail1", host_states.REBUILT, "reused")
    assert find_users(first, key_id) == {"mail2"}


@pytest.mark.parametrize("prefixes", [(), ("signing/installed/",)], ids=["1.1.0", "1.0.0"])
def test_users_of_a_certified_key_are_known_from_earlier_releases(first, prefixes):
    second, key_id, _issuer = share_certified(first)
    forget_users(first, *prefixes)
    assert find_users(first, key_id) == {"mail1", "mail2"}
    assert not first.remove_alone()["changed"]
    assert second.remove_alone()["changed"]


def test_users_of_an_archived_key_are_known_from_earlier_releases(first):
    _second, key_id = share(first, "key_agreement")
    forget_users(first)
    assert find_users(first, key_id) == {"mail1", "mail2"}


def test_key_that_another_host_has_just_destroyed_counts_as_destroyed(first):
    first.declare("www", "signature")
    key_id = first.generate()
    store = first.token.store
    assert store.python(DESTROY_TWICE, library=store.library, pin=first.token.pin) == {"destroyed": 2}
    assert not first.has(key_id)


@pytest.mark.full
def test_playbook_retires_all_users_at_once(first, monkeypatch):
    second, key_id = share(first)
    monkeypatch.setenv("SOFTHSM2_CONF", first.token.store.environment["SOFTHSM2_CONF"])
    hosts = {}
    for site in (first, second):
        state_dir = str(site.host.folder / "state")
        hosts[site.host.name] = {"keyops_state_dir": state_dir, "keyops_audit_paths": [str(site.key_dir)]}
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_vault": {"path": str(first.firm.path), "create": True},
        "keyops_keys": first.keys,
    }
    inventory = first.directory / "both.json"
    inventory.write_text(json.dumps({"all": {"hosts": hosts, "vars": variables}}))
    arguments = "-f 1 -e keyops_host=mail1,mail2 -e keyops_reason=old"
    status, output = first.play(f"ansible-playbook -i {inventory} keyops.lifecycle.retire_host {arguments}")
    assert status == 0 and "stays on the token" not in output, output
    assert not first.has(key_id)
