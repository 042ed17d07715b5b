# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The next version of a file is open to whom the old one was, and at no moment to anybody else."""

from __future__ import annotations

import errno
import os
import stat
import struct
from pathlib import Path

import pytest
from key_files import file_acl

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption import streamed_output

SERVICE, OTHER = 8, 9


@pytest.fixture(params=["nameless", "hidden"], autouse=True)
def drafts(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Both ways of writing: with nameless files, and where a file system has none."""
    if request.param == "hidden":
        monkeypatch.delattr(os, "O_TMPFILE")


@pytest.fixture
def path(tmp_path: Path) -> Path:
    old = tmp_path / "key"
    old.write_bytes(b"old")
    old.chmod(0o600)
    return old


def replace(path: Path, mode: int | None = None) -> None:
    seen = safe_files.read_existing(str(path))
    assert seen is not None
    named = safe_files.choose_replacement_protection(seen, mode, None, None)
    safe_files.replace_all([safe_files.NewFile(str(path), b"new", **named, needs_attributes=True)], [seen])
    assert path.read_bytes() == b"new"


def test_list_and_attributes_are_handed_on(path: Path) -> None:
    file_acl.let_group_read(path, SERVICE)
    os.setxattr(path, "user.purpose", b"turn server")
    replace(path)
    assert file_acl.group_can_read(path, SERVICE) and os.getxattr(path, "user.purpose") == b"turn server"
    assert stat.S_IMODE(path.stat().st_mode) == 0o640


def test_a_named_mode_closes_the_list(path: Path) -> None:
    file_acl.let_group_read(path, SERVICE)
    replace(path, 0o600)
    assert not file_acl.group_can_read(path, SERVICE) and stat.S_IMODE(path.stat().st_mode) == 0o600


def test_the_folders_default_list_opens_nothing(path: Path) -> None:
    """It holds for new files, and this is the next version of one that it did not open."""
    path.chmod(0o640)
    file_acl.let_group_read_new_files(path.parent, OTHER)
    replace(path)
    assert stat.S_IMODE(path.stat().st_mode) == 0o640 and not file_acl.group_can_read(path, OTHER)


def test_the_list_never_opens_more_than_the_mode_will(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Somebody who opened the file for an instant could read what is written to it later."""
    file_acl.let_group_read(path, SERVICE)
    masks = []

    def watched(file: int, name: str, value: bytes) -> None:
        masks.extend(rights for tag, rights, dummy in struct.iter_unpack("<HHI", value[4:]) if tag == 16)
        set_attribute(file, name, value)

    set_attribute = os.setxattr
    monkeypatch.setattr(os, "setxattr", watched)
    replace(path, 0o600)
    assert masks == [0]


@pytest.mark.parametrize("missing", ["file system", "system"])
def test_without_extended_attributes(path: Path, monkeypatch: pytest.MonkeyPatch, missing: str) -> None:
    def unsupported(_file: int) -> list[str]:
        raise OSError(errno.ENOTSUP, os.strerror(errno.ENOTSUP))

    if missing == "system":
        monkeypatch.delattr(os, "listxattr")
    else:
        monkeypatch.setattr(os, "listxattr", unsupported)
    path.chmod(0o640)
    replace(path)
    assert stat.S_IMODE(path.stat().st_mode) == 0o640


def test_what_cannot_be_handed_on_is_said_and_the_old_file_stays(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    os.setxattr(path, "user.purpose", b"turn server")

    def refused(*_arguments: object) -> None:
        raise PermissionError(errno.EPERM, os.strerror(errno.EPERM))

    monkeypatch.setattr(os, "setxattr", refused)
    with pytest.raises(FileError):
        replace(path)
    assert path.read_bytes() == b"old" and os.listdir(path.parent) == ["key"]


def test_a_file_that_was_closed_meanwhile_is_not_opened_again(path: Path) -> None:
    path.chmod(0o640)
    seen = safe_files.read_existing(str(path))
    path.chmod(0o600)
    with pytest.raises(FileError):
        safe_files.replace_all([safe_files.NewFile(str(path), b"new", 0o640, needs_attributes=True)], [seen])
    assert (path.read_bytes(), stat.S_IMODE(path.stat().st_mode)) == (b"old", 0o600)


def test_a_group_that_is_not_the_old_one_gets_no_more_than_everybody(monkeypatch: pytest.MonkeyPatch) -> None:
    """An ordinary user replaces a file of another user and group in a folder of its own."""
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(os, "getegid", lambda: 1000)
    monkeypatch.setattr(os, "getgroups", lambda: [1000])
    for mode, after in ((0o640, 0o600), (0o644, 0o644), (0o664, 0o644)):
        theirs = safe_files.ExistingFile("/key", b"", mode, 0, SERVICE, 1)
        assert safe_files.choose_replacement_protection(theirs, None, None, None) == {
            "mode": after,
            "owner": None,
            "group": None,
        }


def test_every_replacement_keeps_the_attributes(path: Path) -> None:
    file_acl.let_group_read(path, SERVICE)
    os.setxattr(path, "user.purpose", b"report")
    safe_files.replace(safe_files.NewFile(str(path), b"new", 0o640))
    assert file_acl.group_can_read(path, SERVICE) and os.getxattr(path, "user.purpose") == b"report"


def test_a_streamed_replacement_keeps_the_attributes_and_stays_private(path: Path) -> None:
    file_acl.let_group_read(path, SERVICE)
    os.setxattr(path, "user.purpose", b"mailbox")
    with streamed_output.create_output(str(path)) as output:
        output.write(b"new")
        output.finish()
        output.publish(replacing=True)
    assert (path.read_bytes(), os.getxattr(path, "user.purpose")) == (b"new", b"mailbox")
    assert not file_acl.group_can_read(path, SERVICE)


def test_a_refused_attribute_that_is_not_needed_is_reported(
    path: Path, monkeypatch: pytest.MonkeyPatch, reported: list
) -> None:
    def refuse_one(file: int, name: str, value: bytes) -> None:
        if name == "user.refused":
            raise PermissionError(errno.EPERM, os.strerror(errno.EPERM))
        set_attribute(file, name, value)

    for name in ("user.first", "user.refused", "user.last"):
        os.setxattr(path, name, b"1")
    set_attribute = os.setxattr
    monkeypatch.setattr(os, "setxattr", refuse_one)
    safe_files.replace(safe_files.NewFile(str(path), b"new"))

    assert path.read_bytes() == b"new" and {"user.first", "user.last"} <= set(os.listxattr(path))
    assert ["did not keep the extended attribute user.refused" in message.cause for message in reported] == [True]


def test_a_replaced_link_passes_on_nothing(path: Path, reported: list) -> None:
    os.setxattr(path, "user.purpose", b"report")
    link = path.with_name("link")
    link.symlink_to(path)
    safe_files.replace(safe_files.NewFile(str(link), b"new"))
    assert not link.is_symlink() and "user.purpose" not in os.listxattr(link) and not reported


@pytest.mark.needs("root")
@pytest.mark.parametrize(("mode", "is_inherited"), [(0o640, False), (0o644, True)])
def test_only_a_public_file_inherits_from_another_users(path: Path, mode: int, is_inherited: bool) -> None:
    file_acl.let_group_read(path, SERVICE)
    os.chown(path, OTHER, OTHER)
    safe_files.replace(safe_files.NewFile(str(path), b"new", mode))
    assert ("system.posix_acl_access" in os.listxattr(path)) == is_inherited
