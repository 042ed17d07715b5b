# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Create and inspect LUKS image files with cryptsetup, independently of the collection."""

import json
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from harness import prerequisites

FAST = ("--pbkdf", "pbkdf2", "--pbkdf-force-iterations", "1000")
PASSPHRASE = "the owner's passphrase"


def cryptsetup(*arguments, stdin=PASSPHRASE, check=True, cwd=None):
    """Run cryptsetup with a secret on its standard input, for ``--key-file=-``."""
    prerequisites.require("cryptsetup-bin")
    program = shutil.which("cryptsetup") or "/usr/sbin/cryptsetup"
    secret = stdin.encode() if isinstance(stdin, str) else stdin
    command = [program, "-q", *map(str, arguments)]
    process = subprocess.run(command, input=secret, cwd=cwd, capture_output=True, check=False)
    assert not (check and process.returncode), process.stderr
    return process


def create(path, passphrase=PASSPHRASE, slots=8):
    """Create a small LUKS2 image with room for this many slots, and return its UUID."""
    with open(path, "wb") as image:
        image.truncate((slots // 4 + 2) << 20)
    size = f"--luks2-keyslots-size={slots * 252}k"
    cryptsetup("luksFormat", "--type=luks2", *FAST, size, "--key-file=-", path, stdin=passphrase)
    return read_uuid(path)


def create_with_file(path, passphrase, name, text):
    """Create a LUKS2 image whose ext4 file system has one file. It is encrypted in place, without the device mapper."""
    path.write_bytes(bytes(4 << 20))
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, name).write_text(text)
        subprocess.run(["mkfs.ext4", "-q", "-d", directory, path], check=True)

    os.truncate(path, 12 << 20)
    options = ("--encrypt", "--type=luks2", *FAST, "--reduce-device-size=8M", "--disable-locks", "--key-file=-")
    # cryptsetup writes a temporary header to its working directory.
    cryptsetup("reencrypt", *options, path, stdin=passphrase, cwd=path.parent)


def read_uuid(path):
    return cryptsetup("luksUUID", "--disable-locks", path).stdout.decode().strip()


def read_metadata(path):
    return json.loads(cryptsetup("luksDump", "--disable-locks", "--dump-json-metadata", path).stdout)


def list_slots(path):
    return sorted(int(number) for number in read_metadata(path)["keyslots"])


def opens(path, secret):
    """Return whether a secret opens any slot."""
    options = ("--test-passphrase", "--disable-locks", "--key-file=-")
    return cryptsetup("open", *options, path, stdin=secret, check=False).returncode == 0


def kill_slot(path, slot):
    cryptsetup("luksKillSlot", path, slot, stdin="")


def overwrite(path, offset, size):
    with open(path, "r+b") as image:
        image.seek(offset)
        image.write(bytes(size))


def damage_slot(path, slot):
    """Overwrite one sector of a slot's area, which leaves its salt and token as they are."""
    overwrite(path, int(read_metadata(path)["keyslots"][str(slot)]["area"]["offset"]) + 4096, 512)
