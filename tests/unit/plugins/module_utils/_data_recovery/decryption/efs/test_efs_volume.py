# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""EFS files of real NTFS images (mkntfs, ntfs-3g), for certificates that openssl made with genuine EFS usages."""

from __future__ import annotations

import contextlib
import hashlib
import os
import random
import re
import shutil
import stat
import struct
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any, BinaryIO

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from encrypted_data import efs_image
from encrypted_data.efs_image import AGENT_USAGE, USER_USAGE, EfsFile, build_content
from key_files import made_keys

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    DataDamaged,
    DataNotOpened,
    DataUnsupported,
    FormatError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.efs import (
    efs_decryption,
    efs_files,
    efs_metadata,
    efs_volume,
    ntfs_volume,
    volume_image,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.efs.efs_files import (
    EncryptedFile,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.efs.ntfs_record import (
    LOGGED_STREAM,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.item_outcomes import (
    DECRYPTED,
    FAILED,
    KEPT,
    Source,
)

#: Who there is: extended key usage.
PEOPLE = {
    "anna": USER_USAGE,
    "agent": AGENT_USAGE,
    "both": f"{AGENT_USAGE},{USER_USAGE}",
    "ben": USER_USAGE,
    "none": "",
}
MANY = [f"{number:02} {'name ' * 30}" for number in range(30)]
STREAMS = {"Zone.Identifier": b"[ZoneTransfer]\r\nZoneId=3\r\n", "large": build_content("stream", 70001)}
EMPTY = {"Users/anna/empty.txt"}  # which needs no key
LINKED = f"shared/{MANY[0]}"


@dataclass(frozen=True)
class TokenKey:
    """A key like those of ``_pki.tokens.card``: it decrypts, and is nowhere to be had."""

    inner: Any
    is_opaque = True

    def public_key(self) -> Any:
        return self.inner.public_key()

    def decrypt(self, encrypted: bytes, scheme: Any) -> bytes:
        return self.inner.decrypt(encrypted, scheme)


@dataclass(frozen=True)
class World:
    folder: Path
    image: Path
    files: dict[str, EfsFile]

    def key(self, name: str, certificates: bool = True, token: bool = False) -> Decryptor:
        key: Any = serialization.load_pem_private_key((self.folder / f"{name}.key").read_bytes(), None)
        der = x509.load_pem_x509_certificate((self.folder / f"{name}.pem").read_bytes()).public_bytes(
            serialization.Encoding.DER
        )
        return Decryptor(name, TokenKey(key) if token else key, [der] if certificates else [])


def certificate(folder: Path, name: str, usage: str) -> str:
    key, path = folder / f"{name}.key", folder / f"{name}.pem"
    if not key.exists():
        key.write_bytes(made_keys.generate_rsa_key(2048))
    extension = ["-addext", f"extendedKeyUsage={usage}"] if usage else []
    command = ["openssl", "req", "-x509", "-new", "-key", key, "-subj", f"/CN={name}", "-days", "30", "-out", path]
    subprocess.run([*map(str, command), *extension], check=True, capture_output=True)
    return path.read_text()


@pytest.fixture(scope="module")
def world(tmp_path_factory: pytest.TempPathFactory) -> World:
    folder = tmp_path_factory.mktemp("efs")
    pem = {name: certificate(folder, name, usage) for name, usage in PEOPLE.items()}
    anna, ben, agent = ([pem[name]] for name in ("anna", "ben", "agent"))
    files = [
        EfsFile("Users/anna/Aufträge/größe.txt", build_content("one", 700), anna),
        EfsFile("Users/anna/large.bin", build_content("large", 70001), ben + anna, agent),
        EfsFile("Users/anna/triple.txt", build_content("triple", 5000), anna, cipher="3DES"),
        EfsFile("Users/anna/desx.txt", build_content("desx", 1024), anna, cipher="DESX"),
        EfsFile("Users/anna/empty.txt", b"", anna),
        EfsFile("Users/ben/own.txt", build_content("own", 513), ben),
        EfsFile("shared/many users.txt", build_content("many", 4097), ben * 50 + anna),
        EfsFile("shared/both.txt", build_content("both", 2000), [pem["both"]], agent),
        EfsFile("shared/no usage.txt", build_content("none", 10), [pem["none"]]),
        EfsFile("shared/linked.txt", build_content("linked", 12345), anna, links=[f"shared/{name}" for name in MANY]),
        EfsFile("shared/plain.txt", b"everybody reads this"),
        EfsFile("shared/streams.txt", build_content("streams", 1500), anna, streams=STREAMS),
    ]
    efs_image.create_image(folder / "volume.ntfs", files)
    known = {min([file.path, *file.links]): file for file in files}
    for name, content in STREAMS.items():
        known[f"shared/streams.txt:{name}"] = EfsFile("", content, anna)
    return World(folder, folder / "volume.ntfs", known)


def open_volume(image: BinaryIO) -> ntfs_volume.Volume:
    return ntfs_volume.Volume(image.fileno(), 0, os.fstat(image.fileno()).st_size)


def run(
    image: Path, dest: Path, *keys: Decryptor, files: tuple[str, ...] = (), check: bool = False, **known: Any
) -> dict:
    outcomes = list(efs_volume.recover(Source(str(image), str(dest), "ntfs", files), keys, check, **known))
    assert len({outcome.item.name for outcome in outcomes}) == len(outcomes)
    return {outcome.item.name: outcome for outcome in outcomes}


def decrypted(outcomes: dict) -> set[str]:
    return {name for name, outcome in outcomes.items() if outcome.item.status == DECRYPTED}


def reasons(outcomes: dict) -> dict[str, str]:
    return {name: outcome.item.reason for name, outcome in outcomes.items() if outcome.item.status == FAILED}


def of(world: World, person: str) -> set[str]:
    pem = (world.folder / f"{person}.pem").read_text()
    return {path for path, file in world.files.items() if pem in (*file.users, *file.agents)}


def require_same(world: World, dest: Path, names: set[str]) -> None:
    for name in names:
        assert (dest / name).read_bytes() == world.files[name].content, name


def digest(path: Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest()


@pytest.mark.parametrize("person", sorted(PEOPLE))
def test_each_key_opens_its_files_and_no_others(world: World, tmp_path: Path, person: str) -> None:
    before = digest(world.image), world.image.stat().st_mtime_ns
    outcomes = run(world.image, tmp_path / "out", world.key(person))
    assert decrypted(outcomes) == of(world, person) | EMPTY
    assert set(reasons(outcomes).values()) == {"NoKeyForData"}
    assert set(outcomes) == set(world.files) - {"shared/plain.txt"}
    require_same(world, tmp_path / "out", decrypted(outcomes))
    assert (digest(world.image), world.image.stat().st_mtime_ns) == before


def test_outputs_are_private_and_have_the_original_time(world: World, tmp_path: Path) -> None:
    run(world.image, tmp_path / "out", world.key("anna"))
    for path in (tmp_path / "out").rglob("*"):
        mode = stat.S_IMODE(path.stat().st_mode)
        assert mode == (0o700 if path.is_dir() else 0o600)
        assert path.is_dir() or abs(path.stat().st_mtime - world.image.stat().st_mtime) < 60


def facts(folder: Path) -> dict:
    states = {path: path.stat() for path in folder.rglob("*")}
    return {path: (state.st_ino, state.st_mtime_ns, state.st_ctime_ns) for path, state in states.items()}


def test_a_second_run_changes_nothing(world: World, tmp_path: Path) -> None:
    out = tmp_path / "out"
    first = run(world.image, out, world.key("anna"))
    assert {outcome.changed for outcome in first.values() if outcome.item.status == DECRYPTED} == {True}
    before = facts(out)
    again = run(world.image, out, world.key("anna"))
    assert decrypted(again) == decrypted(first) and not any(outcome.changed for outcome in again.values())
    assert facts(out) == before


def test_what_is_missing_comes_and_what_is_another_file_stays(world: World, tmp_path: Path) -> None:
    out = tmp_path / "out"
    run(world.image, out, world.key("anna"))
    (out / "Users/anna/desx.txt").unlink()
    (out / "Users/anna/triple.txt").write_bytes(b"somebody's work")
    again = run(world.image, out, world.key("anna"))
    assert {name for name, outcome in again.items() if outcome.changed} == {"Users/anna/desx.txt"}
    assert again["Users/anna/triple.txt"].item.reason == "FileError"
    assert (out / "Users/anna/triple.txt").read_bytes() == b"somebody's work"


def damaged_copy(world: World, image: Path, path: str) -> None:
    """The image as ``dd conv=noerror,sync`` leaves it where two clusters of a file cannot be read."""
    content = bytearray(world.image.read_bytes())
    with world.image.open("rb") as file:
        volume = open_volume(file)
        files = [file for streams in efs_files.find_encrypted_files(volume) for file in streams]
        (damaged,) = [file for file in files if isinstance(file, EncryptedFile) and file.name == path]
        place = next(volume.walk_extents(damaged.data))[0]
    assert place is not None
    content[place + 8192 : place + 16384] = bytes(8192)
    image.write_bytes(content)


@pytest.mark.parametrize("device", [False, True])
def test_outputs_of_an_earlier_image_are_made_again(
    world: World, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, device: bool
) -> None:
    """Whether it is an image or a device, which has no state by which a change would show."""
    image, out, large = tmp_path / "pc.ntfs", tmp_path / "out", "Users/anna/large.bin"

    def work(check: bool = False, files: tuple[str, ...] = ()) -> dict:
        state = {} if device else volume_image.read_state(str(image))
        notes = str(tmp_path / "state/notes")
        return run(image, out, world.key("anna"), check=check, files=files, notes=notes, state=state)

    damaged_copy(world, image, large)
    work()
    assert (out / large).read_bytes() != world.files[large].content
    foreign = out / "Users/anna/desx.txt"  # as large and as old as ours, and not made here
    (tmp_path / "theirs").write_bytes(bytes(1024))
    os.utime(tmp_path / "theirs", ns=(1, foreign.stat().st_mtime_ns))
    (tmp_path / "theirs").replace(foreign)
    with (tmp_path / "state/notes").open("ab") as notes:
        notes.write(b'\n{"cut')
    image.write_bytes(world.image.read_bytes())
    before = facts(out)
    assert {name for name, outcome in work(check=True).items() if outcome.changed} == {large}
    outcomes = work()
    assert {name for name, outcome in outcomes.items() if outcome.changed} == {large}
    assert outcomes["Users/anna/desx.txt"].item.reason == "FileError" and foreign.read_bytes() == bytes(1024)
    require_same(world, out, decrypted(outcomes))
    assert {path for path, state in facts(out).items() if state[0] != before[path][0]} == {out / large}
    with monkeypatch.context() as patched:
        patched.setattr(efs_decryption.Writer, "_write_content", None)  # nothing is decrypted a second time
        if not device:
            assert decrypted(work(files=("Users/anna/large.bin", "shared"))) >= {large, LINKED}
    assert not any(outcome.changed for outcome in work().values())


def test_outputs_that_this_image_does_not_give_are_told(world: World, tmp_path: Path) -> None:
    image, out, notes = tmp_path / "pc.ntfs", tmp_path / "out", str(tmp_path / "notes")
    image.write_bytes(world.image.read_bytes())
    first = run(image, out, world.key("anna"), notes=notes, state=volume_image.read_state(str(image)))
    os.utime(image, ns=(1, 1))
    again = run(image, out, world.key("ben"), files=("Users",), notes=notes, state=volume_image.read_state(str(image)))
    stale = {name for name, outcome in again.items() if "a different state of the image" in outcome.item.detail}
    assert stale == decrypted(first) - {"Users/anna/large.bin", *EMPTY}  # which come out again
    assert set(reasons(again)) == stale


def test_check_mode_tells_and_writes_nothing(world: World, tmp_path: Path) -> None:
    outcomes = run(world.image, tmp_path / "out", world.key("anna"), check=True)
    assert outcomes["Users/anna/desx.txt"].changed and not (tmp_path / "out").exists()


def test_several_generations_together(world: World, tmp_path: Path) -> None:
    keys = [world.key(name) for name in PEOPLE]
    outcomes = run(world.image, tmp_path / "out", *keys)
    assert not reasons(outcomes)
    require_same(world, tmp_path / "out", set(outcomes))
    ids = {key.name: key.key_id for key in keys}
    assert outcomes["Users/ben/own.txt"].item.key_ids == (ids["ben"],)
    # A user's key comes before an agent's, whatever the order of the keys.
    assert outcomes["shared/both.txt"].item.key_ids == (ids["both"],)


def test_a_key_on_a_token_decrypts_all_ciphers(world: World, tmp_path: Path) -> None:
    outcomes = run(world.image, tmp_path / "out", world.key("anna", token=True))
    assert decrypted(outcomes) == of(world, "anna")
    require_same(world, tmp_path / "out", decrypted(outcomes))


def test_a_key_without_certificates_is_tried(world: World, tmp_path: Path) -> None:
    outcomes = run(world.image, tmp_path / "out", world.key("anna", certificates=False))
    assert decrypted(outcomes) == of(world, "anna")
    require_same(world, tmp_path / "out", decrypted(outcomes))


def test_an_altered_file_key_does_not_open(world: World, tmp_path: Path) -> None:
    """Neither with a file nor on a token, and the reason does not tell what is wrong."""
    name = "Users/anna/desx.txt"
    with world.image.open("rb") as image:
        volume = open_volume(image)
        entry = next(
            record
            for record in map(volume.read_entry, volume.find_encrypted(b"$\0E\0"))
            if volume.list_paths(record)[0][-1] == "desx.txt"
        )
        (holder,) = efs_metadata.read_key_holders(
            volume.read_attribute(entry.find_attribute(LOGGED_STREAM, "$EFS"), efs_metadata.MAX_SIZE)
        )
    content = world.image.read_bytes()
    # The middle of it: the ends of a block in a record stand elsewhere.
    piece = holder.key.ciphertext[::-1][64:128]
    assert content.count(piece) == 1
    image = tmp_path / "altered.ntfs"
    image.write_bytes(content.replace(piece, piece[:-1] + bytes([piece[-1] ^ 1])))
    for token in (False, True):
        outcomes = run(image, tmp_path / "out", world.key("anna", token=token), files=(name,))
        assert reasons(outcomes) == {name: "DataNotOpened"}


@pytest.mark.parametrize(
    ("size", "cipher", "error"),
    [
        (32, 0x6610, None),
        (24, 0x6603, None),
        (16, 0x6604, None),
        (16, 0x660E, DataUnsupported),
        (8, 0x6601, DataUnsupported),
        (31, 0x6610, DataNotOpened),
        (32, 0x1234, DataNotOpened),
    ],
)
def test_ciphers_of_files(size: int, cipher: int, error: type | None) -> None:
    blob = struct.pack("<4I", size, 0, cipher, 0) + bytes(size)
    if error is None:
        assert efs_metadata.parse_file_key(blob).key == bytes(size)
        return
    with pytest.raises(error):
        efs_metadata.parse_file_key(blob)


def test_metadata_that_is_no_metadata() -> None:
    chance = random.Random(5)
    for dummy in range(3000):
        content = bytearray(chance.randbytes(chance.choice((0, 80, 90, 400))))
        if len(content) > 84:
            content[8:12], content[64:68], content[84:88] = b"\2\0\0\0", b"\x54\0\0\0", b"\1\0\0\0"
        with contextlib.suppress(DataDamaged, DataUnsupported):
            assert len(efs_metadata.read_key_holders(bytes(content))) <= 1


def test_a_renewed_certificate_alone_does_not_open(world: World, tmp_path: Path) -> None:
    shutil.copy(world.folder / "anna.key", tmp_path)
    certificate(tmp_path, "anna", USER_USAGE)
    outcomes = run(world.image, tmp_path / "out", World(tmp_path, world.image, {}).key("anna"))
    item = outcomes["Users/anna/desx.txt"].item
    old = x509.load_pem_x509_certificate((world.folder / "anna.pem").read_bytes())
    thumbprint = hashlib.sha1(old.public_bytes(serialization.Encoding.DER)).hexdigest()
    assert item.reason == "NoKeyForData" and thumbprint in item.detail and "user CN=anna" in item.detail


def test_files_and_folders_that_were_asked_for(world: World, tmp_path: Path) -> None:
    names = (
        "C:\\users\\ANNA\\Aufträge",
        "/Users/anna/desx.txt",
        f"shared/{MANY[7]}",
        "Users/nobody",
        "shared/plain.txt",
    )
    outcomes = run(world.image, tmp_path / "out", world.key("anna"), files=names)
    assert decrypted(outcomes) == {"Users/anna/Aufträge/größe.txt", "Users/anna/desx.txt", LINKED}
    assert reasons(outcomes) == {"Users/nobody": "NotEncrypted", "shared/plain.txt": "NotEncrypted"}


def ends_of(volume: ntfs_volume.Volume) -> dict[str, int]:
    """Per file, where in the image the last of what it needs ends."""
    ends = {}
    for entry in map(volume.read_entry, volume.find_encrypted(b"$\0E\0")):
        pieces = [sum(extent) for kind in entry.attributes if kind.runs for extent in volume.walk_extents(kind)]
        ends["/".join(min(volume.list_paths(entry)))] = max([0, *pieces])
    return ends


def test_a_truncated_image_gives_what_is_in_it(world: World, tmp_path: Path) -> None:
    with world.image.open("rb") as image:
        ends = ends_of(open_volume(image))
    cut = ends["Users/anna/large.bin"] - 8192
    short = tmp_path / "short.ntfs"
    short.write_bytes(world.image.read_bytes()[:cut])
    outcomes = run(short, tmp_path / "out", world.key("anna"))
    complete = {name for name, end in ends.items() if end <= cut}
    assert decrypted(outcomes) == complete & of(world, "anna")
    assert reasons(outcomes)["Users/anna/large.bin"] == "DataDamaged"
    require_same(world, tmp_path / "out", decrypted(outcomes))
    assert not (tmp_path / "out/Users/anna/large.bin").exists()


def record_of(volume: ntfs_volume.Volume, image: Path, number: int) -> int:
    """Where in the image the record is."""
    content = image.read_bytes()
    wanted = [
        place
        for place in range(0, len(content), 1024)
        if content[place : place + 4] == b"FILE"
        and int.from_bytes(content[place + 44 : place + 48], "little") == number
    ]
    return wanted[0]


def test_what_was_never_written_is_zeros(world: World, tmp_path: Path) -> None:
    image = Path(shutil.copy(world.image, tmp_path))
    name = "Users/anna/large.bin"
    with image.open("r+b") as opened:
        volume = open_volume(opened)
        number = next(
            n for n in volume.find_encrypted(b"$\0E\0") if "/".join(volume.list_paths(volume.read_entry(n))[0]) == name
        )
        place = record_of(volume, image, number)
        opened.seek(place)
        record = opened.read(1024)
        sizes = (70001).to_bytes(8, "little") * 2  # data size, initialized size
        assert record.count(sizes) == 1
        opened.seek(place + record.index(sizes) + 8)
        opened.write((1000).to_bytes(8, "little"))
    run(image, tmp_path / "out", world.key("anna"), files=(name,))
    assert (tmp_path / "out" / name).read_bytes() == world.files[name].content[:1000] + bytes(69001)


def test_a_hole_is_zeros(world: World, tmp_path: Path) -> None:
    """Decrypted, it would be noise."""
    image, content, name = tmp_path / "image", bytearray(world.image.read_bytes()), "Users/anna/large.bin"
    with world.image.open("rb") as opened:
        volume = open_volume(opened)
        files = [file for streams in efs_files.find_encrypted_files(volume) for file in streams]
        (run_of_it,) = next(file.data.runs for file in files if isinstance(file, EncryptedFile) and file.name == name)
    assert run_of_it.count == 18 and run_of_it.start
    written = b"\x21\x12" + run_of_it.start.to_bytes(2, "little") + b"\0"
    assert content.count(written) == 1
    place = content.index(written)
    # Five clusters that are nowhere, then the others.
    content[place : place + 7] = b"\x01\x05\x21\x0d" + (run_of_it.start + 5).to_bytes(2, "little") + b"\0"
    image.write_bytes(content)
    run(image, tmp_path / "out", world.key("anna"), files=(name,))
    assert (tmp_path / "out" / name).read_bytes() == bytes(20480) + world.files[name].content[20480:]


def test_an_encrypted_file_without_its_metadata_is_named(world: World, tmp_path: Path) -> None:
    """Nobody can open it, and it is marked as encrypted all the same."""
    image, content, name = tmp_path / "image", bytearray(world.image.read_bytes()), "Users/anna/desx.txt"
    with world.image.open("rb") as opened:
        volume = open_volume(opened)
        number = next(
            n for n in volume.find_encrypted(b"$\0E\0") if "/".join(volume.list_paths(volume.read_entry(n))[0]) == name
        )
    records = [place for place in range(0, len(content), 1024) if content[place : place + 4] == b"FILE"]
    own = [place for place in records if number in struct.unpack_from("<I8xI", content, place + 0x20)]
    for place in own:
        content[place : place + 1024] = content[place : place + 1024].replace(b"$\0E\0F\0S\0", b"n\0o\0n\0e\0")
    image.write_bytes(content)
    outcomes = run(image, tmp_path / "out", world.key("anna"))
    assert set(outcomes) == set(world.files) - {"shared/plain.txt"}
    assert reasons(outcomes)[name] == "DataDamaged"


def test_what_is_not_read_is_named(world: World, tmp_path: Path) -> None:
    """Metadata as for elliptic keys, and a cipher that nobody here has seen: counted, with what to do."""
    anna = [(world.folder / "anna.pem").read_text()]
    files = [
        EfsFile("elliptic.txt", build_content("elliptic", 700), anna, version=4),
        EfsFile("aes128.txt", build_content("aes128", 700), anna, cipher="AES-128"),
        EfsFile("usual.txt", build_content("usual", 700), anna),
    ]
    efs_image.create_image(tmp_path / "volume.ntfs", files)
    outcomes = run(tmp_path / "volume.ntfs", tmp_path / "out", world.key("anna"))
    assert reasons(outcomes) == dict.fromkeys(("elliptic.txt", "aes128.txt"), "DataUnsupported")
    assert decrypted(outcomes) == {"usual.txt"}
    assert all("cipher /d" in outcomes[name].item.detail for name in reasons(outcomes))


def test_a_stream_that_is_not_encrypted_is_kept(world: World, tmp_path: Path) -> None:
    """Beside others that are."""
    image, content = tmp_path / "image", world.image.read_bytes()
    # The attribute's header: kind, flags at 12, the name at 64.
    header = re.compile(rb"(\x80\0\0\0.{8})\0\x40(.{50})" + re.escape("Zone.Identifier".encode("utf-16-le")), re.DOTALL)
    changed, count = header.subn(rb"\1\0\0\2" + "Zone.Identifier".encode("utf-16-le"), content)
    assert count == 1
    image.write_bytes(changed)
    outcomes = run(image, tmp_path / "out", world.key("anna"), files=("shared/streams.txt",))
    stream = outcomes["shared/streams.txt:Zone.Identifier"]
    assert stream.item.status == KEPT and not reasons(outcomes)
    assert Path(stream.path).stat().st_size == len(STREAMS["Zone.Identifier"])


@pytest.mark.parametrize("size", [512, 4096])
def test_clusters_of_one_sector(world: World, tmp_path: Path, size: int) -> None:
    image = tmp_path / "small.ntfs"
    efs_image.create_image(image, [file for file in world.files.values() if file.path], cluster=size, sector=size)
    outcomes = run(image, tmp_path / "out", world.key("anna"))
    assert decrypted(outcomes) == of(world, "anna")
    require_same(world, tmp_path / "out", decrypted(outcomes))


@pytest.mark.parametrize(
    ("content", "words"),
    [
        (b"", "neither an NTFS volume"),
        (bytes(4096), "neither an NTFS volume"),
        (bytes(510) + b"\x55\xaa", "nor a partitioned disk"),
        (b"\xeb\x52\x90NTFS    " + bytes(501), "cluster size"),
    ],
)
def test_something_else_than_a_volume(tmp_path: Path, content: bytes, words: str) -> None:
    (tmp_path / "image").write_bytes(content)
    with pytest.raises(FormatError, match=words):
        run(tmp_path / "image", tmp_path / "out")


def test_the_volumes_of_a_disk(world: World, tmp_path: Path) -> None:
    """Two of them, one that is encrypted as a whole, and one whose boot sector says nonsense."""
    disk, volume, out = tmp_path / "disk", world.image.read_bytes(), tmp_path / "out"
    damaged = volume[:3] + b"NTFS    " + bytes(5000)
    places = {1: volume, 2: volume, 3: b"\xeb\x58\x90-FVE-FS-", 4: damaged}
    size = len(volume) // 512
    table = b"".join(struct.pack("<4xB3xII", 7, number * size, size) for number in places)
    with disk.open("wb") as opened:
        opened.write(bytes(446) + table + b"\x55\xaa")
        for number, content in places.items():
            opened.seek(number * len(volume))
            opened.write(content)
    outcomes = run(disk, out, world.key("anna"), files=("Users/anna/desx.txt", "partition-2/shared/linked.txt"))
    assert decrypted(outcomes) == {f"partition-{n}/Users/anna/desx.txt" for n in (1, 2)} | {f"partition-2/{LINKED}"}
    assert reasons(outcomes) == {"partition-3": "DataUnsupported", "partition-4": "DataDamaged"}
    for name in decrypted(outcomes):
        assert (out / name).read_bytes() == world.files[name.partition("/")[2]].content
    alone = run(disk, tmp_path / "alone", world.key("anna"), files=("partition-1/Users/anna/desx.txt", "Partition-3"))
    assert set(alone) == {"partition-1/Users/anna/desx.txt", "partition-3"}
    again = run(disk, out, world.key("anna"))
    assert len(decrypted(again)) == 2 * len(of(world, "anna"))
    assert {name for name in decrypted(outcomes) if again[name].changed} == set()


def test_damaged_volumes_end_in_reasons(world: World, tmp_path: Path) -> None:
    """Bytes of the volume's table and boot sector are changed: every file has an outcome, and no output is huge."""
    original = world.image.read_bytes()
    used = [place for place in range(0, len(original), 1024) if original[place : place + 4] == b"FILE"]
    chance = random.Random(17)
    key = world.key("anna", token=True)
    image = tmp_path / "image"
    for number in range(40):
        content = bytearray(original)
        for dummy in range(chance.choice((1, 3, 20))):
            place = chance.choice(used) + chance.randrange(1024) if chance.random() < 0.8 else chance.randrange(90)
            content[place] = chance.choice((0, 0xFF, content[place] ^ 1 << chance.randrange(8), chance.randrange(256)))
        image.write_bytes(content)
        out = tmp_path / f"out{number}"
        try:
            outcomes = run(image, out, key)
        except FormatError:
            continue
        assert all(outcome.item.status in (DECRYPTED, FAILED) for outcome in outcomes.values())
        assert all(path.stat().st_size <= len(original) for path in out.rglob("*"))


def test_it_is_what_ntfsdecrypt_gives(tmp_path: Path) -> None:
    """An independent program, which cuts the last character off each usage that it reads: hence two usages."""
    pem = certificate(tmp_path, "anna", f"{USER_USAGE},{USER_USAGE}0")
    image, identity, content = tmp_path / "image", tmp_path / "identity", random.Random(3).randbytes(70001)
    efs_image.create_image(image, [EfsFile(cipher, content, [pem], cipher=cipher) for cipher in efs_image.CIPHERS])
    export = ["openssl", "pkcs12", "-export", "-inkey", tmp_path / "anna.key", "-in", tmp_path / "anna.pem"]
    subprocess.run([*export, "-passout", "pass:word", "-out", identity], check=True)
    run(image, tmp_path / "out", World(tmp_path, image, {}).key("anna"))
    for cipher in efs_image.CIPHERS:
        command = ["ntfsdecrypt", "-k", identity, image, cipher]
        # Without a terminal, which it would ask for the password.
        shown = subprocess.run(command, input=b"word\n", capture_output=True, check=True, start_new_session=True)
        assert shown.stdout == content == (tmp_path / "out" / cipher).read_bytes()


def test_nothing_stays_open(world: World, tmp_path: Path) -> None:
    before = set(os.listdir("/proc/self/fd"))
    run(world.image, tmp_path / "out", world.key("anna"))
    with pytest.raises(FormatError):
        run(world.folder / "anna.pem", tmp_path / "out", world.key("anna"))
    assert set(os.listdir("/proc/self/fd")) == before
