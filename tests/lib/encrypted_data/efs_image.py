# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Create NTFS images with files that are EFS-encrypted to given certificates, as on Windows. No private key is needed.

mkntfs creates the volume, and ntfs-3g (which needs root and FUSE) the files. With ``efs_raw``, ntfs-3g accepts a file's
encrypted content and, as an extended attribute, its $EFS attribute. Both are built here according to MS-EFSR 2.2.2.1,
independently of the collection's code that reads them. ntfsdecrypt, a third implementation, validates the other two.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import struct
import subprocess
import time
import uuid
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import padding
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from harness import prerequisites

try:
    from cryptography.hazmat.decrepit.ciphers.algorithms import TripleDES
except ImportError:  # cryptography before 43
    TripleDES = algorithms.TripleDES

USER_USAGE = "1.3.6.1.4.1.311.10.3.4"
AGENT_USAGE = "1.3.6.1.4.1.311.10.3.4.1"
#: By cipher, its CryptoAPI algorithm ID, key size in bytes, and strength in bits.
CIPHERS = {"AES-256": (0x6610, 32, 256), "3DES": (0x6603, 24, 168), "DESX": (0x6604, 16, 128)}
#: This adds a cipher that Windows does not write and ntfsdecrypt does not read.
_ALL_CIPHERS = {**CIPHERS, "AES-128": (0x660E, 16, 128)}
_SECTOR_SIZE = 512
_UINT64_MODULUS = 1 << 64


@dataclass(frozen=True)
class EfsFile:
    """A file to put into an image. Without users and agents, it is not encrypted.

    Attributes:
        users: The PEM certificates of the users who can decrypt the file.
        agents: The PEM certificates of the EFS data recovery agents.
        links: The paths of additional hard links.
        version: The version of the EFS metadata.
        streams: By name, the alternate data streams, which are encrypted like the content.
    """

    path: str
    content: bytes = field(repr=False)
    users: Sequence[str] = ()
    agents: Sequence[str] = ()
    cipher: str = "AES-256"
    links: Sequence[str] = ()
    version: int = 2
    streams: Mapping[str, bytes] = field(default_factory=dict, repr=False)


def build_content(name: str, size: int) -> bytes:
    """Return ``size`` bytes of non-repeating content that is derived from a name."""
    rows = (hashlib.sha512(f"{name} {number}".encode()).hexdigest() for number in range(size // 128 + 1))
    return "".join(rows).encode()[:size]


def create_image(
    image: Path, files: Sequence[EfsFile], size: int = 4 << 20, cluster: int = 4096, sector: int = 512
) -> None:
    """Create an NTFS image that contains these files."""
    prerequisites.require("root", "ntfs-3g", "fuse3")
    with image.open("wb") as stream:
        stream.truncate(size)
    layout = ["-s", str(sector), "-c", str(cluster), "-p", "0", "-H", "0", "-S", "0"]
    _run("mkntfs", "-F", "-f", "-q", *layout, str(image))
    with _mount(image) as mount_point:
        for file in files:
            _add_file(mount_point, file)


def _add_file(mount_point: Path, file: EfsFile) -> None:
    """Write a test file and its hard links to a mounted NTFS volume.

    If ``file`` lists certificates, it is encrypted to them as Windows' Encrypting File System (EFS) would do.
    """
    path = mount_point / file.path
    path.parent.mkdir(parents=True, exist_ok=True)
    if file.users or file.agents:
        _algorithm_id, key_size, _strength = _ALL_CIPHERS[file.cipher]
        key = os.urandom(key_size)
        path.write_bytes(_encrypt_stream(file.cipher, key, file.content))
        for name, content in file.streams.items():
            path.with_name(f"{path.name}:{name}").write_bytes(_encrypt_stream(file.cipher, key, content))
        os.setxattr(path, "system.ntfs_efsinfo", _build_efs_attribute(file, key))
    else:
        path.write_bytes(file.content)

    for link in file.links:
        os.link(path, mount_point / link)


@contextlib.contextmanager
def _mount(image: Path) -> Iterator[Path]:
    """Mount an image and yield the mount point. After the block, all changes have been written to the image."""
    mount_point = image.with_name(f"{image.name}.mounted")
    mount_point.mkdir()
    # ntfs-3g runs in the foreground, because only its exit shows that everything has been written.
    command = ["ntfs-3g", "-o", "efs_raw,no_detach,streams_interface=windows", str(image), str(mount_point)]
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
    try:
        deadline = time.monotonic() + 600
        while not os.path.ismount(mount_point):
            assert process.poll() is None and time.monotonic() < deadline, "ntfs-3g does not mount the image (FUSE?)"
            time.sleep(0.01)
        yield mount_point
    finally:
        if os.path.ismount(mount_point):
            _unmount(mount_point)
            # A fleet host that started meanwhile has a copy of the mount, which keeps ntfs-3g running.
            # On SIGTERM it closes the volume as it does after the last unmount.
            try:
                process.wait(timeout=5)
            except subprocess.TimeoutExpired:
                process.terminate()
            process.wait(timeout=600)
        process.kill()
        process.communicate()
        mount_point.rmdir()


def _unmount(mount_point: Path) -> None:
    """Unmount a volume, and retry while a process that scans the machine's directories keeps it busy."""
    deadline = time.monotonic() + 600
    while True:
        done = subprocess.run(["umount", mount_point], capture_output=True, text=True, check=False)
        if done.returncode == 0:
            return
        assert time.monotonic() < deadline, done.stderr
        time.sleep(0.05)


def _run(*command: str) -> None:
    """Run a command and assert that it succeeds."""
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{command[0]}: {done.stdout}{done.stderr}"


# --- content ----------------------------------------------------------------------------------------------------------


def _encrypt_stream(cipher: str, key: bytes, content: bytes) -> bytes:
    """Encrypt a file's content as Windows' Encrypting File System does, in the form that the driver ntfs-3g accepts.

    The content is padded to a multiple of 512 bytes, and the padding's length is appended. Empty content stays empty.
    """
    if not content:
        return b""

    padding_size = -len(content) % _SECTOR_SIZE
    padded = content + os.urandom(padding_size)
    sectors = []
    for offset in range(0, len(padded), _SECTOR_SIZE):
        sectors.append(_encrypt_sector(cipher, key, padded[offset : offset + _SECTOR_SIZE], offset))
    return b"".join(sectors) + struct.pack("<H", padding_size)


def _encrypt_sector(cipher: str, key: bytes, plain: bytes, offset: int) -> bytes:
    """Encrypt 512 bytes of a file in CBC mode, with an IV derived from their file ``offset``, as Windows does."""
    if cipher.startswith("AES"):
        iv = struct.pack("<Q", (0x5816657BE9161312 + offset) % _UINT64_MODULUS)
        iv += struct.pack("<Q", (0x1989ADBE44918961 + offset) % _UINT64_MODULUS)
        return Cipher(algorithms.AES(key), modes.CBC(iv)).encryptor().update(plain)

    iv = struct.pack("<Q", (0x169119629891AD13 + offset) % _UINT64_MODULUS)
    if cipher == "3DES":
        return Cipher(TripleDES(key), modes.CBC(iv)).encryptor().update(plain)
    return _encrypt_desx(key, plain, iv)


def _encrypt_desx(key: bytes, plain: bytes, iv: bytes) -> bytes:
    """Encrypt with DESX (DES with key whitening) in CBC mode, as Windows' Encrypting File System does.

    Unlike standard DESX, this variant applies DES decryption to each block.
    """
    key_parts = struct.unpack("<4I", hashlib.md5(key + b"Dan Simon  \0").digest())
    whitening = hashlib.md5(key + b"Scott Field\0").digest()
    des_key = struct.pack("<2I", key_parts[0] ^ key_parts[1], key_parts[2] ^ key_parts[3])
    des = Cipher(TripleDES(des_key * 3), modes.ECB()).decryptor()

    ciphertext = b""
    previous = iv
    for offset in range(0, len(plain), 8):
        block = _xor(_xor(plain[offset : offset + 8], whitening[8:]), previous)
        previous = _xor(des.update(block), whitening[:8])
        ciphertext += previous
    return ciphertext


def _xor(left: bytes, right: bytes) -> bytes:
    return bytes(a ^ b for a, b in zip(left, right))


# --- $EFS -------------------------------------------------------------------------------------------------------------


def _build_efs_attribute(file: EfsFile, key: bytes) -> bytes:
    """Return the metadata that Windows stores with an encrypted file: its symmetric ``key``, encrypted to each reader.

    A header is followed by the entries for the certificates in ``file.users``, and then for those in ``file.agents``.
    """
    algorithm_id, _key_size, strength = _ALL_CIPHERS[file.cipher]
    key_blob = struct.pack("<4I", len(key), strength, algorithm_id, 0) + key
    users = _build_key_list(file.users, key_blob)
    agents = _build_key_list(file.agents, key_blob)

    header_size = 84
    users_offset = header_size if users else 0
    agents_offset = header_size + len(users) if agents else 0
    size = header_size + len(users) + len(agents)
    efs_id = uuid.uuid4().bytes_le
    header = struct.pack("<4I16s32x2I12x", size, 0, file.version, 0, efs_id, users_offset, agents_offset)
    return header + users + agents


def _build_key_list(certificates: Sequence[str], key_blob: bytes) -> bytes:
    """Encrypt a file's symmetric key to each PEM certificate; return the list in Windows' format for encrypted files.

    ``key_blob`` is that key with its algorithm header. Without certificates, the result is empty.
    """
    entries = [_build_key_list_entry(pem, key_blob) for pem in certificates]
    if not entries:
        return b""
    return struct.pack("<I", len(entries)) + b"".join(entries)


def _build_key_list_entry(pem: str, key_blob: bytes) -> bytes:
    """Encrypt a file's symmetric key to a PEM certificate, and return the entry in Windows' format for encrypted files.

    ``key_blob`` is that key with its algorithm header. The entry also has a fixed Windows user ID, and the
    certificate's thumbprint and subject.
    """
    certificate = x509.load_pem_x509_certificate(pem.encode())
    thumbprint = hashlib.sha1(certificate.public_bytes(serialization.Encoding.DER)).digest()
    names = [str(uuid.uuid4()), "Microsoft Enhanced Cryptographic Provider v1.0", certificate.subject.rfc4514_string()]
    certificate_data = thumbprint
    name_offsets = []
    for name in names:
        name_offsets.append(20 + len(certificate_data))
        encoded = (name + "\0").encode("utf-16-le")
        certificate_data += encoded + bytes(-len(encoded) % 4)
    certificate_data = struct.pack("<5I", 20, len(thumbprint), *name_offsets) + certificate_data

    sid = struct.pack("<BB6s5I", 1, 5, (5).to_bytes(6, "big"), 21, 111, 222, 333, 1001)
    data_offset = 28 + len(sid)
    credential_size = _align_to_8(data_offset + len(certificate_data))
    credential = struct.pack("<6I4x", credential_size, 28, 3, len(certificate_data), data_offset, 0)
    credential += sid + certificate_data
    credential += bytes(_align_to_8(len(credential)) - len(credential))

    public_key = certificate.public_key()
    encrypted = public_key.encrypt(key_blob, padding.PKCS1v15())[::-1]  # CryptoAPI's byte order
    size = 20 + len(credential) + len(encrypted)
    return struct.pack("<4I4x", size, 20, len(encrypted), 20 + len(credential)) + credential + encrypted


def _align_to_8(size: int) -> int:
    """Round a size up to a multiple of 8."""
    return -(-size // 8) * 8
