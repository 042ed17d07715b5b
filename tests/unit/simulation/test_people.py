# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbook ``people`` for each event in a person's life. The simulation's checks apply to every run as well."""

import base64
import datetime
import itertools
import json
import re

import pytest
from cryptography import x509
from simulation import history, runner
from simulation.checks import deliveries
from simulation.checks.transition import Broken
from simulation.clock import Clock
from simulation.faults import Fault
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.runner import Manner
from simulation.staff_site import StaffSite

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.people import packing, releases
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import key_recovery
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people import leftovers, orders

_CAREFULLY = Manner(is_previewed=True, is_repeated=True)


def _succeed(site, manner=None, **variables):
    outcome = site.run(manner, **variables)
    assert outcome.succeeded, outcome.message
    return outcome


def _yesterday(site):
    return site.clock.now().date() - datetime.timedelta(days=1)


def _is_banned(site, key):
    return site.simulation.state.vault.has(f"freezes/ban/{key.key_id}")


def test_a_new_person_gets_one_file_and_only_its_decryption_key_is_archived(staff_site):
    staff_site.staff.is_spreadsheet = True
    person = staff_site.staff.hire()

    result = _succeed(staff_site).artifacts["keyops_result"]

    assert (result["playbook"], result["outcome"]) == ("people", "done")
    counted = {name for name, count in result["counts"].items() if count == 1}
    assert counted == {"hosts", "listed", "with_keys", "changed", "files", "pages"}
    (parcel,) = staff_site.list_parcels(person)
    decrypting, signing = staff_site.list_keys(parcel)
    assert signing.signs
    assert list(staff_site.simulation.state.vault.records) == [decrypting.key_id]
    assert not staff_site.simulation.state.copies
    assert not staff_site.list_names("certificates")
    (row,) = json.loads((staff_site.staff.directory / "waiting.json").read_text())
    assert (row["email"], row["files"]) == (person.addresses[0], list(map(str, staff_site.staff.list_waiting("files"))))


def test_waiting_files_stay_in_the_table_when_their_directory_is_named_through_a_link(staff_site, tmp_path):
    staff = staff_site.staff
    staff.hire()
    _succeed(staff_site)
    link = tmp_path / "link"
    link.symlink_to(staff.directory)

    outcome = playbooks.play(staff_site.simulation.world.build_site(), Run("people", {"keyops_people_dir": str(link)}))

    assert outcome.succeeded, outcome.message
    assert "leaves out" not in outcome.output
    (row,) = json.loads((link / "waiting.json").read_text())
    assert [*row["files"], row["page"]] == [str(path) for path in (*link.glob("files/*"), *link.glob("pages/*"))]


def test_the_result_tells_what_a_run_waits_for_and_who_has_failed(staff_site):
    person = staff_site.supply()
    result = _succeed(staff_site, **staff_site.order(person, "lost_device")).artifacts["keyops_result"]
    assert (result["outcome"], result["counts"]["histories"]) == ("waiting", 1)
    assert result["request_id"]

    twin = staff_site.staff.hire()
    twin.addresses = person.addresses
    result = staff_site.run().artifacts["keyops_result"]
    assert result["outcome"] == "failed"
    assert (twin.id, "OptionError") in [(row["key"], row["error_class"]) for row in result["failed_keys"]]

    person.left = _yesterday(staff_site)
    result = staff_site.run(keyops_people_profile="pager").artifacts["keyops_result"]
    assert [row["key"] for row in result["failed_keys"] if "stops deliveries" in row["remedy"]] == [None]


def test_the_profile_mobile_gives_each_key_a_file_and_a_departure_withdraws_all(staff_site):
    staff_site.staff.station.variables["keyops_people_profile"] = "mobile"
    person = staff_site.staff.hire()
    assert "move the 2 file(s)" in _succeed(staff_site).screen

    (parcel,) = staff_site.list_parcels(person)
    assert len(parcel.keys) == 2
    (row,) = json.loads((staff_site.staff.directory / "waiting.json").read_text())
    assert row["files"] == list(map(str, staff_site.staff.list_waiting("files")))

    person.left = _yesterday(staff_site)
    _succeed(staff_site)
    assert staff_site.list_names("files") == staff_site.list_names("pages") == []


@pytest.mark.full
def test_a_delivery_that_waits_for_a_declared_root_is_not_started_again(staff_site):
    person = staff_site.staff.hire()
    _succeed(staff_site, _CAREFULLY, keyops_trusted_roots=[{"certificate": "undeclared.pem"}])
    (parcel,) = staff_site.list_parcels(person)
    assert parcel.name.endswith("-1.p12")


@pytest.mark.full
def test_only_an_added_device_selects_a_certificate_of_its_history(staff_site):
    person = staff_site.supply()
    staff_site.staff.station.variables["keyops_people_profile"] = "mobile"
    pages = []
    for kind in ("lost_device", "add_device"):
        order = staff_site.order(person, kind)
        assert ("signed message" in _succeed(staff_site, **order).screen) == (kind == "lost_device")
        staff_site.approve()
        _succeed(staff_site, **order)
        pages += [parcel.page for parcel in staff_site.take(person)]

    selected = [re.findall(r"Certificate for (\w+)", page) for page in pages]
    assert selected == [["encryption", "signing"], [], ["signing"], ["encryption"]]
    assert re.search(r"Serial .*", pages[3])[0] in pages[0]
    assert ["colleagues" in page for page in pages] == [True, False, False, False]
    assert all("SHA-256" in page for page in pages)


@pytest.mark.full
@pytest.mark.parametrize(
    ("variables", "succeeds"),
    [
        ({"keyops_people_profile": "pager"}, False),
        ({"keyops_people_domains": ["@example.com"]}, False),
        ({"keyops_people_domains": "{{ undefined_domains }}"}, False),
        ({"keyops_people_page_text": ["a list"]}, False),
        ({"keyops_trusted_roots": ["missing.pem", {"certificate": "undeclared.pem"}]}, True),
    ],
)
def test_a_mistake_in_the_settings_of_files_and_pages_stops_no_revocation(staff_site, variables, succeeds):
    person = staff_site.supply()
    keys = staff_site.list_keys(staff_site.list_parcels(person)[0])
    outcome = staff_site.run(**staff_site.order(person, "lost_device"), **variables)
    assert outcome.succeeded == succeeds
    assert next(iter(variables)) in outcome.screen
    assert all(map(staff_site.is_revoked, keys))


@pytest.mark.full
def test_mail_domains_give_nobody_new_keys_and_stop_no_departure(staff_site):
    person, guest = staff_site.staff.hire(), staff_site.staff.hire("gus@partner.example")
    person.set_addresses("uma@example.com", "uma@tenant.example")
    _succeed(staff_site)
    staff_site.staff.take()
    _succeed(staff_site)

    screen = staff_site.run(keyops_people_domains=["example.com"]).screen
    assert "Addresses left out by keyops_people_domains (1): uma@tenant.example" in screen
    assert f"Rows left out by keyops_people_domains (1): {guest.id}" in screen
    assert f"{guest.id}: no address is in" in screen
    assert "No longer listed" not in screen

    guest.left = _yesterday(staff_site)
    _succeed(staff_site, keyops_people_domains=["example.com"])
    assert all(map(staff_site.is_revoked, staff_site.list_keys(staff_site.list_parcels(guest)[0])))
    assert len(staff_site.list_parcels(person)) == 1


def test_the_main_address_is_first_in_the_certificates(staff_site):
    person = staff_site.staff.hire()
    person.set_addresses("zoe@example.com", "alias@example.com")
    _succeed(staff_site)

    receipts = list(staff_site.staff.work_directory.with_name("delivered").iterdir())
    assert len(receipts) == 2
    for path in receipts:
        extensions = x509.load_pem_x509_certificate(path.read_bytes()).extensions
        names = extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        assert [name.value for name in names] == person.addresses


def test_certificates_are_published_once_the_file_is_taken(staff_site):
    person = staff_site.supply()

    outcome = _succeed(staff_site, _CAREFULLY)

    assert "missing" not in outcome.screen
    assert json.loads((staff_site.staff.directory / "waiting.json").read_text()) == []
    assert len(staff_site.list_names("certificates")) == 2
    assert len(staff_site.list_parcels(person)) == 1


@pytest.mark.parametrize(("days", "count"), [(25, 0), (65, 1), (400, 1)])
def test_new_keys_are_delivered_when_a_certificate_is_due(staff_site, days, count):
    person = staff_site.supply()
    staff_site.clock.advance(days=days)

    _succeed(staff_site, _CAREFULLY)

    assert len(staff_site.take(person)) == count
    assert not staff_site.simulation.state.revoked
    assert not staff_site.simulation.state.vault.has("requests/")


@pytest.mark.parametrize(("name", "address"), [("Uma Roth", None), (None, "roth@example.com")])
def test_a_new_name_or_address_gets_new_keys_of_the_same_owner(staff_site, name, address):
    person = staff_site.supply()
    person.names.append(name or person.names[-1])
    person.set_addresses(address or person.addresses[0])

    _succeed(staff_site, _CAREFULLY)

    (parcel,) = staff_site.take(person)
    identities = [deliveries.read_identity(certificate) for certificate in parcel.list_certificates()]
    assert identities == [(person.names[-1], set(person.addresses))] * 2
    assert [records[0]["key_owner"] for records in staff_site.simulation.state.vault.records.values()] == [
        person.id
    ] * 2


def test_a_departure_revokes_the_keys_and_withdraws_the_file(staff_site):
    person = staff_site.staff.hire()
    _succeed(staff_site)
    person.left = _yesterday(staff_site)

    _succeed(staff_site)

    (parcel,) = staff_site.list_parcels(person)
    assert all(map(staff_site.is_revoked, staff_site.list_keys(parcel)))
    assert staff_site.list_names("files") == staff_site.list_names("pages") == []


def test_a_departure_ends_the_whole_history_and_a_return_brings_new_keys(staff_site):
    person = staff_site.supply()
    staff_site.clock.advance(days=65)
    _succeed(staff_site)
    staff_site.take(person)
    person.left = staff_site.clock.now().date()

    _succeed(staff_site)
    assert not staff_site.simulation.state.revoked

    staff_site.clock.advance(days=1)
    _succeed(staff_site, _CAREFULLY)
    assert len(staff_site.simulation.state.revoked) == 4
    assert not staff_site.list_names("certificates")

    person.left = None
    _succeed(staff_site, _CAREFULLY)
    (parcel,) = staff_site.take(person)
    assert not any(map(staff_site.is_revoked, staff_site.list_keys(parcel)))


def test_a_resend_revokes_only_the_former_signing_certificate(staff_site):
    person = staff_site.supply()

    _succeed(staff_site, _CAREFULLY, **staff_site.order(person, "resend"))

    old, _new = staff_site.list_parcels(person)
    assert list(map(staff_site.is_revoked, staff_site.list_keys(old))) == [False, True]
    assert not staff_site.simulation.state.vault.has("requests/")


@pytest.mark.parametrize(("kind", "is_lost"), [("new_device", False), ("lost_device", True)])
def test_a_device_gets_new_keys_at_once_and_the_old_ones_after_a_quorum(staff_site, kind, is_lost):
    person = staff_site.supply()
    decrypting, signing = staff_site.list_keys(*staff_site.list_parcels(person))
    order = staff_site.order(person, kind)

    _succeed(staff_site, _CAREFULLY, **order)
    (new,) = staff_site.take(person)
    assert not new.is_history
    assert staff_site.is_revoked(signing)
    assert staff_site.is_revoked(decrypting) == _is_banned(staff_site, decrypting) == is_lost

    staff_site.approve()
    _succeed(staff_site, _CAREFULLY, **order)
    (old,) = staff_site.take(person)
    assert decrypting in staff_site.list_keys(old)
    assert not any(key.signs for key in staff_site.list_keys(old))

    staff_site.clock.advance(days=10)
    assert [problem.id for problem in staff_site.run(**order).problems] == ["order-not-started"]
    assert not staff_site.take(person)


def test_an_address_that_passes_on_takes_no_key_with_it(staff_site):
    first = staff_site.supply()
    address = first.addresses[0]
    first.left = _yesterday(staff_site)
    _succeed(staff_site)
    second = staff_site.staff.hire(address)
    _succeed(staff_site)
    staff_site.take(second)
    order = staff_site.order(second, "new_device")

    _succeed(staff_site, **order)
    staff_site.approve()
    _succeed(staff_site, **order)

    (foreign,) = staff_site.list_parcels(first)
    assert staff_site.list_parcels(second)[-1].is_history
    assert all(foreign.keys.keys().isdisjoint(parcel.keys) for parcel in staff_site.list_parcels(second))


def test_a_rebuilt_station_issues_nothing_twice(staff_site):
    person = staff_site.supply()
    staff_site.staff.station.install()

    _succeed(staff_site)

    assert len(staff_site.list_parcels(person)) == 1
    assert len(staff_site.list_names("certificates")) == 2


def test_a_ban_withdraws_the_waiting_file_and_brings_another(staff_site):
    person = staff_site.staff.hire()
    _succeed(staff_site)
    (banned,) = staff_site.list_parcels(person)
    variables = {"keyops_compromised_keys": [staff_site.list_keys(banned)[0].key_id], "keyops_reason": "stolen"}
    outcome = staff_site.simulation.run(Run("compromise", variables))
    assert outcome.succeeded
    assert "Run the playbook people" in outcome.screen

    _succeed(staff_site, _CAREFULLY)

    (new,) = staff_site.take(person)
    assert new is not banned
    assert len(new.keys) == 2


def test_the_unfinished_keys_of_a_vanished_row_leave_the_station(staff_site):
    staff_site.supply()
    person = staff_site.staff.hire()
    staff_site.simulation.world.is_ca_on_controller = False
    staff_site.run(Manner(Fault("outage", "ca")))
    assert staff_site.simulation.state.copies
    person.is_listed = False

    _succeed(staff_site, _CAREFULLY)

    assert not staff_site.simulation.state.copies


def test_any_run_writes_a_history_whose_keys_are_recovered(staff_site, monkeypatch):
    person = staff_site.supply()
    order = staff_site.order(person, "new_device")
    _succeed(staff_site, **order)
    staff_site.approve()
    with monkeypatch.context() as patches:
        patches.setattr(packing, "pack", _fail_with_full_disk)
        assert not staff_site.run(**order).succeeded

    _succeed(staff_site, _CAREFULLY)

    assert staff_site.list_parcels(person)[-1].is_history


@pytest.mark.parametrize("has_nightly_run", [True, False])
def test_keys_of_an_unlogged_recovery_are_removed_and_need_no_new_approval(staff_site, monkeypatch, has_nightly_run):
    person = staff_site.supply()
    order = staff_site.order(person, "new_device")
    _succeed(staff_site, **order)
    staff_site.approve()
    with monkeypatch.context() as patches:
        patches.setattr(key_recovery, "_log_recovery", _fail_with_full_disk)
        patches.setattr(leftovers, "remove", lambda _run: None)  # as if the run had been killed
        assert not staff_site.run(**order).succeeded
    assert staff_site.simulation.state.copies

    if has_nightly_run:
        _succeed(staff_site, _CAREFULLY)
        assert not staff_site.simulation.state.copies
    _succeed(staff_site, _CAREFULLY, **order)

    assert staff_site.list_parcels(person)[-1].is_history


@pytest.mark.parametrize("is_packed", [True, False])
def test_a_departure_does_not_warn_of_the_keys_of_a_history(staff_site, monkeypatch, is_packed):
    person = staff_site.supply()
    order = staff_site.order(person, "new_device")
    _succeed(staff_site, **order)
    staff_site.approve()
    with monkeypatch.context() as patches:
        if not is_packed:
            patches.setattr(packing, "pack", _fail_with_full_disk)
        assert staff_site.run(**order).succeeded == is_packed
    person.left = _yesterday(staff_site)

    assert "may still exist" not in _succeed(staff_site).screen
    assert not staff_site.simulation.state.copies


def test_check_mode_predicts_no_change_while_a_history_waits_for_the_agents(staff_site):
    order = staff_site.order(staff_site.supply(), "new_device")
    _succeed(staff_site, **order)

    assert not _succeed(staff_site, Manner(is_previewed=True)).changed
    assert not _succeed(staff_site, Manner(is_previewed=True), **order).changed

    staff_site.clock.advance(days=8)  # the request has expired
    assert _succeed(staff_site, Manner(is_previewed=True), **order).changed


def test_the_checks_notice_an_order_that_starts_again(staff_site, monkeypatch):
    order = staff_site.order(staff_site.supply(), "resend")
    _succeed(staff_site, **order)
    monkeypatch.setattr(orders, "find_repeated", lambda *_arguments: None)

    with pytest.raises(Broken, match="people: no cause"):
        staff_site.run(**order)


@pytest.mark.parametrize(("module", "function", "count"), [(packing, "pack", 1), (releases, "release", 2)])
def test_a_delivery_that_is_finished_after_its_expiry_ends_in_valid_keys(
    staff_site, monkeypatch, module, function, count
):
    person = staff_site.staff.hire()
    with monkeypatch.context() as patches:
        patches.setattr(module, function, _fail_with_full_disk)
        assert not staff_site.run().succeeded
    staff_site.clock.advance(days=100)

    _succeed(staff_site, _CAREFULLY)

    assert len(staff_site.list_parcels(person)) == count
    certificates = deliveries.find_latest(staff_site.list_parcels(person)).values()
    assert [certificate.not_valid_after_utc > staff_site.clock.now() for certificate in certificates] == [True, True]


def _fail_with_full_disk(*_arguments):
    raise FileError("the disk is full", offer("free some space", "free_space"))


def _deliver_with_kill(number):
    """Kill a first delivery, take whatever it has released, and finish it. Return False if the kill comes too late."""
    with history.create_directory() as directory, runner.start(directory, Clock(), playbooks.play, print) as simulation:
        site = StaffSite(simulation)
        person = site.staff.hire()
        if not site.run(Manner(Fault("kill", number))).was_killed:
            return False
        site.take(person)

        _succeed(site)

        (parcel,) = site.list_parcels(person)
        assert len(parcel.keys) == 2
        return True


@pytest.mark.full
def test_a_delivery_that_is_killed_at_any_point_ends_in_one_file():
    last = next(number for number in itertools.count(1) if not _deliver_with_kill(number))

    assert last > 20


@pytest.mark.parametrize("check_mode", [False, True])
def test_retiring_the_station_names_the_people_with_open_deliveries(staff_site, check_mode):
    served = staff_site.staff.hire()
    waiting = staff_site.supply()
    staff_site.take(served)
    _succeed(staff_site, **staff_site.order(waiting, "new_device"))
    variables = {"keyops_host": staff_site.staff.station.name, "keyops_reason": "replaced"}

    outcome = staff_site.simulation.run(Run("retire_host", variables, check_mode=check_mode))

    assert outcome.succeeded, outcome.message
    assert f"{waiting.id}: the history is unfinished" in outcome.screen
    assert f"{waiting.id}: take " in outcome.screen
    assert all(name in outcome.screen for name in staff_site.list_names("pages"))
    assert f"{served.id}: " not in outcome.screen
    assert "delete people/ in the state directory" in outcome.screen


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("keeps_name", [False, True])
def test_the_agents_are_cautioned_if_a_row_has_become_another_person(staff_site, keeps_name):
    person = staff_site.supply()
    person.set_addresses("dan@example.com")
    if not keeps_name:
        person.names.append("Dan Eck")
    _succeed(staff_site, keyops_people_confirm=person.id)

    outcome = _succeed(staff_site, **staff_site.order(person, "add_device"))

    assert ("certified for another name and address" in outcome.screen) != keeps_name


def test_the_agents_are_told_of_a_key_whose_address_has_passed_on(staff_site):
    person = staff_site.supply()
    address = person.addresses[0]
    person.set_addresses("new@example.com")
    staff_site.staff.hire(address)

    outcome = _succeed(staff_site, **staff_site.order(person, "new_device"))

    caution = f"now another person's: {address}"
    assert caution in outcome.screen
    objects = staff_site.simulation.state.vault.objects
    (request,) = [
        content for path, content in objects.items() if path.startswith("requests/") and b"payload" in content
    ]
    assert caution in json.loads(base64.b64decode(json.loads(request)["payload"]))["reason"]


def test_a_corrected_address_withdraws_the_waiting_file(staff_site):
    person = staff_site.staff.hire("outsider@example.com")
    _succeed(staff_site)
    person.set_addresses("corrected@example.com")

    _succeed(staff_site, _CAREFULLY)

    wrong, corrected = staff_site.list_parcels(person)
    assert all(map(staff_site.is_revoked, staff_site.list_keys(wrong)))
    assert staff_site.take(person) == [corrected]


def test_an_added_device_gets_its_keys_and_nothing_is_revoked(staff_site):
    person = staff_site.supply()
    decrypting, _signing = staff_site.list_keys(*staff_site.list_parcels(person))
    order = staff_site.order(person, "add_device")

    _succeed(staff_site, _CAREFULLY, **order)
    assert [key.signs for key in staff_site.list_keys(*staff_site.take(person))] == [True]
    staff_site.approve()
    _succeed(staff_site, **order)

    assert staff_site.list_keys(*staff_site.take(person)) == [decrypting]
    assert not staff_site.simulation.state.revoked


@pytest.mark.parametrize("event", ["page taken", "about to expire"])
def test_the_address_book_waits_for_the_page_of_a_renewal(staff_site, event):
    person = staff_site.supply()
    staff_site.clock.advance(days=65)
    _succeed(staff_site)
    published = staff_site.staff.list_waiting("certificates")[0]
    old = published.read_text()
    staff_site.staff.take(person, ("files",))
    _succeed(staff_site)
    assert published.read_text() == old

    if event == "page taken":
        staff_site.take(person)
    else:
        staff_site.clock.advance(days=23)
    _succeed(staff_site)

    assert published.read_text() != old
