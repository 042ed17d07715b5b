# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A LUKS image on a host. It survives a reinstallation, and no backup has it."""

from __future__ import annotations

import zlib
from pathlib import Path

from luks import luks_images


class Volume:
    """One device, with its image and possibly a second one that is off site.

    Attributes:
        item: Its item of ``keyops_disks``.
        items: The host's ``keyops_disks``, which also has the retired UUIDs.
    """

    def __init__(self, path: Path) -> None:
        """Format a new image with the owner's passphrase."""
        luks_images.create(path, slots=16)
        self.path = path
        self.item = {"device": str(path), "passphrase": luks_images.PASSPHRASE}
        self.items = [self.item]
        self._off_site_path = path.with_suffix(".off-site")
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
        if is_attached and self._detached_path.exists():
            self._detached_path.rename(self.path)
        elif self.is_attached and not is_attached:
            self.path.rename(self._detached_path)

    def read_off_site_uuid(self) -> str | None:
        """Return the UUID of the image that is off site, if there is one."""
        return luks_images.read_uuid(self._off_site_path) if self._off_site_path.exists() else None

    def swap(self) -> None:
        """Exchange the attached image for the one that is off site, which is new the first time."""
        if not self._off_site_path.exists():
            luks_images.create(self._off_site_path, slots=16)
        self.set_attached(False)
        self.bring_back()
        self._detached_path.rename(self._off_site_path)

    def bring_back(self) -> None:
        """Attach the image that is off site to the empty device."""
        self._off_site_path.rename(self.path)

    def retire(self, uuid: str) -> None:
        """Declare that a volume has left the host."""
        item = {"device": f"UUID={uuid}", "retired": True}
        if item not in self.items:
            self.items.append(item)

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
