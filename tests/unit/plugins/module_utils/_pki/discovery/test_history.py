# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The public files that the collection accumulates use up no limit of a search, and hide no private key."""

from __future__ import annotations

import datetime
import hashlib
import os
from pathlib import Path

import pytest
from auditing import discovering
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.discovery import history
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import identity

PEM = serialization.Encoding.PEM
RECORD = "elsewhere/0123456789abcdef/issued/{key_id}-1.pem"


def write_certificate(root: Path, pattern: str, modified: int = 0) -> tuple[Path, bytes]:
    """Write the certificate of a new key; return its path and the key's PEM."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "web1")])
    start = datetime.datetime(2026, 1, 1, tzinfo=datetime.timezone.utc).replace(tzinfo=None)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, start, start + datetime.timedelta(days=90))
    certificate = builder.sign(key, hashes.SHA256())

    content = certificate.public_bytes(PEM)
    key_id = identity.key_id_of_public_key(key.public_key())
    digest = certificate.fingerprint(hashes.SHA256()).hex()
    file_digest = hashlib.sha256(content).hexdigest()
    path = root / pattern.format(key_id=key_id, digest=digest, file_digest=file_digest)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
    os.utime(path, (modified, modified))
    return path, key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())


@pytest.fixture
def root(tmp_path: Path) -> Path:
    (tmp_path / "elsewhere/0123456789abcdef/revoked").mkdir(parents=True)
    return tmp_path


def list_certificate_paths(answer: dict) -> set[Path]:
    return {Path(path) for row in answer["certificates"] for path in row["paths"]}


@pytest.mark.parametrize(
    "pattern",
    [
        RECORD,
        "www.pem.{key_id:.16}",
        "state/certificates/{digest}.pem",
        "state/refused/123456789abcdef01-{file_digest:.8}.pem",
        "state/people/delivered/alice_{key_id}.pem",
    ],
)
def test_the_newest_history_fills_the_remaining_rows(root: Path, pattern: str) -> None:
    old = [write_certificate(root, pattern, modified)[0] for modified in range(5)]
    in_use, _key = write_certificate(root, "www.pem")

    answer = discovering.look(root, state=root / "state", max_results=3)

    assert answer["searched"]["complete"]
    assert list_certificate_paths(answer) == {in_use, *old[-2:]}
    assert [text.split()[0] for text in answer["not_looked_at"]] == ["3"]


@pytest.mark.parametrize(
    "pattern",
    [
        "elsewhere/0123456789abcdef/issued/{digest}-1.pem",
        "no-ca/0123456789abcdef/issued/{key_id}-1.pem",
        "www.pem.{digest:.16}",
        "certificates/{digest}.pem",
    ],
)
def test_a_similar_name_still_counts(root: Path, pattern: str) -> None:
    for _number in range(2):
        write_certificate(root, pattern)
    assert not discovering.look(root, state=root / "state", max_results=1)["searched"]["complete"]


def test_the_record_of_a_found_key_precedes_newer_ones(root: Path) -> None:
    oldest, key = write_certificate(root, RECORD)
    (root / "www.key").write_bytes(key)
    write_certificate(root, RECORD, modified=1)
    assert list_certificate_paths(discovering.look(root, max_results=1)) == {oldest}


def test_keys_in_the_records_are_found_beyond_the_limits(root: Path) -> None:
    for _number in range(70):
        record, key = write_certificate(root, RECORD)
    appended, replaced = record, write_certificate(root, RECORD)[0]
    revocation = record.parent.parent / "revoked/1.json"
    appended.write_bytes(appended.read_bytes() + key)
    replaced.write_bytes(key)
    revocation.write_bytes(key)

    answer = discovering.look(root, max_results=3, max_files=1)

    assert answer["searched"]["complete"]
    assert {Path(row["key"]) for row in answer["results"]} == {appended, replaced, revocation}


def test_history_beyond_the_memory_limit_is_counted(root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    records = [write_certificate(root, RECORD, modified)[0] for modified in range(4)]
    monkeypatch.setattr(history, "_MAX_BYTES", records[0].stat().st_size + len(str(records[0])))

    answer = discovering.look(root)

    assert answer["searched"]["complete"]
    assert list_certificate_paths(answer) == {records[-1]}
    assert answer["not_looked_at"][0].startswith("3 older")
