# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Whatever mails are put into whatever form: the output holds each of them, and says of each what came of it.

The mails, their order and their forms are left to chance; openssl encrypted them.
"""

from __future__ import annotations

import gzip
import json
import random
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import pytest
from encrypted_data import encrypted_mail, leaver_archive, mail_forms
from encrypted_data.encrypted_mail import Person
from encrypted_data.mail_forms import MailGenerator, SampleMail
from harness import soak

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption import streamed_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import data_recovery


@pytest.fixture(scope="module")
def owner(tmp_path_factory: pytest.TempPathFactory) -> Person:
    return encrypted_mail.create_person(tmp_path_factory.mktemp("owner"), "owner", "p256")


@pytest.fixture(scope="module")
def post(owner: Person, tmp_path_factory: pytest.TempPathFactory) -> MailGenerator:
    return MailGenerator(owner, encrypted_mail.create_person(tmp_path_factory.mktemp("stranger"), "stranger", "p256"))


def recover(owner: Person, src: Path, dest: Path) -> dict:
    """What data_recovery says of a source."""
    key = {"key": str(owner.key), "passphrase": None, "pin": None, "certificates": [str(owner.certificate)]}
    source = {"src": str(src), "dest": str(dest), "kind": "auto", "files": []}
    options = {"report": None, "seal": None, "request_id": None, "state_dir": str(dest.parent / "state")}
    return data_recovery.run(HostTask({"keys": [key], "sources": [source], **options})).results[0]


def check(mails: Sequence[SampleMail], row: dict, output: Path) -> None:
    """Every mail is counted as it should be, and in the output, in clear if it can be."""
    expected = Counter(mail.status for mail in mails)
    counts = {status: row[status] for status in ("decrypted", "kept", "failed")}
    assert counts == {status: expected[status] for status in counts}, row["failures"]
    content = mail_forms.read_normalized(output.parent if output.is_file() else output)
    for mail in mails:
        assert content.count(b"Message-ID: %s\n" % mail.identifier.encode()) == 1, mail.content
    for text, count in Counter(mail.text for mail in mails).items():
        assert content.count(text) == count, text
    assert content.count(mail_forms.FOOTER) == sum(mail_forms.FOOTER in mail.content for mail in mails)


@pytest.mark.parametrize("ending", ["", *mail_forms.COMPRESSIONS])
def test_mailboxes(owner: Person, post: MailGenerator, tmp_path: Path, ending: str) -> None:
    for number in range(soak.times(2 if ending else 25)):
        mails = [post.write() for dummy in range(random.randint(1, 12))]
        src, dest = tmp_path / f"box{number}{ending}", tmp_path / f"out{number}" / f"box{ending}"
        content = mail_forms.build_mailbox(mails)
        src.write_bytes(mail_forms.COMPRESSIONS[ending](content) if ending else content)
        check(mails, recover(owner, src, dest), dest)


def test_a_compressed_mailbox_that_cannot_be_read(
    owner: Person, post: MailGenerator, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(streamed_files, "_MIN_SIZE_LIMIT", 1000)
    mailbox = mail_forms.build_mailbox([post.write("encrypted")])
    cases = {
        "DataDamaged": gzip.compress(mailbox)[:-20],
        "DataTooLarge": gzip.compress(mailbox + bytes(10_000_000)),
        "DataUnsupported": mail_forms.compress_zstd(mailbox),
    }
    for reason, content in cases.items():
        src, dest = tmp_path / reason, tmp_path / "out" / reason
        src.write_bytes(content)
        row = recover(owner, src, dest)
        assert [failure["reason"] for failure in row["failures"]] == [reason]
        assert dest.read_bytes() == content


def test_what_needs_a_program_is_tried_again_with_it(
    owner: Person, post: MailGenerator, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    src, dest = tmp_path / "a.eml", tmp_path / "out/a.eml"
    src.write_bytes(mail_forms.compress_zstd(post.write("encrypted").content))
    with monkeypatch.context() as patch:
        patch.setenv("PATH", str(tmp_path))
        for dummy in range(2):
            row = recover(owner, src, dest)
            assert row["failures"][0]["reason"] == "DataUnsupported"
            assert row["missing_programs"] == ["msgconvert", "readpst", "zstd"]
    row = recover(owner, src, dest)
    assert row["decrypted"] == 1, row["failures"]


def test_folders(owner: Person, post: MailGenerator, tmp_path: Path) -> None:
    """Single mails, also of Apple and with a byte-order mark, mailboxes, and a Maildir of Dovecot, below one folder."""
    for number in range(soak.times(3)):
        src, dest = tmp_path / f"export{number}", tmp_path / f"out{number}" / "export"
        mails = []
        for place in range(40):
            folder = src / random.choice(("", "Sent.sbd/2023", "Müller & Söhne", "Archive/cur"))
            folder.mkdir(parents=True, exist_ok=True)
            some = [post.write() for dummy in range(random.choice((1, 1, 1, 5)))]
            mails += some
            mail = random.choice(mail_forms.LINE_ENDS)(some[0].content)
            if len(some) > 1:
                (folder / f"box{place}").write_bytes(mail_forms.build_mailbox(some))
            elif random.random() < 0.3:
                (folder / f"{place}.emlx").write_bytes(mail_forms.build_emlx(mail))
            elif random.random() < 0.3:
                (folder / f"{place}.host:2,S").write_bytes(mail_forms.compress_zstd(mail))
            else:
                (folder / f"{place}.eml").write_bytes(random.choice((b"", b"\xef\xbb\xbf")) + mail)
        check(mails, recover(owner, src, dest), dest)
        names = {path.relative_to(src) for path in src.rglob("*")}
        assert names == {path.relative_to(dest) for path in dest.rglob("*")}


def test_what_else_is_in_a_maildir(owner: Person, post: MailGenerator, tmp_path: Path) -> None:
    """An old mailbox, a mail that a killed delivery left, a file: all come out. A server's notes do not."""
    src, dest = tmp_path / "Maildir", tmp_path / "out" / "Maildir"
    mails = [post.write("encrypted") for dummy in range(5)]
    contents = {
        "cur/1:2,S": mails[0].content,
        "new/2": mails[1].content,
        ".Sent/cur/3:2,S": mails[2].content,
        ".Sent/tmp/4": mails[3].content,
        "Archive/2019.mbox": mail_forms.FROM_LINES[0] + mails[4].content + b"\n",
        "notes.txt": b"notes",
        "dovecot.index.log": b"1",
        ".Sent/dovecot-uidlist": b"2",
        "maildirsize": b"3",
    }
    for name, content in contents.items():
        (src / name).parent.mkdir(parents=True, exist_ok=True)
        (src / name).write_bytes(content)
    row = recover(owner, src, dest)
    assert (row["kind"], row["decrypted"], row["kept"], row["failed"]) == ("maildir", 5, 1, 0)
    written = {path.relative_to(dest).as_posix(): path.read_bytes() for path in dest.rglob("*") if path.is_file()}
    assert sorted(written) == sorted(name for name in contents if "dovecot" not in name and name != "maildirsize")
    assert all(any(mail.text in content for content in written.values()) for mail in mails)
    assert not recover(owner, src, dest)["changed"]
    (src / "notes.txt").write_bytes(b"more notes")
    assert recover(owner, src, dest)["changed"]
    assert (dest / "notes.txt").read_bytes() == b"more notes"


def test_a_folder_that_happens_to_be_called_new(owner: Person, post: MailGenerator, tmp_path: Path) -> None:
    src, dest = tmp_path / "exports", tmp_path / "out" / "exports"
    mails = [post.write("encrypted") for dummy in range(2)]
    for folder, mail in zip(("new", "old"), mails):
        (src / folder).mkdir(parents=True)
        (src / folder / "1.eml").write_bytes(mail.content)
    check(mails, recover(owner, src, dest), dest)


def test_the_archive_of_a_leaver(owner: Person, post: MailGenerator, tmp_path: Path) -> None:
    """Twelve forms at once, a hundredth unreadable: each mail is accounted for, and the overview says it."""
    count = 5000
    shares = leaver_archive.write_archive(tmp_path / "mail", post, count)
    key = {"key": str(owner.key), "passphrase": None, "pin": None, "certificates": [str(owner.certificate)]}
    sources = [
        {"src": str(tmp_path / "mail" / name), "dest": str(tmp_path / "out" / name), "kind": "auto", "files": []}
        for name in shares
    ]
    names = {"report": str(tmp_path / "report.jsonl"), "overview": str(tmp_path / "overview.txt")}
    options = {"seal": None, "request_id": None, "state_dir": str(tmp_path / "state"), **names}
    done = data_recovery.run(HostTask({"keys": [key], "sources": sources, **options}))
    for row, (name, mails) in zip(done.results, shares.items()):
        expected = Counter(mail.status for mail in mails) + Counter(kept=name == "export")
        assert {status: row[status] for status in expected} == expected, row
        content = mail_forms.read_normalized(tmp_path / "out" / name)
        assert all(b"Message-ID: %s\n" % mail.identifier.encode() in content for mail in mails)
        assert {text: content.count(text) for text in {mail.text for mail in mails}} == Counter(
            mail.text for mail in mails
        )
    reported = [json.loads(line) for line in (tmp_path / "report.jsonl").read_text().splitlines()]
    assert len(reported) == count + 1
    nameless = sum(mail.status == "kept" for mail in shares["getmail"])  # their own header is a text for all programs
    assert len({line["message_id"] for line in reported if "message_id" in line}) == count - nameless
    screen = (tmp_path / "overview.txt").read_text().splitlines()[:24]
    assert screen[0] == "4,951 of 5,001 messages and files can be read:"
    assert "50 cannot be read." in screen
    assert any("-> Look for an older or a newer key of the owner" in line for line in screen)
