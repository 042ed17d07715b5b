# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Provisioning in one pass ends as the three modules do one after the other, with fewer calls of the host."""

from __future__ import annotations

from pathlib import Path

import pytest
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    KeyLost,
    KeyUnreadable,
    NotArchivedRefused,
    OptionError,
    RecoveryGroupError,
    SigningRegisterRefused,
)

KEYS = {"mail": "key_agreement", "sign": "signature"}


@pytest.fixture(name="scene", scope="module")
def _scene(tmp_path_factory):
    return story.create_scene(tmp_path_factory.mktemp("scene"))


@pytest.fixture(name="host")
def _host(scene, request):
    return scene.machine(request.node.name.replace("[", "-").strip("]"))


def declare(host, name, **changed):
    request = {"path": f"{host.folder}/{name}.csr", "subject": f"CN={name}"}
    item = {"key": f"{host.folder}/{name}.key", "usage": KEYS[name], "algorithm": "ec-p256", "request": request}
    return {**item, **changed}


def options(scene, host, names=tuple(KEYS), **changed):
    keys = [declare(host, name) for name in names]
    return {"keys": keys, "key_owner": host.name, "recovery_groups": scene.groups(), **changed}


def provision(scene, host, check_mode=False, **changed):
    host.calls.clear()
    return host.run("provision", check_mode, **options(scene, host, **changed))


def by_hand(host, keys, **archiving):
    """The same by the three modules."""
    return {
        "generated": host.run("private_key", keys=key_options(keys, "private_key")),
        "archived": host.run("key_archive", keys=key_options(keys, "key_archive"), **archiving),
        "requested": host.run("csr", keys=key_options(keys, "csr")),
    }


def states(result):
    """What became of each key, without what is different for each key that is made."""
    parts = [result[name]["results"] for name in ("generated", "archived", "requested")]
    return [[(row["changed"], row.get("state"), row.get("action"), row["usage"]) for row in rows] for rows in parts]


def test_a_host_that_has_everything_is_called_once(scene, host):
    first = provision(scene, host)
    assert first["changed"] and 0 < len(host.calls) <= 4  # observe, generate, seal, CSR
    again = provision(scene, host)
    assert not again["changed"] and len(host.calls) == 1
    separately = by_hand(host, **options(scene, host))
    assert states(again) == states(separately)
    assert again["requested"]["results"] == separately["requested"]["results"]
    assert again["archived"]["results"] == separately["archived"]["results"]


def test_it_ends_as_the_three_modules_do(scene, host):
    other = scene.machine(f"{host.name}-by-hand")
    assert states(provision(scene, host)) == states(by_hand(other, **options(scene, other)))


def test_check_mode_predicts_what_is_done(scene, host):
    predicted = provision(scene, host, check_mode=True)
    assert not list(host.folder.glob("*.key"))
    assert states(predicted) == states(provision(scene, host))
    assert not provision(scene, host, check_mode=True)["changed"]
    assert len(host.calls) == 1


def test_a_changed_wish_is_carried_out(scene, host):
    provision(scene, host)
    keys = options(scene, host)["keys"]
    changed = keys[1]["request"]
    changed["subject"] = "CN=another"
    result = provision(scene, host, keys=keys)
    assert [row["changed"] for row in result["requested"]["results"]] == [False, True]
    assert "another" in host_side.openssl("req", "-in", changed["path"], "-noout", "-subject").decode()


def test_a_lost_key_leaves_the_others_done(scene, host):
    provision(scene, host, names=("mail",))
    (host.folder / "mail.key").unlink()
    with pytest.raises(KeyLost) as raised:
        provision(scene, host)
    result = raised.value.result
    assert not (host.folder / "mail.key").exists()
    assert [row["action"] for row in result["generated"]["results"]] == ["lost", "created"]
    assert [row["key"] for row in result["requested"]["results"]] == [str(host.folder / "sign.key")]
    assert result["changed"] and result["error_class"] == "KeyLost"


def test_a_signing_key_has_no_way_into_the_vault(scene, host):
    """Only the signing register knows the usage, since OpenSSL's copy of the key does not state it."""
    signer = scene.machine(f"{host.name}-signer")
    scene.generate(signer, "sign.key", "signature")
    host_side.openssl("pkey", "-in", signer.folder / "sign.key", "-out", host.folder / "sign.key")
    mislabelled = declare(host, "sign", usage="key_agreement", accept_declared_usage=True)
    with pytest.raises(SigningRegisterRefused) as raised:
        provision(scene, host, keys=[declare(host, "mail"), mislabelled])
    result = raised.value.result
    states = {Path(row["key"]).stem: row["state"] for row in result["archived"]["results"]}
    assert states == {"mail": "archived", "sign": "refused"}
    assert [path.name for path in host.folder.glob("*.csr")] == ["mail.csr"]


def test_an_unreadable_key_takes_no_part_in_later_steps_and_the_other_does(scene, host):
    (host.folder / "mail.key").write_text("something else")
    with pytest.raises(KeyUnreadable) as raised:
        provision(scene, host)
    assert not raised.value.result["archived"]["results"]
    assert [path.name for path in host.folder.glob("*.csr")] == ["sign.csr"]


def test_no_key_is_made_that_nobody_could_archive(scene, host):
    with pytest.raises(RecoveryGroupError, match="threshold"):
        provision(scene, host, recovery_groups=scene.groups(threshold=5))
    assert [path.name for path in host.folder.glob("*.key")] == ["sign.key"]


def test_without_a_vault_there_is_no_archive(scene, host):
    with pytest.raises(OptionError):
        provision(scene, host, vault=None)
    assert [path.name for path in host.folder.glob("*.key")] == ["sign.key"]


def test_without_keys_to_archive_it_needs_no_vault(scene, host):
    result = provision(scene, host, names=("sign",), vault=None)
    assert result["archived"] == {"changed": False, "results": []}
    assert (host.folder / "sign.csr").exists()
    assert not provision(scene, host, names=("sign",), vault=None)["changed"]
    assert len(host.calls) == 1


@pytest.mark.parametrize("check_mode", [False, True])
def test_a_decryption_key_without_a_recovery_group_is_not_generated(scene, host, check_mode):
    with pytest.raises(NotArchivedRefused, match=r"mail\.key was not generated.*keyops_recovery_groups"):
        provision(scene, host, check_mode, recovery_groups=[])
    assert not (host.folder / "mail.key").exists()
    assert (host.folder / "sign.key").exists() is not check_mode

    assert provision(scene, host)["archived"]["changed"]


def test_an_existing_decryption_key_without_a_recovery_group_is_a_problem(scene, host, reported):
    provision(scene, host)
    assert "unarchivable-key" not in [message.id for message in reported]

    provision(scene, host, recovery_groups=[])
    assert [message.place for message in reported if message.id == "unarchivable-key"] == [f"{host.folder}/mail.key"]

    reported.clear()
    provision(scene, host)
    assert "unarchivable-key" not in [message.id for message in reported]
