# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes LUKS volumes, each with an archived disk key and an approved request to recover that key."""

from __future__ import annotations

from pathlib import Path
from unittest import mock

from luks import luks_images
from recording import Fleet

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import fips

KIB = 1024
HEADERS_SIZE = 32 * KIB
SLOT_SIZE = 64 * KIB
IMAGE_SIZE = 2048 * KIB


def create_image(path: Path) -> None:
    """Create a volume that compresses well: a short key has small keyslots, and unused space is zero."""
    path.write_bytes(bytes(IMAGE_SIZE))
    layout = ["--type=luks2", "--cipher=aes-cbc-essiv:sha256", "--key-size=128", "--luks2-keyslots-size=768k"]
    luks_images.cryptsetup("luksFormat", *layout, *luks_images.FAST, "--key-file=-", path)
    used = HEADERS_SIZE + SLOT_SIZE
    luks_images.overwrite(path, used, IMAGE_SIZE - used)


def write_volume(name: str, is_fips: bool) -> None:
    """Enrol a disk key, which is archived as a P-256 key in FIPS mode, and otherwise as an X25519 key."""
    fleet = Fleet(name)
    image = fleet.directory / "db1/data.img"
    fleet.add_host("db1", keyops_disks=[{"device": str(image), "passphrase": luks_images.PASSPHRASE}])
    create_image(image)
    with mock.patch.object(fips, "is_enabled", return_value=is_fips):
        fleet.play("provision")
    (key_id,) = fleet.list_archived_keys()

    options = {"disk": "db1", "destination": str(fleet.rescue.folder / "disk.key"), "reason": "it does not boot"}
    request_id = fleet.rescue.run("recovery_request", **options, **fleet.requester)["request_id"]
    fleet.approve(request_id, "db1")
    fleet.finish(key_id=key_id, request_id=request_id, passphrase=luks_images.PASSPHRASE)


def main() -> None:
    write_volume("disk", is_fips=False)
    write_volume("disk-p256", is_fips=True)


if __name__ == "__main__":
    main()
