# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the NTFS volumes in an image, which is either a single volume or a raw disk with partitions.

An image in a container format, such as VHD, is rejected with the command that converts it to a raw image. A partition
that is fully encrypted or cannot be inspected is listed like a volume, with the reason. Partitions with other file
systems are skipped.
"""

from __future__ import annotations

import functools
import os
import shlex
import stat
from dataclasses import dataclass

from ...._base.errors import DataDamaged, DataError, DataUnsupported, FormatError
from ...._base.fs import bounded_reads
from . import partition_table
from .partition_table import Partition

_QEMU_COMMAND = "qemu-img convert -O raw {image} {raw} (Debian: qemu-utils)"
_EWF_COMMAND = "ewfexport -u -f raw -t {image} {image} (Debian: ewf-tools)"
_NTFSCLONE_COMMAND = "ntfsclone --restore-image --output {raw} {image} (Debian: ntfs-3g)"
#: Image formats that are not raw: the offset of their magic bytes, these bytes, a description, and the converter.
_CONTAINER_FORMATS = (
    (0, b"EVF\x09\x0d\x0a\xff\x00", "an EnCase image (E01)", _EWF_COMMAND),
    (0, b"EVF2\x0d\x0a\x81\x00", "an EnCase image (Ex01)", _EWF_COMMAND),
    (0, b"conectix", "a dynamic VHD", _QEMU_COMMAND),
    (0, b"vhdxfile", "a VHDX", _QEMU_COMMAND),
    (0, b"QFI\xfb", "a qcow2 image", _QEMU_COMMAND),
    (0, b"KDMV", "a VMDK", _QEMU_COMMAND),
    (0, b"COWD", "a VMDK", _QEMU_COMMAND),
    (0, b"# Disk DescriptorFile", "a VMDK descriptor", _QEMU_COMMAND),
    (64, b"\x7f\x10\xda\xbe", "a VDI", _QEMU_COMMAND),
    (0, b"\0ntfsclone-image", "an ntfsclone image", _NTFSCLONE_COMMAND),
)
#: Fully encrypted volumes: the offset of their magic bytes, these bytes, and a description with advice.
_ENCRYPTED_VOLUMES = (
    (3, b"-FVE-FS-", "a BitLocker volume: unlock it first (cryptsetup bitlkOpen --readonly, dislocker)"),
    (0, b"LUKS\xba\xbe", "a LUKS volume: unlock it first (cryptsetup open --readonly)"),
)
#: How many of an image's first bytes are needed to recognize it.
PROBE_SIZE = partition_table.PROBE_SIZE
_EXT4_MAGIC = b"\x53\xef"
_EXT4_MAGIC_OFFSET = 0x438


@dataclass(frozen=True)
class FoundVolume:
    """An NTFS volume in an image, or a partition that may be one.

    Attributes:
        name: ``partition-<number>``, or empty if the whole image is the volume.
        start: The byte offset in the image.
        size: The size in bytes.
        problem: The reason why the volume cannot be read, if there is one.
    """

    name: str
    start: int
    size: int
    problem: DataError | None = None


def is_image(first_bytes: bytes) -> bool:
    """Return whether a file or device starts like an NTFS volume, an encrypted volume or a known disk image."""
    return (
        is_ntfs(first_bytes)
        or any(first_bytes.startswith(magic, offset) for offset, magic, _description, _command in _CONTAINER_FORMATS)
        or any(first_bytes.startswith(magic, offset) for offset, magic, _advice in _ENCRYPTED_VOLUMES)
        or partition_table.has_partition_table(first_bytes)
    )


def is_ntfs(boot_sector: bytes) -> bool:
    """Return whether a boot sector has the NTFS signature."""
    return boot_sector[3:11] == b"NTFS    "


def find_volumes(descriptor: int, path: str) -> list[FoundVolume]:
    """Return the NTFS volumes of an open image or block device, and the unreadable partitions that may be NTFS.

    Args:
        path: The image's path, for the commands that error messages suggest.

    Raises:
        DataUnsupported: The image is not raw, or is fully encrypted. The message names a command that helps.
        FormatError: There is no NTFS volume, or the partition table is damaged.
    """
    size = _measure_image(descriptor)
    read = functools.partial(_read_image, descriptor, size)
    first_bytes = read(0, PROBE_SIZE)
    if is_ntfs(first_bytes):
        return [FoundVolume("", 0, size)]

    _reject_container_format(first_bytes, path)
    _reject_encrypted_volume(first_bytes)
    if not partition_table.has_partition_table(first_bytes):
        if _has_backup_boot_sector(read, size):
            return [FoundVolume("", 0, size)]
        raise FormatError("it is neither an NTFS volume nor a partitioned disk")

    partitions = partition_table.find_partitions(read, size)
    volumes = []
    for partition in partitions:
        volume = _inspect_partition(read, size, partition)
        if volume is not None:
            volumes.append(volume)
    if not volumes:
        raise FormatError(f"none of the disk's {len(partitions)} partitions is an NTFS volume")
    return volumes


def reject_windows_image(descriptor: int, path: str) -> None:
    """Raise DataUnsupported if an open file is an image of a Windows disk or volume, which may hold encrypted files.

    Such an image is not decrypted as part of a directory; the user must specify it separately. Any file may be passed:
    images of other disks, and damaged images, raise nothing. ``path`` is the file's path, for error messages.
    """
    if not is_image(os.pread(descriptor, PROBE_SIZE, 0)):
        return
    try:
        find_volumes(descriptor, path)
    except FormatError:
        return
    raise DataUnsupported("it is an image of a Windows disk or volume: give it as a separate source")


def _has_backup_boot_sector(read: partition_table.DiskReader, volume_end: int) -> bool:
    """Return whether a volume's last sector, of 512 or 4096 bytes, is the backup that NTFS keeps of its first sector.

    ``read(offset, size)`` reads from the disk, and ``volume_end`` is the byte offset after the volume.
    """
    return any(is_ntfs(read(volume_end - sector_size, 512)) for sector_size in (512, 4096))


def _inspect_partition(read: partition_table.DiskReader, disk_size: int, partition: Partition) -> FoundVolume | None:
    """Return the name, offset and size of a disk partition that may hold NTFS, or None for another file system.

    If the partition is encrypted, damaged or unsupported, the result's ``problem`` is the error to report.
    ``read(offset, size)`` reads from the disk.
    """
    name = f"partition-{partition.number}"
    start = partition.start
    size = max(0, min(partition.size, disk_size - start))
    boot_sector = read(start, 512)
    if is_ntfs(boot_sector) or _has_backup_boot_sector(read, start + partition.size):
        return FoundVolume(name, start, size)

    try:
        _reject_encrypted_volume(boot_sector)
        if not boot_sector:
            raise DataDamaged(f"the image ends at byte {disk_size}, before this partition begins")
        # Linux has also used the Windows partition type, and ext4 leaves the first sector empty.
        is_blank_volume = partition.windows_use == partition_table.VOLUME and not any(boot_sector)
        if is_blank_volume and read(start + _EXT4_MAGIC_OFFSET, 2) != _EXT4_MAGIC:
            raise DataDamaged(
                "it is marked as a Windows volume, but its boot sector and the backup boot sector are empty"
            )
        if partition.windows_use not in ("", partition_table.VOLUME):
            raise DataUnsupported(
                f"it belongs to a Windows {partition.windows_use}; ldmtool shows the volumes of dynamic disks"
            )
    except DataError as error:
        return FoundVolume(name, start, size, error)
    return None


def _reject_container_format(first_bytes: bytes, path: str) -> None:
    """Raise DataUnsupported, with a conversion command, if an image is in a container format such as VHD or E01."""
    for offset, magic, description, command in _CONTAINER_FORMATS:
        if first_bytes.startswith(magic, offset):
            # The suffix is added to the whole name, so that the output is not another file, least of all the image.
            advice = command.format(image=shlex.quote(path), raw=shlex.quote(f"{path}.raw"))
            raise DataUnsupported(
                f"it is {description}, not a raw image; convert it and use the result as the source: {advice}"
            )


def _reject_encrypted_volume(first_bytes: bytes) -> None:
    """Raise DataUnsupported if a volume is encrypted with BitLocker or LUKS."""
    for offset, magic, advice in _ENCRYPTED_VOLUMES:
        if first_bytes.startswith(magic, offset):
            raise DataUnsupported(f"it is {advice} and use the result as the source")


def _measure_image(descriptor: int) -> int:
    """Return the size in bytes of an open regular file or block device, and raise FormatError for anything else."""
    status = os.fstat(descriptor)
    if not (stat.S_ISREG(status.st_mode) or stat.S_ISBLK(status.st_mode)):
        raise FormatError("it is neither a file nor a block device")
    return os.lseek(descriptor, 0, os.SEEK_END)


def _read_image(descriptor: int, disk_size: int, offset: int, size: int) -> bytes:
    """Read up to ``size`` bytes at an offset of the image. Return empty bytes if the offset is outside the image."""
    if not 0 <= offset < disk_size:
        return b""
    try:
        return bounded_reads.read_at(descriptor, offset, size)
    except OSError as error:
        raise FormatError(f"the disk cannot be read at byte {offset}") from error
