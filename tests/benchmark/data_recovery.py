# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""1,000 S/MIME mails beside ``openssl cms -decrypt`` once for each, in one run; and memory over a growing mailbox.

- Both sides decrypt the same mails, which openssl made, with the same key; every output is compared with its plaintext.
- openssl: one process for each mail, started without a shell, from a file to a file.
- Ours: what the module does on its host, from its options to the durable output: reading and proving the key, the
  mailbox, one output mailbox. ``start`` is what Python takes to be there before that, imports included.
- CPU seconds are of all processes of a side, ours without the start. They say what the ratio is on a machine that does
  something else, too.
- ``key alone``: the CPU seconds of the private key's operations, one for each mail, and nothing else. No program that
  uses the same library is faster than that.
- Memory: the largest resident set of any of our processes, for mailboxes of two sizes.

    python tests/benchmark/data_recovery.py [--mails 1000] [--rounds 3] [--sizes 100,1000]
"""

from __future__ import annotations

import argparse
import json
import os
import resource
import subprocess
import sys
import tempfile
import time
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(CHECKOUT / ".build" / "collections"), str(CHECKOUT / "tests" / "lib")]

import goals
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
from encrypted_data import encrypted_mail

GOAL = 20
#: MB that the largest mailbox may take more than the smallest.
MOST_GROWTH = 32
DISTINCT = 50
_LINE = b"From owner@example.com Mon Jan  1 00:00:00 2024\n"
_OURS = """
import time
begin = time.perf_counter()
import json, resource, sys
base = "ansible_collections.keyops.lifecycle.plugins.module_utils."
import importlib
flow, module = importlib.import_module(base + "_tasks.data_recovery"), importlib.import_module(base + "_module")
ready, before = time.perf_counter(), time.process_time()
found = flow.run(module.HostTask(json.load(sys.stdin)))
ended = time.perf_counter()
used = [resource.getrusage(who) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN)]
print(json.dumps({
    "start": ready - begin, "start_cpu": before, "seconds": ended - ready, "memory": max(one.ru_maxrss for one in used),
    "decrypted": found.results[0]["decrypted"], "failed": found.results[0]["failed"],
}))
"""


def entity(number: int, size: int) -> bytes:
    """A mail's entity."""
    text = b"".join(b"Line %d of mail %d.\r\n" % (line, number) for line in range(size // 24))
    return b"Content-Type: text/plain\r\n\r\n" + text


def mailbox(path: Path, person: encrypted_mail.Person, mails: int, size: int) -> list[bytes]:
    """Write a mailbox; returns its mails."""
    made = [person.mail(entity(number, size)).replace(b"\r\n", b"\n") for number in range(min(mails, DISTINCT))]
    messages = [b"Message-ID: <%d@example.com>\n" % number + made[number % len(made)] for number in range(mails)]
    path.write_bytes(b"".join(_LINE + mail + b"\n" for mail in messages))
    return messages


def cpu_of_children() -> float:
    """CPU seconds of all ended child processes."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def loop(folder: Path, person: encrypted_mail.Person, mails: list[bytes]) -> tuple[float, float]:
    """Wall and CPU seconds of openssl, once for each mail."""
    files = []
    for number, mail in enumerate(mails):
        files.append(folder / f"{number}.eml")
        files[-1].write_bytes(mail)
    command = ["openssl", "cms", "-decrypt", "-inkey", str(person.key), "-recip", str(person.certificate), "-in"]
    begin, before = time.perf_counter(), cpu_of_children()
    for file in files:
        process = os.posix_spawnp("openssl", [*command, str(file), "-out", f"{file}.out"], os.environ)
        if os.waitpid(process, 0)[1]:
            raise SystemExit("openssl failed")
    seconds, used = time.perf_counter() - begin, cpu_of_children() - before
    for number, file in enumerate(files):
        if Path(f"{file}.out").read_bytes() != entity(number % DISTINCT, 4096):
            raise SystemExit(f"openssl did not decrypt mail {number}")
    return seconds, used


def ours(box: Path, output: Path, person: encrypted_mail.Person, mails: int) -> dict:
    """What a process of ours says of itself, with the CPU seconds of it and its own, both without the start."""
    key = {"key": str(person.key), "passphrase": None, "pin": None, "certificates": [str(person.certificate)]}
    source = {"src": str(box), "dest": str(output), "kind": "auto", "files": []}
    params = {
        "keys": [key],
        "sources": [source],
        "state_dir": str(output.parent / "state"),
        "report": None,
        "seal": None,
    }
    for path in [output, *(output.parent / "state").rglob("*")]:
        if path.is_file():
            path.unlink()
    before = cpu_of_children()
    done = subprocess.run(
        [sys.executable, "-c", _OURS],
        input=json.dumps({**params, "request_id": None}),
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
        capture_output=True,
        text=True,
        check=True,
    )
    result = json.loads(done.stdout)
    if (result["decrypted"], result["failed"]) != (mails, 0):
        raise SystemExit(f"{result['decrypted']} of {mails} were decrypted")
    return {**result, "cpu": cpu_of_children() - before - result["start_cpu"]}


def check(output: Path, mails: int, size: int) -> None:
    """End the benchmark unless all mails are there as they were encrypted."""
    messages = output.read_bytes().split(_LINE)[1:]
    if len(messages) != mails:
        raise SystemExit("mails are missing")
    for number, mail in enumerate(messages):
        if not mail.endswith(b"MIME-Version: 1.0\r\n" + entity(number % DISTINCT, size) + b"\n"):
            raise SystemExit(f"mail {number} is not what was encrypted")


def key_alone(person: encrypted_mail.Person, mails: int) -> float:
    """CPU seconds of the private key's operations."""
    key = serialization.load_pem_private_key(person.key.read_bytes(), None)
    if isinstance(key, rsa.RSAPrivateKey):
        encrypted = [key.public_key().encrypt(os.urandom(32), padding.PKCS1v15()) for dummy in range(DISTINCT)]
        begin = time.process_time()
        for number in range(mails):
            key.decrypt(encrypted[number % DISTINCT], padding.PKCS1v15())
    else:
        peers = [ec.generate_private_key(key.curve).public_key() for dummy in range(DISTINCT)]
        begin = time.process_time()
        for number in range(mails):
            key.exchange(ec.ECDH(), peers[number % DISTINCT])
    return time.process_time() - begin


def compare(folder: Path, kind: str, mails: int, rounds: int) -> tuple[float, float, float]:
    """Print a row; returns how many times faster the best rounds are, by wall time and by CPU, and could be by CPU."""
    person = encrypted_mail.create_person(folder, kind, kind)
    box, output = folder / f"{kind}.mbox", folder / "out" / f"{kind}.mbox"
    written = mailbox(box, person, mails, 4096)
    theirs, own, alone = [], [], []
    for dummy in range(rounds):  # in turn, so that what else the machine does hits both
        theirs.append(loop(folder, person, written))
        own.append(ours(box, output, person, mails))
        alone.append(key_alone(person, mails))
    check(output, mails, 4096)
    seconds, used = min(run[0] for run in theirs), min(run[1] for run in theirs)
    best = min(own, key=lambda run: run["seconds"])
    ratio = seconds / best["seconds"]
    print(
        f"| {kind} | {seconds:.2f} | {best['seconds']:.3f} | {best['start']:.2f} | {ratio:.1f} | "
        f"{used:.2f} | {min(run['cpu'] for run in own):.2f} | {min(alone):.2f} |",
        flush=True,
    )
    return ratio, used / min(run["cpu"] for run in own), used / min(alone)


def memory(folder: Path, megabytes: list[int]) -> list[int]:
    """The largest resident set (kilobytes) for mailboxes of these sizes, each with mails of 100 kB."""
    person = encrypted_mail.create_person(folder, "large", "p256")
    peaks = []
    for size in megabytes:
        box, output = folder / "large.mbox", folder / "out" / "large.mbox"
        piece = folder / "piece.mbox"
        mailbox(piece, person, DISTINCT, 72_000)
        content = piece.read_bytes()
        with box.open("wb") as file:
            for dummy in range(max(1, size * 1_000_000 // len(content))):
                file.write(content)
        mails = max(1, size * 1_000_000 // len(content)) * DISTINCT
        result = ours(box, output, person, mails)
        peaks.append(result["memory"])
        megabytes_there = box.stat().st_size / 1e6
        row = (f"{megabytes_there:.0f} MB", mails, f"{result['seconds']:.1f}", f"{result['memory'] / 1024:.0f} MiB")
        print("| " + " | ".join(str(cell) for cell in row) + " |", flush=True)
        box.unlink()
        output.unlink()
    return peaks


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--mails", type=int, default=1000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--sizes", default="100,1000", help="sizes of the mailboxes for the memory, in MB")
    asked = parser.parse_args()
    with tempfile.TemporaryDirectory(dir=CHECKOUT / ".build") as name:
        folder = Path(name)
        print(f"{asked.mails} mails, {os.cpu_count()} cores\n")
        print(
            "| key | openssl, s | ours, s | start, s | times faster | openssl, CPU s | ours, CPU s | key alone, CPU s |"
        )
        print("|---|---|---|---|---|---|---|---|")
        ratios = [compare(folder, kind, asked.mails, asked.rounds) for kind in ("rsa", "p256")]
        print("\n| mailbox | mails | s | largest process |\n|---|---|---|---|")
        peaks = memory(folder, [int(size) for size in asked.sizes.split(",")])
    print()
    for kind, (wall, cpu, most) in zip(("RSA", "P-256"), ratios):
        goals.tell_least(f"{kind}, faster than openssl, wall time", wall, GOAL, " times")
        goals.tell_least(f"{kind}, the same, CPU", cpu, GOAL, " times")
        print(f"{kind}, the same, CPU, if the key's operations took all the time: {most:.0f} times")
    goals.tell_most(
        "memory for the largest mailbox beyond the smallest", (max(peaks) - min(peaks)) / 1024, MOST_GROWTH, " MB"
    )


if __name__ == "__main__":
    main()
