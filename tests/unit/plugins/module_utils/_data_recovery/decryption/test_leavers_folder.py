# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A folder as somebody leaves it: ordinary files are no failures, and what archives hold is not overlooked."""

from __future__ import annotations

import contextlib
import io
import os
import random
import tarfile
import zipfile
from collections.abc import Mapping
from pathlib import Path

import pytest
from encrypted_data import encrypted_mail
from encrypted_data.encrypted_mail import Person
from harness import soak

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import DataError, DataUnsupported
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption import (
    archives,
    encryption_markers,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import data_recovery

_DOCUMENT = {"[Content_Types].xml": b"<Types/>", "word/document.xml": b"text"}


@pytest.fixture(scope="module")
def owner(tmp_path_factory: pytest.TempPathFactory) -> Person:
    return encrypted_mail.create_person(tmp_path_factory.mktemp("owner"), "owner", "p256")


@pytest.fixture(scope="module")
def mail(owner: Person) -> bytes:
    return owner.mail(b"Content-Type: text/plain\r\n\r\nthe plan\r\n")


def recover(owner: Person, src: Path, dest: Path) -> dict[str, tuple[str, str]]:
    """What data_recovery says of the items of a source: status and reason."""
    key = {"key": str(owner.key), "passphrase": None, "pin": None, "certificates": [str(owner.certificate)]}
    source = {"src": str(src), "dest": str(dest), "kind": "auto", "files": []}
    options = {"seal": None, "request_id": None, "state_dir": str(dest.parent / "state"), "report": None}
    row = data_recovery.run(HostTask({"keys": [key], "sources": [source], **options})).results[0]
    found = {failure["item"]: ("failed", failure["reason"]) for failure in row["failures"]}
    return {**found, "": (row["decrypted"], row["kept"])}


def write(folder: Path, files: Mapping[str, bytes]) -> None:
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)


def write_zip(files: Mapping[str, bytes]) -> bytes:
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, data in files.items():
            archive.writestr(name, data)
    return content.getvalue()


def write_tar(files: Mapping[str, bytes], mode: str = "w:") -> bytes:
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode=mode) as archive:
        for name, data in files.items():
            about = tarfile.TarInfo(name)
            about.size = len(data)
            archive.addfile(about, io.BytesIO(data))
    return content.getvalue()


def test_ordinary_files_are_kept(owner: Person, tmp_path: Path) -> None:
    signature = owner.sign(b"text", "-binary", "-outform", "DER")
    files = {
        "owner.cer": owner.certificate.read_bytes(),
        "owner.der": owner.der,
        "owner.key": owner.key.read_bytes(),
        "offer.pdf.p7s": signature,
        "meeting.txt": b"Meeting at noon\n",
        "empty.eml": b"",
        "report.docx": write_zip(_DOCUMENT),
        "photos.zip": write_zip({"a.jpg": os.urandom(500)}),
    }
    write(tmp_path / "files", files)
    with (tmp_path / "files/film.mp4").open("wb") as film:
        film.truncate(130 << 20)
    assert recover(owner, tmp_path / "files", tmp_path / "out/files") == {"": (0, len(files) + 1)}
    assert {path.name for path in (tmp_path / "out/files").iterdir()} == {*files, "film.mp4"}


def test_a_large_file_with_something_encrypted(owner: Person, mail: bytes, tmp_path: Path) -> None:
    write(tmp_path / "files", {"disk.bin": b"no mail" + mail})
    with (tmp_path / "files/disk.bin").open("ab") as file:
        file.truncate(130 << 20)
    assert recover(owner, tmp_path / "files", tmp_path / "out/files")["disk.bin"] == ("failed", "DataTooLarge")


def test_a_mail_saved_as_unicode(owner: Person, mail: bytes, tmp_path: Path) -> None:
    """As Windows' editors call UTF-16."""
    write(tmp_path, {"a.eml": mail.decode().encode("utf-16")})
    assert recover(owner, tmp_path / "a.eml", tmp_path / "out/a.eml") == {"": (1, 0)}
    assert b"the plan" in (tmp_path / "out/a.eml").read_bytes()


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_a_mailbox_saved_as_unicode(owner: Person, mail: bytes, tmp_path: Path, encoding: str) -> None:
    """Every mail of it is opened. Without anything encrypted, or cut off, it stays as it was."""
    begin = "\ufeffFrom bob@example.com Mon Jan  1 00:00:00 2024\r\n"
    letter = begin + f"Subject: Grüße {chr(0x1F600) * 600_000}\r\n\r\ntext\r\n\r\n"
    mailbox = (letter + 2 * (begin[1:] + mail.decode() + "\r\n")).encode(encoding)
    files = {"all.mbox": mailbox, "plain.mbox": letter.encode(encoding), "cut.mbox": mailbox[:-1]}
    write(tmp_path / "files", files)
    dest = tmp_path / "out/files"
    assert recover(owner, tmp_path / "files", dest) == {"": (2, 2), "cut.mbox": ("failed", "DataDamaged")}
    opened = (dest / "all.mbox").read_text()
    assert (opened.count("the plan"), opened.count("Grüße"), opened.count(chr(0x1F600))) == (2, 1, 600_000)
    for name in ("plain.mbox", "cut.mbox"):
        assert (dest / name).read_bytes() == files[name]


def test_a_text_in_openpgp() -> None:
    """The next step is that of its format: no run of data_recovery opens it, whatever is named as a source."""
    text = b"Anna wrote:\n-----BEGIN PGP MESSAGE-----\n\nhQEMA\n=abcd\n-----END PGP MESSAGE-----\n"
    error = encryption_markers.find_remaining_ciphertext(text)
    assert isinstance(error, DataUnsupported)
    assert "gpg --decrypt" in str(error)
    assert "source" not in str(error)


def test_a_zip_of_windows_for_large_files(owner: Person, tmp_path: Path) -> None:
    """Deflate64, which Python does not read: the archive is sound, and the reason says what to do."""
    content = write_zip({"a.txt": b"text"})
    for header, method in ((b"PK\x03\x04", 8), (b"PK\x01\x02", 10)):
        at = content.index(header) + method
        content = content[:at] + b"\x09\x00" + content[at + 2 :]
    write(tmp_path / "files", {"large.zip": content})
    outcome = recover(owner, tmp_path / "files", tmp_path / "out/files")
    assert outcome["large.zip"] == ("failed", "DataUnsupported")
    assert (tmp_path / "out/files/large.zip").read_bytes() == content


def test_archives(owner: Person, mail: bytes, tmp_path: Path) -> None:
    """Alone and in a folder, compressed, one in another."""
    files = {"old/a.eml": mail, "b.txt": b"text"}
    contents = {
        "a.zip": write_zip(files),
        "a.tar": write_tar(files),
        "a.tar.xz": write_tar(files, "w:xz"),
        "twice.zip": write_zip({"a.zip": write_zip(files)}),
    }
    write(tmp_path / "files", contents)
    dest = tmp_path / "out/files"
    assert recover(owner, tmp_path / "files", dest) == {"": (4, 4)}
    for name, content in contents.items():
        assert (dest / name).read_bytes() == content
    for place in ("a.zip", "a.tar", "a.tar.xz", "twice.zip.files/a.zip"):
        assert b"the plan" in (dest / f"{place}.files/old/a.eml").read_bytes()
        assert (dest / f"{place}.files/b.txt").read_bytes() == b"text"
    assert recover(owner, tmp_path / "files/a.zip", tmp_path / "alone") == {"": (1, 1)}
    assert b"the plan" in (tmp_path / "alone/a.zip.files/old/a.eml").read_bytes()


def test_what_does_not_come_out_of_an_archive(owner: Person, mail: bytes, tmp_path: Path) -> None:
    """Names that lead elsewhere, are there twice, are too long, or lie below a file; a password."""
    locked = bytearray(write_zip({"a.eml": mail}))
    locked[locked.index(b"PK\1\2") + 8] |= 1
    two = write_tar({"../b.eml": mail, "/c.eml": mail, "c.eml": mail, "d" * 300: mail, "c.eml/e": mail})
    write(tmp_path / "files", {"locked.zip": bytes(locked), "names.tar": two, "a.7z": b"7z\xbc\xaf\x27\x1c..."})
    failures = dict.fromkeys(("locked.zip", "names.tar", "a.7z"), ("failed", "DataUnsupported"))
    assert recover(owner, tmp_path / "files", tmp_path / "out/files") == {**failures, "": (1, 0)}
    written = {path.relative_to(tmp_path / "out/files").as_posix() for path in (tmp_path / "out/files").rglob("*.eml")}
    assert written == {"names.tar.files/c.eml"}


def test_damaged_archives(owner: Person, mail: bytes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    whole = write_zip({"a.eml": mail})
    monkeypatch.setattr(archives, "_MIN_SIZE_LIMIT", 1000)
    contents = {"cut.zip": whole[:-30], "cut.tar.gz": write_tar({"a.eml": mail}, "w:gz")[:-30]}
    write(tmp_path / "files", {**contents, "bomb.zip": write_zip({"a": bytes(10_000_000)})})
    outcomes = recover(owner, tmp_path / "files", tmp_path / "out/files")
    assert outcomes == {
        **dict.fromkeys(contents, ("failed", "DataDamaged")),
        "bomb.zip": ("failed", "DataTooLarge"),
        "": (0, 0),
    }


def test_altered_archives_end_in_reasons(mail: bytes, tmp_path: Path) -> None:
    files = {"a.eml": mail, "b": os.urandom(3000)}
    wholes = [write_zip(files), *(write_tar(files, f"w:{kind}") for kind in ("", "gz", "bz2", "xz"))]
    for dummy in range(soak.times(200)):
        content = bytearray(random.choice(wholes))
        for dummy_place in range(random.choice((1, 20))):
            content[random.randrange(len(content))] = random.randrange(256)
        (tmp_path / "altered").write_bytes(content[: random.choice((None, random.randrange(len(content))))])
        with (
            (tmp_path / "altered").open("rb") as file,
            contextlib.suppress(DataError),
            archives.unpack(file, str(tmp_path / "beside")) as inside,
        ):
            assert inside is None or os.path.isdir(inside.directory)
    assert list((tmp_path / "beside").iterdir()) == []


def test_an_archive_in_a_mail(owner: Person, mail: bytes, tmp_path: Path) -> None:
    for number, files in enumerate(({"a.eml": mail}, {"a.txt": b"text"}, _DOCUMENT)):
        whole = encrypted_mail.build_mail_with_attachment(write_zip(files))
        write(tmp_path, {f"{number}.eml": whole})
        outcomes = recover(owner, tmp_path / f"{number}.eml", tmp_path / f"out/{number}.eml")
        assert outcomes == {"": (0, int(number > 0))}
        assert (tmp_path / f"out/{number}.eml").read_bytes() == whole
