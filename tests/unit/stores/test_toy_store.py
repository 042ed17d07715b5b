# SPDX-License-Identifier: GPL-3.0-or-later

"""A store that the collection does not know goes through the lifecycle, with the real actions."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from guarded.bench import Bench
from plays import story
from stores import toy_store

KEY = "toy:www"


@pytest.fixture
def bench(tmp_path: Path) -> Iterator[Bench]:
    with toy_store.registered():
        yield Bench(tmp_path)


def declare(bench: Bench, **options: object) -> dict:
    request = {"path": str(bench.csr), "subject": "CN=www.example.com", "extended_key_usage": ["serverAuth"]}
    files = {"request": request, "certificate": str(bench.certificate), "issuer": bench.issuer}
    return {"key": KEY, "usage": "authentication", "algorithm": "ec-p256", **files, **options}


def provision(bench: Bench, **options: object) -> dict:
    return bench.succeed("provision", keys=[declare(bench, **options)], key_owner="owner")


def read_key_ids(bench: Bench) -> dict[str, str]:
    """Return the ID of the key at each location, as OpenSSL computes it."""
    path = bench.host.folder / "state" / toy_store.FILE_NAME
    texts = json.loads(path.read_text()) if path.exists() else {}
    return {location: compute_key_id(text.encode()) for location, text in texts.items()}


def read_certified_key_id(bench: Bench) -> str:
    return compute_key_id(story.openssl("x509", "-in", bench.certificate, "-noout", "-pubkey"), "-pubin")


def compute_key_id(pem: bytes, *options: str) -> str:
    return hashlib.sha256(story.openssl("pkey", *options, "-pubout", "-outform", "DER", stdin=pem)).hexdigest()


def test_a_key_is_generated_certified_and_removed(bench: Bench) -> None:
    (row,) = provision(bench)["generated"]["results"]
    assert read_key_ids(bench) == {KEY: row["key_id"]}
    assert read_certified_key_id(bench) == row["key_id"]
    assert any(row["key_id"] in name for name in bench.read_vault("signing/"))
    assert not provision(bench)["changed"]

    assert provision(bench, state="absent")["changed"]
    assert read_key_ids(bench) == {}


def test_a_signing_key_is_rotated_and_the_old_one_destroyed(bench: Bench) -> None:
    provision(bench)
    old_key_id = read_key_ids(bench)[KEY]
    options = {"keys": [declare(bench)], "key_owner": "owner", "key_ids": [old_key_id]}
    assert bench.succeed("rotate", **options)["changed"]

    new_key_id = read_certified_key_id(bench)
    assert new_key_id != old_key_id
    assert read_key_ids(bench) == {KEY: new_key_id}
    assert not bench.succeed("rotate", **options)["changed"]
    assert not provision(bench)["changed"]


@pytest.mark.system
def test_an_old_decryption_key_is_kept_until_it_is_declared_expendable(bench: Bench) -> None:
    item = {"key": KEY, "usage": "key_agreement", "algorithm": "ec-p256", "archive": False}
    bench.succeed("provision", keys=[item], key_owner="owner")
    old_key_id = read_key_ids(bench)[KEY]
    bench.succeed("rotate", keys=[item], key_owner="owner", key_ids=[old_key_id])
    key_ids = read_key_ids(bench)
    assert key_ids.pop(f"{KEY}.{old_key_id[:16]}") == old_key_id
    assert key_ids[KEY] != old_key_id

    bench.succeed("rotate", keys=[{**item, "old_keys": "expendable"}], key_owner="owner", keep="0d")
    assert read_key_ids(bench) == key_ids


def test_a_missing_key_is_absent_and_only_a_search_reports_a_successor(bench: Bench) -> None:
    bench.succeed("private_key", keys=[{"key": f"{KEY}.next", "usage": "signature"}])
    (row,) = bench.succeed("private_key_info", keys=[{"key": KEY}])["results"]
    assert (row["exists"], row["error"]) == (False, None)

    _missing, successor = bench.succeed("private_key_info", keys=[{"key": KEY}], search={"paths": []})["results"]
    assert {successor["key"]: successor["key_id"]} == read_key_ids(bench)


def test_an_unarchived_decryption_key_is_not_removed(bench: Bench) -> None:
    item = {"key": KEY, "usage": "key_agreement", "algorithm": "ec-p256"}
    bench.succeed("private_key", keys=[item])
    assert bench.run("private_key", {"keys": [{**item, "state": "absent"}]})["error_class"] == "NotArchivedRefused"
    assert KEY in read_key_ids(bench)


@pytest.mark.parametrize("option", [{"passphrase": "a long passphrase"}, {"pin": "123456"}, {"mode": "0640"}])
def test_an_option_without_the_capability_is_refused(bench: Bench, option: dict) -> None:
    result = bench.run("private_key", {"keys": [{"key": KEY, "usage": "signature", **option}]})
    assert result["error_class"] == "OptionError"
    assert f"{next(iter(option))}: applies only to" in result["msg"]
    assert read_key_ids(bench) == {}


def test_the_policy_takes_the_protection_from_the_kind(bench: Bench) -> None:
    policy = {"all_usages": {"protection": ["token"]}}
    result = bench.run("private_key", {"keys": [{"key": KEY, "usage": "signature"}], "policy": policy})
    assert result["error_class"] == "PolicyRefused"
    assert read_key_ids(bench) == {}
