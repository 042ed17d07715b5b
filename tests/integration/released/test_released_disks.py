# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code recovers and rotates a release's disk key (tests/released/write_disks.py); cryptsetup verifies it."""

from __future__ import annotations

import pytest
from luks import luks_images

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import released_disk_keys

from .recordings import ARCHIVES, RELEASES_SINCE_1_3, Load

#: Each release with each of its volumes.
VOLUMES = [(release, "disk") for release in ARCHIVES] + [(release, "disk-p256") for release in RELEASES_SINCE_1_3]
pytestmark = [
    pytest.mark.needs("cryptsetup-bin"),
    pytest.mark.parametrize(("scenarios", "volume"), VOLUMES, indirect=["scenarios"]),
]


def test_an_enrolled_volume_is_unchanged(load: Load, volume: str) -> None:
    old = load(volume)
    image = old.directory / "db1/data.img"
    released = image.read_bytes()
    assert not old.play("provision").changed
    assert image.read_bytes() == released


def test_a_new_request_recovers_the_disk_key(load: Load, volume: str) -> None:
    old = load(volume)
    recovered = old.recover(old.facts["key_id"], "db1")
    assert luks_images.opens(old.directory / "db1/data.img", recovered.read_bytes())


def test_an_approved_request_recovers_a_disk_key_that_is_then_rotated(load: Load, volume: str) -> None:
    old = load(volume)
    key_id = old.facts["key_id"]
    image = old.directory / "db1/data.img"
    with old.open_vault() as vault:
        assert released_disk_keys.find_released(vault, [key_id])[key_id].is_open

    rescue = old.scene.machine("rescue")
    old.scene.recover(rescue, old.facts["request_id"], key_id, "disk.key")
    disk_key = (rescue.folder / "disk.key").read_bytes()
    assert luks_images.opens(image, disk_key)

    old.play("rotate")
    assert not luks_images.opens(image, disk_key)
    assert luks_images.opens(image, old.facts["passphrase"])
    (token,) = luks_images.read_metadata(image)["tokens"].values()
    successor = old.recover(token["keyops-key-id"], "db1")
    assert luks_images.opens(image, successor.read_bytes())
