# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Inspect a host and a vault after a crash or concurrent runs, with only openssl, SQLite and SHA-256.

No code of the collection is used here, so that its output is not validated by the code that wrote it.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import sqlite3
import stat
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path

_RECEIPT_FIELDS = {"place", "format", "key_id", "usage", "sealed_key", "log_number", "log_digest"}
_PENDING_REQUEST_FIELDS = {"format", "envelope", "one_time_key", "recovered"}
_TEMPORARY_FILE_NAME = re.compile(r"\.keyops-[0-9a-f]{16}\.tmp")
#: The key ID that openssl has found in a file, by the digest of the file's content.
_key_ids: dict[str, str] = {}


def digest(content: bytes) -> str:
    """Return the SHA-256 digest in hexadecimal."""
    return hashlib.sha256(content).hexdigest()


def build_openssl_environment() -> dict[str, str]:
    """Return the environment without the bundle of public CAs, which takes five sixths of ``openssl x509``'s time."""
    return {**os.environ, "SSL_CERT_FILE": os.devnull}


def key_id(path: Path) -> str:
    """Return the key ID of a key file, and assert that openssl can read its content."""
    content = Path(path).read_bytes()
    content_digest = digest(content)
    if content_digest not in _key_ids:
        command = ["openssl", "pkey", "-pubout", "-outform", "DER"]
        done = subprocess.run(command, input=content, capture_output=True, check=False)
        assert done.returncode == 0, f"{path} is no whole key: {done.stderr.decode()}"
        _key_ids[content_digest] = digest(done.stdout)
    return _key_ids[content_digest]


@dataclass
class HostState:
    """The observed content of a host's directory.

    Attributes:
        keys: The key IDs by file name.
        receipts: The parsed receipts by key ID.
        requests: The IDs of the pending recovery requests.
    """

    keys: dict[str, str] = field(default_factory=dict)
    receipts: dict[str, dict] = field(default_factory=dict)
    requests: set[str] = field(default_factory=set)


def inspect_host(folder: Path) -> HostState:
    """Read a test host's keys, archive receipts (its notes that a key is archived) and pending recovery requests.

    Assert that each file is complete, that key and state files have mode 0600, and that the only hidden files are
    the collection's temporary files.
    """
    host = HostState()
    key_files = []
    for path in sorted(folder.glob("*.key")):
        if path.is_file() and path.name != "requester.key":
            key_files.append(path)
    with ThreadPoolExecutor(2) as pool:
        for path, identifier in zip(key_files, pool.map(key_id, key_files)):
            host.keys[path.name] = identifier

    for path in [*folder.glob("*.key"), *folder.glob("state/*/*")]:
        assert stat.S_IMODE(path.stat().st_mode) == 0o600, path
    for path in [*folder.glob(".*"), *folder.glob("state/*/.*")]:
        assert _TEMPORARY_FILE_NAME.fullmatch(path.name), path

    for path in folder.glob("state/receipts/*.json"):
        receipt = json.loads(path.read_bytes())
        assert set(receipt) == _RECEIPT_FIELDS, path
        assert receipt["key_id"] == path.stem, path
        host.receipts[path.stem] = receipt
    for path in folder.glob("state/requests/*.json"):
        assert set(json.loads(path.read_bytes())) == _PENDING_REQUEST_FIELDS, path
        host.requests.add(path.stem)
    return host


@dataclass
class VaultFile:
    """The raw objects of a vault, by path."""

    objects: dict[str, bytes] = field(default_factory=dict)

    def below(self, folder: str) -> dict[str, bytes]:
        """Return the content of the vault's objects below the path ``folder`` (without a trailing slash), by path."""
        return {path: content for path, content in self.objects.items() if path.startswith(folder + "/")}

    def records(self) -> list[dict]:
        """Return the parsed JSON records of the key archive, each of which has metadata about one archived key."""
        return [json.loads(content) for content in self.below("records").values()]

    def events(self) -> list[dict]:
        """Return the parsed events in the order of the log."""
        return [json.loads(content) for _path, content in sorted(self.below("events").items())]

    def orphans(self) -> list[str]:
        """Return the vault paths of the encrypted keys and secret shares that no archive record refers to."""
        referenced = set()
        for record in self.records():
            referenced.add(f"sealed/{record['sealed_key']}")
            referenced |= _list_share_paths(record)
        stored = self.below("sealed").keys() | self.below("shares").keys()
        return sorted(stored - referenced)


def inspect_vault(path: Path) -> VaultFile:
    """Read an SQLite vault, and assert that the database, the records and the event log are intact.

    A missing or empty file counts as an empty vault.
    """
    if not path.exists() or not path.stat().st_size:
        return VaultFile()
    with closing(sqlite3.connect(path)) as connection:
        assert connection.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        tables = connection.execute("SELECT count(*) FROM sqlite_master WHERE name = 'object'").fetchone()[0]
        rows = []
        if tables:
            rows = connection.execute("SELECT path, content FROM object").fetchall()
    return check_vault(VaultFile({path: bytes(content) for path, content in rows}))


def check_vault(vault: VaultFile) -> VaultFile:
    """Assert that a vault's content is consistent, and return ``vault``.

    Each archive record's encrypted key and secret shares exist, each key's records are numbered without gaps, and the
    hash chain of the event log is intact.
    """
    numbers: dict[str, list[int]] = {}
    for item in vault.records():
        _check_record(vault, item)
        numbers.setdefault(item["key_id"], []).append(item["number"])
    for key, taken in numbers.items():
        assert sorted(taken) == list(range(1, len(taken) + 1)), f"the records of {key} have a gap"
    _check_chain(vault)
    return vault


def _list_share_paths(record: dict) -> set[str]:
    """Return the vault paths of the recovery agents' secret shares that a key's archive record refers to."""
    paths = set()
    for group in record["groups"]:
        for agent in group["agents"]:
            paths.add(f"shares/{agent['agent_id']}/{agent['share']}")
    return paths


def _check_record(vault: VaultFile, item: dict) -> None:
    """Assert that the encrypted key and secret shares of the archive record ``item`` exist and match their digests.

    Otherwise, the archived key would be lost.
    """
    names = _list_share_paths(item) | {f"sealed/{item['sealed_key']}"}
    for name in names:
        assert name in vault.objects, f"record {item['key_id'][:16]}.../{item['number']} names {name}, which is lost"
        assert digest(vault.objects[name]) == name.rsplit("/", 1)[1], f"{name} does not have its digest"


def _check_chain(vault: VaultFile) -> None:
    """Assert that the events are numbered from 1 without gaps, and that each contains its predecessor's digest."""
    previous = "0" * 64
    for number, (path, content) in enumerate(sorted(vault.below("events").items()), start=1):
        event = json.loads(content)
        assert path == f"events/{number:012d}", f"{path} stands where number {number} should"
        assert (event["number"], event["previous"]) == (number, previous), f"the chain breaks at {path}"
        previous = digest(content)


def check_nothing_lost(host: HostState, vault: VaultFile) -> None:
    """Assert that the vault has every key that the host's receipt files report as archived.

    The log event that was the latest when a receipt was written must also still exist, unchanged.
    """
    recorded = {(item["key_id"], item["sealed_key"]) for item in vault.records()}
    for key, receipt in host.receipts.items():
        assert (key, receipt["sealed_key"]) in recorded, f"the receipt of {key[:16]}... has no record"
        event = vault.objects.get(f"events/{receipt['log_number']:012d}")
        assert event is not None, "the head of a receipt is gone"
        assert digest(event) == receipt["log_digest"], "the head of a receipt is another event"
