# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbook ``people``, compared with a community.crypto loop that writes such files, and with a longer list.

    tests/tools/with-env python tests/benchmark/people.py [--people 100] [--many 1000]

Each person gets a PKCS#12 file with one P-256 encryption key, its certificate from a file CA, and the CA's certificate.
The station is a local host. We also archive each key in a SQLite vault, encrypt a page to the help desk, and remove the
key file; the peer leaves its keys and passwords in plaintext. Each run is measured once, and ``openssl`` verifies the
first, middle and last file. The goals are evaluated for wall time and for CPU time, which other work distorts less.
"""

from __future__ import annotations

import argparse
import csv
import re
import sys
from pathlib import Path

from job_fleet import Fleet
from measure import BUILD, CHECKOUT, FOLDER, LOOP, OURS, PLAYS, Played, fresh_folder, play

sys.path[:0] = [str(BUILD / "collections"), str(CHECKOUT / "tests" / "lib")]

import goals
from issuers.authorities import authority
from key_files.made_keys import create_key_and_certificate
from plays import story

PEER_GOAL = 0.2
GROWTH_GOAL = 1.5
RERUN_GOAL = 0.2
_STATION = Fleet("1")
_PLAYBOOK = "keyops.lifecycle.people"
#: A password on a page: groups of characters between hyphens.
_PASSWORD = re.compile(r"Password: +(\S+)")


def _list_people(count: int) -> list[dict[str, str]]:
    return [
        {"id": f"e{number:05}", "name": f"Person {number}", "email": f"person{number}@example.com"}
        for number in range(count)
    ]


def _list_sample(directory: Path, count: int) -> list[Path]:
    """Return the first, middle and last PKCS#12 file, and exit unless there is one for each person."""
    files = sorted(directory.glob("*.p12"))
    if len(files) != count:
        sys.exit(f"{directory} has {len(files)} files for {count} people.")
    return [files[0], files[count // 2], files[-1]]


def _verify_file(file: Path, password: str, ca: Path) -> None:
    """Exit unless a file has a key and its certificate from this CA."""
    opening = ["pkcs12", "-in", file, "-passin", "stdin"]
    key = story.openssl(*opening, "-nocerts", "-nodes", stdin=password.encode())
    certificate = story.openssl(*opening, "-clcerts", "-nokeys", stdin=password.encode())
    story.openssl("verify", "-no-CApath", "-no-CAstore", "-CAfile", ca / "ca.pem", stdin=certificate)
    if story.openssl("pkey", "-pubout", stdin=key) != story.openssl("x509", "-noout", "-pubkey", stdin=certificate):
        sys.exit(f"The key and the certificate in {file} do not match.")


def measure_peer(count: int, ca: Path) -> Played:
    """Time the loop over community.crypto's modules, and verify its files."""
    directory = FOLDER / "peer"
    directory.mkdir(mode=0o700)
    variables = {"bench_people": _list_people(count), "bench_directory": str(directory), "bench_ca": str(ca / "ca")}
    inventory = _STATION.write_inventory(directory, variables)
    played = play(LOOP, str(PLAYS / "peer_people.yml"), changed=True, inventory=inventory)
    for file in _list_sample(directory, count):
        _verify_file(file, file.with_suffix(".password").read_text(), ca)
    return played


def declare_people(directory: Path, count: int, ca: Path) -> list[Path]:
    """Create a list, agents and a help desk in a new directory, and return the inventory's sources."""
    directory.mkdir(mode=0o700)
    with (directory / "staff.csv").open("w", newline="") as staff:
        writer = csv.DictWriter(staff, ["id", "name", "email"])
        writer.writeheader()
        writer.writerows(_list_people(count))
    help_desk = directory / "helpdesk.pem"
    create_key_and_certificate(directory / "helpdesk.key", help_desk, "help desk", "EC:P-256", "keyAgreement")

    issuer = {"key": f"{ca}/ca.key", "certificate": f"{ca}/ca.pem", "records": f"{directory}/ca-records", "days": 365}
    variables = {
        "keyops_people": str(directory / "staff.csv"),
        "keyops_people_keys": [{"purpose": "smime_encryption", "algorithm": "ec-p256"}],
        "keyops_people_passwords_to": str(help_desk),
        "keyops_issuer": {"authority": issuer},
        "keyops_vault": {"path": str(directory / "vault.db")},
        "keyops_recovery_groups": story.create_scene(directory).groups(),
        "keyops_state_dir": str(directory / "state"),
    }
    return _STATION.write_inventory(directory, variables)


def _read_password(page: Path, help_desk_key: Path) -> str:
    text = story.openssl("cms", "-decrypt", "-binary", "-inform", "DER", "-in", page, "-inkey", help_desk_key)
    return _PASSWORD.findall(text.decode())[0]


def measure_ours(count: int, ca: Path) -> tuple[Played, Played]:
    """Time the first run of people and a run with nothing to do, and verify the files."""
    directory = FOLDER / f"ours-{count}"
    inventory = declare_people(directory, count, ca)
    first = play(OURS, _PLAYBOOK, changed=True, inventory=inventory)
    rerun = play(OURS, _PLAYBOOK, changed=False, inventory=inventory)

    delivered = directory / "state" / "people"
    for file in _list_sample(delivered / "files", count):
        password = _read_password(delivered / "pages" / f"{file.stem}.txt.p7m", directory / "helpdesk.key")
        _verify_file(file, password, ca)
    return first, rerun


def _print_time(what: str, played: Played) -> None:
    print(f"{what}: {played.seconds:.1f} s, {played.cpu:.1f} s of CPU", flush=True)


def _print_ratio(what: str, played: Played, reference: Played, goal: float, scale: float = 1) -> None:
    goals.tell_most(f"{what}, wall time", played.seconds / reference.seconds * scale, goal)
    goals.tell_most(f"{what}, CPU time", played.cpu / reference.cpu * scale, goal)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--people", type=int, default=100, help="default: %(default)s")
    parser.add_argument("--many", type=int, default=1000, help="default: %(default)s")
    options = parser.parse_args()
    if not 0 < options.people < options.many:
        parser.error("--people must be positive, and less than --many")
    fresh_folder()
    ca = authority(FOLDER / "ca", days=900).folder

    peer = measure_peer(options.people, ca)
    _print_time(f"{options.people} people, community.crypto", peer)
    few, few_again = measure_ours(options.people, ca)
    _print_time(f"{options.people} people, first run", few)
    _print_time(f"{options.people} people, nothing to do", few_again)
    many, many_again = measure_ours(options.many, ca)
    _print_time(f"{options.many} people, first run", many)
    _print_time(f"{options.many} people, nothing to do", many_again)

    _print_ratio("first run / community.crypto", few, peer, PEER_GOAL)
    _print_ratio("time for each of many / of few", many, few, GROWTH_GOAL, options.people / options.many)
    _print_ratio("nothing to do / first run", many_again, many, RERUN_GOAL)


if __name__ == "__main__":
    main()
