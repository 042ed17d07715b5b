# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about the controller, Ansible and the run as a whole."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "untested-version",
        Kind.ADVICE,
        "Python or a library has a version that the collection was not tested with",
        is_about_host=False,
    ),
    Entry(
        "ansible-lacks-feature",
        Kind.ADVICE,
        "This release of ansible-core lacks something that the run can do without",
        "Install a supported release, or update the collection",
        is_about_host=False,
    ),
    Entry(
        "missing-prerequisite",
        Kind.ADVICE,
        "In check mode, a directory, user or file is missing that an earlier task may create",
    ),
    Entry(
        "attribute-not-kept",
        Kind.ADVICE,
        "A file did not keep an extended attribute or the ACL of the file that it replaces",
        "if a program needs that, set it again with setfattr or setfacl",
    ),
    Entry(
        "selinux-label-refused",
        Kind.ADVICE,
        "A file did not get its SELinux type",
        "As root, set the type with `chcon -t`",
    ),
)
