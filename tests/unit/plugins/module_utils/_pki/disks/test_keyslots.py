# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host's own safeguards for disk keys, whatever the controller sends."""

import pytest
from luks import luks_images

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import DiskError, WrongKeyRecovered
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.disks import (
    cryptsetup,
    disk_key,
    headers,
    keyslots,
    relayed_keys,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file


@pytest.fixture(name="item")
def _item(tmp_path):
    """Return the item of an image with the owner's passphrase and two disk keys."""
    luks_images.create(tmp_path / "disk.img")
    item = {"device": str(tmp_path / "disk.img"), "passphrase": luks_images.PASSPHRASE, "key_file": None}
    for key_id in ("old", "new"):
        text = disk_key.generate()
        keyslots.add(item, text, key_id)
        keyslots.verify(headers.inspect(item["device"]), text, key_id)
    return item


def test_a_recorded_slot_is_removed(item):
    volume = headers.inspect(item["device"])
    _owner, old, new = volume["slots"]
    keyslots.remove(item, volume, [old], new)
    assert luks_images.list_slots(item["device"]) == [0, 2]


@pytest.mark.parametrize("fault", ["damaged new slot", "other salt", "wrong passphrase", "same slot"])
def test_no_slot_is_removed_unless_all_conditions_hold(item, fault):
    _owner, old, new = headers.inspect(item["device"])["slots"]
    if fault == "damaged new slot":
        luks_images.damage_slot(item["device"], new["number"])
    elif fault == "other salt":
        old["salt"] = new["salt"]
    elif fault == "wrong passphrase":
        item["passphrase"] = "wrong"
    else:
        old = new

    with pytest.raises(DiskError):
        keyslots.remove(item, headers.inspect(item["device"]), [old], new)
    assert luks_images.list_slots(item["device"]) == [0, 1, 2]


def test_cryptsetup_keeps_the_only_slot_that_the_credential_opens(item):
    with pytest.raises(DiskError):
        cryptsetup.change_header("luksKillSlot", "--key-file", item["passphrase"].encode(), item["device"], "0")


def test_another_key_does_not_pass_the_test_of_a_slot(item):
    with pytest.raises(DiskError, match="does not open"):
        keyslots.verify(headers.inspect(item["device"]), disk_key.generate(), "new")


@pytest.mark.parametrize("algorithm", disk_key.ALGORITHMS)
def test_the_library_derives_the_same_public_key(algorithm):
    for _attempt in range(50):
        key = disk_key.to_private_key(disk_key.generate(), algorithm)
        assert key_file.load(key.pkcs8) == disk_key.load(key.pkcs8) == key
        key_file.validate_and_load(key)


@pytest.mark.parametrize("algorithm", disk_key.ALGORITHMS)
def test_a_private_key_carries_only_the_disk_key_whose_hash_it_is(algorithm):
    text = disk_key.generate()
    pkcs8 = disk_key.to_private_key(text, algorithm).pkcs8
    assert disk_key.extract(pkcs8) == text
    with pytest.raises(WrongKeyRecovered):
        disk_key.extract(pkcs8.replace(text, disk_key.generate()))


def test_a_relayed_key_is_bound_to_its_volume_and_its_one_time_key(tmp_path):
    state_dir = str(tmp_path)
    key = relayed_keys.generate(state_dir, "first")
    relayed_keys.generate(state_dir, "second")
    assert disk_key.to_private_key(relayed_keys.decrypt(state_dir, key)).facts.key_id == key["key_id"]
    with pytest.raises(DiskError):
        relayed_keys.decrypt(state_dir, {**key, "uuid": "second"})

    relayed_keys.delete_one_time_key(state_dir, "first")
    with pytest.raises(DiskError):
        relayed_keys.decrypt(state_dir, key)
