# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Add, test and remove the keyslots of disk keys. No other file changes a LUKS header.

A volume must never become unopenable. So a recorded slot is removed only if, immediately before:

1. the slot of the current disk key is exactly as it was when it was tested;
2. the slot still has the recorded salt, and a token marks it as the recorded key's;
3. the configured credential opens a slot that stays.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Sequence

from ..._base.errors import DiskError
from ..._base.remedies import offer
from ..._protocol.disk_keys import DiskItem, Slot, Volume
from . import cryptsetup, headers

#: A random key of 256 bits gains nothing from a slow KDF, and this one needs no memory in an initramfs.
_KDF = ("--pbkdf", "pbkdf2", "--pbkdf-force-iterations", str(headers.ITERATIONS))
#: No token has this type. Without the option, a TPM or keyring token makes the test of any key succeed.
_NO_TOKENS = ("--token-type", "keyops-none")
_WRONG_KEY = 2


def require_volume(device: str, uuid: str) -> Volume:
    """Return the facts of a device; raise DiskError unless it is this volume, and its slots can be changed."""
    volume = headers.inspect(device)
    if volume["problem"]:
        raise headers.explain_problem(volume)
    if volume["uuid"] != uuid:
        raise explain_concurrent_change()
    if not os.access(headers.resolve(device), os.W_OK):
        raise DiskError("it is not writable; run the play with become: true, and check that it is not read-only")
    return volume


def explain_concurrent_change() -> DiskError:
    """Return the error for a volume that another process has changed between two calls."""
    return DiskError("another process is changing its keyslots", offer("run again when it has ended", "repeat"))


def require_room(volume: Volume) -> None:
    """Raise DiskError if a header cannot take another slot."""
    if not volume["has_room"]:
        remedy = offer("Remove a slot that you do not need, and run again", "repeat")
        command = headers.build_command("luksKillSlot", volume["device"], volume["uuid"], "NUMBER")
        raise DiskError("its table of keyslots is full", remedy + f": {command}")


def require_removable(item: DiskItem, volume: Volume, obsolete: Sequence[Slot]) -> None:
    """Raise DiskError unless conditions 2 and 3 hold for all these slots. The credential is tested in any case."""
    for recorded in obsolete:
        _require_recorded(volume, recorded)

    credential = _read_credential(item)
    leaving = {slot["number"] for slot in obsolete}
    staying = {slot["number"] for slot in volume["slots"] if slot["is_usable"]} - leaving
    if any(_opens(item["device"], number, credential) for number in sorted(staying)):
        return
    if any(_opens(item["device"], number, credential) for number in leaving):
        remedy = offer("Add a passphrase, and set it in keyops_disks", "set_credential", device=item["device"])
        command = headers.build_command("luksAddKey", item["device"], volume["uuid"])
        raise DiskError("the configured credential is the old disk key itself", remedy + f": {command}")
    option = "key_file" if item["key_file"] else "passphrase"
    remedy = offer("Correct it in keyops_disks", "set_credential", device=item["device"])
    raise DiskError(f"its {option} opens no keyslot", remedy + "; a final line feed counts as part of it")


def add(item: DiskItem, text: bytes, key_id: str) -> None:
    """Put a disk key into a free slot, and mark the slot as a recovery key."""
    path = headers.resolve(item["device"])
    added = cryptsetup.change_header("luksAddKey", "--verbose", *_KDF, "--key-file", _read_credential(item), path, text)
    created = re.search(r"Key slot (\d+) created", added)
    if not created:
        raise DiskError("cryptsetup has not reported the new keyslot; inspect the header with cryptsetup luksDump")

    token = {"type": "systemd-recovery", "keyslots": [created[1]], headers.KEY_ID_MEMBER: key_id}
    _remove_unused_tokens(path)
    cryptsetup.change_header("token", "import", "--json-file", json.dumps(token).encode(), path)


def verify(volume: Volume, text: bytes, key_id: str) -> None:
    """Raise DiskError unless a disk key opens its slot. ``volume`` was read earlier, so it has no later damage."""
    numbers = [slot["number"] for slot in volume["slots"] if slot["key_id"] == key_id and slot["is_usable"]]
    if len(numbers) != 1 or not _opens(volume["device"], numbers[0], text):
        raise DiskError("the new disk key does not open its keyslot; check the device for errors, and run again")


def remove(item: DiskItem, volume: Volume, obsolete: Sequence[Slot], kept: Slot | None) -> None:
    """Remove the slots of earlier disk keys, if all three conditions hold."""
    if kept not in volume["slots"] or kept in obsolete:  # 1
        raise explain_concurrent_change()
    require_removable(item, volume, obsolete)  # 2, 3
    if headers.inspect(item["device"]) != volume:  # testing a passphrase takes seconds
        raise explain_concurrent_change()

    path = headers.resolve(item["device"])
    for slot in obsolete:
        # With --key-file, cryptsetup itself verifies once more that the credential opens another slot.
        cryptsetup.change_header("luksKillSlot", "--key-file", _read_credential(item), path, str(slot["number"]))
    _remove_unused_tokens(path)


def _require_recorded(volume: Volume, recorded: Slot) -> None:
    slots = {slot["number"]: slot for slot in volume["slots"]}
    present = slots.get(recorded["number"])
    if present is None or present["salt"] != recorded["salt"]:
        raise explain_concurrent_change()
    if present["key_id"] != recorded["key_id"]:
        command = headers.build_command("luksKillSlot", volume["device"], volume["uuid"], str(present["number"]))
        raise DiskError(
            f"the vault lists keyslot {present['number']} as a disk key, but no token in the header confirms that, so "
            f"it is not removed. If it is none of your passphrases, remove it, and run again: {command}"
        )


def _read_credential(item: DiskItem) -> str | bytes:
    """Return the path of the key file, or the passphrase as bytes."""
    path = item["key_file"]
    if not path:
        return (item["passphrase"] or "").encode()
    if not (os.path.isfile(path) and os.access(path, os.R_OK)):
        remedy = offer("Correct it in keyops_disks", "set_credential", device=item["device"])
        raise DiskError("its key_file is not a readable file on the host", remedy)
    return path


def _opens(device: str, number: int, secret: str | bytes) -> bool:
    options = ("--test-passphrase", headers.READ_ONLY, *_NO_TOKENS, "--key-slot", str(number), "--key-file", secret)
    tested = cryptsetup.run("open", *options, headers.resolve(device), accepted=(0, _WRONG_KEY))
    return tested.returncode == 0


def _remove_unused_tokens(path: str) -> None:
    """Remove this collection's tokens whose slots no longer exist, which would fill the table."""
    for number, token in headers.read_metadata(path)["tokens"].items():
        if headers.KEY_ID_MEMBER in token and not token["keyslots"]:
            cryptsetup.change_header("token", "remove", "--token-id", number, path)
