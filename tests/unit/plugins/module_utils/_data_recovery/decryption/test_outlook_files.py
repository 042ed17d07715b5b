# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Outlook's data file: its mails come out as Debian's ``readpst`` reads them, and what that leaves out is named."""

from __future__ import annotations

import contextlib
import random
from pathlib import Path

import pytest
from encrypted_data import encrypted_mail, outlook_file
from encrypted_data.encrypted_mail import Person
from encrypted_data.outlook_file import Mail
from harness import soak

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import DataError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption import extracted_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.mail import mail_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.outlook import data_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import data_recovery

_PLAIN = Mail("lunch", "at noon", (("menu.txt", "text/plain", b"soup"),))


@pytest.fixture(scope="module")
def owner(tmp_path_factory: pytest.TempPathFactory) -> Person:
    return encrypted_mail.create_person(tmp_path_factory.mktemp("owner"), "owner", "p256")


def write_secret(owner: Person, text: bytes) -> Mail:
    return outlook_file.build_encrypted_mail("secret", owner.encrypt(b"Content-Type: text/plain\r\n\r\n%s\r\n" % text))


def recover(owner: Person, src: Path, dest: Path, check_mode: bool = False) -> dict:
    """What data_recovery says of a source."""
    key = {"key": str(owner.key), "passphrase": None, "pin": None, "certificates": [str(owner.certificate)]}
    source = {"src": str(src), "dest": str(dest), "kind": "auto", "files": []}
    options = {"report": None, "seal": None, "request_id": None, "state_dir": str(dest.parent / "state")}
    return data_recovery.run(HostTask({"keys": [key], "sources": [source], **options}, check_mode=check_mode)).results[
        0
    ]


def count(row: dict) -> tuple[int, int, int]:
    return row["decrypted"], row["kept"], row["failed"]


@pytest.mark.parametrize("version", [outlook_file.OLD, outlook_file.USUAL, outlook_file.COMPRESSED])
@pytest.mark.parametrize("is_permuted", [False, True])
@pytest.mark.needs("pst-utils")
def test_mails_come_out(owner: Person, tmp_path: Path, is_permuted: bool, version: int) -> None:
    src, dest = tmp_path / "anna.pst", tmp_path / "out" / "anna"
    large = b"a long text, " * 10_000
    folders = {
        "Inbox": [_PLAIN, write_secret(owner, b"the plan"), write_secret(owner, large)],
        "Deleted Items": [write_secret(owner, b"thrown away")],
    }
    outlook_file.write(src, folders, is_permuted, version)
    assert count(recover(owner, src, dest, check_mode=True)) == (3, 1, 0)
    assert not dest.exists()
    row = recover(owner, src, dest)
    assert (count(row), row["changed"]) == ((3, 1, 0), True)
    assert (dest / "anna.pst").read_bytes() == src.read_bytes()
    texts = {path.relative_to(dest / "anna.pst.mails").as_posix(): path.read_bytes() for path in dest.rglob("*.eml")}
    assert sorted(texts) == ["Deleted Items/1.eml", "Inbox/1.eml", "Inbox/2.eml", "Inbox/3.eml"]
    assert b"the plan" in texts["Inbox/2.eml"]
    assert large in texts["Inbox/3.eml"]
    assert b"thrown away" in texts["Deleted Items/1.eml"]
    assert sorted(path.name for path in dest.iterdir()) == ["anna.pst", "anna.pst.mails"]
    assert not recover(owner, src, dest)["changed"]


@pytest.mark.needs("pst-utils")
def test_what_readpst_leaves_out_is_named(owner: Person, tmp_path: Path) -> None:
    """A mail that is in no folder; readpst says nothing of it."""
    src, dest = tmp_path / "anna.pst", tmp_path / "out" / "anna"
    outlook_file.write(src, {"Inbox": [write_secret(owner, b"one")]}, lost=[write_secret(owner, b"two")] * 2)
    row = recover(owner, src, dest)
    assert count(row) == (1, 0, 1)
    (failure,) = row["failures"]
    assert (failure["item"], failure["reason"]) == ("anna.pst", "DataUnsupported")
    assert "skipped 2 encrypted messages" in failure["detail"]


def test_one_in_a_mail(owner: Person, tmp_path: Path) -> None:
    """It is kept if it has nothing encrypted; otherwise it is to be saved."""
    for secrets, status in (([], "kept"), ([write_secret(owner, b"the plan")], "failed")):
        outlook_file.write(tmp_path / "anna.pst", {"Inbox": [_PLAIN, *secrets]})
        mail = encrypted_mail.build_mail_with_attachment((tmp_path / "anna.pst").read_bytes())
        assert mail_files.recover(mail, [owner.decryptor()]).status == status


@pytest.mark.needs("pst-utils")
def test_without_readpst(owner: Person, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """It is asked for only when something is encrypted, and then by its package; installed, it is used."""
    exports, dest = tmp_path / "exports", tmp_path / "out" / "exports"
    (exports / "old").mkdir(parents=True)
    outlook_file.write(exports / "old/plain.pst", {"Inbox": [_PLAIN]})
    outlook_file.write(exports / "anna.pst", {"Inbox": [_PLAIN, write_secret(owner, b"the plan")]})
    with monkeypatch.context() as patch:
        patch.setenv("PATH", str(tmp_path))
        row = recover(owner, exports, dest)
        assert count(row) == (0, 1, 1)
        assert row["failures"][0]["item"] == "anna.pst"
        assert "pst-utils" in row["failures"][0]["detail"]
        assert "readpst" in row["missing_programs"]
    for name in ("old/plain.pst", "anna.pst"):
        assert (dest / name).read_bytes() == (exports / name).read_bytes()
    assert count(recover(owner, exports, dest)) == (1, 2, 0)
    assert b"the plan" in (dest / "anna.pst.mails/Inbox/2.eml").read_bytes()


@pytest.mark.needs("pst-utils")
def test_the_same_file_gives_the_same_mails(owner: Person, tmp_path: Path) -> None:
    """Though readpst separates their parts by numbers of chance; what a killed run left is removed."""
    src = tmp_path / "anna.pst"
    outlook_file.write(src, {"Inbox": [_PLAIN, write_secret(owner, b"the plan")]})
    contents = []
    for name in ("first", "second"):
        dest = tmp_path / name / "anna"
        (dest / ".keyops-0123456789abcdef.tmp/mails").mkdir(parents=True)
        assert count(recover(owner, src, dest)) == (1, 1, 0)
        contents.append({path.relative_to(dest): path.read_bytes() for path in dest.rglob("*") if path.is_file()})
    assert contents[0] == contents[1]
    assert len(contents[0]) == 3


@pytest.mark.needs("pst-utils")
def test_a_full_disk_is_an_obstacle(owner: Person, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Of which readpst says nothing: the next run does the work."""
    src, dest = tmp_path / "anna.pst", tmp_path / "out" / "anna"
    outlook_file.write(src, {"Inbox": [write_secret(owner, b"the plan")]})
    with monkeypatch.context() as patch:
        patch.setattr(extracted_files, "_MIN_FREE_BYTES", 1 << 62)
        assert [failure["reason"] for failure in recover(owner, src, dest)["failures"]] == ["FileError"]
    assert count(recover(owner, src, dest)) == (1, 0, 0)


@pytest.mark.parametrize("version", [outlook_file.OLD, outlook_file.USUAL, outlook_file.COMPRESSED])
def test_altered_files_end_in_reasons(owner: Person, tmp_path: Path, version: int) -> None:
    outlook_file.write(tmp_path / "anna.pst", {"Inbox": [write_secret(owner, b"the plan")] * 9}, version=version)
    whole = (tmp_path / "anna.pst").read_bytes()
    for dummy in range(soak.times(100)):
        content = bytearray(whole)
        for dummy_place in range(20):  # most of them where the trees are
            content[random.randrange(random.choice((0, len(whole) - 2000)), len(whole))] = random.randrange(256)
        (tmp_path / "altered").write_bytes(content)
        with (tmp_path / "altered").open("rb") as file, contextlib.suppress(DataError):
            assert data_file.count_encrypted(file.fileno(), len(content)) < len(content) // 15


def test_damaged_files(owner: Person, tmp_path: Path) -> None:
    """Cut off, with a tree that leads in a circle, or in a form that nobody here reads: as it was, and named."""
    src = tmp_path / "anna.pst"
    outlook_file.write(src, {"Inbox": [write_secret(owner, b"the plan")]})
    whole = src.read_bytes()
    tree = int.from_bytes(whole[240:248], "little")
    circle = bytearray(whole)
    circle[tree + 491] = 1
    circle[tree + 16 : tree + 24] = whole[240:248]
    cases = {
        "DataDamaged": [whole[: len(whole) // 2], whole[:100], bytes(circle)],
        "DataUnsupported": [whole[:513] + b"\x02" + whole[514:], whole[:10] + b"\x63" + whole[11:]],
    }
    for reason, contents in cases.items():
        for number, content in enumerate(contents):
            dest = tmp_path / "out" / f"{reason}{number}"
            src.write_bytes(content)
            assert [failure["reason"] for failure in recover(owner, src, dest)["failures"]] == [reason], number
            assert (dest / "anna.pst").read_bytes() == content
