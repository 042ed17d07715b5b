# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the collection keeps on purpose is not a finding, and a file that only has such a name hides nothing."""

from __future__ import annotations

import datetime
import shutil
from pathlib import Path

import pytest
from auditing import discovering
from faults.outside import key_id
from issuers.authorities import authority
from key_files import existing_keys
from plays import host_side, story
from rotation.estate import TLS, Estate

from ansible_collections.keyops.lifecycle.plugins.filter.delivered_keys import delivered_keys
from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import (
    certificate_restore,
    refused_certificates,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items.declarations import Declaration

EC = {"algorithm": "ec-p256"}
MAIL = {"usage": "key_agreement", **EC}


@pytest.fixture
def estate(tmp_path: Path) -> Estate:
    scene = story.create_scene(tmp_path, agents=2)
    return Estate(scene, scene.machine("web1"), authority(tmp_path / "ca", days=900))


def audit(estate: Estate, *items: dict, **options: object) -> list[tuple[str, str]]:
    """Audit the host as the role does, and return the ID and file name of each finding about it."""
    keys = key_options(items, "private_key_info", estate.issuer)
    found = discovering.look(estate.host.folder, state=estate.host.folder / "state", keys=keys)
    result = estate.host.run(
        "fleet_audit", gathered={"web1": found}, declared={"web1": items}, weak_keys="off", respond=False, **options
    )
    findings = result["audit"]["findings"]
    return sorted((row["id"], Path(row["place"]).name) for row in findings if row["host"])


def certify(estate: Estate, item: dict, **options: object) -> None:
    """Have the collection's own CA issue a certificate; its records are on the host."""
    issuer = {"authority": {**estate.issuer["authority"], "records": f"{estate.host.folder}/ca-records", **options}}
    estate.host.run(
        "key_certificate", keys=issuers.list_certificate_items([Declaration({**item, "renew": True})], issuer)
    )


def test_rotations_leave_no_findings(estate):
    folder = estate.host.folder
    rotation_dir = str(folder / "rotation")
    items = [
        estate.item("www", **EC),
        estate.item("apart", rotation_dir=rotation_dir, **EC),
        estate.item("combined", certificate=f"{folder}/combined.key", rotation_dir=rotation_dir, **EC),
        estate.item("mail", mode="0640", **MAIL),
        {"key": f"{folder}/unarchived.key", "archive": False, "rotation_dir": rotation_dir, **MAIL},
    ]
    estate.provision(*items)
    items.append({**estate.plant("weak", *TLS, kind=["-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:1024"]), **EC})
    (folder / "weak.csr").unlink(missing_ok=True)

    estate.rotate(*items)
    estate.rotate(*items[:3])
    assert audit(estate, *items) == []

    estate.retire(*items[3:4])
    assert audit(estate, *items) == []


def test_an_encrypted_successor_is_read_with_the_passphrase_of_its_key(estate):
    item = estate.item("www", **EC)
    estate.provision(item)
    successor = {"key": f"{item['key']}.next", "passphrase": "a long passphrase", "usage": "authentication", **EC}
    estate.host.run("private_key", keys=[successor])

    assert audit(estate, item) == [("KL024", "www.key.next")]
    assert audit(estate, {**item, "passphrase": successor["passphrase"]}) == []


def test_the_hosts_own_records_suffice_without_a_vault(estate):
    item = estate.item("www", **EC)
    estate.provision(item)
    estate.rotate(item)
    assert audit(estate, item, vault=None) == []


def test_a_predecessor_is_not_past_its_originator_usage_period(estate, monkeypatch):
    item = estate.item("mail", **MAIL)
    estate.provision(item)
    estate.rotate(item)
    later = times.now() + datetime.timedelta(days=2)
    monkeypatch.setattr(times, "now", lambda: later)
    policy = {"version": 1, "usages": {"key_agreement": {"originator_usage_period": "1d"}}}

    assert audit(estate, item, policy=policy) == audit(estate, policy=policy) == [("KL012", "mail.key")]


def test_keys_that_wait_for_a_certificate_are_no_findings(estate):
    folder = estate.host.folder
    item = estate.item("www", mode="0640", **EC)
    estate.provision(item)
    combined = estate.item("new", certificate=f"{folder}/new.key", rotation_dir=f"{folder}/rotation", **EC)
    (folder / "rotation" / "web1.new").mkdir(parents=True)
    waiting = [
        {"key": f"{folder}/www.key.next", "mode": "0640", "usage": "authentication", **EC},
        {"key": f"{folder}/rotation/web1.new/new.key", "usage": "authentication", **EC},
    ]
    estate.host.run("private_key", keys=waiting)

    assert audit(estate, item, combined) == []


def test_backups_and_rejected_certificates_are_no_findings_and_hide_none(estate):
    item = estate.item("www", **EC)
    state_dir = str(estate.host.folder / "state")
    policy = {"version": 1, "usages": {"authentication": {"certificate_max_validity": "30d"}}}
    estate.provision(item)
    for days in (100, 20, 200):
        certify(estate, item, days=days)
    assert audit(estate, item, policy=policy) == [("KL023", "www.key")]

    certificate_restore.restore({**item, "passphrase": None}, state_dir)
    reply = existing_keys.issue(estate.scene.folder / "reply", *existing_keys.CA, key=Path(item["key"]))
    refused = {"path": item["certificate"], "content": reply.certificate.read_text(), "serial": "1f"}
    refused.update(time="", count=0)
    refused_certificates.store(
        state_dir, {**refused, "order": "", "problem": "it is a CA certificate", "time": "", "count": 0}
    )
    assert audit(estate, item, policy=policy) == []

    saved = Path(item["certificate"]).rename(estate.scene.folder / "saved.pem")
    assert audit(estate, item, policy=policy) == [("KL014", "www.key")]

    saved.rename(item["certificate"])
    estate.rotate(item)
    assert audit(estate, item, policy=policy) == []


def test_delivered_keys_are_no_findings(estate):
    items = [estate.item(name, **MAIL) for name in ("anna", "ben")]
    estate.provision(*items)
    exports = []
    for item, form in zip(items, ("pkcs12", "pkcs8")):
        exported = (
            {"key": item["key"], "certificate": item["certificate"]} if form == "pkcs12" else {"key": item["key"]}
        )
        protection = {"format": form, "profile": "legacy", "password": "a long password"}
        exports.append({"dest": f"{item['key']}.{form}", "keys": [exported], **protection})
    rows = estate.host.run("key_export", exports=exports, key_owner="owner")["results"]
    removals = delivered_keys(exports, rows, items)
    estate.host.run("private_key", keys=removals, recovery_groups=estate.scene.groups(), _exports=rows)
    assert audit(estate, *items) == []

    host_side.openssl(
        "pkey", "-in", estate.authority.key, "-aes256", "-passout", "pass:other", "-out", exports[1]["dest"]
    )
    assert audit(estate, *items) == [("KL024", "ben.key.pkcs8")]


def test_a_name_alone_hides_nothing(estate):
    folder = estate.host.folder
    item = estate.item("www", **EC)
    estate.provision(item)
    shutil.copy(item["certificate"], folder / "x-pinned.pem")
    estate.rotate(item)
    expected = [("KL013", "x-pinned.pem")]

    for number, name in enumerate(("www.pem.{short}", "state/certificates/{full}.pem", "state/refused/1-00000000.pem")):
        pair = existing_keys.issue(estate.scene.folder / str(number), *existing_keys.TLS)
        path = folder / name.format(short=key_id(pair.key)[:16], full=key_id(pair.key))
        path.parent.mkdir(exist_ok=True)
        pair.certificate.rename(path)
        expected.append(("KL013", path.name))

    for name in ("www.key.{short}", "www.key.next"):
        pair = existing_keys.issue(estate.scene.folder / "key", *existing_keys.TLS)
        path = pair.key.rename(folder / name.format(short=key_id(pair.key)[:16]))
        expected += [("KL006", path.name), ("KL014", path.name)]

    assert audit(estate, item) == sorted(expected)


@pytest.mark.parametrize(("archive", "kinds"), [(True, ["KL011"]), (False, ["KL008"])])
def test_a_kept_certificate_is_still_evidence_of_signing(estate, archive, kinds):
    item = {"key": f"{estate.host.folder}/mail.key", "archive": archive, **MAIL}
    estate.host.run("private_key", keys=key_options([item], "private_key"))
    estate.archive([item])
    reply = existing_keys.issue(estate.scene.folder / "reply", *existing_keys.TLS, key=Path(item["key"]))
    refused = {"path": "/mail.pem", "content": reply.certificate.read_text(), "serial": "1f"}
    refused.update(time="", count=0)
    refused_certificates.store(
        f"{estate.host.folder}/state", {**refused, "order": "", "problem": "it allows signing", "time": "", "count": 0}
    )

    assert [kind for kind, _name in audit(estate, item)] == kinds


def test_the_chain_in_the_certificates_file_counts(estate):
    expiring = authority(estate.scene.folder / "intermediate", above=estate.authority, days=1)
    item = Estate(estate.scene, estate.host, expiring).plant("www", *TLS)
    assert audit(estate, item, vault=None) == []

    with open(item["certificate"], "a") as file:
        file.write(expiring.certificate.read_text())
    del item["certificate"]  # an item with an issuer has a default
    assert audit(estate, item, vault=None) == [("KL042", "www.key")]
