# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The documentation of the option ``disks``."""

from __future__ import annotations


class ModuleDocFragment:
    """The LUKS volumes of a host."""

    DOCUMENTATION = r"""
options:
  disks:
    description: The host's LUKS2 volumes, at most 256. Each gets an archived recovery key, its I(disk key).
    type: list
    elements: dict
    default: []
    version_added: 1.1.0
    suboptions:
      device:
        description: >-
          The absolute path of the encrypted block device, of an image file or of a detached header; or C(UUID=...), as
          in C(/etc/crypttab).
        type: str
        required: true
      passphrase:
        description: >-
          A passphrase of the volume. It is needed only to add or replace the disk key, and is never archived.
        type: str
      key_file:
        description: The absolute path of a file on the host whose entire content is used instead of a passphrase.
        type: str
      retired:
        description: >-
          Whether the volume has left this host for good. It is then no longer checked or counted. Its keyslots and its
          archived keys are left as they are.
        type: bool
        default: false
"""
