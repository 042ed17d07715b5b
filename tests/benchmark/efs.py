# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""EFS files beside Debian's ``ntfsdecrypt`` once for each, in one run: many small ones, and a large one.

- Both sides decrypt the same volumes with the same key; every output is compared with the original.
- CPU seconds are of all processes of a side, Python's start included.
- Memory is of the process that decrypts the large file.

    python tests/benchmark/efs.py [--files 1000] [--size 1024] [--rounds 2]     (as root: ntfs-3g makes the volumes)
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(CHECKOUT / ".build" / "collections"), str(CHECKOUT / "tests" / "lib")]

import goals
from encrypted_data.efs_image import USER_USAGE, EfsFile, build_content, create_image

#: Times the CPU time of ntfsdecrypt.
GOAL = 1.2
_OURS = """
import sys
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.efs import efs_volume
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.item_outcomes import Source
key = Decryptor("owner", load_pem_private_key(open(sys.argv[1], "rb").read(), None), [])
for outcome in efs_volume.recover(Source(*sys.argv[2:4], "ntfs"), [key]):
    assert outcome.path, outcome.item
print("memory:", int(open("/proc/self/status").read().split("VmHWM:")[1].split()[0]) >> 10, "MiB")
"""


def make_owner(folder: Path) -> str:
    """A key with its certificate; ntfsdecrypt cuts a character off each usage that it reads, hence two of them."""
    command = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "key", "-out", "certificate"]
    command += ["-subj", "/CN=owner", "-addext", f"extendedKeyUsage={USER_USAGE},{USER_USAGE}0"]
    subprocess.run(command, cwd=folder, check=True, capture_output=True)
    export = ["openssl", "pkcs12", "-export", "-inkey", "key", "-in", "certificate", "-passout", "pass:word"]
    subprocess.run([*export, "-out", "identity"], cwd=folder, check=True)
    return (folder / "certificate").read_text()


def run_program(folder: Path, files: list[EfsFile], out: Path) -> None:
    for file in files:
        with (out / file.path).open("wb") as to:
            command = ["ntfsdecrypt", "-k", folder / "identity", folder / "volume", file.path]
            subprocess.run(
                command, input=b"word\n", stdout=to, stderr=subprocess.DEVNULL, start_new_session=True, check=True
            )


def run_ours(folder: Path, files: list[EfsFile], out: Path) -> None:
    path = {**os.environ, "PYTHONPATH": str(CHECKOUT / ".build" / "collections")}
    subprocess.run([sys.executable, "-c", _OURS, folder / "key", folder / "volume", out], env=path, check=True)


def measure(
    side: Callable[[Path, list[EfsFile], Path], None], folder: Path, files: list[EfsFile]
) -> tuple[float, float]:
    """Seconds of CPU and of wall time, of a process that does nothing else."""
    with tempfile.TemporaryDirectory(dir=folder) as out:
        begin = time.monotonic()
        process = os.fork()
        if not process:
            side(folder, files, Path(out))
            os._exit(0)
        dummy, status, used = os.wait4(process, 0)
        seconds = time.monotonic() - begin
        assert status == 0
        for file in files:
            assert (Path(out) / file.path).read_bytes() == file.content, file.path
    return used.ru_utime + used.ru_stime, seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--files", type=int, default=1000)
    parser.add_argument("--size", type=int, default=1024, help="of the large file, in MiB")
    parser.add_argument("--rounds", type=int, default=2)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        owner = [make_owner(folder)]
        small = [EfsFile(f"{n}.txt", build_content(str(n), 3000 + 37 * n), owner) for n in range(options.files)]
        large = [EfsFile("large", os.urandom(1 << 20) * options.size, owner)]
        for what, files in ((f"{options.files} small files", small), (f"a file of {options.size} MiB", large)):
            create_image(folder / "volume", files, (100 << 20) + 2 * sum(len(file.content) for file in files))
            least = {}
            for dummy in range(options.rounds):
                for side, run in (("ntfsdecrypt", run_program), ("ours", run_ours)):
                    cpu, seconds = measure(run, folder, files)
                    print(f"{what}: {side:11} {cpu:6.2f} s of CPU, {seconds:6.2f} s", flush=True)
                    least[side] = min(cpu, least.get(side, cpu))
            goals.tell_most(f"{what}, beside ntfsdecrypt, CPU", least["ours"] / least["ntfsdecrypt"], GOAL, " times")


if __name__ == "__main__":
    main()
