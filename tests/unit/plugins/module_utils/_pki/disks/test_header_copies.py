# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Damage to either copy of a LUKS2 header is reported, and only ``cryptsetup repair`` changes it."""

import subprocess

import pytest
from luks import luks_images

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.disks import headers, keyslots

COPY_SIZE = 16384


@pytest.fixture(name="image")
def _image(tmp_path):
    luks_images.create(tmp_path / "disk.img")
    return tmp_path / "disk.img"


@pytest.mark.full(except_first=2)
@pytest.mark.parametrize("offset", [COPY_SIZE + 4100, 4100, 0, 72, 110, 450, COPY_SIZE, 2 * COPY_SIZE - 1])
def test_damage_is_reported_until_it_is_repaired(image, offset):
    damaged = bytearray(image.read_bytes())
    damaged[offset] ^= 0xFF
    image.write_bytes(damaged)
    volume = headers.inspect(str(image))
    assert volume["needs_repair"]
    item = {"device": str(image), "passphrase": luks_images.PASSPHRASE, "key_file": None}
    keyslots.require_removable(item, volume, [])  # as in check mode
    assert image.read_bytes() == damaged

    luks_images.cryptsetup("repair", image)
    assert headers.inspect(str(image)) == {**volume, "needs_repair": False}


def test_a_suggested_command_changes_only_its_own_volume(image):
    first = image.read_bytes()
    command = headers.build_command("config --label=changed", str(image), luks_images.read_uuid(image))
    luks_images.create(image)
    second = image.read_bytes()
    assert subprocess.check_output(["/bin/sh", "-c", command], text=True) == "wrong volume\n"
    assert image.read_bytes() == second

    image.write_bytes(first)
    subprocess.run(["/bin/sh", "-c", command], check=True)
    assert b"changed" in image.read_bytes()[:COPY_SIZE]


def test_a_device_that_is_named_by_its_uuid_needs_no_comparison():
    assert headers.build_command("repair", "UUID=AB-12", "ab-12") == "cryptsetup repair /dev/disk/by-uuid/ab-12"


def test_an_outdated_copy_is_reported(image):
    first = image.read_bytes()[:COPY_SIZE]
    luks_images.cryptsetup("config", "--label=data", image)
    image.write_bytes(first + image.read_bytes()[COPY_SIZE:])
    assert headers.inspect(str(image))["needs_repair"]


def test_the_data_device_of_a_detached_header_is_explained(tmp_path):
    data, header = tmp_path / "data.img", tmp_path / "header.img"
    data.write_bytes(bytes(1 << 20))
    sizes = ("--luks2-metadata-size=64k", "--luks2-keyslots-size=1m")
    luks_images.cryptsetup("luksFormat", *luks_images.FAST, *sizes, "--key-file=-", "--header", header, data)
    assert "if its header is detached" in headers.inspect(str(data))["problem"]
    volume = headers.inspect(str(header))
    assert (volume["state"], volume["needs_repair"]) == ("luks2", False)
