# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The everyday runs of the playbook ``people``, and its first run compared with a community.crypto loop.

    tests/tools/with-env python tests/benchmark/people.py [--people 400] [--vault sqlite] [--renewals 3] [--peer 100]

Each person has two P-256 keys from a file CA on the controller, and one of them is archived for three agents. The
station is a local host. The vault is an OpenBao server 20 ms away (distant_server.py), with each duty's own login.
All files are taken, and a run has noticed that, before the everyday runs.

They are repeated after the renewals, for which libfaketime moves the clock. A certificate lasts six days, and is
renewed after five. ``status`` follows each renewal, as a scheduled job would. The last predecessors have then expired.

In the comparison, each person has only the encryption key, and the vault is SQLite. We also archive the key, encrypt a
page to the help desk, and remove the key file; the peer leaves its keys and passwords in plaintext.

Each run is measured once, and ``openssl`` verifies the first, middle and last file.
"""

from __future__ import annotations

import argparse
import re
import sys
from dataclasses import replace
from pathlib import Path

from job_fleet import Fleet
from measure import BUILD, CHECKOUT, FOLDER, LOOP, OURS, PLAYS, Played, fresh_folder, play

sys.path[:0] = [str(BUILD / "collections"), str(CHECKOUT / "tests" / "lib")]

import goals
from distant_server import DistantServer
from issuers.authorities import authority
from job_vault import create_login, create_mount
from plays import host_side, story
from plays.firm import PURPOSES, Firm

PEER_GOAL = 0.2
#: The requests for each listed person, with 400 people.
REQUEST_GOALS = {
    "first run": 50,
    "nothing to do": 1.5,
    "one joiner": 3,
    "one leaver": 3,
    "one lost device": 4,
    "status": 10,
}
HISTORY_GOAL = 1.2
MEMORY_GOAL = 500
#: What the output of each run must contain.
_EVIDENCE = {
    "first run": "writing files for people 1 to",
    "renewal of everyone": "writing files for people 1 to",
    "one joiner": "New file, first keys (1)",
    "one leaver": "Certificates revoked (1)",
    "one lost device": "New file, after a lost device (1)",
}
_MIN_PEOPLE = 20
_CERTIFICATE_DAYS = 6
_STATION = Fleet("1")
_PEM = re.compile(rb"-----BEGIN .*?-----END [A-Z ]+-----\n", re.DOTALL)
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


def _verify_file(file: Path, password: str, ca: Path, count: int = 1) -> None:
    """Exit unless a file has this many keys, each with its certificate from this CA."""
    opening = ["pkcs12", "-in", file, "-passin", "stdin"]
    keys = _PEM.findall(host_side.openssl(*opening, "-nocerts", "-nodes", stdin=password.encode()))
    certified = set()
    for certificate in _PEM.findall(host_side.openssl(*opening, "-clcerts", "-nokeys", stdin=password.encode())):
        host_side.openssl(
            "verify", "-no_check_time", "-no-CApath", "-no-CAstore", "-CAfile", ca / "ca.pem", stdin=certificate
        )
        certified.add(host_side.openssl("x509", "-noout", "-pubkey", stdin=certificate))
    if len(keys) != count or {host_side.openssl("pkey", "-pubout", stdin=key) for key in keys} != certified:
        sys.exit(f"The keys and the certificates in {file} do not match.")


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


def _read_password(page: Path, help_desk_key: Path) -> str:
    text = host_side.openssl("cms", "-decrypt", "-binary", "-inform", "DER", "-in", page, "-inkey", help_desk_key)
    return _PASSWORD.findall(text.decode())[0]


class Station:
    """A firm with its vault, on ``server`` or else in SQLite."""

    def __init__(self, name: str, ca: Path, server: DistantServer | None, purposes: tuple[str, ...] = PURPOSES) -> None:
        self._directory = FOLDER / name
        self._directory.mkdir(mode=0o700)
        self._ca = ca
        self._server = server
        self.firm = Firm(self._directory, ca, purposes)
        self.firm.variables["keyops_issuer"]["authority"]["days"] = _CERTIFICATE_DAYS
        self._side = OURS
        self._days_passed = 0
        vault: dict = {"path": str(self._directory / "vault.db"), "create": True}
        if server:
            vault = {**create_mount(server, self._directory, ["restorer", "auditor"]), "url": server.url}
            vault["logins"] = {duty: create_login(server, name, duty) for duty in ("archiver", "restorer", "auditor")}
        self._shared = {
            "keyops_vault": vault,
            "keyops_recovery_groups": story.create_scene(self._directory, agents=3).groups(),
            "keyops_letters_dir": str(self._directory / "letters"),
        }

    def measure(self, name: str, variables: dict | None = None) -> tuple[Played, int]:
        """Run the playbook, print the run's row, and return it with its number of requests."""
        inventory = _STATION.write_inventory(self._directory, self.firm.variables)
        playbook = "status" if name == "status" else "people"
        changes = name not in ("status", "nothing to do")
        before = self._server.requests if self._server else 0
        played = play(
            self._side, f"keyops.lifecycle.{playbook}", {**self._shared, **(variables or {})}, changes, inventory
        )
        if _EVIDENCE.get(name, "") not in played.output:
            sys.exit(f"{played.output[-4000:]}\n{name}: the output lacks {_EVIDENCE[name]!r}")

        row = f"{name}: {played.seconds:.1f} s, {played.cpu:.1f} s of CPU, {played.megabytes:.0f} MB"
        requests = self._server.requests - before if self._server else 0
        print(f"{row}, {requests} requests" if self._server else row, flush=True)
        return played, requests

    def pass_days(self, days: int) -> None:
        """Move the clock of later runs."""
        self._days_passed += days
        (library,) = Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")
        clock = {"LD_PRELOAD": str(library), "FAKETIME": f"+{self._days_passed}d"}
        self._side = replace(OURS, environment={**OURS.environment, **clock})

    def verify_files(self) -> None:
        """Exit unless each person has a file, and some of them open with their pages' passwords."""
        firm = self.firm
        for file in _list_sample(firm.delivered / "files", sum("left" not in row for row in firm.rows)):
            password = _read_password(firm.delivered / "pages" / f"{file.stem}.txt.p7m", firm.help_desk_key)
            _verify_file(file, password, self._ca, len(firm.variables["keyops_people_keys"]))

    def measure_events(self) -> dict[str, tuple[Played, int]]:
        """Take everyone's file, and measure the everyday runs."""
        self.verify_files()
        self.firm.take_files()
        self.measure("all files were taken")
        return {name: self.measure(name, variables) for name, variables in self.firm.iterate_events()}


def measure_firm(count: int, renewals: int, ca: Path, server: DistantServer | None) -> None:
    """Measure a firm's first year, and the everyday runs again after some renewals of everyone."""
    print(f"{count} people, {'OpenBao' if server else 'SQLite'}")
    station = Station("firm", ca, server)
    station.firm.hire(count)
    runs = {"first run": station.measure("first run"), **station.measure_events(), "status": station.measure("status")}
    goals.tell_most("memory", max(played.megabytes for played, _requests in runs.values()), MEMORY_GOAL, " MB")
    if server:
        for name, (_played, requests) in runs.items():
            goals.tell_most(f"{name}, requests for each person", requests / count, REQUEST_GOALS[name])
    if not renewals:
        return

    for _renewal in range(renewals):
        station.firm.take_files()
        station.pass_days(_CERTIFICATE_DAYS - 1)
        station.measure("renewal of everyone")
        station.measure("status")
    station.pass_days(2)
    for name, (_played, requests) in station.measure_events().items():
        if server:
            _first_played, first_requests = runs[name]
            goals.tell_most(f"{name}, requests after / before the renewals", requests / first_requests, HISTORY_GOAL)


def compare_with_peer(count: int, ca: Path) -> None:
    """Measure the first files of some people on both sides."""
    print(f"{count} people with one key, SQLite")
    peer = measure_peer(count, ca)
    print(f"community.crypto: {peer.seconds:.1f} s, {peer.cpu:.1f} s of CPU", flush=True)
    station = Station("compared", ca, None, PURPOSES[:1])
    station.firm.hire(count)
    ours, _requests = station.measure("first run")
    station.verify_files()
    goals.tell_most("first run / community.crypto, wall time", ours.seconds / peer.seconds, PEER_GOAL)
    goals.tell_most("first run / community.crypto, CPU time", ours.cpu / peer.cpu, PEER_GOAL)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--people", type=int, default=400, help="0 omits the everyday runs; default: %(default)s")
    parser.add_argument("--vault", choices=["openbao", "sqlite"], default="openbao", help="default: %(default)s")
    parser.add_argument("--renewals", type=int, choices=range(6), default=3, help="default: %(default)s")
    parser.add_argument("--peer", type=int, default=100, help="people in the comparison, or 0; default: %(default)s")
    options = parser.parse_args()
    if any(count and count < _MIN_PEOPLE for count in (options.people, options.peer)):
        parser.error(f"--people and --peer must be 0, or at least {_MIN_PEOPLE}")
    fresh_folder()
    ca = authority(FOLDER / "ca", days=900).folder

    if options.people and options.vault == "openbao":
        with DistantServer(FOLDER / "openbao") as server:
            measure_firm(options.people, options.renewals, ca, server)
    elif options.people:
        measure_firm(options.people, options.renewals, ca, None)
    if options.peer:
        compare_with_peer(options.peer, ca)


if __name__ == "__main__":
    main()
