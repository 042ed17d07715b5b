# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A LUKS image on a host. It survives a reinstallation, and no backup has it."""

from __future__ import annotations

import zlib
from pathlib import Path

from luks import luks_images


class Volume:
    """One image.

    Attributes:
        item: Its item of ``keyops_disks``.
    """

    def __init__(self, path: Path) -> None:
        """Format a new image with the owner's passphrase."""
        luks_images.create(path, slots=16)
        self.path = path
        self.item = {"device": str(path), "passphrase": luks_images.PASSPHRASE}
        self._detached_path = path.with_suffix(".detached")
        self._tested: dict[tuple, bool] = {}
        self._content = b""
        self._version = b""

    @property
    def is_attached(self) -> bool:
        """Whether the host sees the device."""
        return self.path.exists()

    def set_attached(self, is_attached: bool) -> None:
        """Plug the device in, or unplug it."""
        if is_attached and not self.is_attached:
            self._detached_path.rename(self.path)
        elif self.is_attached and not is_attached:
            self.path.rename(self._detached_path)

    def read_version(self) -> bytes:
        """Return a value that changes with the image."""
        content = self.path.read_bytes()
        if content != self._content:  # a comparison is much faster than a checksum
            self._content = content
            self._version = b"%d" % zlib.crc32(content)
        return self._version

    def opens(self, secret: bytes | str) -> bool:
        """Return whether cryptsetup accepts a secret."""
        attempt = (self.read_version(), secret)
        if attempt not in self._tested:
            self._tested[attempt] = luks_images.opens(self.path, secret)
        return self._tested[attempt]
