# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A file that is written without its extended attribute or SELinux type fails that run."""

import errno
import os
from collections.abc import Callable
from pathlib import Path
from unittest import mock

import pytest
from plays import problem_ends

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files, selinux_labels

REFUSAL = PermissionError(errno.EACCES, os.strerror(errno.EACCES))


def prepare_replacement(path: Path, name: str, value: bytes) -> tuple[problem_ends.Runner, Callable]:
    """Return a runner that replaces a file with an attribute until the remedy has set that again, and that remedy."""
    repairs = []

    def replace_file() -> None:
        if repairs:  # the file is current, so a run does not write it
            assert os.getxattr(path, name) == value
            return
        path.touch()
        os.setxattr(path, name, value)
        policy = selinux_labels.use_policy(lambda _path, _file_type: "cert_t")
        with policy, mock.patch.object(os, "setxattr", side_effect=REFUSAL):
            safe_files.replace(safe_files.NewFile(str(path), b"new"))
        assert path.read_bytes() == b"new"

    def repair(problem: object) -> None:
        os.setxattr(path, name, value)
        repairs.append(problem)

    return problem_ends.call(replace_file), repair


def test_a_lost_attribute(tmp_path: Path) -> None:
    run, repair = prepare_replacement(tmp_path / "ca.crl", "user.origin", b"ca1")
    problem_ends.check("attribute-not-kept", run, "setfattr", repair)


@pytest.mark.needs("root")
def test_a_refused_selinux_type(tmp_path: Path) -> None:
    run, repair = prepare_replacement(tmp_path / "ca.crl", "security.selinux", b"system_u:object_r:cert_t:s0\0")
    problem_ends.check("selinux-label-refused", run, "chcon -t cert_t", repair)
