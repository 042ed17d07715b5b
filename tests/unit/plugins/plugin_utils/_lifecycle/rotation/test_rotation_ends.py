# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What becomes of old keys, whatever lies beside them, whoever goes back by hand, and whatever a host says."""

from __future__ import annotations

import datetime
import os
import stat
from pathlib import Path

import pytest
from faults.outside import inspect_vault, key_id
from key_files import file_acl
from plays import host_side, story
from rotation.rotating import RotationHost, create_ca

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FileError,
    FormatError,
    OptionError,
    StateError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times


@pytest.fixture
def rotated(scene: story.Scene) -> RotationHost:
    return RotationHost(scene, scene.machine("mail1"), create_ca(scene.folder))


def clock(monkeypatch: pytest.MonkeyPatch, days: float) -> None:
    """Of host and controller."""
    moment = times.now() + datetime.timedelta(days=days)
    monkeypatch.setattr(times, "now", lambda: moment)


def retired(rotated: RotationHost, **options: object) -> list[str]:
    return [old["key"] for row in rotated.plan(**options).values() for old in row["old"] if old["retire"]]


def warnings(rotated: RotationHost, **options: object) -> str:
    return "\n".join(rotated.host.run("key_rotation_info", keys=rotated._rotation_keys(), **options)["warnings"])


def old_of(rotated: RotationHost, name: str) -> Path:
    return rotated.host.folder / f"{name}.key.{rotated.made[name][1][:16]}"


def switched(rotated: RotationHost, name: str = "tls") -> dict:
    """A rotation whose services have not been told, as a notification that fails leaves it."""
    path = rotated.host.folder / name
    item = {"key": f"{path}.key", "certificate": f"{path}.pem", "request": f"{path}.csr"}
    (made,) = (of for of in rotated.items(".next") if of["key"] == f"{path}.key.next")
    rotated._make([made])
    rotated.certify(f"{path}.csr.next", f"{path}.pem.next")
    assert rotated.host.run("key_rotation", keys=[item])["results"][0]["state"] == "switched"
    return item


@pytest.mark.parametrize("ending", ["2026112212000000", "0123456789abcdef"])
def test_a_key_that_is_only_named_like_an_old_one_stays(rotated: RotationHost, ending: str) -> None:
    """A CA's key with a date behind its name, and a note."""
    ca, note = rotated.host.folder / f"tls.key.{ending}", rotated.host.folder / f"mail.key.{ending}"
    rotated.host.run("private_key", keys=[{"key": str(ca), "usage": "certificate_signing", "algorithm": "ec-p256"}])
    note.write_text("a note")
    before = ca.read_bytes()
    assert [row["old"] for row in rotated.plan(keep="1d").values()] == [[], [], []]
    assert all(str(path) in warnings(rotated) for path in (ca, note))
    rotated.rotate()
    assert retired(rotated, keep="0d") == [str(old_of(rotated, name)) for name in ("mail", "plain")]
    assert (ca.read_bytes(), note.read_text()) == (before, "a note")


def test_a_key_that_no_rotation_here_has_noted_stays(rotated: RotationHost) -> None:
    rotated.rotate()
    notes = (rotated.host.folder / "state" / "replaced").iterdir()
    (path,) = (path for path in notes if b"plain.key" in path.read_bytes())
    noted = path.read_bytes()
    path.unlink()
    assert retired(rotated, keep="0d") == [str(old_of(rotated, "mail"))]
    assert f"{old_of(rotated, 'plain')}: this host has no record that a rotation" in warnings(rotated)
    path.write_bytes(noted[:-2])
    with pytest.raises(StateError, match="remove it and run again"):
        rotated.plan()


def test_without_its_note_an_old_key_is_not_destroyed(rotated: RotationHost) -> None:
    """And the log does not say that it was."""
    item = switched(rotated)
    for note in (rotated.host.folder / "state" / "replaced").iterdir():
        note.unlink()
    result = rotated.host.run("key_rotation", keys=[item], state="announced")
    assert "no record that it was replaced" in result["warnings"][0]
    assert old_of(rotated, "tls").read_bytes() == rotated.made["tls"][0]
    assert not [key for event in events(rotated) for key in event["keys"] if "destroyed" in key["detail"]]


def test_the_way_back_by_hand_loses_nothing(rotated: RotationHost) -> None:
    item, folder = switched(rotated), rotated.host.folder
    old, current = old_of(rotated, "tls"), folder / "tls.key"
    current.unlink()
    assert rotated.plan(keep="0d")["tls"]["state"] == "missing"
    assert (retired(rotated, keep="0d"), f"its predecessor {old} is kept" in warnings(rotated)) == ([], True)
    assert not rotated.host.run("key_rotation", keys=[item], state="announced")["changed"]
    assert old.read_bytes() == rotated.made["tls"][0]
    current.write_bytes(old.read_bytes())  # and the old name stays as well
    current.chmod(0o600)
    assert (rotated.plan(keep="0d")["tls"]["state"], retired(rotated, keep="0d")) == ("current", [])
    assert not rotated.host.run("key_rotation", keys=[item], state="announced")["changed"]
    assert old.exists()


def test_an_old_key_stays_while_a_rotation_is_under_way(rotated: RotationHost) -> None:
    rotated.rotate()
    gone = [str(old_of(rotated, name)) for name in ("mail", "plain")]
    assert retired(rotated, keep="0d") == gone
    (rotated.host.folder / "mail.key").rename(rotated.host.folder / "away")
    assert retired(rotated, keep="0d") == gone[1:]
    # The old key itself in use again: its other name is no predecessor of it.
    (rotated.host.folder / "mail.key").write_bytes(rotated.made["mail"][0])
    (rotated.host.folder / "mail.key").chmod(0o600)
    assert retired(rotated, keep="0d") == gone[1:]
    # Nor without a receipt, whatever the key says of itself.
    (rotated.host.folder / "state" / "receipts" / f"{rotated.made['plain'][1]}.json").unlink()
    assert retired(rotated, keep="0d") == []
    assert "no receipt" in warnings(rotated, keep="0d")


def test_what_is_done_to_a_file_does_not_make_its_time_longer(
    rotated: RotationHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = str(rotated.host.folder / "plain.key")
    rotated.host.run("private_key", keys=[{"key": f"{path}.next", "usage": "key_agreement", "algorithm": "x25519"}])
    rotated.scene.archive(rotated.host, "plain.key.next")
    clock(monkeypatch, -40)
    for state in ("switched", "announced"):
        assert rotated.host.run("key_rotation", keys=[{"key": path}], state=state)["changed"]
    clock(monkeypatch, 40)
    old = old_of(rotated, "plain")
    old.chmod(0o400)
    os.link(old, rotated.host.folder / "backup")
    assert (retired(rotated, keep="50d"), retired(rotated, keep="30d")) == ([], [str(old)])


def test_the_certificate_of_a_destroyed_key_still_verifies(rotated: RotationHost, tmp_path: Path) -> None:
    folder = rotated.host.folder
    (tmp_path / "text").write_text("signed before")
    signed = ("-sha256", "-sign", folder / "tls.key", "-out", tmp_path / "signature", tmp_path / "text")
    host_side.openssl("dgst", *signed)
    rotated.rotate()
    assert not old_of(rotated, "tls").exists()
    certificate = folder / f"tls.pem.{rotated.made['tls'][1][:16]}"
    (tmp_path / "public").write_bytes(host_side.openssl("x509", "-noout", "-pubkey", "-in", certificate))
    checked = ("-verify", tmp_path / "public", "-signature", tmp_path / "signature", tmp_path / "text")
    assert b"Verified OK" in host_side.openssl("dgst", "-sha256", *checked)


def test_no_moment_that_has_not_come(rotated: RotationHost) -> None:
    with pytest.raises(OptionError, match="is in the future"):
        rotated.plan(before=times.format_time(times.now() + datetime.timedelta(minutes=5)))
    # Clocks differ a little: that is waited for, so that what is made now is not due again.
    soon = times.format_time(times.now() + datetime.timedelta(seconds=2))
    assert rotated.rotate(before=soon)
    assert {row["state"] for row in rotated.plan(before=soon).values()} == {"current"}


def test_the_new_key_belongs_to_whom_the_old_one_did(rotated: RotationHost) -> None:
    path = rotated.host.folder / "mail.key"
    mine = [group for group in os.getgroups() if group != path.stat().st_gid]
    group = 65534 if os.geteuid() == 0 else [*mine, path.stat().st_gid][0]
    os.chown(path, -1, group)
    path.chmod(0o640)
    rotated.rotate()
    assert (path.stat().st_gid, stat.S_IMODE(path.stat().st_mode)) == (group, 0o640)
    assert path.read_bytes() != rotated.made["mail"][0]


def test_a_service_still_reads_the_new_key_and_its_certificate(rotated: RotationHost) -> None:
    """Through an access control list, which no mode tells."""
    for name in ("mail.key", "mail.pem"):
        file_acl.let_group_read(rotated.host.folder / name, 8)
    rotated.rotate()
    assert (rotated.host.folder / "mail.key").read_bytes() != rotated.made["mail"][0]
    for name in ("mail.key", "mail.pem"):
        assert file_acl.group_can_read(rotated.host.folder / name, 8), name
        assert stat.S_IMODE((rotated.host.folder / name).stat().st_mode) == 0o640


def test_an_item_says_whose_the_new_key_is(rotated: RotationHost) -> None:
    path = rotated.host.folder / "plain.key"
    made = {"key": f"{path}.next", "usage": "key_agreement", "algorithm": "x25519"}
    rotated.host.run("private_key", keys=[made])
    rotated.scene.archive(rotated.host, "plain.key.next")
    for wrong in ({"mode": "0644"}, {"group": "no such group"}):
        with pytest.raises((OptionError, FileError)):
            rotated.host.run("key_rotation", keys=[{"key": str(path), **wrong}])
    path.chmod(0o640)
    rotated.host.run("key_rotation", keys=[{"key": str(path), "mode": "0660", "group": str(os.getegid())}])
    assert (path.stat().st_gid, stat.S_IMODE(path.stat().st_mode)) == (os.getegid(), 0o660)


def answers(rotated: RotationHost, step: str, change: dict) -> None:
    """The host says something else of the third key in this step."""

    def lies(called: str, results: list, relay: object) -> tuple:
        return ([*results[:2], {**results[2], **change}] if called == step else results), relay

    rotated.host.on_reply = lies


def events(rotated: RotationHost) -> list[dict]:
    return [event for event in inspect_vault(rotated.scene.vault_path).events() if event["action"] == "rotate"]


MALFORMED: list[dict] = [
    *({"key": name} for name in (None, ["x"], "/etc/other.key")),
    *({"state": name} for name in (None, ["x"], "due", {"x": 1})),
    *({"old": value} for value in (None, "old", [None], [{}], [{"key_id": ["x"]}])),
    *({"key_id": value} for value in (["x"], "../..", {"x": 1}, None)),
    *({"modified": value} for value in ("yesterday", 5, None)),
    {"more": 1},
]


def test_a_malformed_answer_is_an_error_of_its_own(rotated: RotationHost) -> None:
    switched(rotated)
    before = events(rotated)
    for change in MALFORMED:
        answers(rotated, "look", change)
        for module, options in (
            ("key_rotation_info", {"before": times.format_time(times.now())}),
            ("key_rotation", {}),
            ("key_rotation", {"state": "announced"}),
        ):
            with pytest.raises(FormatError, match="run again"):
                rotated.host.run(module, keys=rotated._rotation_keys(), **options)
    assert events(rotated) == before
    assert old_of(rotated, "tls").exists()


def test_a_lying_host_logs_the_end_of_its_own_keys_only(rotated: RotationHost, scene: story.Scene) -> None:
    """A host says that it has replaced, and destroyed, a key of another host: the log says who says so."""
    other = scene.machine("other")
    path = other.folder / "ca.key"
    other.run("private_key", keys=[{"key": str(path), "usage": "certificate_signing", "algorithm": "ec-p256"}])
    foreign = key_id(path)
    switched(rotated)
    row = rotated.host.run("key_rotation", keys=rotated._rotation_keys(), check_mode=True)["results"][2]
    assert row["changed"]
    old = {
        "key": str(old_of(rotated, "tls")),
        "key_id": foreign,
        "modified": times.format_time(times.now()),
        "signs": True,
        "is_ca": False,
        "may_be_issuer": False,
        "archived": None,
        "replaced": times.format_time(times.now()),
        "replaced_on_controller": times.format_time(times.now()),
    }
    answers(rotated, "look", {"old": [old], "old_key_id": foreign})
    rotated.host.run("key_rotation", keys=rotated._rotation_keys(), state="announced")
    details = [key["detail"] for event in events(rotated) for key in event["keys"] if key["key_id"] == foreign]
    assert details == [f"the host says: destroyed: {rotated.host.folder}/tls.key"]
    rotated.host.on_reply = None
    assert key_id(rotated.host.folder / "tls.key") != rotated.made["tls"][1]
