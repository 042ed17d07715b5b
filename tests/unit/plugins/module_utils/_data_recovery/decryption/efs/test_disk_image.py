# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Raw disks as fdisk partitions them, with volumes that are no more than a boot sector; and images in other formats."""

from __future__ import annotations

import struct
import subprocess
import zlib
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import DataUnsupported, FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.efs import (
    disk_image,
    volume_image,
)

NTFS = b"\xeb\x52\x90NTFS    " + bytes(499) + b"\x55\xaa"
FAT = b"\xeb\x3c\x90mkfs.fat" + bytes(499) + b"\x55\xaa"
BITLOCKER = b"\xeb\x58\x90-FVE-FS-" + bytes(499) + b"\x55\xaa"
SIZE = 64 << 20
GPT_TYPE = {"ntfs": "EBD0A0A2-B9E5-4433-87C0-68B6B72699C7", "pool": "AF9B60A0-1431-4F62-BC68-3311714A69AD"}


def make_disk(path: Path, script: str, volumes: dict[int, bytes], sector: int = 512) -> dict[int, int]:
    """A disk with these partitions, of which some begin with something; where each begins."""
    with path.open("wb") as disk:
        disk.truncate(SIZE)
    layout = path.with_name("layout")
    layout.write_text(script)
    fdisk = ["fdisk", "--sector-size", str(sector)]
    subprocess.run([*fdisk, path], input=f"I\n{layout}\nw\n", text=True, check=True, capture_output=True)
    command = [*fdisk, "--list", "--output", "Device,Start", path]
    shown = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
    rows = [line.removeprefix(str(path)).split() for line in shown if line.startswith(str(path))]
    starts = {int(number): int(start) * sector for number, start in rows}
    with path.open("r+b") as disk:
        for number, begin in volumes.items():
            disk.seek(starts[number])
            disk.write(begin)
    return starts


def find(path: Path) -> dict[str, disk_image.FoundVolume]:
    with path.open("rb") as disk:
        return {found.name: found for found in disk_image.find_volumes(disk.fileno(), str(path))}


@pytest.mark.parametrize("sector", [512, 4096])
def test_primary_and_logical_partitions(tmp_path: Path, sector: int) -> None:
    disk = tmp_path / "disk"
    script = "label: dos\n,4M,7\n,4M,c\n,40M,5\n,4M,42\n" + 5 * ",4M,7\n" + ",4M,83\n,4M,7\n"
    begins = {1: NTFS, 2: FAT, 5: NTFS, 6: BITLOCKER, 7: FAT, 8: NTFS, 11: bytes(0x438) + b"\x53\xef"}
    starts = make_disk(disk, script, begins, sector)
    found = find(disk)
    assert {name: item.start for name, item in found.items()} == {
        f"partition-{n}": starts[n] for n in (1, 4, 5, 6, 8, 9)
    }
    assert {item.size for item in found.values()} == {4 << 20}
    assert {name for name, item in found.items() if item.problem} == {"partition-4", "partition-6", "partition-9"}
    assert volume_image.is_image(str(disk))


@pytest.mark.parametrize("sector", [512, 4096])
@pytest.mark.parametrize("damage", ["none", "header", "entries", "mbr"])
def test_gpt_and_its_copy(tmp_path: Path, sector: int, damage: str) -> None:
    disk = tmp_path / "disk"
    script = f"label: gpt\n,4M,U\n,4M,{GPT_TYPE['ntfs']}\n,4M,{GPT_TYPE['pool']}\n7:size=4M,type={GPT_TYPE['ntfs']}\n"
    starts = make_disk(disk, script, {1: FAT, 2: NTFS, 7: NTFS}, sector)
    with disk.open("r+b") as opened:
        opened.seek({"none": SIZE // 2, "header": sector + 40, "entries": 2 * sector + 40, "mbr": 0}[damage])
        opened.write(bytes(512 if damage == "mbr" else 8))
    found = find(disk)
    assert {name: item.start for name, item in found.items()} == {f"partition-{n}": starts[n] for n in (2, 3, 7)}
    assert [name for name, item in found.items() if item.problem] == ["partition-3"]


def test_a_truncated_disk_names_what_is_behind_its_end(tmp_path: Path) -> None:
    disk = tmp_path / "disk"
    make_disk(disk, "label: dos\n,4M,7\n,8M,7\n,4M,7\n", {1: NTFS, 2: NTFS, 3: NTFS})
    with disk.open("r+b") as opened:
        opened.truncate(8 << 20)
    found = find(disk)
    assert found["partition-2"].size == 3 << 20 and not found["partition-2"].problem
    assert found["partition-3"].problem


def test_a_volume_whose_first_sector_was_lost(tmp_path: Path) -> None:
    """Its last one is a copy."""
    (tmp_path / "volume").write_bytes(bytes(1 << 20) + NTFS)
    assert set(find(tmp_path / "volume")) == {""}
    disk = tmp_path / "disk"
    starts = make_disk(disk, "label: dos\n,4M,7\n", {})
    with disk.open("r+b") as opened:
        opened.seek(starts[1] + (4 << 20) - 512)
        opened.write(NTFS)
    assert set(find(disk)) == {"partition-1"}


def mbr(*entries: tuple[int, int, int]) -> bytes:
    """A table with these: type, first sector, number of sectors."""
    table = b"".join(struct.pack("<4xB3xII", *entry) for entry in entries)
    return bytes(446) + table.ljust(64, b"\0") + b"\x55\xaa"


def gpt(count: int, entry: int, *partitions: tuple[int, int]) -> bytes:
    """A disk with a table whose checksums are right: first and last sector of each partition."""
    entries = b"".join(bytes([1] * 32) + struct.pack("<2Q", *item).ljust(entry - 32, b"\0") for item in partitions)
    entries = entries.ljust(min(count * entry, 1 << 16), b"\0")
    header = struct.pack(
        "<8s3I4x4Q16xQ3I", b"EFI PART", 1 << 16, 92, 0, 1, 0, 0, 0, 2, count, entry, zlib.crc32(entries)
    )
    header = header[:16] + struct.pack("<I", zlib.crc32(header)) + header[20:]
    return mbr((0xEE, 1, 9)) + header.ljust(512, b"\0") + entries


@pytest.mark.parametrize(
    "content",
    [
        mbr((7, 1, 9), (7, 5, 9)),  # overlap
        mbr((5, 1, 9)) + mbr((7, 1, 1), (5, 0, 9)),  # the chain leads to itself
        mbr((5, 1, 9)) + mbr((0, 0, 0), (5, 1, 9)) + mbr((0, 0, 0), (5, 0, 9)),
        mbr((5, 1, 9)) + bytes(512),  # no table in the extended partition
        mbr((5, 0xFFFFFFFF, 0xFFFFFFFF)),
        mbr((0xEE, 1, 9)),  # a GPT that is not there
        gpt(0xFFFFFFFF, 0xFFFFFFFF),
        gpt(128, 0),
        gpt(128, 128, (1, 2**64 - 1), (2, 3)),
        gpt(128, 128),
        gpt(129, 128, *[(40 + number, 40 + number) for number in range(129)]),
        mbr((0x83, 1, 2)),  # no volume of Windows
        b"",
        bytes(4096),
    ],
)
def test_crafted_and_empty_disks_are_refused(tmp_path: Path, content: bytes) -> None:
    (tmp_path / "disk").write_bytes(content.ljust(8192 if content else 0, b"\0"))
    with pytest.raises(FormatError):
        find(tmp_path / "disk")


@pytest.mark.parametrize(
    ("name", "begin", "words"),
    [
        ("pc 1.E01", b"EVF\x09\x0d\x0a\xff\x00", "ewfexport -u -f raw -t '{folder}/pc 1.E01' '{folder}/pc 1.E01'"),
        ("pc.vhd", b"conectix", "qemu-img convert -O raw {folder}/pc.vhd {folder}/pc.vhd.raw"),
        ("pc.vhdx", b"vhdxfile", "qemu-img convert"),
        ("pc.qcow2", b"QFI\xfb", "qemu-img convert"),
        ("pc.vmdk", b"KDMV", "qemu-img convert"),
        ("pc.vmdk", b"# Disk DescriptorFile\n", "qemu-img convert"),
        ("pc.vdi", b"<<< text >>>".ljust(64) + b"\x7f\x10\xda\xbe", "qemu-img convert"),
        ("pc.img", b"\0ntfsclone-image", "ntfsclone --restore-image"),
        ("pc.raw", BITLOCKER, "cryptsetup bitlkOpen"),
    ],
)
def test_what_is_no_raw_image_names_the_command_that_makes_one(
    tmp_path: Path, name: str, begin: bytes, words: str
) -> None:
    (tmp_path / name).write_bytes(begin + bytes(4096))
    assert volume_image.is_image(str(tmp_path / name))
    with pytest.raises(DataUnsupported) as caught:
        find(tmp_path / name)
    assert words.format(folder=tmp_path) in str(caught.value)


@pytest.mark.parametrize("begin", [b"From anna Mon\n", b"\x30\x82" + b"\x55\xaa" * 2000, FAT, b"Subject: x\n" * 500])
def test_what_is_no_image(begin: bytes) -> None:
    assert not disk_image.is_image(begin)
