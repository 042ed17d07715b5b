# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The pure plan of the playbook people. A ``Company`` carries each plan out as a successful run would."""

from __future__ import annotations

import csv
import datetime
import io
import itertools
import random
from dataclasses import replace

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError, StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, paths, times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.failures import Failure
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.delivered_keys import DeliveredFacts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.removal import people_evidence
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import history_requests
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import people as ledger_people
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.archive_defects import ArchiveDefect
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import notes, person_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.people import People
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.person import (
    CESSATION,
    KEY_COMPROMISE,
    Cause,
    DeliveredKey,
    Stage,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people import (
    file_names,
    orders,
    plans,
    row_changes,
    staff_list,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people.plan_inputs import Observed, Wanted
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people.row_changes import Kind
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people.staff_list import (
    Mistake,
    Row,
    StaffList,
)

ANNA = Row("007", "Anna", ("anna@example.com",))
BEN = Row("8", "Ben", ("ben@example.com",))
USAGES = {"mail": "key_agreement", "sign": "signature"}
PAST = datetime.date(2029, 12, 31)


class Company:
    """A list, a vault and a station."""

    def __init__(self, *rows):
        self.rows = list(rows)
        self.mistakes = []
        self.now = datetime.datetime(2030, 1, 1, tzinfo=datetime.UTC)
        self.skew = datetime.timedelta()
        self.entries = dict.fromkeys(USAGES, "fingerprint")
        self.people = People({})
        self.work = {}
        self.waiting = set()
        self.observed = {}
        self.wanted = {"signing_entries": frozenset({"sign"})}
        self.has_departures = True
        self.domains = ()
        self.station = "station"
        self._key_ids = (f"{number:064x}" for number in itertools.count(1))

    def plan(self, order=None, reason="ticket 1", departures=None):
        self.now += datetime.timedelta(minutes=1)
        staff = StaffList(self.rows, self.mistakes, [], has_departures=self.has_departures, domains=self.domains)
        wanted = Wanted(
            staff, self.entries, datetime.timedelta(days=30), order or {}, reason, departures, **self.wanted
        )
        station = {"time": times.format_time(self.now + self.skew), "work": self.work, "waiting": list(self.waiting)}
        return plans.plan(wanted, Observed(self.now, self.station, station, self.people, ["station"], **self.observed))

    def store(self, plan):
        by_id = {**self.people.by_id, **{name: planned.after for name, planned in plan.people.items()}}
        departed = frozenset(name for name, person in by_id.items() if person.left)
        self.people = replace(self.people, by_id=by_id, departed=departed)

    def run(self, *arguments, stage=Stage.READY, **options):
        """Store a plan, and take its deliveries of new keys to a stage."""
        plan = self.plan(*arguments, **options)
        self.store(plan)
        for name, person in self.people.by_id.items():
            for delivery in person.deliveries:
                if delivery.is_in_progress and not delivery.is_history:
                    self.people.by_id[name] = person.with_delivery(self._advance(person, delivery, stage))
        return plan

    def _advance(self, person, delivery, stage):
        digest = "" if stage is Stage.STARTED else "digest"
        self.work[delivery.token] = {"keys": {}, "digest": digest, "is_released": stage is Stage.READY}
        if stage is Stage.STARTED:
            return delivery
        keys = tuple(self.build_key(entry) for entry in delivery.entries)
        name = file_names.name_delivery(person, delivery)
        file, page = f"{name}.p12", f"{name}.txt"
        if stage is Stage.READY:
            self.waiting |= {file, page}
        return replace(delivery, stage=stage, keys=keys, digest=digest, file=file, page=page, waiting=(file, page))

    def build_key(self, entry):
        start, end = map(times.format_time, (self.now, self.now + datetime.timedelta(days=365)))
        return DeliveredKey(next(self._key_ids), entry, USAGES[entry], digest="d", not_before=start, not_after=end)

    def settle(self):
        """Deliver, have everything taken, and let a run notice that."""
        self.run()
        self.waiting.clear()
        self.run()
        self.work.clear()
        return self

    def get_key_id(self, entry, person_id="007"):
        return self.people.by_id[person_id].find_current()[entry][1].key_id


@pytest.fixture
def company():
    return Company(ANNA, BEN).settle()


def list_started(plan):
    """Return the cause and the entries of each new delivery, by person."""
    started = {}
    for name, planned in plan.people.items():
        for delivery in planned.after.deliveries:
            if delivery.number >= planned.before.next_number:
                started.setdefault(name, []).append((delivery.cause, delivery.entries))
    return started


def list_revocations(plan, person_id="007"):
    return {(revocation.key_id, revocation.reason) for revocation in plan.people[person_id].after.revocations}


def is_idle(plan):
    return all(planned.before == planned.after for planned in plan.people.values()) and not plan.mistakes


BOTH = ("mail", "sign")


def test_joiner_gets_one_delivery_with_all_keys():
    assert list_started(Company(ANNA).plan()) == {"007": [(Cause.JOINED, BOTH)]}


def test_nothing_changes_once_everyone_has_keys(company):
    assert is_idle(company.plan())


def test_a_file_that_waits_is_not_issued_again():
    company = Company(ANNA)
    company.run()
    assert is_idle(company.plan())


def take_one_of_two_files():
    company = Company(ANNA)
    company.run()
    person = company.people.by_id["007"]
    (delivery,) = person.deliveries
    second = delivery.file.replace(".p12", "-signing-2.p12")
    delivery = replace(delivery, further_files=(second,), waiting=(*delivery.waiting, second))
    company.people.by_id["007"] = person.with_delivery(delivery)
    company.waiting = {second}
    company.run()
    return company


def test_a_delivery_is_taken_with_its_last_file():
    company = take_one_of_two_files()
    assert not company.people.by_id["007"].find_taken()
    assert is_idle(company.plan())
    company.waiting.clear()
    assert tuple(company.plan().people["007"].after.find_taken()) == BOTH


def test_withdrawing_a_partly_taken_delivery_revokes_all_its_keys():
    company = take_one_of_two_files()
    company.rows[0] = replace(ANNA, name="Anna Wed")
    assert list_revocations(company.plan()) == {(company.get_key_id(entry), CESSATION) for entry in BOTH}


@pytest.mark.parametrize(("days", "expected"), [(334, {}), (336, {"007": [(Cause.DUE, BOTH)]})])
def test_due_certificates_get_new_keys(days, expected):
    company = Company(ANNA).settle()
    company.now += datetime.timedelta(days=days)
    assert list_started(company.plan()) == expected


@pytest.mark.parametrize("change", [{"name": "Anna Wed"}, {"addresses": ("wed@example.com",)}])
def test_new_name_or_address_gets_new_keys_and_revokes_nothing(company, change):
    company.rows[0] = replace(ANNA, **change)
    plan = company.plan()
    assert list_started(plan) == {"007": [(Cause.CHANGED, BOTH)]}
    assert not list_revocations(plan)


def test_new_entry_gets_only_its_own_key():
    company = Company(ANNA)
    del company.entries["sign"]
    company.settle().entries["sign"] = "fingerprint"
    assert list_started(company.plan()) == {"007": [(Cause.MISSING, ("sign",))]}


def test_new_entry_joins_a_delivery_that_waits_for_its_ca():
    company = Company(ANNA)
    del company.entries["sign"]
    company.run(stage=Stage.STARTED)
    company.entries["sign"] = "fingerprint"
    (delivery,) = company.run(stage=Stage.STARTED).people["007"].after.deliveries
    assert delivery.entries == BOTH
    assert is_idle(company.plan())


@pytest.mark.parametrize("entries", [{"mail": "fingerprint"}, {"mail": "fingerprint", "sign": "corrected"}])
def test_changed_or_removed_entry_gives_up_only_its_own_key(entries):
    company = Company(ANNA)
    company.run(stage=Stage.STARTED)
    (work,) = company.work.values()  # pylint: disable=unbalanced-dict-unpacking
    work["keys"] = {"mail.key": "a" * 64, "sign.key": "b" * 64}
    origins = {key_id: {("station", location)} for location, key_id in work["keys"].items()}
    company.observed["origins"] = origins
    company.entries = entries

    plan = company.plan()

    (delivery,) = plan.people["007"].after.deliveries
    assert delivery.is_in_progress and delivery.entries == tuple(entries)
    assert list_revocations(plan) == {("b" * 64, CESSATION)}
    assert list(people_evidence.collect_leftovers(delivery, work, origins)) == ["sign.key"]
    company.store(plan)
    assert is_idle(company.plan())


def test_undone_correction_does_not_reuse_the_abandoned_key():
    company = Company(ANNA)
    names = []
    for fingerprint in ("first", "second", "first"):
        company.entries["sign"] = fingerprint
        (delivery,) = company.run(stage=Stage.STARTED).people["007"].after.deliveries
        names.append(delivery.name_key("sign"))
    assert names == ["sign", "sign_2", "sign_3"]


@pytest.mark.parametrize(("fingerprint", "abandoned"), [("fingerprint", ()), ("rsa", ("sign",))])
def test_delivery_from_a_note_of_version_1_continues(fingerprint, abandoned):
    company = Company(ANNA)
    anna = company.run(stage=Stage.STARTED).people["007"].after
    spec = canonical.hash_bytes(canonical.dumps(["Anna", ["anna@example.com"], ["fingerprint"] * 2]))
    company.people.by_id["007"] = anna.with_delivery(replace(anna.deliveries[0], fingerprints=(), spec=spec))
    company.entries["sign"] = fingerprint
    company.wanted["variants"] = {"sign": ("rsa", "fingerprint")}

    (delivery,) = company.plan().people["007"].after.deliveries

    assert delivery.is_in_progress and delivery.abandoned == abandoned


@pytest.mark.parametrize("stage", [Stage.STARTED, Stage.READY])
def test_mail_domains_restart_only_a_delivery_that_has_no_file(stage):
    company = Company(replace(ANNA, addresses=("anna@tenant.example", *ANNA.addresses)))
    company.run(stage=stage)
    company.rows = [ANNA]
    company.domains = {"example.com"}
    plan = company.plan()
    assert plan.changes["007"].kind is Kind.RESPELLED
    assert bool(list_started(plan)) == (stage is Stage.STARTED)


def test_vanished_row_is_named_and_changes_nothing(company):
    del company.rows[0]
    plan = company.plan()
    assert plan.vanished == ["007"]
    assert is_idle(plan)


def test_row_with_a_mistake_has_not_vanished_and_holds_back_nobody(company):
    company.rows = [replace(BEN, name="Benjamin")]
    company.mistakes = [Mistake("007", "line 2: the date is ambiguous")]
    plan = company.plan()
    assert (plan.vanished, list(plan.mistakes), list(list_started(plan))) == ([], ["007"], ["8"])


@pytest.mark.parametrize("written_id", ["007", "007\xa0"])
def test_row_that_is_not_unicode_revokes_nothing_and_stops_no_departure_or_order(company, tmp_path, written_id):
    path = tmp_path / "staff.csv"
    rows = [f"{written_id},Søren,{ANNA.addresses[0]},{PAST}", f"8,{BEN.name},{BEN.addresses[0]},{PAST}"]
    path.write_text("\n".join(["id,name,email,left", *rows]), "cp1252")
    staff = staff_list.read(str(path))
    company.rows, company.mistakes = staff.rows, staff.mistakes

    plan = company.plan()
    assert (plan.vanished, len(plan.mistakes)) == ([], 1)
    assert plan.people["007"].after == plan.people["007"].before
    assert plan.people["8"].after.left
    assert (company.get_key_id(BOTH[0]), KEY_COMPROMISE) in list_revocations(company.plan({"007": Cause.LOST_DEVICE}))


@pytest.mark.parametrize(("left", "has_left"), [(PAST, True), (datetime.date(2030, 1, 1), False)])
def test_departure_counts_from_the_day_after_its_date(company, left, has_left):
    company.rows[0] = replace(ANNA, left=left)
    assert bool(company.plan().people["007"].after.left) == has_left


def test_departure_withdraws_a_waiting_file_and_a_return_brings_new_keys():
    company = Company(ANNA)
    company.run()
    company.rows[0] = replace(ANNA, left=PAST)
    (delivery,) = company.run().people["007"].after.deliveries
    assert delivery.is_withdrawn
    company.rows[0] = ANNA
    assert list_started(company.plan()) == {"007": [(Cause.RETURNED, BOTH)]}


def test_list_does_not_end_a_departure_that_compromise_has_recorded(company):
    company.people = replace(company.people, departed=frozenset({"007"}))
    company.now += datetime.timedelta(days=360)
    plan = company.plan()
    assert list(list_started(plan)) == ["8"]
    assert "compromise has recorded their departure" in plan.people["007"].advice[0].format()


@pytest.mark.parametrize(
    ("size", "leaving", "confirmed", "recorded"),
    [(20, 10, None, 10), (20, 11, None, 0), (20, 11, 12, 0), (20, 11, 11, 11), (110, 11, None, 11), (109, 11, None, 0)],
)
def test_many_departures_need_their_number_as_confirmation(size, leaving, confirmed, recorded):
    company = Company(*(Row(f"p{number}", "Name", (f"p{number}@example.com",)) for number in range(size)))
    company.run()
    company.rows[:leaving] = [replace(row, left=PAST) for row in company.rows[:leaving]]
    plan = company.plan(departures=confirmed)
    assert sum(bool(planned.after.left) for planned in plan.people.values()) == recorded
    assert len(plan.mistakes) == leaving - recorded


def test_former_staff_without_keys_need_no_confirmation():
    plan = Company(*(Row(f"p{number}", "Name", (), PAST) for number in range(20))).plan()
    assert not plan.mistakes and not list_started(plan)


def test_clocks_that_disagree_apply_no_row_but_still_ban(company):
    company.rows[1] = replace(BEN, left=PAST)
    company.skew = datetime.timedelta(hours=2)
    plan = company.plan({"007": Cause.LOST_DEVICE})
    assert "Correct the clock" in plan.mistakes["everyone"].message
    assert not plan.people["8"].after.left
    assert (company.get_key_id("mail"), KEY_COMPROMISE) in list_revocations(plan)


def test_id_that_has_lost_its_leading_zeros_is_refused(company):
    company.rows[0] = replace(ANNA, id="7")
    plan = company.plan()
    assert "leading zeros" in plan.mistakes["7"].message
    assert not list_started(plan)


def test_address_of_a_leaver_passes_on_without_a_key(company):
    company.rows = [replace(ANNA, left=PAST), BEN, replace(ANNA, id="9")]
    plan = company.plan()
    assert list_started(plan) == {"9": [(Cause.JOINED, BOTH)]}
    assert not plan.people["9"].after.list_delivered_key_ids()


@pytest.mark.parametrize("owner", ["8", "ben@example.com", "station"])
def test_former_owner_cannot_be_another_person_or_a_host(company, owner):
    company.rows[0] = replace(ANNA, former_owners=(owner,))
    plan = company.plan()
    assert list(plan.mistakes) == ["007"]
    assert not plan.people["007"].after.former_owners


def test_former_owner_stays_with_the_person_who_had_it_first(company):
    company.rows[0] = replace(ANNA, former_owners=("import",))
    company.run()
    company.rows[1] = replace(BEN, former_owners=("import",))
    assert list(company.plan().mistakes) == ["8"]


def test_rehired_person_can_name_their_former_id(company):
    company.rows = [replace(ANNA, left=PAST), BEN, replace(ANNA, id="9", former_owners=("007", "anna@example.com"))]
    assert not company.plan().mistakes


def test_valid_existing_key_counts_as_current_for_its_entry():
    company = Company(ANNA)
    company.observed["adoptable"] = {"007": [company.build_key("mail")]}
    assert list_started(company.plan()) == {"007": [(Cause.ADOPTED, ("mail",)), (Cause.JOINED, ("sign",))]}


@pytest.mark.parametrize(("kind", "history"), [(Cause.RESEND, []), (Cause.NEW_DEVICE, [(Cause.HISTORY, ())])])
def test_order_brings_new_keys_and_revokes_only_signing_certificates(company, kind, history):
    plan = company.plan({"007": kind})
    assert list_started(plan) == {"007": [*history, (kind, BOTH)]}
    assert list_revocations(plan) == {(company.get_key_id("sign"), CESSATION)}


def test_added_device_gets_signing_keys_and_a_history_and_changes_nothing_else(company):
    current = company.people.by_id["007"].find_current()
    plan = company.run({"007": Cause.ADD_DEVICE})
    assert list_started(plan) == {"007": [(Cause.HISTORY, ()), (Cause.ADD_DEVICE, ("sign",))]}
    assert not list_revocations(plan)
    assert company.people.by_id["007"].find_current() == current
    assert is_idle(company.plan({"007": Cause.ADD_DEVICE}))


def test_renewal_and_loss_cover_an_added_device(company):
    company.now += datetime.timedelta(days=200)
    company.run({"007": Cause.ADD_DEVICE})
    (added,) = company.settle().people.by_id["007"].deliveries[-1].keys
    assert (added.key_id, KEY_COMPROMISE) in list_revocations(company.plan({"007": Cause.LOST_DEVICE}))
    company.now += datetime.timedelta(days=140)
    assert list_started(company.plan())["007"] == [(Cause.DUE, BOTH)]


def test_added_device_gets_other_keys_if_the_station_loses_them(company):
    company.run({"007": Cause.ADD_DEVICE}, stage=Stage.STARTED)
    company.work.clear()
    assert list_started(company.plan()) == {"007": [(Cause.ADD_DEVICE, ("sign",))]}


def test_unfinished_keys_of_an_added_device_become_part_of_a_renewal(company):
    company.run({"007": Cause.ADD_DEVICE}, stage=Stage.STARTED)
    company.now += datetime.timedelta(days=340)
    delivery = company.plan().people["007"].after.deliveries[-1]
    assert (delivery.cause, set(delivery.entries)) == (Cause.DUE, set(BOTH))


def test_lost_device_ends_every_key_that_was_ever_delivered(company):
    key_ids = set()
    for _year in range(4):
        key_ids |= set(map(company.get_key_id, BOTH))
        company.now += datetime.timedelta(days=366)
        company.settle()
    key_ids |= set(map(company.get_key_id, BOTH))

    assert len(company.people.by_id["007"].deliveries) <= 2
    assert list_revocations(company.plan({"007": Cause.LOST_DEVICE})) == {(key, KEY_COMPROMISE) for key in key_ids}


@pytest.mark.parametrize("kind", [Cause.RESEND, Cause.NEW_DEVICE, Cause.LOST_DEVICE])
def test_repeated_order_starts_nothing(company, kind):
    company.run({"007": kind})
    company.now += datetime.timedelta(days=30)
    assert is_idle(company.plan({"007": kind}))


@pytest.mark.parametrize("kind", [Cause.LOST_DEVICE, Cause.NEW_DEVICE, Cause.ADD_DEVICE])
@pytest.mark.parametrize(("days", "is_taken", "is_new"), [(6, False, False), (6, True, True), (8, False, True)])
def test_another_reason_continues_only_a_recent_order_whose_keys_still_wait(company, kind, days, is_taken, is_new):
    company.run({"007": kind})
    company.now += datetime.timedelta(days=days)
    if is_taken:
        company.waiting.clear()
    plan = company.plan({"007": kind}, "ticket  1")
    assert bool(list_started(plan)) == is_new
    assert ("unfinished-order-continued" in [message.id for message in plan.people["007"].advice]) != is_new


def get_open_history(person):
    (history,) = [delivery for delivery in person.deliveries if delivery.is_history and delivery.is_in_progress]
    return history


@pytest.mark.parametrize("kind", [Cause.LOST_DEVICE, Cause.NEW_DEVICE, Cause.ADD_DEVICE])
def test_order_is_delivered_by_the_station_that_has_the_row(company, kind):
    for station, other, rows in (("branch", "station", []), ("station", "branch", [ANNA, BEN])):
        company.station = station
        company.rows = rows
        company.observed["other_stations"] = {other}
        assert not company.run({"007": kind}).people["007"].problem
    assert get_open_history(company.people.by_id["007"]).station == "station"
    assert is_idle(company.plan({"007": kind}))


def test_history_serves_the_orders_of_those_that_it_replaces(company):
    for kind in (Cause.LOST_DEVICE, Cause.ADD_DEVICE):
        company.run({"007": kind})
        company.now += datetime.timedelta(days=10)
    company.rows[0] = replace(ANNA, addresses=("berg@example.com",))
    anna = company.settle().people.by_id["007"]
    assert anna.list_orders_of(get_open_history(anna)) == list(anna.orders)


def test_departure_withdraws_an_order_even_if_the_person_returns(company):
    company.run({"007": Cause.NEW_DEVICE})
    anna = company.people.by_id["007"]
    history = replace(get_open_history(anna), keys=(DeliveredKey("e" * 64, key_owner="007"),))
    company.people.by_id["007"] = anna.with_delivery(history)
    assert history_requests.find_needed(company.people.by_id.values()) == {history.token: [["e" * 64]]}

    company.now += datetime.timedelta(days=10)
    for row in (replace(ANNA, left=PAST), ANNA):
        company.rows[0] = row
        company.settle()
    assert history_requests.find_needed(company.people.by_id.values()) == {history.token: []}
    anna = company.plan({"007": Cause.ADD_DEVICE}).people["007"].after
    assert anna.list_orders_of(get_open_history(anna)) == [anna.orders[-1]]


def test_leaver_can_only_report_a_lost_device(company):
    company.rows[0] = replace(ANNA, left=PAST)
    company.run()
    assert "has left" in str(company.plan({"007": Cause.NEW_DEVICE}).people["007"].problem)
    plan = company.plan({"007": Cause.LOST_DEVICE})
    assert list_revocations(plan) and not list_started(plan)


@pytest.mark.parametrize("is_recorded", [False, True])
@pytest.mark.parametrize("kept", [ANNA.addresses, ("deleted@example.com",)])
def test_leavers_address_that_is_an_alias_needs_the_id(company, kept, is_recorded):
    leaver = replace(ANNA, left=datetime.date(2020, 1, 31), addresses=kept)
    company.rows = [leaver, replace(BEN, addresses=BEN.addresses + ANNA.addresses)]
    if is_recorded:
        company.run()
    with pytest.raises(OptionError, match="ids 007, 8"):
        orders.resolve({Cause.LOST_DEVICE: ANNA.addresses}, StaffList(company.rows, [], []), company.people)


def test_leavers_address_names_the_person_whose_main_address_it_is(company):
    company.rows = [replace(ANNA, left=PAST), replace(BEN, addresses=ANNA.addresses)]
    company.run()
    resolved = orders.resolve({Cause.RESEND: ANNA.addresses}, StaffList(company.rows, [], []), company.people)
    assert resolved == {"8": Cause.RESEND}


@pytest.mark.parametrize(
    ("name", "address", "is_held"),
    [("Dan M. Eck", "dan", True), ("Dan Eck", "anna", False), ("ECK-BERG, A.", "eck", False)],
)
@pytest.mark.parametrize("has_left", [False, True])
def test_row_that_keeps_no_address_and_no_word_needs_a_confirmation(name, address, is_held, has_left):
    company = Company(replace(ANNA, name="Anna M. Berg")).settle()
    if has_left:
        company.rows = [Row(ANNA.id, "", (), left=PAST)]
        company.run()
    company.rows = [Row(ANNA.id, name, (f"{address}@example.com",))]
    plan = company.plan()
    assert bool(list_started(plan)) != is_held
    assert ("may be another person" in plan.mistakes.get("007", Failure()).message) == is_held

    company.wanted["confirmed_rows"] = {"007"}
    assert list_started(company.plan())


def test_remedy_for_a_row_that_has_passed_to_another_person_is_applied():
    company = Company(ANNA).settle()
    successor = Row(ANNA.id, "Dan Eck", ("dan@example.com",))
    company.rows = [successor]
    company.run()

    company.rows = [replace(successor, left=PAST), replace(successor, id="9")]
    plan = company.plan()

    assert not plan.mistakes
    assert plan.people["007"].after.left and list(list_started(plan)) == ["9"]


def test_orders_name_people_by_id_or_address(company):
    names = {Cause.RESEND: ["Anna@Example.com"], Cause.LOST_DEVICE: ["8"]}
    resolved = orders.resolve(names, StaffList(company.rows, [], []), company.people)
    assert resolved == {"007": Cause.RESEND, "8": Cause.LOST_DEVICE}


@pytest.mark.parametrize(
    ("names", "message"),
    [
        ({Cause.LOST_DEVICE: ["7"]}, "no person has the id or the address '7'"),
        ({Cause.RESEND: ["8"], Cause.NEW_DEVICE: ["ben@example.com"]}, "name each person once"),
    ],
)
def test_doubtful_name_is_refused(company, names, message):
    with pytest.raises(OptionError, match=message):
        orders.resolve(names, StaffList(company.rows, [], []), company.people)


def test_ban_withdraws_a_waiting_file_and_replaces_all_its_keys():
    company = Company(ANNA)
    company.run()
    company.people = replace(company.people, banned=frozenset({company.get_key_id("sign")}))
    plan = company.plan()
    assert plan.people["007"].after.deliveries[0].is_withdrawn
    assert list_started(plan) == {"007": [(Cause.JOINED, BOTH)]}


def test_rebuilt_station_issues_nothing_twice_and_names_the_file():
    company = Company(ANNA)
    company.run()
    company.work.clear()
    company.waiting.clear()
    plan = company.plan()
    assert not list_started(plan)
    assert "keyops_people_resend" in plan.people["007"].advice[0].format()


def test_keys_of_a_lost_unreleased_file_are_revoked_and_never_written_again():
    company = Company(ANNA)
    company.run(stage=Stage.WRITTEN)
    company.work.clear()
    plan = company.plan()
    assert list_started(plan) == {"007": [(Cause.JOINED, BOTH)]}
    assert list_revocations(plan) == {(company.get_key_id(entry), CESSATION) for entry in BOTH}


def test_keys_that_were_started_for_another_address_are_discarded():
    company = Company(ANNA)
    company.run(stage=Stage.STARTED)
    assert len(company.work) == 1
    work = next(iter(company.work.values()))
    work["keys"].update({"mail.key": "a" * 64, "sign.key": "b" * 64, "other.key": "c" * 64})
    # The station only claims the other two keys.
    company.observed["origins"] = {"a" * 64: {("station", "mail.key")}, "b" * 64: {("web1", "www.key")}}
    company.rows[0] = replace(ANNA, addresses=("corrected@example.com",))
    plan = company.plan()
    assert plan.people["007"].after.unused_key_ids == ("a" * 64,)
    assert list_revocations(plan) == {("a" * 64, CESSATION)}
    assert list_started(plan) == {"007": [(Cause.JOINED, BOTH)]}


def test_key_file_is_removed_only_with_evidence():
    company = Company(ANNA)
    company.run(stage=Stage.WRITTEN)
    (delivery,) = company.people.by_id["007"].deliveries
    key_id = company.get_key_id("sign")
    work = {"keys": {"sign.key": key_id}, "digest": delivery.digest, "is_released": False}
    withdrawn = replace(delivery, is_withdrawn=True)

    assert people_evidence.collect_delivered(delivery, work)["sign.key"].evidence
    assert not people_evidence.collect_delivered(delivery, {**work, "digest": ""})["sign.key"].evidence
    assert people_evidence.collect_leftovers(withdrawn, work, {})["sign.key"].evidence
    assert not people_evidence.collect_leftovers(delivery, work, {})
    assert not people_evidence.collect_leftovers(withdrawn, work, {key_id: {("web1", "www.key")}})["sign.key"].evidence


def test_people_and_files_of_another_station_are_left_to_it():
    company = Company(ANNA)
    company.run()
    anna = company.people.by_id["007"]
    company.people.by_id["007"] = replace(anna, station="other").with_delivery(
        replace(anna.deliveries[0], station="other")
    )
    company.rows.clear()
    company.waiting.clear()
    company.observed["other_stations"] = {"other"}
    plan = company.plan()
    assert not plan.people and not plan.vanished


def test_spelling_of_an_address_waits_for_the_next_keys(company):
    company.rows[0] = replace(ANNA, written_addresses=("Anna@example.com",))
    assert not list_started(company.run())
    anna = company.plan({"007": Cause.RESEND}).people["007"].after
    assert anna.deliveries[-1].written_addresses == ("Anna@example.com",)


def test_error_for_a_shared_address_explains_mailboxes():
    assert "shared mailbox" in Company(ANNA, replace(BEN, addresses=ANNA.addresses)).plan().mistakes["8"].message


@pytest.fixture
def domain():
    company = Company(replace(ANNA, upn="a@corp"), replace(BEN, upn="b@corp"))
    company.wanted["login_entries"] = frozenset({"sign"})
    return company.settle()


@pytest.mark.parametrize(("upn", "started"), [("A@corp", {}), ("new@corp", {"007": [(Cause.CHANGED, ("sign",))]})])
def test_new_upn_replaces_only_the_client_certificate(domain, upn, started):
    domain.rows[0] = replace(ANNA, upn=upn)
    assert list_started(domain.run()) == started
    assert is_idle(domain.plan())


@pytest.mark.parametrize("left", [None, PAST])
@pytest.mark.parametrize("upns", list(itertools.permutations(["a@corp", "b@corp", "c@corp"])))
def test_sorted_upns_give_nobody_another_login(domain, upns, left):
    rows = [ANNA, replace(BEN, left=left), Row("9", "Cleo", ("cleo@example.com",))]
    domain.rows = [replace(row, upn=upn) for row, upn in zip(rows, upns)]
    plan = domain.plan()
    assert list(list_started(plan)) == (["9"] if upns[2] == "c@corp" else [])
    assert bool(plan.people["8"].after.left) == bool(left)


@pytest.mark.parametrize(("bens", "served"), [("a@corp", {"007", "8"}), ("b@corp", set())])
def test_confirmed_upn_must_still_be_unique(domain, bens, served):
    domain.rows = [replace(ANNA, upn="B@corp"), replace(BEN, upn=bens)]
    domain.wanted["confirmed_rows"] = {"007", "8"}
    assert set(list_started(domain.plan())) == served


def test_file_names_are_safe_and_distinct(company):
    anna = company.people.by_id["007"]
    names = {
        file_names.name_certificate(replace(anna, id=text), "mail") for text in ("../a", "--a", "a", "ä", "ö", "a_")
    }
    assert len(names) == 6
    assert all(name[0].isalnum() and name.isascii() and "/" not in name for name in names)


@pytest.fixture
def vault(tmp_path):
    opened = open_vault({"backend": "sqlite", "path": str(tmp_path / "vault.db")}, False, True, False)
    yield opened
    opened.close()


def test_stored_state_is_read_back_and_only_one_run_changes_it(company, vault):
    company.run({"007": Cause.LOST_DEVICE})
    anna = company.people.by_id["007"]
    person_notes.add(vault, [anna])
    assert person_notes.read_all(vault) == ({"007": anna}, [])
    with pytest.raises(StateError, match="another run"):
        person_notes.add(vault, [replace(anna, name="Other")])


def test_person_whose_only_note_is_damaged_starts_again(vault):
    vault.create({paths.person(notes.hash_host("007"), 1): b"{}"})
    company = Company(ANNA)
    company.people = People({}, damaged=person_notes.read_all(vault)[1])
    (stored,) = person_notes.add(vault, [company.plan().people["007"].after])
    assert stored.revision == 2


@pytest.mark.parametrize("number", [1, 2])
@pytest.mark.parametrize(("version", "is_newer"), [("3", True), ("10", True), ("2", False), ("x", False)])
def test_note_in_a_newer_format_refuses_only_its_person(company, vault, number, version, is_newer):
    if number == 2:
        person_notes.add(vault, [company.people.by_id["007"]])
    note = canonical.dumps({"format": f"keyops-person/{version}"})
    vault.create({paths.person(notes.hash_host("007"), number): note})
    company.people = ledger_people.read(vault)
    plan = company.plan()
    assert ("newer release" in plan.mistakes.get("007", Failure()).message) == is_newer
    assert plan.people.keys() == ({"8"} if is_newer else {"007", "8"})


def test_damaged_note_is_named_and_the_earlier_state_applies(company, vault):
    (anna,) = person_notes.add(vault, [company.people.by_id["007"]])
    damaged = paths.person(notes.hash_host("007"), 2)
    vault.create({damaged: b"{}"})
    people, skipped = person_notes.read_all(vault)
    assert (people["007"], people["007"].revision, skipped) == (anna, 2, [damaged])


def list_new_entries(plan):
    return [delivery.entries for delivery in plan.people["007"].after.deliveries if delivery.is_in_progress]


@pytest.mark.parametrize("defect", ArchiveDefect)
def test_a_defective_archive_replaces_only_its_key_and_revokes_nothing(defect):
    company = Company(ANNA).settle()
    company.observed["facts"] = DeliveredFacts(defects={company.get_key_id("mail"): defect})
    plan = company.plan()
    assert list_new_entries(plan) == [("mail",)]
    assert not plan.people["007"].after.revocations


@pytest.mark.parametrize("defect", ArchiveDefect)
def test_a_waiting_file_is_withdrawn_only_if_its_archived_key_signs(defect):
    company = Company(ANNA)
    company.run()
    company.observed["facts"] = DeliveredFacts(defects={company.get_key_id("mail"): defect})
    waiting, _new = company.plan().people["007"].after.deliveries
    assert waiting.is_withdrawn == (defect is ArchiveDefect.SIGNS)


def test_an_expiring_ca_delays_neither_an_order_nor_a_ban_nor_an_expired_key():
    company = Company(ANNA).settle()
    company.now += datetime.timedelta(days=350)
    expiry = company.now + datetime.timedelta(days=10)
    company.observed["facts"] = DeliveredFacts(issuer_expiries=dict.fromkeys(USAGES, expiry))
    assert list_new_entries(company.plan()) == []
    assert list_new_entries(company.plan({"007": Cause.RESEND})) == [("mail", "sign")]
    company.people = replace(company.people, banned=frozenset([company.get_key_id("sign")]))
    assert list_new_entries(company.plan()) == [("sign",)]
    company.now += datetime.timedelta(days=20)
    assert list_new_entries(company.plan()) == [("mail", "sign")]


def test_note_of_version_1_is_read_with_exactly_its_own_members(company, vault):
    company.run({"007": Cause.RESEND})
    (anna,) = person_notes.add(vault, [company.people.by_id["007"]])
    (content,) = vault.read([paths.person(notes.hash_host("007"), 1)]).values()
    note = {**canonical.loads(content), "format": "keyops-person/1"}
    assert person_notes.parse(canonical.dumps(note)) is None

    for delivery in note["person"]["deliveries"]:
        del delivery["fingerprints"], delivery["abandoned"]
        del delivery["written_addresses"], delivery["upn"], delivery["page_key_id"], delivery["further_files"]
        for key in delivery["keys"]:
            del key["issuer_id"]
    del note["person"]["written_addresses"], note["person"]["upn"]
    del note["person"]["forgotten_key_ids"], note["person"]["trusted_from"], note["person"]["expired_key_ids"]
    del note["person"]["orders"][0]["first_delivery"]
    note["person"]["revocations"][0]["waits"] = True
    deliveries = tuple(replace(delivery, fingerprints=()) for delivery in anna.deliveries)
    assert person_notes.parse(canonical.dumps(note)) == replace(anna, deliveries=deliveries)


def test_lost_device_also_ends_keys_from_before_the_list(company):
    company.observed["earlier_keys"] = {"007": {"e" * 64}}
    assert ("e" * 64, KEY_COMPROMISE) in list_revocations(company.plan({"007": Cause.LOST_DEVICE}))


@pytest.mark.parametrize(("days", "is_named"), [(6, False), (8, True)])
def test_old_unfinished_order_is_named_when_its_reason_recurs(company, days, is_named):
    company.run({"007": Cause.LOST_DEVICE})
    later = company.now + datetime.timedelta(days=days)
    person = company.people.by_id["007"]
    warning = orders.explain_repetition(
        person, Cause.LOST_DEVICE, "ticket 1", later, has_left=False, is_any_unfinished=True
    )
    assert (warning is not None and "of 2030-01-01" in warning.cause) == is_named


SWAPPED = [replace(ANNA, addresses=BEN.addresses), replace(BEN, addresses=ANNA.addresses)]
CLEO = Row("9", "Cleo", ("cleo@example.com",))


@pytest.mark.parametrize(
    "rows",
    [
        SWAPPED,
        [replace(ANNA, name="Ben"), replace(BEN, name="Anna")],
        [replace(ANNA, id="8"), replace(BEN, id="007")],
        [replace(CLEO, id="007"), replace(ANNA, id="8"), replace(BEN, id="9")],
        [replace(ANNA, id="8", left=PAST), replace(BEN, id="007")],
    ],
)
def test_mixed_rows_apply_nothing_until_they_are_confirmed(company, rows):
    company.rows = rows
    plan = company.plan()
    assert plan.mistakes.keys() == {row.id for row in rows}
    assert all("keyops_people_confirm" in failure.message for failure in plan.mistakes.values())
    assert all(planned.before == planned.after for planned in plan.people.values())

    assert len(row_changes.describe_held(plan.changes, company.people)) == len(rows)

    company.wanted["confirmed_rows"] = set(plan.mistakes)
    assert not company.plan().mistakes


def test_former_upn_is_reported_until_a_confirmation_revokes_its_certificate(monkeypatch):
    monkeypatch.setattr(DeliveredKey, "is_self_signed", False)
    company = Company(replace(ANNA, upn="old@example.com"))
    company.wanted["login_entries"] = frozenset({"sign"})
    former = company.settle().get_key_id("sign")
    company.rows[0] = replace(ANNA, upn="new@example.com")
    for plan in (company.run(), company.settle().plan()):
        assert plan.people["007"].former_upns == {"old@example.com"} and not list_revocations(plan)

    company.wanted["confirmed_rows"] = {"007"}
    plan = company.plan()
    assert list_revocations(plan) == {(former, CESSATION)}
    assert not plan.people["007"].former_upns and not list_started(plan)


@pytest.mark.parametrize(
    "rows",
    [
        [ANNA, BEN, replace(CLEO, name="Anna")],
        [replace(ANNA, left=PAST), replace(BEN, addresses=ANNA.addresses)],
        [replace(ANNA, addresses=CLEO.addresses), replace(BEN, addresses=BEN.addresses + ANNA.addresses)],
        [ANNA, BEN, replace(ANNA, id="1", left=PAST)],
    ],
    ids=["namesake", "leaver's address", "alias", "earlier employment"],
)
def test_ordinary_changes_need_no_confirmation(company, rows):
    company.rows = rows
    assert not company.plan().mistakes


@pytest.mark.parametrize("addresses", [CLEO.addresses, BEN.addresses])
def test_leavers_may_share_a_placeholder(addresses):
    company = Company(ANNA, BEN, CLEO).settle()
    placeholder = Row("007", "Former Employee", ("former@example.com",), left=PAST)
    company.rows[0] = placeholder
    company.run()
    company.rows[1:] = [replace(placeholder, id="8"), replace(CLEO, addresses=addresses)]
    plan = company.plan()
    assert not plan.mistakes
    assert plan.people["8"].ends_keys


@pytest.mark.parametrize("ids", [("8", "007", "9"), ("8", "9", "007")])
def test_sort_that_gives_a_person_a_leavers_row_is_held(ids):
    company = Company(ANNA, BEN, CLEO).settle()
    company.rows = [replace(ANNA, left=PAST), BEN, replace(CLEO, left=PAST)]
    company.run()
    company.rows = [replace(row, id=person_id) for row, person_id in zip(company.rows, ids)]
    plan = company.plan()
    assert {"8", ids[1]} <= plan.mistakes.keys()
    assert not plan.people["8"].ends_keys


def test_address_in_a_mixed_row_does_not_redirect_an_order(company):
    resolved = orders.resolve({Cause.LOST_DEVICE: ["ben@example.com"]}, StaffList(SWAPPED, [], []), company.people)
    assert resolved == {"8": Cause.LOST_DEVICE}


def test_row_that_is_cut_off_brings_no_leaver_back(tmp_path):
    nights = Nights(tmp_path / "staff.csv", [])
    text = "id,name,email,left\n1,Anna,anna@example.com"
    nights.run(f"{text},\n")
    nights.run(f"{text},2020-01-31\n")
    assert is_idle(nights.run(text))
    assert list_started(nights.run(f"{text}\n"))


@pytest.mark.parametrize("has_departures", [False, True])
def test_leaver_returns_only_if_the_list_has_departures_and_always_with_a_warning(company, has_departures):
    company.rows[0] = replace(ANNA, left=PAST)
    company.run()
    company.rows[0] = ANNA
    company.has_departures = has_departures
    plan = company.plan()
    assert is_idle(plan) != has_departures
    (warning,) = row_changes.list_messages(plan.changes.values())
    assert "007" in warning.cause


@pytest.mark.parametrize("stage", [Stage.STARTED, Stage.READY])
def test_case_of_a_name_gives_no_new_keys(stage):
    company = Company(ANNA)
    company.run(stage=stage)
    company.rows[0] = replace(ANNA, name="ANNA")
    plan = company.plan()
    assert not list_started(plan)
    assert plan.people["007"].after.name == "ANNA"
    diff = row_changes.build_diff(plan.changes, company.people)
    assert diff["after"] == f"007 ANNA <anna@example.com>: {Kind.RESPELLED.value}\n"


def test_history_for_a_former_address_starts_again_and_revokes_nothing(company):
    anna = company.people.by_id["007"]
    file = anna.deliveries[0].file
    history = replace(anna.deliveries[0], number=2, cause=Cause.HISTORY, stage=Stage.READY, waiting=(file,))
    company.people.by_id["007"] = anna.with_delivery(history)
    company.waiting.add(file)
    company.rows[0] = replace(ANNA, addresses=CLEO.addresses)
    plan = company.plan()
    assert list_started(plan) == {"007": [(Cause.HISTORY, ()), (Cause.CHANGED, BOTH)]}
    assert not list_revocations(plan)


@pytest.mark.parametrize("change", [{"left": PAST}, {"name": "Anne"}])
def test_contradicting_stations_settle_and_report_it(change):
    company = Company(ANNA).settle()
    lists = {"station": [replace(ANNA, **change)], "branch": [ANNA]}
    night = []
    for station in [*lists] * 3:
        company.station = station
        company.rows = lists[station]
        company.observed["other_stations"] = lists.keys() - {station}
        night = [*night[-1:], company.run()]
    assert not any(map(list_started, night))
    assert [plan.changes["007"].kind for plan in night].count(Kind.CONTRADICTED) == 1


def format_list(table):
    text = io.StringIO()
    csv.writer(text).writerows(table)
    return text.getvalue()


def damage_list(table, rng):
    """Return the text of a list after one slip."""
    header, *rows = [list(row) for row in table]
    column = rng.randrange(len(header))
    slip = rng.choice(["sort", "sort", "drop", "zeros", "cut"])
    if slip == "sort":
        for row, cell in zip(rows, sorted((row[column] for row in rows), reverse=rng.random() < 0.5)):
            row[column] = cell
    elif slip == "drop":
        for row in (header, *rows):
            del row[column]
    elif slip == "zeros":
        for row in rows:
            row[0] = row[0].lstrip("0")
    text = format_list([header, *rows])
    return text[: rng.randrange(len(text))] if slip == "cut" else text


class Nights:
    """Runs on the text of a list. ``valid`` has, by the ID of each unrevoked key, its owner's ID."""

    def __init__(self, path, table):
        self.company = Company()
        self.valid = {}
        self._path = path
        self._true_ids = {(name, (address,)): person_id for person_id, name, address, _left in table}

    def run(self, text, is_taken=True):
        company = self.company
        self._path.write_text(text)
        try:
            staff = staff_list.read(str(self._path))
        except OptionError:  # the whole list is refused, and nothing changes
            return None
        company.rows = staff.rows
        company.mistakes = staff.mistakes
        company.has_departures = staff.has_departures
        leavers = company.people.departed
        plan = company.run()
        warnings = " ".join(message.cause for message in row_changes.list_messages(plan.changes.values()))

        for person_id in list_started(plan):
            delivery = company.people.by_id[person_id].deliveries[-1]
            recipient = self._true_ids.get((delivery.name, delivery.addresses), person_id)
            assert recipient.lstrip("0") == person_id.lstrip("0"), "a history has another person's key"
            assert recipient not in leavers or recipient in warnings, "a leaver gets a key without a warning"
            self.valid.update({key.key_id: person_id for key in delivery.keys})
        for planned in plan.people.values():
            ended = {revocation.key_id for revocation in planned.after.revocations}
            if planned.row and planned.after.left and not planned.before.left:
                ended |= planned.after.list_delivered_key_ids()
            self.valid = {key_id: owner for key_id, owner in self.valid.items() if key_id not in ended}
        if is_taken:
            company.waiting.clear()
        return plan


@pytest.mark.parametrize("seed", range(300))
def test_one_damaged_night_mixes_no_history_and_leaves_no_leaver_valid(tmp_path, seed):
    rng = random.Random(seed)
    size = rng.randint(3, 9)
    numbers = zip(*(rng.sample(range(1, 200), size) for _column in range(3)))
    rows = [[f"{number:03}", f"Name {name}", f"p{box}@example.com", ""] for number, name, box in numbers]
    table = [["id", "name", "email", "left"], *rows]
    nights = Nights(tmp_path / "staff.csv", rows)
    nights.run(format_list(table[:-1] if rng.random() < 0.5 else table))
    for row in rng.sample(rows[:-1], rng.randint(0, 2)):
        row[3] = "2020-01-31"
    if rng.random() < 0.7:  # otherwise the departures and the joiner are new in the damaged list
        nights.run(format_list(table))

    nights.run(damage_list(table, rng), is_taken=rng.random() < 0.5)
    nights.run(format_list(table))

    leavers = {row[0] for row in rows if row[3]}
    assert leavers.isdisjoint(nights.valid.values())


def plan_with_wrong_note(stage, **changes):
    """Return Anna's plan after a note has changed her delivery. The station has whatever that note names."""
    company = Company(ANNA)
    company.run(stage=stage)
    person = company.people.by_id["007"]
    (delivery,) = person.deliveries
    wrong = replace(delivery, **changes)
    company.people.by_id["007"] = person.with_delivery(wrong)
    company.work[wrong.token] = company.work[delivery.token]
    company.waiting.update(wrong.waiting)
    return company.plan().people["007"]


@pytest.mark.parametrize(
    ("stage", "changes"),
    [
        (Stage.STARTED, {"written_addresses": ("other@example.net",)}),
        (Stage.STARTED, {"addresses": ("other@example.net",)}),
        (Stage.STARTED, {"token": "of-a-colleague"}),
        (Stage.WRITTEN, {"file": "008__20300101-1.p12"}),
    ],
)
def test_delivery_with_foreign_names_starts_again_from_the_list(stage, changes):
    wrong, new = plan_with_wrong_note(stage, **changes).after.deliveries
    assert wrong.is_withdrawn
    assert (new.addresses, new.written_addresses) == (ANNA.addresses, ())


@pytest.mark.parametrize("stage", [Stage.WRITTEN, Stage.READY])
@pytest.mark.parametrize("path", ["/ca.key", "/files/007_ca.p12", "/files/008__20300101-1.p12"])
def test_foreign_path_is_neither_sent_nor_deleted(stage, path):
    planned = plan_with_wrong_note(stage, waiting=(path,))
    assert not planned.after.deliveries[0].waiting
    assert path in planned.advice[0].format()
