# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The audit reports a declared key's certificate and age from the key's plan, with a remedy that works."""

from __future__ import annotations

import datetime
import ssl

import pytest
from auditing import gathered_facts as made
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import signing_register

ITEM = {"key": "/k", "request": {"path": "/k.csr"}}
WITH_ISSUER = {"web1": {"has_issuer": True}}
ONE_YEAR = {"version": 1, "usages": {"signature": {"originator_usage_period": "1y"}}}


def in_days(days):
    return times.format_time(made.NOW + datetime.timedelta(days=days))


def build_host(start, end, chain_end=None, key=None, **facts):
    """Return a host with the key /k, whose certificate is valid between these days from now."""
    host = made.Host()
    host.key("/k", key, **{"usage": "signature", **facts})
    installed = {
        "key": "/k",
        "path": "/k.pem",
        "not_before": in_days(start),
        "not_after": in_days(end),
        "chain_not_after": None if chain_end is None else in_days(chain_end),
    }
    return {**host.result(), "installed_certificates": [installed]}


def select(result, *ids):
    return [row for row in result["audit"]["findings"] if row["id"] in (ids or ("KL041", "KL042"))]


@pytest.mark.parametrize(
    ("days", "kind"),
    [
        ((0, 6), None),
        ((-4, 2), None),  # due, but the next daily run renews it
        ((-5, 1), "KL042"),
        ((-349, 16), None),
        ((-350, 15), "KL042"),
        ((-365, 0), "KL041"),
        ((-1, 200, 16), None),
        ((-1, 200, 1), "KL042"),
        ((-100, 200, -1), "KL041"),
        ((5, -5), "KL041"),
    ],
)
def test_only_an_overdue_certificate_or_chain_is_reported(audit, days, kind):
    result = audit({"web1": build_host(*days)}, declared={"web1": [ITEM]}, renewal=WITH_ISSUER, expiring_within="90d")

    assert [row["id"] for row in result["audit"]["findings"]] == ([kind] if kind else [])
    for row in select(result):
        assert ("chain" in row["detail"]) == (len(days) == 3)


def test_each_host_has_its_own_lead_time(audit):
    hosts = {name: build_host(-340, 25) for name in ("web1", "web2")}
    result = audit(hosts, declared=dict.fromkeys(hosts, (ITEM,)), renewal={"web2": {"ahead": "2mo"}})
    assert [row["host"] for row in select(result)] == ["web2"]


@pytest.mark.parametrize("settings", ["30d", {"ahead": "soon"}, {"ahead": 30}, {"issuer": True}])
def test_invalid_settings_are_refused(audit, settings):
    with pytest.raises(OptionError, match="renewal: for web1"):
        audit({"web1": made.Host()}, renewal={"web1": settings})


@pytest.mark.parametrize(
    ("days", "options", "facts", "remedy"),
    [
        ((-80, 2), {}, {}, "Run the playbook apply, and schedule"),
        ((-80, 200, 2), {}, {}, "Run the playbook apply, and schedule"),
        ((-80, 2), {"issuer": False}, {}, "have the successor's CSR certified"),
        ((-80, 2), {"issuer": False, "reuse_key": "yes"}, {}, "lacks request or issuer"),
        ((-80, 2), {"state": "absent"}, {}, "Replace the certificate yourself"),
        ((-80, 2), {}, {"mode": "0644"}, "give mode"),
        ((-80, 2), {"mode": "0600"}, {"mode": "0644"}, "Run the playbook apply"),
        ((-80, 2), {}, {"hard_links": 2}, "Run the playbook apply"),
        ((0, 200, 2), {}, {}, "Put the CA's current chain into /k.pem"),
    ],
)
def test_the_remedy_follows_the_plan(audit, days, options, facts, remedy):
    result = audit({"web1": build_host(*days, **facts)}, declared={"web1": [{**ITEM, **options}]}, renewal=WITH_ISSUER)

    (finding,) = select(result)
    assert remedy in finding["remedy"]


@pytest.mark.parametrize(
    ("usage", "actions"), [("signature", {"investigate"}), ("key_agreement", {"investigate", "accept_finding"})]
)
def test_certificate_that_nothing_renews_may_be_accepted_for_old_data(audit, usage, actions):
    host = made.Host()
    key = made.new_key()
    host.key("/k", key, usage=usage)
    host.certificate("/k.pem", key, start=times.parse(in_days(-400)), days=365)

    result = audit({"web1": host}, declared={"web1": [{"key": "/k"}]})

    (finding,) = select(result)
    assert "Replace the certificate yourself" in finding["remedy"]
    offered = [remedy for remedy in result["remedies"] if remedy["text"] in finding["remedy"]]
    assert {remedy["action"] for remedy in offered} == actions


def test_programs_are_offered_only_the_path_of_the_expiring_chain(audit):
    result = audit({"web1": build_host(0, 200, 2)}, declared={"web1": [ITEM]}, renewal=WITH_ISSUER)

    assert len(select(result)) == 1
    assert [remedy["path"] for remedy in result["remedies"] if "path" in remedy] == ["/k.pem"]


@pytest.mark.parametrize("selector", ["object=sign", "id=%01"])
def test_rotate_is_the_remedy_for_the_certificate_of_a_key_on_a_token(audit, selector):
    uri = f"pkcs11:token=ops;{selector}?module-path=/unused.so"
    host = build_host(-80, 2, mode=None)
    host["results"][0]["key"] = host["installed_certificates"][0]["key"] = uri

    (finding,) = select(audit({"web1": host}, declared={"web1": [{**ITEM, "key": uri}]}, renewal=WITH_ISSUER))

    assert "the playbook apply" in finding["remedy"]


def test_rotate_is_no_remedy_if_the_ca_expires_too(audit, tmp_path):
    ca = made.certificate(made.new_key(), "CA", ("keyCertSign",), ca=True, days=12)
    path = tmp_path / "ca.pem"
    path.write_text(ssl.DER_cert_to_PEM_cert(made.der(ca)))
    own_issuer = {"authority": {"key": "/unread", "certificate": str(path)}}
    hosts = {name: build_host(-80, 2) for name in ("web1", "web2")}
    declared = {"web1": [ITEM], "web2": [{**ITEM, "issuer": own_issuer}]}

    result = audit(hosts, declared=declared, renewal={"web1": {"has_issuer": True, "ca_certificate": str(path)}})

    first, second = select(result)
    assert first["remedy"] == second["remedy"]
    assert "Renew the CA's certificate" in first["remedy"] and "apply" not in first["remedy"]


def test_a_shared_decryption_key_gets_the_refusal_as_its_remedy(audit):
    key = made.new_key()
    hosts = {name: build_host(-80, 2, key=key, usage="key_agreement") for name in ("web1", "web2")}
    result = audit(hosts, declared=dict.fromkeys(hosts, ({**ITEM, "reuse_key": False},)), renewal=WITH_ISSUER)
    assert all("split_shared" in row["remedy"] for row in select(result)) and len(select(result)) == 2


@pytest.mark.parametrize(
    ("registered", "modified", "certified", "items", "remedy"),
    [
        (-400, 0, 0, [ITEM], "Run the playbook apply"),
        (-10, -400, 0, [ITEM], None),
        (-10, 0, -400, [ITEM], "keyops_rotate_key_ids="),
        (-400, 0, 0, [], "Replace it with a new key"),
    ],
)
def test_a_key_is_as_old_as_its_records_and_not_as_its_file(
    audit, vault, registered, modified, certified, items, remedy
):
    key = made.new_key()
    entry = story.build_signing_entry(key, algorithm="ec-p256", created=in_days(registered))
    signing_register.register(vault, [entry])
    host = made.Host()
    host.key("/k", key, usage="signature", modified=in_days(modified))
    host.certificate("/k.pem", key, start=times.parse(in_days(certified)), days=1000)

    result = audit({"web1": host}, declared={"web1": items}, renewal=WITH_ISSUER, policy=ONE_YEAR)

    assert [remedy in row["remedy"] for row in select(result, "KL012")] == ([True] if remedy else [])


def test_malformed_rows_about_certificates_and_kept_files_end_nothing(audit):
    host = build_host(-80, 2)
    host["installed_certificates"] += [None, {"key": 1}]
    host["installed_certificates"][0].update(not_before="9999-12-31T23:59:59Z", chain_not_after="1000-01-01T00:00:00Z")
    host["kept_files"] = [3, {"path": "/k", "kind": "mine", "key_id": None, "key": None}]

    result = audit({"web1": host}, declared={"web1": [ITEM]}, renewal=WITH_ISSUER)

    assert [row["id"] for row in result["audit"]["findings"]] == ["KL026", "KL041"]
