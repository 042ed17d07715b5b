# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Runs with different keys into one dest never lose what an earlier run decrypted."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest
from encrypted_data import encrypted_mail, mail_forms
from encrypted_data.encrypted_mail import Person

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import data_recovery


@pytest.fixture(name="people", scope="module")
def _people(tmp_path_factory: pytest.TempPathFactory) -> list[Person]:
    return [encrypted_mail.create_person(tmp_path_factory.mktemp(name), name, "p256") for name in ("old", "new")]


def write_sources(folder: Path, people: list[Person]) -> None:
    mails = [person.mail(f"Content-Type: text/plain\n\nfor {person.name}\n".encode()) for person in people]
    parts = b"".join(b"--b\n" + mail + b"\n" for mail in mails)
    files = {
        "boxes/inbox": b"".join(b"From - Mon Jan  1 00:00:00 2024\n" + mail + b"\n" for mail in mails),
        "parts/both.eml": b"Subject: x\nContent-Type: multipart/mixed; boundary=b\n\n" + parts + b"--b--\n",
    }
    for person, mail in zip(people, mails):
        files[f"mails/{person.name}.eml"] = files[f"maildir/cur/{person.name}:2,S"] = mail
        files[f"files/{person.name}.txt.p7m"] = person.encrypt(f"for {person.name}".encode(), "-aes256")
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)
    for name in ("new", "tmp"):
        (folder / "maildir" / name).mkdir()
    shutil.make_archive(str(folder / "mails"), "zip", folder / "mails")


def recover(folder: Path, src: str, people: list[Person], dest: str = "dest") -> tuple[int, set[str]]:
    """The number of failures, and whose plaintext is in the output."""
    secrets = {"passphrase": None, "pin": None}
    keys = [{"key": str(person.key), "certificates": [str(person.certificate)], **secrets} for person in people]
    source = {"src": str(folder / src), "dest": str(folder / "out" / dest), "kind": "auto", "files": []}
    options = {"seal": None, "request_id": None, "state_dir": str(folder / "state"), "report": None}
    (row,) = data_recovery.run(HostTask({"keys": keys, "sources": [source], **options})).results
    output = b"".join(path.read_bytes() for path in (folder / "out").rglob("*") if path.is_file())
    return row["failed"], {name for name in ("old", "new") if f"for {name}".encode() in output}


@pytest.mark.parametrize("src", ["mails", "files", "mails.zip"])
def test_keys_add_up_in_a_directory(tmp_path: Path, people: list[Person], src: str) -> None:
    write_sources(tmp_path, people)
    assert recover(tmp_path, src, people[:1]) == (1, {"old"})
    assert recover(tmp_path, src, people[1:]) == (0, {"old", "new"})


@pytest.mark.parametrize("src", ["boxes", "boxes/inbox", "parts", "parts/both.eml", "maildir"])
def test_plaintext_stays_until_all_keys_are_given(tmp_path: Path, people: list[Person], src: str) -> None:
    write_sources(tmp_path, people)
    for keys in (people[:1], people[1:], people[1:]):
        failed, readable = recover(tmp_path, src, keys)
        assert failed and "old" in readable
    assert recover(tmp_path, src, people) == (0, {"old", "new"})


@pytest.mark.parametrize("src", ["mails/old.eml", "files/old.txt.p7m", "mails"])
def test_plaintext_stays_when_the_source_has_changed(tmp_path: Path, people: list[Person], src: str) -> None:
    write_sources(tmp_path, people)
    recover(tmp_path, src, people)
    shutil.rmtree(tmp_path / "maildir")
    write_sources(tmp_path, people)
    for _run in range(2):
        failed, readable = recover(tmp_path, src, people[1:])
        assert failed == 1 and "old" in readable


def test_an_emlx_file_takes_the_form_that_dest_names(tmp_path: Path, people: list[Person]) -> None:
    write_sources(tmp_path, people)
    (tmp_path / "1.emlx").write_bytes(mail_forms.build_emlx((tmp_path / "mails/old.eml").read_bytes()))
    for src, dest in (("mails/old.eml", "plain"), ("1.emlx", "1.eml"), ("1.emlx", "1.emlx")):
        assert recover(tmp_path, src, people, dest) == (0, {"old"})
    plain = (tmp_path / "out/plain").read_bytes()
    assert (tmp_path / "out/1.eml").read_bytes() == plain
    assert (tmp_path / "out/1.emlx").read_bytes() == mail_forms.build_emlx(plain)
