# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""An issuance reads no history, and still notices every change to the CA's records."""

from __future__ import annotations

import hashlib
import json
import os
import time
from collections import Counter
from pathlib import Path

import pytest
from issuers import authorities
from issuers.authorities import CaFiles, authority

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import IssuerRefused, StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca import revocation_index
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca.ca_records import Records
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import revoked_certificates, signed_certificates

REVOKED_AT = "2026-01-01T00:00:00Z"


class History:
    """A CA that has issued one certificate, and whose revocations are written as by release 1.0.0."""

    def __init__(self, ca: CaFiles) -> None:
        self.options = {
            **dict.fromkeys(("key_passphrase", "key_pin", "records", "crl_url")),
            "key": str(ca.key),
            "certificate": str(ca.certificate),
            "crl_days": 30,
        }
        self.csr = authorities.create_csr(ca.folder.parent, "web", "keyUsage=critical,digitalSignature")
        self.certificate = self.issue()
        (issued,) = ca.folder.glob("ca-records/*/issued/*")
        self.key_id = issued.name.partition("-")[0]
        self.path = issued.parent.parent
        self.records = Records(None, str(ca.certificate), self.path.name)

    def issue(self) -> str:
        params = {**self.options, "requests": [self.csr], "days": 7, "on_refusal": "fail"}
        return str(signed_certificates.run(HostTask(params)).results[0]["issued"])

    def revoke(self, *certificates: str) -> FlowResult:
        params = {**self.options, "certificates": certificates, "reason": "keyCompromise"}
        return revoked_certificates.run(HostTask(params))

    def add_revocation(self, serial: int, key_id: str) -> None:
        record = {"serial": f"{serial:x}", "key_id": key_id, "reason": "keyCompromise", "revoked_at": REVOKED_AT}
        content = json.dumps({"format": "keyops-revoked/1", **record}, sort_keys=True, separators=(",", ":"))
        (self.path / "revoked" / f"{serial:x}.json").write_text(content)

    def grow(self, count: int) -> None:
        for serial in range(1, count + 1):
            self.add_revocation(serial, build_key_id(serial))
        self.wait_for_next_tick()
        self.issue()
        assert revocation_index.is_current(self.records)

    def wait_for_next_tick(self) -> None:
        clock = self.path.parent / "clock"
        clock.touch()
        while clock.stat().st_mtime_ns <= (self.path / "revoked").stat().st_ctime_ns:
            time.sleep(0.005)
            clock.touch()


def build_key_id(number: int) -> str:
    return hashlib.sha256(b"%d" % number).hexdigest()


@pytest.fixture(name="history")
def _history(tmp_path: Path) -> History:
    return History(authority(tmp_path / "ca"))


def count_reads(history: History, monkeypatch: pytest.MonkeyPatch) -> Counter[str]:
    """Return the opened files, listed names and read kilobytes of one issuance and one refresh of the CRL."""
    counts: Counter[str] = Counter()

    def count(patch: pytest.MonkeyPatch, name: str) -> None:
        original = getattr(os, name)

        def counted(*arguments: object, **options: object) -> object:
            result = original(*arguments, **options)
            counts[name] += 1 if name in ("open", "scandir") else len(result)
            return result

        patch.setattr(os, name, counted)

    with monkeypatch.context() as patch:
        for name in ("open", "listdir", "scandir", "read", "pread"):
            count(patch, name)
        history.issue()
        assert not history.revoke().changed
    return counts


def test_an_issuance_reads_no_more_with_ten_times_the_history(
    history: History, monkeypatch: pytest.MonkeyPatch
) -> None:
    history.grow(128)
    short = count_reads(history, monkeypatch)
    history.grow(1280)
    long = count_reads(history, monkeypatch)
    assert long.pop("pread") <= 2 * short.pop("pread")  # a binary search
    assert long == short


def test_the_index_has_exactly_the_compromised_keys(history: History) -> None:
    history.grow(20)
    for number in range(40):
        expected = REVOKED_AT if 1 <= number <= 20 else None
        assert revocation_index.find_compromise_time(history.records, build_key_id(number)) == expected


def test_a_compromised_key_is_refused_from_the_index(history: History, monkeypatch: pytest.MonkeyPatch) -> None:
    history.grow(5)
    history.revoke(history.certificate)
    history.wait_for_next_tick()
    history.revoke()
    monkeypatch.setattr(Records, "read_revocations", pytest.fail)
    with pytest.raises(IssuerRefused, match="compromised"):
        history.issue()


def test_a_revocation_that_bypassed_the_index_counts(history: History) -> None:
    history.grow(5)
    history.add_revocation(99, history.key_id)
    with pytest.raises(IssuerRefused, match="compromised"):
        history.issue()
    assert history.revoke().extra["serials"] == ["63"]


def test_a_lost_revocation_is_noticed(history: History) -> None:
    history.grow(5)
    (history.path / "revoked" / "3.json").unlink()
    for attempt in (history.issue, history.revoke):
        with pytest.raises(StateError, match="missing from the CA's records"):
            attempt()


def test_a_restored_crl_is_completed(history: History) -> None:
    backup = {path: path.read_bytes() for path in history.path.glob("crl.*")}
    history.grow(5)
    for path, content in backup.items():
        path.write_bytes(content)
    assert len(history.revoke().extra["serials"]) == 5


def test_a_damaged_index_permits_nothing(history: History) -> None:
    history.grow(5)
    index = history.path / "revoked.index"
    content = index.read_bytes()
    index.write_bytes(content[:-86])
    assert not revocation_index.is_current(history.records)
    index.write_bytes(content[:-430] + bytes(430))
    with pytest.raises(StateError, match="remove it"):
        history.issue()
    index.unlink()
    history.issue()
    assert index.read_bytes() == content


def test_an_index_from_the_tick_of_the_last_revocation_is_not_trusted(history: History) -> None:
    history.grow(5)
    tick = (history.path / "revoked").stat().st_ctime_ns
    os.utime(history.path / "revoked.index", ns=(tick, tick))
    assert not revocation_index.is_current(history.records)
