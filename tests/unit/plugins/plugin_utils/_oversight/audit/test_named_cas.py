# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The audit covers the keys of the CAs that the inventory names, wherever they are."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from auditing import gathered_facts as made
from cryptography.hazmat.primitives import serialization
from issuers.authorities import CaFiles, authority

RULES = {"protection": ["token"], "encrypted_file": "required", "algorithms": ["ec-p384"]}
POLICY = {"usages": {"certificate_signing": RULES}}


@pytest.fixture(name="ca")
def _ca(tmp_path: Path) -> CaFiles:
    return authority(tmp_path / "ca", days=900)


def name_default(ca: CaFiles) -> dict:
    return {"web1": {"ca_key": str(ca.key), "ca_certificate": str(ca.certificate)}}


def list_violations(result: dict) -> list[tuple[str, str]]:
    """Return the host and the rule's name for each finding that cites a rule."""
    rows = [row for row in result["audit"]["findings"] if ". Rule " in row["detail"]]
    return sorted((row["host"], row["detail"].split(". Rule ")[1].split(":")[0].split(".")[-1]) for row in rows)


def list_notes(result: dict) -> list[str]:
    return [note for note in result["audit"]["notes"] if note.startswith("the CA key")]


def test_default_issuer_on_the_controller(audit, ca: CaFiles) -> None:
    result = audit({"web1": made.Host()}, renewal=name_default(ca), policy=POLICY)
    assert list_violations(result) == [("localhost", rule) for rule in sorted(RULES)]
    assert {row["place"] for row in result["audit"]["findings"]} == {str(ca.key)}
    assert list_notes(result) == []


def test_ca_of_several_items_is_reported_once(audit, ca: CaFiles) -> None:
    issuer = {"authority": {"key": str(ca.key), "certificate": str(ca.certificate)}}
    declared = {name: [{"key": "/etc/www.key", "issuer": issuer}] for name in ("web1", "web2")}
    result = audit({"web1": made.Host(), "web2": made.Host()}, declared=declared, policy=POLICY)
    assert list_violations(result) == [("localhost", rule) for rule in sorted(RULES)]


def test_age_and_certificate_of_the_ca(audit, ca: CaFiles) -> None:
    key = serialization.load_pem_private_key(ca.key.read_bytes(), None)
    ca.certificate.write_bytes(
        made.certificate(key, "CA", ("keyCertSign",), ca=True).public_bytes(serialization.Encoding.PEM)
    )
    policy = {"usages": {"certificate_signing": {"originator_usage_period": "1d", "certificate_max_validity": "30d"}}}
    result = audit({"web1": made.Host()}, renewal=name_default(ca), policy=policy)
    assert [rule for _host, rule in list_violations(result)] == ["certificate_max_validity", "originator_usage_period"]


def test_readable_key_is_found_without_a_policy(audit, ca: CaFiles) -> None:
    ca.key.chmod(0o644)
    (row,) = audit({"web1": made.Host()}, renewal=name_default(ca))["audit"]["findings"]
    assert (row["id"], row["place"], row["severity"]) == ("KL003", str(ca.key), "high")


@pytest.mark.parametrize(
    ("policy", "severity"),
    [(None, "low"), ("default", "low"), ({"usages": {"certificate_signing": {"maximum_mode": "0600"}}}, "high")],
)
def test_encrypted_key_may_have_the_mode_of_a_checkout(audit, ca: CaFiles, policy: object, severity: str) -> None:
    key = serialization.load_pem_private_key(ca.key.read_bytes(), None)
    encryption = serialization.BestAvailableEncryption(b"a passphrase")
    ca.key.write_bytes(key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, encryption))
    ca.key.chmod(0o664)
    rows = audit({"web1": made.Host()}, renewal=name_default(ca), policy=policy)["audit"]["findings"]
    assert [row["severity"] for row in rows if row["id"] == "KL003"] == [severity]


@pytest.mark.parametrize("usage", [None, "certificate_signing"])
@pytest.mark.parametrize("is_remote", [False, True])
def test_scanned_key_is_evaluated_once_as_a_ca_key(audit, ca: CaFiles, usage: str | None, is_remote: bool) -> None:
    host = made.Host()
    host.key(str(ca.key), serialization.load_pem_private_key(ca.key.read_bytes(), None), usage=usage)
    renewal = {"web1": {"ca_key": str(ca.key), "ca_host": "ca1"}} if is_remote else name_default(ca)
    result = audit({"ca1": host}, renewal=renewal, policy={**POLICY, "all_usages": {"owners": ["pki"]}})
    assert list_violations(result) == [("ca1", rule) for rule in sorted([*RULES, "owners"])]
    assert list_notes(result) == []


def test_scanned_token_key_is_found_by_its_attributes(audit) -> None:
    host = made.Host()
    for label, algorithm in (("other", "ec-p384"), ("ca", "ec-p256")):
        uri = f"pkcs11:token=hsm;serial=1;object={label};type=private?module-path=/lib/token.so"
        host.key(uri, algorithm=algorithm, mode=None, owner=None, group=None, encrypted=None)
    renewal = {"web1": {"ca_key": "pkcs11:object=ca;token=hsm?module-path=/lib/token.so", "ca_host": "ca1"}}
    result = audit({"ca1": host}, renewal=renewal, policy=POLICY)
    assert list_violations(result) == [("ca1", "algorithms")] and list_notes(result) == []


@pytest.mark.parametrize(
    ("settings", "host"), [({"ca_host": "ca1"}, "ca1"), ({"ca_certificate": "/no/ca.pem"}, "localhost")]
)
def test_key_that_cannot_be_read_is_named(audit, settings: dict, host: str) -> None:
    result = audit({"web1": made.Host()}, renewal={"web1": {"ca_key": "/no/ca.key", **settings}}, policy=POLICY)
    assert list_violations(result) == [(host, "protection")]
    (note,) = list_notes(result)
    assert f"/no/ca.key on {host}" in note


@pytest.mark.parametrize("key", ["pkcs11:token=hsm;object=ca?pin-value=secret1", "-----BEGIN PRIVATE KEY-----secret1"])
def test_secret_in_a_ca_key_is_not_reported(audit, key: str) -> None:
    assert "secret1" not in json.dumps(audit({"web1": made.Host()}, renewal={"web1": {"ca_key": key}}, policy=POLICY))
