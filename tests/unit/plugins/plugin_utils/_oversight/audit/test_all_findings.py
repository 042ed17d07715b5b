# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One of each finding, and nothing beside it."""

from __future__ import annotations

import ssl
from dataclasses import replace

import pytest
from auditing import gathered_facts as made
from cryptography.hazmat.primitives.asymmetric import ed25519
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError, PolicyError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report import audit_metrics
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import freeze_standing, signing_register
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils._oversight.audit.conftest import (
    agent,
    archive,
    list_findings,
    sound_host,
)
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import MemoryVault


def test_a_sound_fleet_has_no_findings(audit, vault):
    host, key = sound_host(), made.new_key()
    host.key("/etc/mail.key", key, usage="key_agreement")
    host.certificate("/etc/mail.pem", key, ("keyAgreement",))
    host.receipts.append(archive(vault, key))
    result = audit({"web1": host, "web2": sound_host()}, fail_at="info", policy="default")
    assert list_findings(result) == [] and not result["reached"] and not result["changed"]
    summary = result["audit"]["summary"]
    assert (summary["keys"], summary["encryption_keys"], summary["archived"]) == (5, 1, 1)
    rows = {(row["host"], row["place"]): row for row in result["audit"]["keys"]}
    assert rows["web1", "/etc/mail.key"]["archived"] is True
    assert rows["web1", "/etc/mail.key"]["usage_from"] == "the key itself, the archive record"
    assert rows["web1", "/etc/ssh/ssh_host_ecdsa_key"]["usage"] == "authentication"


def _one_key(audit, **changed):
    host, key = sound_host(), made.new_key()
    usage = changed.pop("usage", "signature")
    declared = changed.pop("declared", {})
    options = changed.pop("options", {})
    host.key("/k", key, usage=usage, **changed)
    host.certificate("/k.pem", key, days=60)
    return audit({"web1": host}, declared={"web1": [{"key": "/k", **declared}]} if declared else {}, **options)


@pytest.mark.parametrize(
    ("kind", "changed"),
    [
        ("KL001", {"algorithm": "rsa-1024", "public_key": None}),
        ("KL001", {"algorithm": "dsa", "public_key": None}),
        ("KL001", {"algorithm": "ec-p192", "public_key": None}),
        ("KL003", {"mode": "0640"}),
        ("KL003", {"mode": "0604"}),
        *(("KL003", {"mode": "0640", "declared": {"mode": mode, "request": {}}}) for mode in (384, "u=rw,g=r")),
        ("KL003", {"mode": "0644", "options": {"policy": "default"}}),
        ("KL004", {"owner": "4711"}),
        ("KL004", {"owner": "root", "declared": {"owner": "app", "request": {}}}),
        ("KL004", {"declared": {"group": "app", "request": {}}}),
        ("KL004", {"options": {"policy": {"version": 1, "usages": {"signature": {"owners": ["app"]}}}}}),
        ("KL005", {"options": {"policy": {"version": 1, "usages": {"signature": {"encrypted_file": "required"}}}}}),
        ("KL012", {"options": {"policy": {"version": 1, "usages": {"signature": {"originator_usage_period": "5d"}}}}}),
        ("KL023", {"options": {"policy": {"version": 1, "usages": {"signature": {"protection": ["token"]}}}}}),
        (
            "KL023",
            {"options": {"policy": {"version": 1, "usages": {"signature": {"certificate_max_validity": "30d"}}}}},
        ),
        ("KL007", {"usage": "conflict"}),
        ("KL007", {"declared": {"usage": "authentication", "request": {}}}),
        ("KL024", {"key_id": None, "error": {"class": "WrongPassphrase", "message": "needs a passphrase"}}),
    ],
)
def test_one_finding_of_one_key(audit, kind, changed):
    result = _one_key(audit, **changed)
    extra = [("KL013", "web1", "/k.pem")] if kind == "KL024" else []
    assert list_findings(result) == sorted([(kind, "web1", "/k"), *extra])


def test_declared_mode_is_right(audit):
    assert list_findings(_one_key(audit, mode="0640", declared={"mode": "0640", "request": {}})) == []


@pytest.mark.parametrize(
    "declared",
    [{"owner": 0}, {"owner": "0", "group": "0"}, {"owner": "root"}, {"usage": "Signature"}, {"mode": 384}],
    ids=str,
)
def test_what_is_declared_is_read_as_people_type_it(audit, declared):
    assert list_findings(_one_key(audit, declared={**declared, "request": {}})) == []


def test_a_key_that_is_kept_out_of_the_archive_is_no_finding(audit):
    host, key = sound_host(), made.new_key()
    host.key("/k", key, usage="key_agreement")
    host.certificate("/k.pem", key, ("keyAgreement",))
    for typed, findings in (("no", []), ("Never", []), (False, []), ("yes", [("KL010", "web1", "/k")])):
        assert list_findings(audit({"web1": host}, declared={"web1": [{"key": "/k", "archive": typed}]})) == findings


def test_usages_and_certificates(audit):
    host, dual, unknown, against, lonely = sound_host(), *(made.new_key() for dummy in range(4))
    host.key("/dual", dual)
    host.certificate("/dual.pem", dual, ("digitalSignature", "keyAgreement"))
    host.key("/unknown", unknown)
    host.certificate("/unknown.pem", unknown, None)
    host.key("/against", against, usage="authentication")
    host.certificate("/against.pem", against, ("digitalSignature", "keyAgreement"))
    host.certificate("/lonely.pem", lonely)
    host.key("/bare", usage="signature")
    result = audit({"web1": host}, use_vault=False)
    assert list_findings(result) == [
        ("KL006", "web1", "/unknown"),
        ("KL007", "web1", "/dual"),
        ("KL008", "web1", "/against"),
        ("KL013", "web1", "/lonely.pem"),
        ("KL014", "web1", "/bare"),
    ]
    assert "keyAgreement" in next(row["detail"] for row in result["audit"]["findings"] if row["id"] == "KL008")


@pytest.mark.parametrize(
    ("usage", "is_dual"), [("authentication", False), ("certificate_signing", False), ("key_agreement", True)]
)
def test_a_signing_key_on_a_token_matches_every_signing_usage(audit, usage, is_dual):
    host = sound_host()
    uri = "pkcs11:token=ops;object=www?module-path=/usr/lib/token.so"
    host.key(uri, usage="signature", container="token")

    result = audit({"web1": host}, declared={"web1": [{"key": uri, "usage": usage}]}, use_vault=False)

    assert (("KL007", "web1", uri) in list_findings(result)) == is_dual


def test_certificates_on_another_host_count_for_the_usage(audit):
    web1, web2, dual, against = made.Host(), made.Host(), made.new_key(), made.new_key()
    web1.key("/dual", dual)
    web1.certificate("/dual.pem", dual)
    web2.certificate("/srv/dual2.pem", dual, ("keyAgreement",))
    web1.key("/against", against, usage="key_agreement")
    web1.certificate("/against.pem", against, ("keyAgreement",))
    web2.certificate("/srv/against2.pem", against)
    web2.certificates.append({**web1.certificates[1], "paths": ["/srv/copy.pem"]})
    result = audit({"web1": web1, "web2": web2}, use_vault=False)
    assert list_findings(result) == [("KL007", "web1", "/dual"), ("KL008", "web1", "/against")]
    details = {row["id"]: row["detail"] for row in result["audit"]["findings"]}
    assert "web2:/srv/dual2.pem" in details["KL007"] and "web2:/srv/against2.pem" in details["KL008"]


def test_the_same_key_on_two_hosts_is_one_finding(audit):
    web1, web2, key = sound_host(), sound_host(), made.new_key()
    for host in (web1, web2):
        host.key("/k", key, usage="authentication")
    web1.certificate("/k.pem", key)
    result = audit({"web1": web1, "web2": web2})
    # On web2 there is no certificate beside it.
    assert list_findings(result) == [("KL009", "web1", "/k"), ("KL014", "web2", "/k")]
    assert "web1:/k, web2:/k" in next(row["detail"] for row in result["audit"]["findings"] if row["id"] == "KL009")


@pytest.mark.parametrize(
    ("policy", "declared", "severity"),
    [
        (None, {}, "high"),
        ("default", {}, "high"),
        (None, {"archive": False}, None),
        ({"version": 1, "usages": {"key_agreement": {"archive": "allowed"}}}, {}, "low"),
        ({"version": 1, "usages": {"key_agreement": {"archive": "allowed"}}}, {"archive": False}, None),
        ({"version": 1, "usages": {"key_agreement": {"archive": "never"}}}, {}, None),
    ],
)
def test_encryption_key_that_is_not_archived(audit, policy, declared, severity):
    host, key = sound_host(), made.new_key()
    host.key("/mail", key, usage="key_agreement")
    host.certificate("/mail.pem", key, ("keyAgreement",))
    items = {"web1": [{"key": "/mail", "usage": "key_agreement", "request": {}, **declared}]}
    result = audit({"web1": host}, policy=policy, declared=items)
    findings = [(row["id"], row["severity"]) for row in result["audit"]["findings"]]
    assert findings == ([("KL010", severity)] if severity else [])


@pytest.mark.parametrize(("container", "playbook"), [("pkcs8", "apply"), ("pkcs12", "archive")])
def test_only_a_keystore_is_left_to_the_playbook_archive(audit, container, playbook):
    host, key = sound_host(), made.new_key()
    host.key("/mail", key, usage="key_agreement", container=container)
    host.certificate("/mail.pem", key, ("keyAgreement",))
    result = audit({"web1": host}, declared={"web1": [{"key": "/mail", "usage": "key_agreement"}]})
    (finding,) = [row for row in result["audit"]["findings"] if row["id"] == "KL010"]
    assert finding["remedy"].startswith(f"Run the playbook {playbook} ")
    assert [step["playbook"] for step in result["remedies"] if step["action"] == "run"] == [playbook]


def test_receipts_records_and_objects(audit, vault):
    host, key, half, gone = sound_host(), made.new_key(), made.new_key(), made.new_key()
    for path, archived in (("/whole", key), ("/half", half)):
        host.key(path, archived, usage="key_agreement")
        host.certificate(f"{path}.pem", archived, ("keyAgreement",))
    host.receipts += [archive(vault, key), archive(vault, half, parts=False)]
    host.receipts.append({"key_id": made.key_id_of(gone), "usage": "key_agreement", "sealed_key": "5" * 64})
    key_id = made.key_id_of(key)
    vault.create({f"sealed/{'a' * 64}": b"", f"shares/{'b' * 64}/{'c' * 64}": b""})
    vault.create({f"sealed/{'d' * 64}": b""})
    vault.destroy([f"sealed/{'d' * 64}"])
    vault.create({paths.record(key_id, 2): b"junk", paths.record(key_id, 9): b"", "records/junk": b""})
    result = audit({"web1": host})
    assert list_findings(result) == [
        ("KL010", "web1", "/half"),
        ("KL017", "", f"sealed/{'a' * 64}"),
        ("KL017", "", f"shares/{'b' * 64}/{'c' * 64}"),
        ("KL018", "", paths.record(key_id, 9)),
        ("KL018", "", "records/junk"),
        ("KL019", "", paths.record(key_id, 2)),
        ("KL020", "web1", ""),
        ("KL028", "", paths.record(made.key_id_of(half), 1)),
    ]


def test_the_log_went_back_and_does_not_verify(audit, vault):
    head = event_log.append(vault, action="archive", outcome="success", actor="ops", host="h")
    event_log.append(vault, action="archive", outcome="success", actor="ops", host="h")
    host = sound_host()
    host.receipts.append(archive(vault, made.new_key()) | {"log_number": head.number, "log_digest": head.digest})
    assert list_findings(audit({"web1": host})) == []
    vault.tamper(paths.event(1), b"{}")
    later = {"number": 7, "digest": "e" * 64}
    result = audit({"web1": host}, expected_heads=[later])
    assert [row[0] for row in list_findings(result)] == ["KL021", "KL021", "KL022", "KL022"]
    marks = [row.mark for row in event_log.verify(vault).problems]
    result = audit({"web1": host}, expected_heads=[later], known_log_problems=marks)
    assert [row[0] for row in list_findings(result)] == ["KL021", "KL021"]


def test_agents_whose_certificates_end(audit, vault):
    agents = (agent("ann", 5), agent("ben", 35), agent("cleo", 400))
    keys = [made.new_key() for dummy in range(3)]
    host = sound_host()
    host.receipts += [archive(vault, key, agents, threshold=3) for key in keys]
    result = audit({"web1": host})
    assert list_findings(result) == [
        ("KL015", "", "recovery group admins"),
        ("KL016", "", "ann"),
        ("KL016", "", "ben"),
    ]
    findings = {row["place"]: row for row in result["audit"]["findings"]}
    assert (findings["ann"]["severity"], findings["ben"]["severity"]) == ("high", "medium")
    assert "3 archived keys" in findings["recovery group admins"]["detail"]


def _as_option(member):
    names = ("encryption_certificate", "signing_certificate")
    return {"name": member.name, **{name: ssl.DER_cert_to_PEM_cert(getattr(member, name)) for name in names}}


def _write_pem(certificate):
    return ssl.DER_cert_to_PEM_cert(made.der(certificate))


@pytest.mark.parametrize(
    ("member", "what"),
    [
        *(("encryption_certificate", "encryption"), ("signing_certificate", "signing")),
        *(("wrapping_certificate", "wrapping"), ("post_quantum_certificate", "post-quantum")),
    ],
)
def test_every_certificate_of_a_configured_agent_is_watched(audit, vault, member, what):
    """Also where no key is archived for that agent yet: with an expired one, no host can archive."""
    archive(vault, made.new_key())
    whole, ending = made.certificate(made.new_key()), made.certificate(made.new_key(), days=35)
    members = ("encryption_certificate", "signing_certificate", "wrapping_certificate", "post_quantum_certificate")
    eve = {"name": "eve", **{name: _write_pem(ending if name == member else whole) for name in members}}
    result = audit({}, recovery_groups=[{"name": "admins", "agents": [eve, {**eve, "name": "x", member: None}]}])
    stranded, row = result["audit"]["findings"]
    assert stranded["id"] == "KL038", "eve has no share of the archived key"
    assert (row["id"], row["place"], row["severity"]) == ("KL016", "eve", "medium")
    assert row["detail"].startswith(f"The {what} certificate of the agent eve expires on")
    assert ("enrol" in row["remedy"]) == (what == "post-quantum")


def test_a_renewed_certificate_counts_and_an_outdated_inventory_too(audit):
    key = made.new_key()
    old, new = (made.certificate(key, "ann agent", ("keyAgreement",), days=days) for days in (20, 400))
    ending = [("KL016", "", "ann")]
    for recorded, configured, findings in ((old, new, []), (new, old, ending), (old, None, ending)):
        member = replace(agent("ann"), agent_id=made.key_id_of(key), encryption_certificate=made.der(recorded))
        fresh = MemoryVault()
        ben = agent("ben")
        archive(fresh, made.new_key(), (member, ben))
        ann = {**_as_option(member), "encryption_certificate": _write_pem(configured or new)}
        group = {"name": "admins", "agents": [ann, _as_option(ben)]}
        result = audit({}, vault=fresh, recovery_groups=[group] if configured else [])
        assert list_findings(result) == findings


def test_frozen_keys_tokens_and_hosts_that_were_not_audited(audit, vault):
    host, key = sound_host(), made.new_key()
    host.receipts.append(archive(vault, key))
    freezes.freeze(vault, made.key_id_of(key), "somebody said so")
    probe = [
        {"name": "copies_keep_usage", "outcome": "fails", "detail": "a copy may sign"},
        {"name": "x", "outcome": "holds"},
    ]
    tokens = {"web1": {"results": [{"tokens": [{"label": "ops", "probe": probe}]}]}}
    lost = {"failed": True, "msg": "Python libraries are missing"}
    cut = sound_host().result() | {"not_looked_at": ["/srv/x: not looked at, Permission denied", "7 links"]}
    cut["not_looked_at"].append("/srv/gone: is not a directory on this host")
    cut["not_looked_at"].append("/srv/y and 3 more directories: not looked at, because of search.max_files; narrow it")
    cut["searched"] = {"complete": False}
    result = audit({"web1": host, "web2": lost, "web3": None, "web4": cut}, tokens=tokens)
    assert list_findings(result) == [
        ("KL025", "web1", "pkcs11:token=ops"),
        ("KL026", "web2", ""),
        ("KL026", "web3", ""),
        ("KL027", "web4", ""),
        ("KL027", "web4", "/srv/gone"),
        ("KL027", "web4", "/srv/x"),
        ("KL027", "web4", "/srv/y and 3 more directories"),
        ("KL029", "web1", "/k"),
    ]
    assert result["audit"]["summary"]["hosts_audited"] == 2
    (ended,) = (row for row in result["audit"]["findings"] if (row["id"], row["place"]) == ("KL027", ""))
    assert ended["severity"] == "high" and ended["detail"].endswith("because of search.max_files")


def test_a_registered_key_that_is_archived_is_frozen(audit, vault):
    key = made.new_key()
    signing_register.register(vault, [story.build_signing_entry(key, algorithm="ec-p256")])
    host = sound_host()
    host.receipts.append(archive(vault, key))
    result = audit({"web1": host})
    assert list_findings(result) == [("KL011", "web1", "/k")] and result["changed"]
    assert made.key_id_of(key) in freeze_standing.find_frozen(vault, [made.key_id_of(key)])


def test_registered_keys_alone_are_nothing(audit, vault):
    signing_register.register(vault, [story.build_signing_entry(ed25519.Ed25519PrivateKey.generate())])
    assert list_findings(audit({"web1": sound_host()})) == []


def test_a_host_that_sends_rubbish_ends_nothing(audit):
    rubbish = {
        "results": [{"exists": True, "key": None, "key_id": 7, "mode": 5, "evidence": 3}, "x", {"exists": True}],
        "certificates": [{"paths": None, "key_usage": "x", "content": "%"}, None],
        "receipts": [{"key_id": "../x"}, 3],
        "authorized_keys": "x",
        "public_keys": 3,
        "not_looked_at": None,
    }
    findings = list_findings(audit({"bad": rubbish, "web1": sound_host()}))
    assert {row[1] for row in findings} == {"bad"} and {row[0] for row in findings} == {"KL024", "KL026"}


@pytest.mark.parametrize(
    ("wrong", "error"),
    [
        ({"accepted": [{"id": "KL999", "host": "h", "reason": "r", "expires": "2027-01-01"}]}, OptionError),
        ({"accepted": [{"id": "KL003", "reason": "r", "expires": "2027-01-01"}]}, OptionError),
        ({"accepted": [{"id": "KL003", "host": "h", "reason": " ", "expires": "2027-01-01"}]}, OptionError),
        ({"accepted": [{"id": "KL003", "host": "h", "reason": "r", "expires": "soon"}]}, OptionError),
        ({"accepted": [{"id": "KL003", "host": "h", "reason": "r", "expires": "2027-02-30"}]}, OptionError),
        ({"trust_anchors": ["no certificate"]}, OptionError),
        ({"log_signing_certificates": ["no certificate"]}, OptionError),
        ({"expected_heads": [{"number": 1, "digest": "x"}]}, OptionError),
        ({"expiring_within": "soon"}, OptionError),
        ({"policy": {"version": 1, "usages": {"signature": {"archive": "required"}}}}, PolicyError),
    ],
)
def test_wrong_options(audit, wrong, error):
    with pytest.raises(error):
        audit({"web1": sound_host()}, **wrong)


@pytest.mark.parametrize(
    ("days", "declared", "kind"),
    [
        ((5,), {}, "KL041"),
        ((11,), {}, "KL042"),
        ((20,), {}, None),
        ((5, 400), {}, None),
        ((5, 400), {"certificate": "/etc/5.pem"}, "KL041"),
        ((5,), None, None),
    ],
)
def test_certificates_of_declared_keys_expire_without_a_policy(audit, days, declared, kind):
    host, key = made.Host(), made.new_key()
    host.key("/etc/tls.key", key, usage="authentication")
    for number in days:
        host.certificate(f"/etc/{number}.pem", key, days=number)
    items = [] if declared is None else [{"key": "/etc/tls.key", **declared}]
    result = audit({"web1": host}, declared={"web1": items})
    assert list_findings(result) == ([(kind, "web1", "/etc/tls.key")] if kind else [])
    metrics = audit_metrics.render_metrics(result["audit"])
    assert f'keyops_audit_certificates{{state="expired"}} {int(kind == "KL041")}' in metrics
