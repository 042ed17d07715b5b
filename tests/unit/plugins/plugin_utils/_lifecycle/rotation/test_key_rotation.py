# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Rotation: what is due and what is not, what a successor must have, what stays of the old key and for how long."""

from __future__ import annotations

import dataclasses
import datetime
import json
from pathlib import Path

import pytest
from faults.outside import inspect_vault, key_id
from plays import host_side, story
from rotation.rotating import RotationHost, create_ca

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FileError,
    FrozenRefused,
    KeyExists,
    NotArchivedRefused,
    OptionError,
    PolicyError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


@pytest.fixture
def rotated(scene: story.Scene) -> RotationHost:
    return RotationHost(scene, scene.machine("mail1"), create_ca(scene.folder))


def states(rotated: RotationHost, **order: object) -> dict[str, str]:
    return {name: row["state"] for name, row in rotated.plan(**order).items()}


def later(monkeypatch: pytest.MonkeyPatch, days: float) -> None:
    """The clock of host and controller."""
    moment = times.now() + datetime.timedelta(days=days)
    monkeypatch.setattr(times, "now", lambda: moment)


def files(folder: Path) -> dict[str, bytes]:
    return {str(path): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_a_rotation_changes_the_keys_once(rotated: RotationHost) -> None:
    assert set(states(rotated).values()) == {"current"}
    before = files(rotated.scene.folder)
    assert set(states(rotated, **rotated.asked()).values()) == {"due"}
    assert files(rotated.scene.folder) == before
    assert rotated.rotate()
    now = rotated.check_finished()
    assert not rotated.rotate()
    assert rotated.check_finished() == now
    assert sorted(rotated.announced) == sorted(now.values())
    events = inspect_vault(rotated.scene.vault_path).events()
    logged = {
        (key["key_id"], key["detail"].split()[0])
        for event in events
        if event["action"] == "rotate"
        for key in event["keys"]
    }
    assert logged == {*((key_id, "replaces") for key_id in now.values()), (rotated.made["tls"][1], "destroyed:")}


def test_records_name_the_place_that_the_key_has_in_the_end(rotated: RotationHost) -> None:
    rotated.rotate()
    now = rotated.check_finished()
    vault = inspect_vault(rotated.scene.vault_path)
    for name in ("mail", "plain"):
        places = [
            json.loads(text)["place"]
            for path, text in vault.objects.items()
            if path.startswith(f"records/{now[name]}/")
        ]
        assert set(places) == {str(rotated.host.folder / f"{name}.key")}
    certified = [
        json.loads(text)["certificates"]
        for path, text in vault.objects.items()
        if path.startswith(f"records/{now['mail']}/")
    ]
    assert max(map(len, certified)) == 1, "the record does not have the new certificate"


def test_what_is_due(rotated: RotationHost, monkeypatch: pytest.MonkeyPatch) -> None:
    begin = times.now()
    assert states(rotated, key_ids=[rotated.made["mail"][1]]) == {"mail": "due", "plain": "current", "tls": "current"}
    assert set(states(rotated, before=times.format_time(begin - datetime.timedelta(minutes=10))).values()) == {
        "current"
    }
    later(monkeypatch, 0.01)
    assert set(states(rotated, before=times.format_time(begin + datetime.timedelta(minutes=10))).values()) == {"due"}
    policy = {"usages": {"key_agreement": {"originator_usage_period": "90d"}}, "source": "a test"}
    assert set(states(rotated, policy=policy).values()) == {"current"}
    later(monkeypatch, 61)
    assert states(rotated, policy=policy, ahead="20d") == {"mail": "current", "plain": "current", "tls": "current"}
    assert states(rotated, policy=policy, ahead="60d") == {"mail": "due", "plain": "due", "tls": "current"}
    later(monkeypatch, 220)
    assert states(rotated) == {"mail": "renew", "plain": "current", "tls": "due"}
    (row,) = [row for name, row in rotated.plan().items() if name == "mail"]
    assert "certificate" in row["reasons"][0]


def test_what_others_write_makes_no_key_old(rotated: RotationHost) -> None:
    """A record of somebody else's, one that takes up this host's, and a spoiled register: none is from 1970."""
    begin, past = times.now(), "1970-01-01T00:00:00Z"
    wanted = {name: rotated.plan()[name]["made"] for name in ("mail", "plain", "tls")}
    with open_vault({"path": str(rotated.scene.vault_path)}, False) as vault:
        mail, plain = (
            records.read_revisions(vault, [known])[known][0]
            for known in (rotated.made[n][1] for n in ("mail", "plain"))
        )
        story.add_record(vault, dataclasses.replace(mail, host="stranger", created=past))
        story.add_record(vault, dataclasses.replace(mail, sealed_key="0" * 64, created=past))
        story.add_record(vault, dataclasses.replace(plain, created=past))
    before = times.format_time(begin - datetime.timedelta(hours=1))
    assert set(states(rotated, before=before).values()) == {"current"}
    assert rotated.plan()["mail"]["made"] == wanted["mail"]
    assert rotated.plan()["plain"]["made"] >= times.format_time(begin - datetime.timedelta(minutes=10))


def test_a_short_certificate_is_not_replaced_on_every_run(
    rotated: RotationHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    signer = ("-CA", rotated.authority, "-CAkey", rotated.authority, "-copy_extensions", "copy", "-days", 9)
    folder = rotated.host.folder
    host_side.openssl("x509", "-req", "-in", folder / "tls.csr", *signer, "-out", folder / "tls.pem")
    assert states(rotated)["tls"] == "current"
    later(monkeypatch, 4)
    assert states(rotated)["tls"] == "current"
    later(monkeypatch, 1)
    assert states(rotated)["tls"] == "due"


def test_another_algorithm_is_due(rotated: RotationHost) -> None:
    keys = [
        {"key": str(rotated.host.folder / "tls.key"), "algorithm": algorithm} for algorithm in ("ec-p384", "ec-p256")
    ]
    planned = [rotated.host.run("key_rotation_info", keys=[item])["results"][0]["state"] for item in keys]
    assert planned == ["due", "current"]


def staged(rotated: RotationHost, archive: bool = True) -> dict:
    """The successor of the mail key, as an item of key_rotation."""
    path = rotated.host.folder / "mail"
    rotated.host.run(
        "private_key", keys=[{"key": f"{path}.key.next", "usage": "key_agreement", "algorithm": "ec-p256"}]
    )
    if archive:
        rotated.scene.archive(rotated.host, "mail.key.next")
    return {"key": f"{path}.key", "certificate": f"{path}.pem", "request": f"{path}.csr"}


def request(rotated: RotationHost) -> None:
    path = rotated.host.folder / "mail"
    rotated.host.run("csr", keys=[{"key": f"{path}.key.next", "path": f"{path}.csr.next", "subject": "CN=mail"}])


def test_a_successor_waits_for_its_certificate(rotated: RotationHost) -> None:
    item, folder = staged(rotated), rotated.host.folder
    request(rotated)
    beside = folder / "mail.pem.next"
    good = folder / "good.pem"
    rotated.certify(str(folder / "mail.csr.next"), str(good))
    signs = folder.parent / "signs"
    signs.write_text("keyUsage=digitalSignature,keyAgreement")
    by = ("-CA", rotated.authority, "-CAkey", rotated.authority, "-extfile", signs)
    before = (folder / "mail.key").read_bytes()
    for bad in (
        None,
        b"",
        host_side.openssl("x509", "-req", "-in", folder / "mail.csr.next", *by),
        good.read_bytes()[:300],
        (folder / "tls.pem").read_bytes(),
        (folder / "mail.csr.next").read_bytes(),
    ):
        beside.unlink(missing_ok=True)
        if bad is not None:
            beside.write_bytes(bad)
        answer = rotated.host.run("key_rotation", keys=[item])
        assert (answer["changed"], answer["results"][0]["state"]) == (False, "waiting")
        assert str(beside) in answer["results"][0]["problem"]
        assert (folder / "mail.key").read_bytes() == before
    beside.write_bytes(good.read_bytes())
    predicted = rotated.host.run("key_rotation", check_mode=True, keys=[item])
    assert (predicted["changed"], (folder / "mail.key").read_bytes()) == (True, before)
    diff, of_certificate = predicted["diff"]
    assert of_certificate["after_header"] == item["certificate"]
    assert (diff["before"]["key_id"], diff["before_header"]) == (rotated.made["mail"][1], item["key"])
    assert rotated.host.run("key_rotation", keys=[item])["results"][0]["state"] == "switched"
    # Until the services know, it is told again; then no more.
    assert rotated.host.run("key_rotation", keys=[item])["changed"]
    assert rotated.host.run("key_rotation", keys=[item], state="announced")["changed"]
    assert not rotated.host.run("key_rotation", keys=[item], state="announced")["changed"]
    assert not rotated.host.run("key_rotation", keys=[item])["changed"]


def test_an_expired_certificate_is_none(rotated: RotationHost, monkeypatch: pytest.MonkeyPatch) -> None:
    item, folder = staged(rotated), rotated.host.folder
    request(rotated)
    rotated.certify(str(folder / "mail.csr.next"), str(folder / "mail.pem.next"))
    later(monkeypatch, 301)
    assert rotated.host.run("key_rotation", keys=[item])["results"][0]["state"] == "waiting"


def test_no_successor_takes_over_before_it_is_archived(rotated: RotationHost) -> None:
    item = {"key": staged(rotated, archive=False)["key"]}
    with pytest.raises(NotArchivedRefused):
        rotated.host.run("key_rotation", keys=[item])
    rotated.scene.archive(rotated.host, "mail.key.next")
    with open_vault({"path": str(rotated.scene.vault_path)}, False) as vault:
        freezes.freeze(vault, rotated.plan()["mail"]["next_key_id"], "it signed")
    with pytest.raises(FrozenRefused):
        rotated.host.run("key_rotation", keys=[item])
    rotated.check_nothing_lost()
    # Who says that nobody archives the key may rotate it.
    assert rotated.host.run("key_rotation", keys=[{**item, "archive": False}])["changed"]


def test_a_receipt_alone_is_no_archive(rotated: RotationHost, tmp_path: Path) -> None:
    item = {"key": staged(rotated)["key"]}
    other = story.Scene(tmp_path / "other", rotated.scene.agents)
    other.folder.mkdir()
    stranger = other.machine("stranger")
    other.generate(stranger)
    other.archive(stranger)
    stranger.run("vault_merge", accept_new_vault="the old one is lost")
    with pytest.raises(NotArchivedRefused):
        rotated.host.run("key_rotation", keys=[item], vault={"backend": "sqlite", "path": str(other.vault_path)})
    with pytest.raises(NotArchivedRefused):
        receipts = rotated.host.folder / "state" / "receipts"
        for path in receipts.iterdir():
            path.unlink()
        rotated.host.run("key_rotation", keys=[item])


def test_old_keys_stay_for_reading_until_their_time_is_over(
    rotated: RotationHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    rotated.rotate()

    def retired(**options: object) -> list[str]:
        return [old["key"] for row in rotated.plan(**options).values() for old in row["old"] if old["retire"]]

    old = [f"{rotated.host.folder / name}.key.{rotated.made[name][1][:16]}" for name in ("mail", "plain")]
    policy = {"usages": {"key_agreement": {"recipient_usage_period": "2y"}}, "source": "a test"}
    assert (retired(), retired(keep="30d"), retired(policy=policy)) == ([], [], [])
    later(monkeypatch, 31)
    assert (retired(), retired(keep="30d"), retired(policy=policy)) == ([], old, [])
    later(monkeypatch, 700)
    assert (retired(), retired(policy=policy)) == ([], old)
    gone = [{"key": path, "state": "absent"} for path in old]
    assert rotated.host.run("private_key", keys=gone)["changed"]
    assert not any(Path(path).exists() for path in old)
    assert retired(policy=policy) == []


def test_an_old_key_without_an_archive_is_not_removed(rotated: RotationHost) -> None:
    rotated.rotate()
    (rotated.host.folder / "state" / "receipts" / f"{rotated.made['plain'][1]}.json").unlink()
    old = f"{rotated.host.folder / 'plain'}.key.{rotated.made['plain'][1][:16]}"
    with pytest.raises(NotArchivedRefused):
        rotated.host.run("private_key", keys=[{"key": old, "state": "absent"}])


def announced(rotated: RotationHost, folder: Path, item: dict) -> tuple[dict, list[str]]:
    """The result of a rotation of a pair of openssl's, and the names of what is left of the old one."""
    old = key_id(folder / "own.key")[:16]
    rotated.host.run("key_rotation", keys=[item])
    result = rotated.host.run("key_rotation", keys=[item], state="announced")
    return result, sorted(path.name for path in folder.glob(f"*.{old}"))


@pytest.mark.parametrize(
    ("bound", "usage", "stays"),
    [
        (False, "digitalSignature,keyEncipherment", True),  # the usual pair for S/MIME
        (False, "digitalSignature", True),
        (True, "digitalSignature,keyEncipherment", True),
        (True, "digitalSignature,keyAgreement", True),
        (True, "digitalSignature", False),
        (True, "", True),
    ],
)
@pytest.mark.parametrize("named", [True, False])
def test_a_declared_usage_destroys_nothing(
    rotated: RotationHost, bound: bool, usage: str, stays: bool, named: bool
) -> None:
    folder = rotated.host.folder / "pair"
    folder.mkdir()
    key, certificate = folder / "own.key", folder / "own.pem"
    for name in ("own.key", "own.key.next"):
        if bound:
            made = {"key": str(folder / name), "usage": "signature", "algorithm": "ec-p256"}
            rotated.host.run("private_key", keys=[made])
        else:
            host_side.openssl(
                "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", folder / name
            )
            (folder / name).chmod(0o600)
        more = ("-addext", f"keyUsage={usage}") if usage else ()
        subject = ("req", "-x509", "-key", folder / name, "-subj", "/CN=own", "-days", "9", *more)
        settings = folder / "settings"
        settings.write_text("[req]\ndistinguished_name = dn\n[dn]\n")
        pem = folder / name.replace("key", "pem")
        host_side.openssl(*subject, "-config", settings, "-out", pem)
    item = {"key": str(key), "usage": "signature", **({"certificate": str(certificate)} if named else {})}
    before, old = key.read_bytes(), key_id(key)[:16]
    result, left = announced(rotated, folder, item)
    assert (f"own.key.{old}" in left) == stays, left
    assert bool(result["warnings"]) == stays
    if stays:
        assert (folder / f"own.key.{old}").read_bytes() == before
        assert (f"own.pem.{old}" in left) == named
        (row,) = rotated.host.run("key_rotation_info", keys=[item])["results"]
        assert [old["retire"] for old in row["old"]] == [False]
    else:
        assert left == ([f"own.pem.{old}"] if named else [])


def test_what_has_a_record_is_not_destroyed(rotated: RotationHost) -> None:
    """Neither by the host's receipt nor by the vault's record."""
    with open_vault({"path": str(rotated.scene.vault_path)}, False) as vault:
        vault.create({f"records/{rotated.made['tls'][1]}/1": b"spoiled"})
    item = {"key": str(rotated.host.folder / "tls.key")}
    made = {"key": f"{item['key']}.next", "usage": "authentication", "algorithm": "ec-p256"}
    rotated.host.run("private_key", keys=[made])
    rotated.host.run("key_rotation", keys=[item])
    result = rotated.host.run("key_rotation", keys=[item], state="announced")
    assert "record" in result["warnings"][0]
    assert (rotated.host.folder / f"tls.key.{rotated.made['tls'][1][:16]}").read_bytes() == rotated.made["tls"][0]


def test_the_history_has_both_generations_with_their_certificates(rotated: RotationHost) -> None:
    rotated.rotate()
    now, host = rotated.check_finished(), rotated.host
    asked = {"key_owner": host.name, "reason": "a test", **rotated.scene.requester(host)}
    request_id = host.run("recovery_request", **asked)["request_id"]
    for agent in rotated.scene.agents[:2]:
        agent.approve(rotated.scene.vault_path, request_id, host.name)
    answer = host.run("key_recovery", request_id=request_id, into={"folder": str(host.folder / "history")})
    certified = {row["key_id"]: len(row["certificates"]) for row in answer["results"]}
    mail, plain = rotated.made["mail"][1], rotated.made["plain"][1]
    assert certified == {mail: 1, now["mail"]: 1, plain: 0, now["plain"]: 0}


def test_nothing_is_overwritten(rotated: RotationHost) -> None:
    """Somebody else's file under the name of the old key, and a successor without a key."""
    item = {"key": staged(rotated)["key"]}
    foreign = rotated.host.folder / f"mail.key.{rotated.made['mail'][1][:16]}"
    foreign.write_bytes((rotated.host.folder / "plain.key").read_bytes())
    foreign.chmod(0o600)
    before = (rotated.host.folder / "mail.key").read_bytes()
    with pytest.raises(FileError):
        rotated.host.run("key_rotation", keys=[item])
    assert (rotated.host.folder / "mail.key").read_bytes() == before
    foreign.unlink()
    (rotated.host.folder / "mail.key").rename(rotated.host.folder / "away")
    with pytest.raises(KeyExists):
        rotated.host.run("key_rotation", keys=[item])
    (rotated.host.folder / "away").rename(rotated.host.folder / "mail.key")
    assert rotated.host.run("key_rotation", keys=[item])["changed"]


def test_what_is_asked_wrongly(rotated: RotationHost) -> None:
    key = str(rotated.host.folder / "mail.key")
    for option, value in (("before", "yesterday"), ("ahead", "soon"), ("keep", "3m"), ("key_ids", ["mail"])):
        with pytest.raises(OptionError):
            rotated.host.run("key_rotation_info", keys=[{"key": key}], **{option: value})
    with pytest.raises(OptionError):
        rotated.host.run("key_rotation", keys=[{"key": key}, {"key": key}])
    for uri in ("pkcs11:token=t;object=o", "pkcs11:token=t;id=%01"):  # no PIN; a name that a successor cannot have
        with pytest.raises(OptionError):
            rotated.host.run("key_rotation", keys=[{"key": f"{uri}?module-path=/usr/lib/p11.so"}])
    with pytest.raises(PolicyError):
        rotated.host.run(
            "key_rotation_info", keys=[{"key": key}], policy={"usages": {"key_agreement": {"nonsense": 1}}}
        )
