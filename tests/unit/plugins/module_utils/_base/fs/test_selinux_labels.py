# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Files get their SELinux labels before they appear at their paths.

Without SELinux, root can store any label, but nothing is inherited or enforced; ``make selinux`` shows that.
"""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files, selinux_labels
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption import streamed_output
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import webroot_challenges
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation import rotation_files

pytestmark = pytest.mark.needs("root")

ATTRIBUTE = "security.selinux"
Writer = Callable[[Path], None]


def set_type(path: Path, selinux_type: str) -> None:
    os.setxattr(path, ATTRIBUTE, f"system_u:object_r:{selinux_type}:s0\0".encode())


def read_type(path: Path | str) -> str | None:
    return os.getxattr(path, ATTRIBUTE).decode().split(":")[2] if ATTRIBUTE in os.listxattr(path) else None


def find_type(path: str, file_type: int) -> str:
    """A policy with a rule for directories named tls, and one for the key files in them."""
    if "tls" not in Path(path).parts:
        return "var_t"
    return "tls_privkey_t" if path.endswith(".key") and file_type == stat.S_IFREG else "cert_t"


@pytest.fixture
def tls(tmp_path: Path, reported: list) -> Iterator[Path]:
    """A missing directory for which the policy in use has rules."""
    set_type(tmp_path, "var_t")
    with selinux_labels.use_policy(find_type):
        yield tmp_path / "tls"
    assert not reported


def write(path: Path) -> None:
    safe_files.replace(safe_files.NewFile(str(path), b"new"))


def create(path: Path) -> None:
    assert safe_files.write_new([safe_files.NewFile(str(path), b"new")]) == [True]


def stream(path: Path) -> None:
    with streamed_output.create_output(str(path)) as output:
        output.write(b"new")
        output.finish()
        output.publish(replacing=path.exists())


def move(path: Path) -> None:
    successor = path.parent.parent / "rotation" / f"{path.name}.next"
    create(successor)
    rotation_files.move(str(successor), str(path))


@pytest.mark.parametrize("writer", [write, create, stream, move])
def test_new_files_and_directories_get_the_type_of_their_final_path(tls: Path, writer: Writer) -> None:
    writer(tls / "www.key")
    assert (read_type(tls), read_type(tls / "www.key")) == ("cert_t", "tls_privkey_t")


@pytest.mark.parametrize("writer", [write, stream, move])
def test_a_replacement_has_the_old_label_before_it_is_renamed(
    tls: Path, writer: Writer, monkeypatch: pytest.MonkeyPatch
) -> None:
    label = b"staff_u:object_r:container_file_t:s0:c1,c2\0"
    create(tls / "www.key")
    os.setxattr(tls / "www.key", ATTRIBUTE, label)
    rename = os.rename
    seen = []

    def watch(name: str, new_name: str, src_dir_fd: int, dst_dir_fd: int) -> None:
        seen.append(os.getxattr(f"/proc/self/fd/{src_dir_fd}/{name}", ATTRIBUTE))
        rename(name, new_name, src_dir_fd=src_dir_fd, dst_dir_fd=dst_dir_fd)

    monkeypatch.setattr(os, "rename", watch)
    writer(tls / "www.key")
    assert seen == [label]


@pytest.mark.parametrize("writer", [write, stream, move])
def test_without_a_policy_only_replacements_are_labelled(tmp_path: Path, writer: Writer) -> None:
    path = tmp_path / "tls/www.key"
    writer(path)
    assert read_type(path) == read_type(tmp_path)
    set_type(path, "cert_t")
    writer(path)
    assert read_type(path) == "cert_t"


def test_a_custom_label_of_the_directory_overrides_the_policy(tls: Path) -> None:
    for directory in (tls, tls / "site"):
        directory.mkdir()
        set_type(directory, "container_file_t")
        (directory / "plain").touch()
        create(directory / "www.key")
        assert read_type(directory / "www.key") == read_type(directory / "plain")

    move(tls / "staged.key")
    assert read_type(tls / "staged.key") == "container_file_t"


def test_a_label_that_the_directory_only_inherited_is_not_custom(tls: Path) -> None:
    tls.mkdir()
    set_type(tls, "var_t")
    create(tls / "www.key")
    assert (read_type(tls), read_type(tls / "www.key")) == ("var_t", "tls_privkey_t")


def test_rules_apply_to_the_path_without_links(tls: Path) -> None:
    safe_files.create_private_directory(str(tls))
    tls.with_name("link").symlink_to(tls)
    create(tls.with_name("link") / "www.key")
    assert read_type(tls / "www.key") == "tls_privkey_t"


def test_acme_challenges_are_labelled(tls: Path) -> None:
    safe_files.create_private_directory(str(tls))
    webroot_challenges.publish(str(tls), {"token": "authorization"})
    assert [read_type(path) for path in tls.rglob("*")] == ["cert_t"] * 3


def test_a_file_with_another_hard_link_is_not_relabelled(tmp_path: Path, reported: list) -> None:
    set_type(tmp_path, "var_t")
    with selinux_labels.use_policy(find_type):
        create(tmp_path / "other")
        os.link(tmp_path / "other", tmp_path / "next")
        rotation_files.move(str(tmp_path / "next"), str(tmp_path / "tls/www.key"))
    assert read_type(tmp_path / "other") == "var_t"
    (message,) = reported
    assert "several hard links" in message.cause and message.place == str(tmp_path / "tls/www.key")


@pytest.mark.parametrize(("number", "count"), [(errno.EACCES, 1), (errno.ENOTSUP, 0)])
def test_a_refused_label_does_not_prevent_writing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, number: int, count: int, reported: list
) -> None:
    def refuse(*_arguments: object) -> None:
        raise OSError(number, os.strerror(number))

    directory = tmp_path / "tls"
    directory.mkdir()
    set_type(directory, "cert_t")
    monkeypatch.setattr(os, "setxattr", refuse)
    with selinux_labels.use_policy(find_type):
        create(directory / "www.key")
        create(directory / "mail.key")
    assert ["chcon -t tls_privkey_t" in message.remedy.text for message in reported] == [True] * count
