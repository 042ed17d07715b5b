# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Inspect the LUKS header of a device or an image file. Nothing here needs a secret, or writes."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import re
import shlex
import stat
from typing import Any

from ..._base import remedies
from ..._base.errors import DiskError
from ..._base.formats import canonical, times
from ..._base.fs import bounded_reads
from ..._base.fs.safe_directories import explain_error
from ..._base.remedies import Remedy, offer
from ..._protocol.disk_keys import Slot, Volume, VolumeState
from . import cryptsetup

#: The member of a LUKS2 token that names the archived key.
KEY_ID_MEMBER = "keyops-key-id"
#: The PBKDF2 count of a disk key's slot. It is unusual, so that a slot is recognized even before it has its token.
ITERATIONS = 1013
#: The ``key_id`` of such a slot without a token.
UNKNOWN_KEY = "of unknown ID"

#: The header's JSON area (LUKS2 On-Disk Format Specification, section 3), after cryptsetup has validated it.
Metadata = dict[str, Any]

_LUKS1_MAGIC = b"LUKS\xba\xbe\x00\x01"
_LUKS2_MAGIC = b"LUKS\xba\xbe\x00\x02"
_NAME_DEVICE = offer(
    "Name the encrypted device, not the mapping or the file system in it; if its header is detached, name the "
    "header's file or device",
    "correct",
) + (
    ". If the header was overwritten, no key opens the volume: copy the data while it is still open, or run "
    "cryptsetup luksHeaderRestore"
)
_SECOND_MAGIC = b"SKUL\xba\xbe\x00\x02"
#: The binary part of each copy of the header, and its fields (section 2.1).
_BINARY_SIZE = 4096
_SEQUENCE_ID = slice(16, 24)
_CHECKSUM_ALGORITHM = slice(72, 104)
_CHECKSUM = slice(448, 512)
#: The limit for keyslots, and for tokens.
_MAX_ENTRIES = 32
#: The bytes of JSON that one slot and its token need, rounded up.
_ENTRY_SIZE = 500
#: Without locks, cryptsetup does not repair a damaged copy of the header.
READ_ONLY = "--disable-locks"
_TAGS = ("UUID", "PARTUUID", "LABEL", "PARTLABEL")
_OCTAL_ESCAPE = re.compile(r"\\0?([0-1][0-7]{2})")
#: The characters that udev escapes in the name of a link.
_UNSAFE_IN_LINK = re.compile(r"[^0-9A-Za-z#+.:=@_\x80-\U0010ffff-]")


def resolve(device: str) -> str:
    """Return the path of a device that may be written as in crypttab, such as ``UUID=...``."""
    text = _OCTAL_ESCAPE.sub(lambda match: chr(int(match[1], 8)), device)
    tag, _equals, value = text.partition("=")
    if tag not in _TAGS:
        return text
    name = _UNSAFE_IN_LINK.sub(lambda match: f"\\x{ord(match[0]):02x}", value.strip("\"'"))
    if tag.endswith("UUID"):
        name = name.lower()
    return f"/dev/disk/by-{tag.lower()}/{name}"


def build_command(action: str, device: str, uuid: str, argument: str = "") -> str:
    """Return a cryptsetup command for a message, which changes no volume other than the one with this UUID.

    The device may show another volume by the time that the command is run. ``UUID=...`` cannot replace its name,
    because that finds no image file or detached header.
    """
    path = shlex.quote(resolve(device))
    command = f"cryptsetup {action} {path} {argument}".rstrip()
    if resolve(device) == resolve(f"UUID={uuid}"):
        return command
    condition = f"cryptsetup luksUUID {READ_ONLY} {path} | grep -qixF {shlex.quote(uuid)}"
    return f"if {condition}; then {command}; else echo wrong volume; fi"


def inspect(device: str) -> Volume:
    """Return the facts of a device's header. A failure is part of the result."""
    path = resolve(device)
    try:
        mode = os.stat(path).st_mode
        if not (stat.S_ISBLK(mode) or stat.S_ISREG(mode)):
            return _describe_problem(device, "not_luks", "it is not a block device or an image file; correct device")
        descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
        try:
            return _read_volume(device, descriptor)
        finally:
            os.close(descriptor)
    except (FileNotFoundError, NotADirectoryError):
        return _describe_problem(device, "absent", "the device is absent")
    except OSError as error:
        return _describe_problem(device, "unreadable", str(explain_error(error, path)))
    except DiskError as error:
        return _describe_problem(device, "unreadable", str(error))


def report(device: str) -> Volume:
    """Return what ``inspect`` does, with the time on this host's clock."""
    return {**inspect(device), "now": times.format_time(times.now())}


def read_metadata(path: str) -> Metadata:
    """Return the JSON area of a LUKS2 header, or raise DiskError."""
    dump = cryptsetup.run("luksDump", READ_ONLY, "--dump-json-metadata", path)
    metadata: Metadata = json.loads(dump.stdout)
    return metadata


def explain_problem(volume: Volume) -> DiskError:
    """Return the error for a volume that has a problem. The problem's text includes that of the remedy."""
    return DiskError(volume["problem"], Remedy(steps=_NAME_DEVICE.steps if volume["state"] == "not_luks" else ()))


def _describe_problem(device: str, state: VolumeState, problem: str) -> Volume:
    return Volume(
        device=device, state=state, problem=problem, uuid="", digest="", slots=[], has_room=False, needs_repair=False
    )


def _read_volume(device: str, descriptor: int) -> Volume:
    magic = _read_uncached(descriptor, 0, len(_LUKS2_MAGIC))
    reply = cryptsetup.run("luksUUID", READ_ONLY, resolve(device), accepted=(0, 1))
    uuid = reply.stdout.strip().lower()
    if magic == _LUKS1_MAGIC:
        problem = (
            "it is a LUKS1 volume, and disk keys require LUKS2. If the boot loader does not need LUKS1, back up the "
            f"header, close the volume, and run: {build_command('convert --type luks2', device, uuid)}"
        )
        return _describe_problem(device, "luks1", problem)

    if reply.returncode:
        return _describe_problem(device, "not_luks", remedies.format_line("it has no LUKS header", _NAME_DEVICE))

    metadata = read_metadata(resolve(device))
    digests = [entry["digest"] for entry in metadata["digests"].values() if entry["segments"]]
    problem = ""
    if any(slot["type"] == "reencrypt" for slot in metadata["keyslots"].values()):
        command = build_command("reencrypt --resume-only", device, uuid)
        problem = f"its re-encryption is unfinished; complete it: {command}"
    return Volume(
        device=device,
        state="luks2",
        problem=problem,
        uuid=uuid,
        digest=canonical.hash_bytes(" ".join(sorted(digests)).encode()),
        slots=_list_slots(metadata, descriptor),
        has_room=_has_room(metadata),
        needs_repair=not _has_two_copies(metadata, descriptor),
    )


def _has_two_copies(metadata: Metadata, descriptor: int) -> bool:
    """Return whether both copies of the header are intact and equally recent. cryptsetup silently uses either."""
    size = _BINARY_SIZE + int(metadata["config"]["json_size"])
    first = _read_uncached(descriptor, 0, size)
    second = _read_uncached(descriptor, size, size)
    if first[_SEQUENCE_ID] != second[_SEQUENCE_ID]:
        return False
    return _is_intact(first, _LUKS2_MAGIC) and _is_intact(second, _SECOND_MAGIC)


def _is_intact(copy: bytes, magic: bytes) -> bool:
    algorithm = copy[_CHECKSUM_ALGORITHM].partition(b"\0")[0].decode(errors="replace")
    if not copy.startswith(magic) or algorithm not in hashlib.algorithms_available:
        return False
    hashed = bytearray(copy)
    hashed[_CHECKSUM] = bytes(len(copy[_CHECKSUM]))
    return copy[_CHECKSUM].startswith(hashlib.new(algorithm, hashed).digest())


def _list_slots(metadata: Metadata, descriptor: int) -> list[Slot]:
    bound = set()
    for digest in metadata["digests"].values():
        if digest["segments"]:
            bound.update(digest["keyslots"])
    key_ids = {}
    for token in metadata["tokens"].values():
        if KEY_ID_MEMBER in token:
            key_ids.update(dict.fromkeys(token["keyslots"], str(token[KEY_ID_MEMBER])[:64]))

    slots = []
    for name, entry in metadata["keyslots"].items():
        if entry["type"] != "luks2":
            continue
        area = _read_uncached(descriptor, int(entry["area"]["offset"]), int(entry["area"]["size"]))
        default_id = UNKNOWN_KEY if entry["kdf"].get("iterations") == ITERATIONS else ""
        slot = Slot(
            number=int(name),
            salt=entry["kdf"]["salt"],
            area=canonical.hash_bytes(area),
            is_usable=name in bound and entry.get("priority") != 0,
            key_id=key_ids.get(name, default_id),
        )
        slots.append(slot)
    return slots


def _read_uncached(descriptor: int, offset: int, size: int) -> bytes:
    with contextlib.suppress(AttributeError):  # some systems cannot drop cached pages
        os.posix_fadvise(descriptor, offset, size, os.POSIX_FADV_DONTNEED)
    return bounded_reads.read_at(descriptor, offset, size)


def _has_room(metadata: Metadata) -> bool:
    """Return whether the header's tables and its keyslots area can take another slot with a token."""
    json_size = int(metadata["config"]["json_size"])
    compact = json.dumps(metadata, separators=(",", ":"))
    entry_count = max(len(metadata["keyslots"]), len(metadata["tokens"]))
    if entry_count >= _MAX_ENTRIES or len(compact) + _ENTRY_SIZE > json_size:
        return False

    sizes = [int(slot["area"]["size"]) for slot in metadata["keyslots"].values()]
    return sum(sizes) + max(sizes, default=0) <= int(metadata["config"]["keyslots_size"])
