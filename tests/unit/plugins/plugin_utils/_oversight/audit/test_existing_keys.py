# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The audit of keys that openssl and keytool generated, as the real search reports them."""

from __future__ import annotations

import datetime

import pytest
from auditing import discovering
from key_files import existing_keys
from key_files.existing_keys import RSA, TLS

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import fleet_audit

FORBIDDING = {"all_usages": {"certificate_tls_key_exchange": "never"}}


@pytest.fixture(autouse=True)
def clock(monkeypatch):
    """The certificates are issued now."""
    monkeypatch.setattr(fleet_audit.times, "now", lambda: datetime.datetime.now(datetime.UTC))


def list_ids(result):
    return sorted(row["id"] for row in result["audit"]["findings"])


@pytest.mark.parametrize("bit", ["keyEncipherment", "keyAgreement", "nonRepudiation,keyEncipherment,dataEncipherment"])
@pytest.mark.parametrize("is_declared", [False, True])
def test_an_ordinary_tls_key_is_no_finding_unless_the_policy_forbids_it(audit, tmp_path, bit, is_declared):
    pair = existing_keys.issue(
        tmp_path / "www", f"keyUsage=digitalSignature,{bit}", "extendedKeyUsage=serverAuth,clientAuth"
    )
    found = discovering.look(tmp_path)
    declared = {"web1": [{"key": str(pair.key), "usage": "authentication"}] * is_declared}
    (row,) = found["results"]
    assert row["evidence"]["certified_usages"] == ["authentication"] and not row["archivable"]
    result = audit({"web1": found}, declared=declared, policy="default")
    assert list_ids(result) == [] and result["audit"]["keys"][0]["usage"] == "authentication"
    assert list_ids(audit({"web1": found}, declared=declared, policy=FORBIDDING)) == ["KL023"]


@pytest.mark.parametrize(
    "extensions",
    [
        (TLS[0], "extendedKeyUsage=emailProtection"),
        (TLS[0], "extendedKeyUsage=clientAuth,emailProtection"),
        (TLS[0],),
        (f"{TLS[0]},dataEncipherment", "extendedKeyUsage=clientAuth"),
        (f"{TLS[0]},dataEncipherment", "extendedKeyUsage=serverAuth,emailProtection"),
    ],
)
def test_a_key_that_may_protect_stored_data_stays_dual_use(audit, tmp_path, extensions):
    pair = existing_keys.issue(tmp_path / "anna", *extensions)
    found = discovering.look(tmp_path)
    assert "key_transport" in found["results"][0]["evidence"]["certified_usages"]
    assert list_ids(audit({"web1": found})) == ["KL007"]
    declared = {"web1": [{"key": str(pair.key), "usage": "authentication"}]}
    assert list_ids(audit({"web1": found}, declared=declared)) == ["KL008"]


def test_a_tls_key_that_is_declared_to_decrypt_is_a_finding(audit, tmp_path):
    pair = existing_keys.issue(tmp_path / "www", *TLS, algorithm=RSA)
    declared = {"web1": [{"key": str(pair.key), "usage": "key_transport", "archive": False}]}
    assert list_ids(audit({"web1": discovering.look(tmp_path)}, declared=declared)) == ["KL008"]


def test_keys_that_live_in_a_combined_file_or_a_keystore(audit, tmp_path):
    """The keystore's certificate is encrypted, so only the declared passphrase shows it."""
    searched = tmp_path / "etc"
    pair = existing_keys.issue(tmp_path / "shop", *TLS)
    combined = existing_keys.concatenate_files(searched / "shop.pem", pair.certificate, pair.key)
    keystore = existing_keys.add_to_keystore(searched / "app.p12", password="not the default")
    keys = [{"key": str(combined)}, {"key": str(keystore), "passphrase": "not the default"}]
    found = discovering.look(searched, keys=keys)
    items = [{**key, "certificate": key["key"], "usage": "authentication", "request": {}} for key in keys]
    options = {"hosts": {"web1": found}, "declared": {"web1": items}}
    assert list_ids(audit(**options, policy="default")) == []
    assert list_ids(audit(**options, policy={"all_usages": {"certificate_max_validity": "90d"}})) == ["KL023"] * 2
