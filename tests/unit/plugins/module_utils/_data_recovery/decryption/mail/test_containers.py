# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Files of other programs, alone and attached: what is encrypted in them is named, and never kept in silence."""

from __future__ import annotations

import base64
import os
import re
import struct
import subprocess
from pathlib import Path

import pytest
from encrypted_data import encrypted_mail
from encrypted_data.encrypted_mail import Person

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.mail import mail_files

_HEAD = b"Subject: x\nContent-Type: application/octet-stream; name=x\nContent-Transfer-Encoding: base64\n\n"


@pytest.fixture(scope="module")
def owner(tmp_path_factory: pytest.TempPathFactory) -> Person:
    return encrypted_mail.create_person(tmp_path_factory.mktemp("owner"), "owner", "p256")


@pytest.fixture(scope="module")
def message(owner: Person) -> bytes:
    return owner.encrypt(b"Content-Type: text/plain\r\n\r\nsecret\r\n")


@pytest.mark.needs("gpg", "gpg-agent")
def test_openpgp(tmp_path: Path) -> None:
    """Under a passphrase, and to a key: RFC 4880's first packet of it, with the algorithms RSA and ECDH."""
    tmp_path.chmod(0o700)
    options = ("--batch", "--passphrase", "x", "--pinentry-mode", "loopback", "--s2k-count", "1024", "--armor")
    command = ["gpg", "--homedir", str(tmp_path), *options, "--symmetric"]
    try:
        armored = subprocess.run(command, input=b"secret", capture_output=True, check=True, timeout=60).stdout
    finally:
        subprocess.run(["gpgconf", "--homedir", str(tmp_path), "--kill", "all"], check=False)
    body = armored.split(b"\n\n", 1)[1].split(b"\n=")[0]
    to_rsa = b"\x85\x01\x0c\x03" + os.urandom(8) + b"\x01\x08\x00" + os.urandom(256)
    to_ecdh = b"\xc1\x5e\x03" + os.urandom(8) + b"\x12" + os.urandom(84)
    for content in (to_rsa, to_ecdh, armored, base64.b64decode(body)):
        for file in (content, _HEAD + base64.encodebytes(content)):
            result = mail_files.recover(file, [])
            assert isinstance(result.error, errors.DataUnsupported), file[:60]
            assert "OpenPGP" in str(result.error)


def write_outlook(folder: Path, message: bytes) -> bytes:
    """A .msg with an encrypted mail, as [MS-OXMSG] has it, in an OLE file that libgsf writes."""
    streams = {
        "__properties_version1.0": struct.pack("<8x4I8x", 0, 1, 0, 1),
        "__substg1.0_001A001F": "IPM.Note.SMIME".encode("utf-16-le"),
        "__substg1.0_0037001F": "the plan".encode("utf-16-le"),
        **{f"__nameid_version1.0/__substg1.0_000{number}0102": b"" for number in (2, 3, 4)},
        "__attach_version1.0_#00000000/__properties_version1.0": struct.pack("<8xIIQ", 0x37050003, 6, 1),
        "__attach_version1.0_#00000000/__substg1.0_3707001F": "smime.p7m".encode("utf-16-le"),
        "__attach_version1.0_#00000000/__substg1.0_37010102": message,
    }
    for name, content in streams.items():
        (folder / "msg" / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / "msg" / name).write_bytes(content)
    names = sorted(path.name for path in (folder / "msg").iterdir())
    subprocess.run(["gsf", "createole", "../plan.msg", *names], cwd=folder / "msg", capture_output=True, check=True)
    return (folder / "plan.msg").read_bytes()


@pytest.mark.needs("libemail-outlook-message-perl", "libemail-address-perl")
def test_outlook(owner: Person, message: bytes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    plan = write_outlook(tmp_path, message)
    for file in (plan, _HEAD + base64.encodebytes(plan)):
        result = mail_files.recover(file, [owner.decryptor()])
        assert (result.status, result.error) == ("decrypted", None)
        assert result.content is not None
        assert b"Subject: the plan" in result.content
        assert b"secret" in result.content
    monkeypatch.setenv("PATH", str(tmp_path))
    assert "msgconvert" in str(mail_files.recover(plan, [owner.decryptor()]).error)


def test_what_names_its_next_step() -> None:
    rights_managed = bytes.fromhex("76e80460c411e386") + os.urandom(100)
    for file in (rights_managed, _HEAD + base64.encodebytes(rights_managed)):
        assert "rights management" in str(mail_files.recover(file, []).error)
    dovecot = b"2 M1e C65a0b1c2\n\x01\x02N          00000000000003E8\n" + b"Subject: x\n\ny\n"
    assert "doveadm" in str(mail_files.recover(dovecot, []).error)


def test_a_mail_that_was_sent_in_pieces(owner: Person, tmp_path: Path) -> None:
    """The command in the message joins them."""
    whole = owner.mail()
    middle = whole.index(b"\n", len(whole) // 2) + 1
    for number, piece in enumerate((whole[:middle], whole[middle:]), start=1):
        head = b'Subject: x\r\nContent-Type: message/partial; id="a"; total=2; number=%d\r\n\r\n' % number
        (tmp_path / f"{number}.eml").write_bytes(head + piece)
    error = mail_files.recover((tmp_path / "1.eml").read_bytes(), [owner.decryptor()]).error
    command = re.search("sed .*whole.eml", str(error))
    assert command
    subprocess.run(command[0], shell=True, cwd=tmp_path, check=True)
    assert (tmp_path / "whole.eml").read_bytes() == whole
    assert mail_files.recover(whole, [owner.decryptor()]).status == "decrypted"


def test_an_attached_mailbox(owner: Person) -> None:
    """In base64, with messages in base64; saved, it is read as any mailbox."""
    mailbox = b"From a@example.com Mon Jan  1 00:00:00 2024\n" + owner.mail().replace(b"\r\n", b"\n")
    for content, status in ((mailbox, "failed"), (mailbox[:200], "kept")):
        assert (
            mail_files.recover(encrypted_mail.build_mail_with_attachment(content), [owner.decryptor()]).status == status
        )


def test_ordinary_attachments_are_kept() -> None:
    for content in (
        b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1" + bytes(1000),
        b"\x1f\x8b\x08 not gzip",
        b"\x85\x01\x0c no message",
        b"hQ is a text",
    ):
        assert mail_files.recover(_HEAD + base64.encodebytes(content), []).status == "kept", content
