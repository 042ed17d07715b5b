# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Verify the recovered copy of the mail that sent_mail.py generated, and search for leaks of the owner's keys.

    recovered_mail.py SCENARIO FLEET HOST SEALED

SCENARIO is the molecule scenario's directory. It holds the plaintexts that openssl encrypted
(``evidence/expected.json``) and copies of the private keys from before their loss (``secrets/keys``).
SEALED is the sealed directory, with the decrypted mail and files, on HOST of FLEET.
"""

from __future__ import annotations

import base64
import email.parser
import itertools
import json
import re
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from leak_hunt import key_numbers
from leak_hunt.fleet import Fleet
from leak_hunt.hunter import Haystack, files_below, search
from leak_hunt.needles import Secret


def verify_recovered_content(evidence: Path, sealed: Path) -> None:
    """Assert that every recovered mail and file equals its plaintext, and that undecryptable mails stay encrypted.

    Args:
        evidence: The directory with the expected plaintexts, in ``expected.json``.
        sealed: The output directory of the data recovery.
    """
    known = json.loads((evidence / "expected.json").read_text())
    expected = known["expected"]
    failing = known["failing"]
    for kind, mails in (("maildir", read_maildir(sealed)), ("mbox", read_mbox(sealed))):
        by_number = dict(pair_with_numbers(mails))
        assert set(by_number) == {int(number) for number in (*expected[kind], *failing[kind])}, kind
        for number, content in expected[kind].items():
            head, _blank, body = base64.b64decode(content).partition(b"\r\n\r\n")
            assert body.rstrip() in by_number[int(number)], f"{kind} {number}: its body is another one"
            assert all(line in by_number[int(number)] for line in head.split(b"\r\n")), f"{kind} {number}: its head"
        for number in failing[kind]:
            assert b"pkcs7-mime" in by_number[number], f"{kind} {number}: it was broken and has changed"
            assert b"of message" not in by_number[number]
    for number, content in expected["files"].items():
        assert (sealed / f"files/report-{number}").read_bytes() == base64.b64decode(content), f"file {number}"
    for path, content in expected["volume"].items():
        assert (sealed / "disk" / path).read_bytes() == base64.b64decode(content), path

    report = [json.loads(line) for line in (sealed / "report.jsonl").read_text().splitlines()]
    failed = [row for row in report if row.get("status") == "failed"]
    assert len(failed) == sum(map(len, failing.values())), failed
    ids = {int(re.findall(r"[0-9]+", row["message_id"])[0]) for row in failed}
    assert ids == set(itertools.chain.from_iterable(failing.values()))
    print(f"{sum(map(len, expected.values()))} came out, {len(failed)} failed")


def read_maildir(sealed: Path) -> Iterator[bytes]:
    """Yield the messages of the Maildir in ``sealed``, the output directory of a data recovery."""
    for path in sorted(sealed.glob("maildir/*/*")):
        yield path.read_bytes()


def read_mbox(sealed: Path) -> Iterator[bytes]:
    """Yield the messages of the mbox file in the output directory ``sealed``, with "From " lines unquoted."""
    for mail in re.split(rb"(?:^|\n)From .*\n", (sealed / "archive.mbox").read_bytes())[1:]:
        yield re.sub(rb"(?m)^>(>*From )", rb"\1", mail)


def pair_with_numbers(mails: Iterator[bytes]) -> Iterator[tuple[int, bytes]]:
    """Yield each message with the number in its Message-ID, and assert that no number occurs twice."""
    seen = set()
    for mail in mails:
        head = email.parser.BytesHeaderParser().parsebytes(mail)
        number = int(head["Message-ID"].strip("<>").split("@")[0])
        assert number not in seen, f"mail {number} is there twice"
        seen.add(number)
        yield number, mail


def assert_no_leaks(scenario: Path, fleet: Fleet, hosts: list[str]) -> None:
    """Assert that no part of the test's private keys, nor their passphrase, is on ``hosts``, in the archive or logs.

    ``scenario`` is the Molecule scenario's directory, which has these secrets, the archive and the plays' output.
    """
    secrets: list[Secret] = []
    for path in sorted((scenario / "secrets/keys").glob("*.key")):
        passphrase = (scenario / "secrets/alice").read_text().strip()
        secrets += key_numbers.secrets_of(path.name, key_numbers.load(path.read_bytes(), passphrase))
    secrets.append(Secret("the passphrase", passphrase.encode(), "text"))
    with tempfile.TemporaryDirectory(dir=scenario) as work:
        planted = Haystack("planted", b"x" + secrets[0].value + b"x")
        sources: list[Iterator[Haystack]] = [files_below(scenario / name, name) for name in ("vault", "said", "tmp")]
        sources += [fleet.haystacks(host, 0) for host in hosts]
        hits = search(itertools.chain([planted], *sources), secrets, Path(work))
    assert "planted" in {hit.place for hit in hits}, "the hunt is blind"
    leaked = [hit for hit in hits if hit.place != "planted"]
    assert not leaked, leaked
    print(f"none of {len(secrets)} secrets was found")


def main() -> None:
    """Verify the recovered mail, then search for leaked secrets."""
    scenario = Path(sys.argv[1])
    fleet_name, host, sealed = sys.argv[2:]
    fleet = Fleet(fleet_name, 2)
    verify_recovered_content(scenario / "evidence", fleet.root(host) / sealed.lstrip("/"))
    assert_no_leaks(scenario, fleet, ["host1", "host2"])


if __name__ == "__main__":
    main()
