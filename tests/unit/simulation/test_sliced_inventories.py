# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host that the inventory lacks keeps its trust and is named, until it is retired or its certificates expire."""

import shutil
from pathlib import Path

import pytest
from faults.outside import key_id
from issuers.mutual_tls_fleet import MutualTlsFleet
from issuers.new_fleet import build_issuer

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times

UNKNOWN_WEB2 = "The inventory lacks web2"


@pytest.fixture
def fleet(tmp_path, simulation):
    """Return a strict fleet in which the root certifies web1, and the intermediate certifies web2."""
    fleet = MutualTlsFleet(tmp_path)
    del fleet.issuing["issuer"]["authority"]["offline"]
    fleet.members[0]["issuer"] = build_issuer(fleet.root, "safe", days=90)
    fleet.members[1]["issuer"] = build_issuer(fleet.issuing, "ca1", days=5)
    fleet.variables["keyops_recovery_groups"] = simulation.world.office.build_groups()
    fleet.variables["keyops_strict"] = True
    return fleet


def remove_hosts(fleet, *names):
    return {name: fleet.hosts.pop(name) for name in names}


def verify_web2(fleet):
    """Return what OpenSSL reports for web2's certificate with web1's files, at the simulated time."""
    return fleet.verify(None, "-attime", str(int(times.now().timestamp())))


def retire(fleet, name):
    fleet.run("retire_host", keyops_host=name, keyops_reason="scrapped", keyops_host_is_gone=True)


def replace_root_on_its_host(fleet):
    shutil.rmtree(fleet.directory / "safe")
    (fleet.directory / "safe").mkdir(mode=0o700)
    fleet.root["lost"] = "replace"
    fleet.run("provision")
    fleet.run("rotate", keyops_rotate_key_ids=[key_id(fleet.members[0]["key"])])


def test_a_slice_keeps_the_crl_that_a_host_of_another_slice_needs(fleet):
    fleet.run("provision")
    other_slice = remove_hosts(fleet, "web2", "ca1")

    outcome = fleet.run("rotate")

    assert verify_web2(fleet) == "OK"
    assert not outcome.changed
    assert UNKNOWN_WEB2 in outcome.screen and "slicing" in outcome.screen and "retire_host" in outcome.screen
    # No other advice is given, such as to replace certificates that this slice cannot reach.
    *advice, _summary = outcome.warnings
    assert advice and all(UNKNOWN_WEB2 in warning for warning in advice), advice
    fleet.hosts.update(other_slice)
    assert UNKNOWN_WEB2 not in fleet.run("rotate").screen


def test_the_crl_of_a_deleted_host_is_dropped_when_its_certificate_has_expired(fleet, simulation):
    fleet.run("provision")
    remove_hosts(fleet, "web2", "ca1")
    simulation.world.clock.advance(days=6)

    screen = fleet.run("rotate").screen

    assert "no longer has the CRL of CN=Example issuing" in screen
    assert UNKNOWN_WEB2 not in screen


def test_a_former_root_stays_for_a_deleted_host_until_that_is_retired(fleet):
    fleet.members[1]["issuer"] = build_issuer(fleet.root, "safe", days=90)
    remove_hosts(fleet, "ca1")
    fleet.run("provision")
    remove_hosts(fleet, "web2")
    replace_root_on_its_host(fleet)
    assert UNKNOWN_WEB2 in fleet.run("rotate").screen
    assert verify_web2(fleet) == "OK"

    # The CA has lost the key that could revoke this certificate.
    gone = {"keyops_host": "web2", "keyops_reason": "scrapped", "keyops_host_is_gone": True}
    fleet.run("retire_host", fails_with="keyops_revoked_by_hand", **gone)

    assert UNKNOWN_WEB2 not in fleet.run("rotate").screen
    assert fleet.read("ca_file").count("BEGIN") == 1


def test_a_banned_root_is_dropped_although_an_unknown_host_needs_it(fleet):
    fleet.members[1]["issuer"] = build_issuer(fleet.root, "safe", days=90)
    remove_hosts(fleet, "ca1")
    fleet.run("provision")
    remove_hosts(fleet, "web2")
    stolen = Path(fleet.root["certificate"]).read_text()

    fleet.run(
        "compromise", "from a stolen CA", keyops_compromised_keys=[key_id(fleet.root["key"])], keyops_reason="theft"
    )
    fleet.run("rotate")

    assert stolen not in fleet.read("ca_file")


def test_a_root_stays_after_its_item_has_left_a_host_with_a_second_ca(fleet):
    fleet.declare("safe", "other", "ca", "self_signed")
    fleet.members[1]["issuer"] = fleet.members[0]["issuer"]
    remove_hosts(fleet, "ca1")
    fleet.run("provision")
    fleet.hosts["safe"]["keyops_keys"].remove(fleet.root)
    (fleet.directory / "safe2").mkdir(mode=0o700)
    fleet.hosts["safe2"] = {"keyops_state_dir": f"{fleet.directory}/safe2/state", "keyops_keys": []}
    moved = fleet.declare("safe2", "root", "ca", "self_signed", lost="replace")
    fleet.variables["keyops_trusted_roots"] = [{"host": "safe2", "certificate": moved["certificate"]}]
    for member in fleet.members:
        member["issuer"] = build_issuer(moved, "safe2")

    outcome = fleet.run("provision", limit="safe2,web1", fails_with="keeps the root CN=Example root")

    assert verify_web2(fleet) == "OK"
    assert [problem.id for problem in outcome.problems] == ["unlisted-root-still-trusted"]


@pytest.mark.parametrize("keeps_item", [True, False])
def test_an_unlisted_root_is_dropped_although_its_successor_has_the_same_name(fleet, keeps_item):
    fleet.members[1]["issuer"] = fleet.members[0]["issuer"]
    remove_hosts(fleet, "ca1")
    fleet.run("provision")
    remove_hosts(fleet, "web2")
    unlisted = Path(fleet.root["certificate"]).read_text()
    second = fleet.declare("safe", "second", "ca", "self_signed", names=fleet.root["names"], lost="replace")
    fleet.variables["keyops_trusted_roots"] = [{"host": "safe", "certificate": second["certificate"]}]
    fleet.members[0]["issuer"] = build_issuer(second, "safe")
    if not keeps_item:
        fleet.hosts["safe"]["keyops_keys"].remove(fleet.root)

    fleet.run("provision")

    assert unlisted not in fleet.read("ca_file")


def add_station(fleet, host):
    """Have the intermediate certify one person on a host, and run provision and people."""
    fleet.hosts[host].update(
        keyops_issuer=build_issuer(fleet.issuing, "ca1", crl_url=False),
        keyops_people=[{"id": "1001", "name": "Anna Berg", "email": "anna@example.com"}],
        keyops_people_keys=[{"purpose": "smime_signing", "algorithm": "ec-p256"}],
        keyops_people_plaintext_pages=True,
    )
    fleet.run("provision")
    fleet.run("people", limit=host)


def test_a_slice_keeps_the_crl_that_the_people_of_another_slice_need(fleet):
    fleet.hosts["web2"]["keyops_keys"] = []
    add_station(fleet, "web2")
    before = fleet.read("crl_file")
    remove_hosts(fleet, "web2", "ca1")

    screen = fleet.run("rotate").screen

    assert fleet.read("crl_file") == before
    assert "keeps the CRL of CN=Example issuing" in screen and "slicing" in screen


def test_a_due_crl_that_only_an_unknown_host_uses_is_a_warning(fleet, simulation):
    fleet.hosts["web1"]["keyops_keys"] = []
    fleet.members[1]["issuer"] = build_issuer(fleet.issuing, "ca1", days=90)
    add_station(fleet, "web1")
    simulation.world.clock.advance(days=15)
    fleet.unreachable = {"ca1"}
    fleet.run("people", limit="web1", fails_with="cannot renew its CRL")
    remove_hosts(fleet, "web2")

    screen = fleet.run("people", limit="web1").screen

    assert UNKNOWN_WEB2 in screen and "is due and was not renewed" in screen


def share_decryption_key(fleet, is_cloned=False):
    """Give web1 and web2 one archived key and nothing else, and return their items."""
    remove_hosts(fleet, "ca1", "safe")
    del fleet.variables["keyops_trusted_roots"]
    items = []
    for host, variables in fleet.hosts.items():
        items.append({"key": f"{fleet.directory}/{host}/mail.key", "usage": "key_agreement", "algorithm": "ec-p256"})
        variables.update(keyops_keys=[items[-1]], keyops_key_owner="mail@example.com")
    fleet.run("provision", limit="web1")
    if is_cloned:  # with the receipt, the second host archives nothing
        shutil.copytree(fleet.directory / "web1", fleet.directory / "web2", dirs_exist_ok=True)
    else:
        shutil.copy(items[0]["key"], items[1]["key"])
    fleet.run("provision", limit="web2")
    return items


def test_a_slice_replaces_a_shared_key_only_with_split_shared(fleet):
    first, _second = share_decryption_key(fleet)
    shared_id = key_id(first["key"])
    remove_hosts(fleet, "web2")

    message = fleet.run("rotate", UNKNOWN_WEB2, keyops_rotate_key_ids=[shared_id]).message

    assert "slicing" in message and "retire_host" in message
    assert key_id(first["key"]) == shared_id

    first["split_shared"] = True
    fleet.run("rotate", keyops_rotate_key_ids=[shared_id])
    assert key_id(first["key"]) != shared_id


@pytest.mark.parametrize("is_cloned", [False, True])
def test_retiring_a_deleted_host_frees_a_shared_key(fleet, is_cloned):
    first, _second = share_decryption_key(fleet, is_cloned)
    named = {"keyops_rotate_key_ids": [key_id(first["key"])]}
    remove_hosts(fleet, "web2")
    fleet.run("rotate", UNKNOWN_WEB2, check_mode=True, **named)

    retire(fleet, "web2")

    assert "web2" not in fleet.run("rotate", **named).screen
