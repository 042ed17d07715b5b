# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Mutated key and certificate files through the whole search: no crash, no hang, no memory, nothing secret told.

``make soak`` tries many more files.
"""

from __future__ import annotations

import json
import os
import random
import shutil
import tempfile
import time
from pathlib import Path

import cryptography_vectors
import pytest
from auditing import discovering
from harness import soak
from key_files.key_material import holds_private_key

pytestmark = pytest.mark.full


BATCH = 500
BATCHES = soak.times(3, soaked=80)
#: Seconds of CPU: a batch takes less than one; one that takes as many as this hangs.
SLOWEST_BATCH = 20
MOST_MEGABYTES = 128

VECTORS = Path(cryptography_vectors.__file__).parent
KINDS = ("*.pem", "*.der", "*.key", "*.crt", "*.p12", "*.p7b", "*.pub")


def seeds() -> list[bytes]:
    """Small files of every kind: those of cryptography-vectors, and kinds that it does not have."""
    paths = [path for kind in KINDS for path in sorted(VECTORS.glob(f"**/{kind}")) if path.stat().st_size < 8192]
    contents = [path.read_bytes() for path in paths]
    certificate = (VECTORS / "x509" / "v1_cert.pem").read_bytes()
    key = (VECTORS / "asymmetric" / "PKCS8" / "unenc-rsa-pkcs8.pem").read_bytes()
    der = contents[0][:200]
    entry = b"\0\0\0\1\0\1a" + b"\0" * 8 + len(der).to_bytes(4, "big") + der + b"\0\0\0\1\0\5X.509"
    keystore = b"\xfe\xed\xfe\xed\0\0\0\2\0\0\0\1" + entry + len(der).to_bytes(4, "big") + der
    putty = b"PuTTY-User-Key-File-3: ssh-rsa\nEncryption: none\nComment: c\nPublic-Lines: 1\nAAAAB3NzaC1yc2E=\n"
    json_key = json.dumps({"private_key": key.decode()}).encode()
    return [*contents, *[keystore, putty, json_key, key + certificate * 3] * 20]


def mutated(pool: list[bytes]) -> bytes:
    data = bytearray(random.choice(pool))
    for _step in range(random.choice((0, 1, 1, 2, 4, 16))):
        if not data:
            break
        place = random.randrange(len(data))
        what = random.randrange(8)
        if what == 0:
            data[place] = random.randrange(256)
        elif what == 1:
            data[place] ^= 1 << random.randrange(8)
        elif what == 2:
            del data[place:]
        elif what == 3:
            del data[place : place + random.randrange(1, 64)]
        elif what == 4:
            data[place:place] = data[place : place + random.randrange(1, 512)] * random.choice((1, 2, 50))
        elif what == 5:
            data[place:place] = bytes(random.choice((0x30, 0x80, 0xFF, 0x00, 0x84, 0x02)) for _byte in range(8))
        elif what == 6:
            other = random.choice(pool)
            data[place:] = other[random.randrange(len(other)) :]
        else:
            data[place : place + 4] = random.choice((b"\x84\xff\xff\xff", b"-----", b"\x82\xff\xff0", b"\n\n\n\n"))
    return bytes(data[: 1 << 17])


def check(answer: dict) -> None:
    """Everything that is told can go to a terminal, and holds no private key."""
    text = json.dumps(answer)
    assert not holds_private_key(text)
    for row in answer["results"]:
        assert row["key"].isprintable() and (row["key_id"] or row["error"])
    for row in answer["certificates"]:
        assert (row["subject"] or "").isprintable() and len(row["subject"] or "") < 8192
    for text in answer["not_looked_at"]:
        assert text.isprintable()


def _megabytes(name: str) -> int:
    (line,) = (line for line in Path("/proc/self/status").read_text().splitlines() if line.startswith(f"{name}:"))
    return int(line.split()[1]) // 1024


def test_mutated_files() -> None:
    pool = seeds()
    files, keys, certificates, slowest = 0, 0, 0, 0.0
    memory = Path("/dev/shm")
    Path("/proc/self/clear_refs").write_text("5")  # the most that this process uses is counted from here (proc(5))
    before = _megabytes("VmRSS")
    folder = Path(tempfile.mkdtemp(dir=memory if os.access(memory, os.W_OK) else None))
    try:
        for _batch in range(BATCHES):
            for number in range(BATCH):
                (folder / f"{number}").write_bytes(mutated(pool))
            tries = ("password", "") if files % (20 * BATCH) == 0 else ()
            start = time.process_time()
            answer = discovering.look(folder, passphrases=tries, max_seconds=600)
            slowest = max(slowest, time.process_time() - start)
            assert slowest < SLOWEST_BATCH, f"files {files} to {files + BATCH} took {slowest} s"
            assert answer["searched"]["files"] == BATCH
            check(answer)
            files, keys = files + BATCH, keys + len(answer["results"])
            certificates += len(answer["certificates"])
    finally:
        shutil.rmtree(folder)
    used = _megabytes("VmHWM") - before
    print(f"\n{files} files, {keys} keys, {certificates} certificates, slowest batch {slowest:.1f} s, {used} MB")
    assert used < MOST_MEGABYTES and keys > files / 50 and certificates > files / 50
