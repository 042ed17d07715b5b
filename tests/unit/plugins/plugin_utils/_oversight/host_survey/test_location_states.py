# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Every location of a host has one state, and the audit, a compromise and a retirement each respond to it."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration import derived_items
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import location_findings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.host_survey import reading, search_scope
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.host_survey.survey import (
    AbsentKey,
    IdentifiedKey,
    NotSearched,
    UnreadableKey,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.incidents import (
    compromise_steps,
    retiring_keys,
    stolen_copies,
)

KEY_ID = "a" * 64
ON_TOKEN = "pkcs11:token=ops;object=www?module-path=/lib/p11.so"
ERROR = {"class": "TokenError", "message": "it failed"}


def build_row(key="/etc/www.key", **members):
    return {"key": key, "exists": True, "found": False, "key_id": KEY_ID, **members}


def survey(*rows, **members):
    return reading.read_searched_host("web1", {"searched": {"complete": True}, "results": list(rows), **members})


def list_filled(outcome):
    return {name for name, value in vars(outcome).items() if value}


UNSEEN = {"unchecked", "unseen_in_use"}
#: A host with one location; its state; the audit's findings; what a compromise and a retirement do.
CASES = {
    "declared": (survey(build_row()), IdentifiedKey, [], {"in_use"}, {"to_remove"}),
    "copy": (survey(build_row(found=True)), IdentifiedKey, [], {"others"}, {"to_remove"}),
    "foreign": (survey(build_row(found=True, key_id="b" * 64)), IdentifiedKey, [], set(), {"staying"}),
    "damaged": (survey(build_row(key_id=None, error=ERROR)), UnreadableKey, ["KL024"], UNSEEN, {"obstacles"}),
    "locked": (survey(build_row(key_id=None, found=True)), UnreadableKey, ["KL024"], {"unchecked"}, {"staying"}),
    "old library": (
        survey(build_row(key_id=None, algorithm="ml-dsa-65", error={**ERROR, "class": "AlgorithmUnavailable"})),
        UnreadableKey,
        ["KL024"],
        {"unchecked", "needing_library"},
        {"obstacles"},
    ),
    "absent": (survey(build_row(exists=False, key_id=None)), AbsentKey, [], set(), set()),
    "no token": (survey(build_row(ON_TOKEN, exists=False, error=ERROR)), NotSearched, ["KL027"], UNSEEN, {"obstacles"}),
    "skipped": (survey(not_looked_at=["/srv: denied"]), NotSearched, ["KL027"], {"unchecked"}, {"omissions"}),
    "limit": (
        survey(searched={"complete": False}),
        NotSearched,
        ["KL027"],
        {"problem", "has_reached_limit"},
        {"problem"},
    ),
    "malformed": (survey(5), NotSearched, ["KL026"], {"problem"}, {"problem"}),
    "no search": (survey(searched=None), NotSearched, ["KL026"], {"problem"}, {"problem"}),
}


@pytest.mark.parametrize(("host", "state", "findings", "compromise", "retirement"), CASES.values(), ids=CASES)
def test_each_state_has_a_response(host, state, findings, compromise, retirement):
    assert [type(location) for location in host.locations] == [state]
    assert [finding.kind.id for finding in location_findings.evaluate([host], None, [])] == findings
    assert list_filled(stolen_copies.find(host, {KEY_ID})) == compromise
    assert list_filled(retiring_keys.select(host, {KEY_ID}, ())) == retirement


@pytest.mark.parametrize(
    ("algorithm", "is_declared", "stolen", "stays_open"),
    [
        ("x25519", False, {"x25519"}, True),
        ("x25519", False, None, True),
        ("x25519", True, {"ec-p256"}, False),
        ("ml-dsa-65", False, {"ml-dsa-65"}, True),
        ("ml-dsa-65", True, {"ec-p256"}, False),
        (None, True, {"ec-p256"}, True),
        (None, False, {"ec-p256"}, False),
    ],
)
def test_a_refused_key_keeps_an_incident_open_if_it_may_be_stolen(algorithm, is_declared, stolen, stays_open):
    error = {**ERROR, "class": "AlgorithmUnavailable"}
    host = survey(build_row(key_id=None, found=not is_declared, algorithm=algorithm, error=error))
    fleet = {"web1": stolen_copies.find(host, {KEY_ID})}
    assert bool(compromise_steps.list_for_unavailable_algorithms(fleet, stolen)) == stays_open


def test_a_malformed_key_id_is_not_taken_for_another_key():
    host = survey(build_row(found=True, key_id="abc"))
    assert "malformed" in stolen_copies.find(host, {KEY_ID}).problem


def test_an_unreadable_successor_prevents_a_retirement():
    host = survey(build_row(), build_row("/etc/www.key.next", found=True, key_id=None))
    (obstacle,) = retiring_keys.select(host, (), ()).obstacles
    assert obstacle.cause.startswith("/etc/www.key.next: it cannot be read")


def test_a_predecessor_on_a_token_is_removed_with_the_options_of_its_key():
    old_id = "b" * 64
    old_key = f"pkcs11:serial=1;object=www.{old_id[:16]}?module-path=/lib/p11.so"
    kept = {"path": old_key, "kind": "predecessor", "key_id": old_id, "key": ON_TOKEN}
    host = survey(build_row(ON_TOKEN), build_row(old_key, found=True, key_id=old_id), kept_files=[kept])

    _current, old = retiring_keys.select(host, {old_id}, ()).to_remove
    assert (old.key.path, old.declared.path) == (old_key, ON_TOKEN)
    assert retiring_keys.select(host, (), ()).staying == []


def test_a_key_for_which_no_item_has_a_pin_stays_on_its_token():
    other = "pkcs11:token=other;object=www.next?module-path=/lib/p11.so"
    host = survey(build_row(ON_TOKEN), build_row(other, found=True, key_id="b" * 64))
    assert retiring_keys.select(host, {"b" * 64}, ()).staying == [other]


def test_an_unreadable_successor_on_a_token_prevents_a_retirement():
    successor = build_row(ON_TOKEN.replace("www", "www.next"), found=True, key_id=None, error=ERROR)
    (obstacle,) = retiring_keys.select(survey(build_row(ON_TOKEN), successor), (), ()).obstacles
    assert "give it another label" in obstacle.remedy.text


@pytest.mark.parametrize("library", ["/lib/p11.so", "/tmp/lib_p11.so", "/tmp/p11.so"])
def test_only_a_location_in_the_same_library_inherits_a_pin(library):
    items = {ON_TOKEN: {"key": ON_TOKEN, "pin": "123456"}}
    options = derived_items.find_recovery_options(f"pkcs11:token=ops;object=www.next?module-path={library}", items)
    assert ("pin" in options) == (library == "/lib/p11.so")


def test_only_the_members_of_other_modules_are_dropped():
    near_key = {"key": "/etc/www.key", "rotation_dir": "/var/old", "pasphrase": "misspelt"}
    token = {"uri": "pkcs11:token=ops", "pinn": "misspelt"}
    options = {"search": {"near_keys": [{**near_key, "state": "absent"}, 5]}, "tokens": [{**token, "probe": True}]}
    assert search_scope.drop_other_options(options) == {"search": {"near_keys": [near_key, 5]}, "tokens": [token]}


def test_the_search_covers_the_directories_and_passphrases_of_the_keys():
    near_keys = [
        {"key": "/srv/a/www.key", "passphrase": "one", "rotation_dir": "/var/old"},
        {"key": "/etc/mail.key", "passphrase": "two", "rotation_dir": None},
        {"key": ON_TOKEN, "passphrase": None, "rotation_dir": None},
    ]
    search = {"paths": ["/etc"], "passphrases": [{"passphrase": "two"}], "missing_paths": "fail"}
    assert search_scope.resolve({**search, "near_keys": None})["missing_paths"] == "fail"
    assert search_scope.resolve({**search, "near_keys": near_keys}) == {
        "paths": ["/etc", "/srv/a", "/var/old"],
        "passphrases": [{"passphrase": "two"}, {"passphrase": "one"}],
        "missing_paths": "tell",
        "near_keys": near_keys[2:],
    }
