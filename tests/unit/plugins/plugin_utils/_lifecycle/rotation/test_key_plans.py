# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan of one key, from facts alone (docs/reference/apply.md)."""

from __future__ import annotations

import datetime
from dataclasses import replace

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyLost
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.messages import Message
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.key_facts import (
    Criteria,
    HostFacts,
    InstalledCertificate,
    KeyOptions,
    Successor,
    VaultFacts,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.actions import NextStep
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.issuance_steps import plan_issuance

START = datetime.datetime(2030, 1, 1, tzinfo=datetime.UTC)
OPTIONS = KeyOptions("/k/www.key", algorithm="ec-p256", certificate="/k/www.pem", can_certify=True)


def day(number):
    return START + datetime.timedelta(days=number)


def facts(lifetime=90, chain_days=None, **changed):
    certificate = InstalledCertificate(START, day(lifetime), day(chain_days) if chain_days else None)
    return replace(HostFacts("old", "ec-p256", "authentication", START, certificate), **changed)


def plan(host, today, options=OPTIONS, vault=None, **criteria):
    return plan_issuance(options, host, vault or VaultFacts(), Criteria(day(today), **criteria))


@pytest.mark.parametrize(
    ("lifetime", "due_from", "overdue_from"),
    [(365, 335, 350), (90, 60, 75), (48, 32, 40), (12, 8, 10), (6, 3, 4.5)],
)
def test_due_at_the_shorter_of_ahead_and_a_third_or_half_of_the_lifetime(lifetime, due_from, overdue_from):
    host = facts(lifetime)
    assert plan(host, due_from - 0.01).state == "current"
    assert plan(host, due_from).step is NextStep.PREPARE
    assert [plan(host, today).reasons[0].is_overdue for today in (overdue_from - 0.01, overdue_from)] == [False, True]
    assert [plan(host, today).is_urgent for today in (lifetime - 0.01, lifetime)] == [False, True]


@pytest.mark.parametrize(("controller_day", "host_day", "is_due"), [(-1, -1, True), (-1, 1, False), (1, -1, False)])
def test_certificate_is_due_if_it_is_not_valid_yet_on_both_clocks(controller_day, host_day, is_due):
    certificate = InstalledCertificate(START, day(90), host_time=day(host_day))
    planned = plan(facts(certificate=certificate), controller_day)
    assert (planned.step is NextStep.PREPARE, planned.is_urgent) == (is_due, is_due)


def test_successor_that_a_wrong_clock_has_dated_is_not_trusted_after_a_ban():
    vault = VaultFacts(banned=day(1), successor_generated=day(365))
    assert plan(facts(successor=Successor("new")), 2, vault=vault).step is NextStep.DISCARD


def test_the_chain_makes_a_key_due_unless_the_issuer_has_no_better_one():
    host = facts(chain_days=50)
    assert plan(host, 19).state == "current"
    assert "in its chain" in plan(host, 20).describe_reasons()

    futile = replace(OPTIONS, issuer_not_after=day(50))
    assert plan(host, 20, futile).step is NextStep.NONE
    assert "Renew the CA's certificate" in plan(host, 20, futile).messages[0].format()
    assert "Renew the CA's certificate" in str(plan(host, 50, futile).problem)


def test_a_chain_that_the_ca_has_just_sent_is_not_ordered_again_every_day():
    host = facts(chain_days=24)
    assert [plan(host, today).step for today in (1, 16)] == [NextStep.NONE, NextStep.PREPARE]


def test_key_selected_by_id_is_renewed_and_named_but_never_replaced():
    options = replace(OPTIONS, key="pkcs11:token=ops;object=tls;id=%01?module-path=/p.so")
    assert plan(facts(), 1, options).messages == ()
    assert plan(facts(), 70, options).step is NextStep.CERTIFY

    for today, step in ((2, NextStep.NONE), (70, NextStep.CERTIFY)):
        due = plan(facts(), today, options, before=day(1))
        assert (due.step, due.problem) == (step, None) and "Remove id= from its URI" in due.messages[0].format()
    banned = plan(facts(), 70, options, VaultFacts(banned=day(1)))
    assert banned.step is NextStep.NONE and "Remove id= from its URI" in str(banned.problem)

    without_issuer = replace(options, can_certify=False)
    assert "Install a certificate" in plan(facts(), 70, without_issuer).messages[0].format()
    assert "Install a certificate" in str(plan(facts(), 90, without_issuer).problem)


def test_the_ca_can_ask_for_renewal():
    host = facts()
    host = replace(host, certificate=replace(host.certificate, renew_after=day(5)))
    assert [plan(host, today).state for today in (4, 5)] == ["current", "due"]


def test_a_key_that_stays_gets_only_a_certificate():
    assert plan(facts(certificate=None), 1).step is NextStep.CERTIFY
    reusing = replace(OPTIONS, reuse_key=True)
    assert plan(facts(), 60, reusing).step is NextStep.CERTIFY
    assert plan(facts(), 60, reusing, key_ids=frozenset({"old"})).step is NextStep.PREPARE


def test_a_key_that_only_the_operator_can_renew_fails_once_it_is_overdue():
    manual = replace(OPTIONS, reuse_key=True, can_certify=False)
    due = plan(facts(), 60, manual)
    assert due.problem is None and [message.id for message in due.messages] == ["renewal-is-due"]
    assert "lacks request or issuer" in str(plan(facts(), 80, manual).problem)


def test_a_key_may_wait_for_a_manual_certificate_but_not_beside_that_of_another_key():
    manual = replace(OPTIONS, can_certify=False)
    assert plan(facts(certificate=None), 1, manual).problem is None

    mismatched = facts(certificate=None, has_other_certificate=True)
    assert "Install a certificate of this key" in str(plan(mismatched, 1, manual).problem)
    assert plan(mismatched, 1).step is NextStep.CERTIFY


def test_records_decide_the_age_and_the_file_only_without_them():
    touched = facts(file_time=day(20))
    assert plan(touched, 21, before=day(10)).state == "current"
    assert plan(touched, 21, vault=VaultFacts(generated=START), before=day(10)).state == "due"
    assert plan(facts(), 21, vault=VaultFacts(generated=day(20)), before=day(10)).state == "current"


@pytest.mark.parametrize(
    ("generated", "fresh", "step"),
    [
        (4, False, NextStep.DISCARD),
        (5, False, NextStep.DISCARD),
        (5, True, NextStep.SWITCH),
        (6, False, NextStep.SWITCH),
    ],
)
def test_only_a_successor_from_after_the_ban_is_used(generated, fresh, step):
    host = facts(successor=Successor("new", "ec-p256", file_time=day(7)))
    vault = VaultFacts(banned=day(5), successor_generated=day(generated))
    assert plan(host, 8, vault=vault, fresh_key_ids=frozenset({"new"} if fresh else ())).step is step


def test_without_the_option_only_a_complete_successor_may_have_another_algorithm():
    options = replace(OPTIONS, algorithm=None)
    complete = facts(algorithm="ec-p256", successor=Successor("new", "rsa-2048"))
    unfinished = facts(algorithm="ec-p256", successor=Successor("new", "rsa-2048", problem="it has no certificate"))

    assert plan(complete, 1, options).step is NextStep.SWITCH
    assert plan(unfinished, 1, options).step is NextStep.DISCARD


def test_a_successor_that_is_banned_or_of_another_algorithm_is_discarded():
    assert plan(facts(successor=Successor("new", "rsa-2048")), 1).step is NextStep.DISCARD
    host = facts(successor=Successor("new", "ec-p256"))
    assert plan(host, 1, vault=VaultFacts(is_successor_banned=True)).step is NextStep.DISCARD


def test_a_started_rotation_is_finished_without_a_reason():
    assert plan(facts(successor=Successor("new", problem="no certificate")), 1).step is NextStep.PREPARE
    assert plan(facts(successor=Successor("new")), 1).step is NextStep.SWITCH
    assert plan(facts(is_switched=True), 1).step is NextStep.FINISH


@pytest.mark.parametrize("vault", [VaultFacts(using_hosts=("mail2",)), VaultFacts(former_hosts=("mail2",))])
def test_a_shared_decryption_key_is_split_only_on_request_or_if_it_is_stolen(vault):
    host = facts(usage="key_agreement")
    refused = plan(host, 60, vault=vault)
    assert (refused.state, refused.step) == ("shared", NextStep.NONE) and "mail2" in str(refused.problem)
    assert plan(host, 60, replace(OPTIONS, split_shared=True), vault).step is NextStep.PREPARE
    assert plan(host, 60, vault=replace(vault, banned=day(59))).step is NextStep.PREPARE
    assert plan(facts(), 60, vault=vault).step is NextStep.PREPARE


def test_nothing_is_spent_on_a_key_whose_switch_would_be_refused():
    host = facts(obstacle="everyone can read it; set mode")
    assert plan(host, 1).problem is None
    refused = plan(host, 60)
    assert refused.step is NextStep.NONE and "set mode" in str(refused.problem)


def test_an_obstacle_to_the_switch_does_not_let_a_writable_certificate_expire():
    host = facts(obstacle="everyone can read it; set mode", can_renew_despite_obstacle=True)
    refused = plan(host, 60)
    assert refused.renewable_reasons and "set mode" in str(refused.problem)
    for criteria in ({"key_ids": ["old"]}, {"compromised": ["old"]}):
        assert "set mode" in str(plan(host, 2, **criteria).problem)
    assert plan(host, 60, compromised=["old"]).step is NextStep.NONE


@pytest.mark.parametrize(("kind", "if_banned"), [("hard_link", NextStep.PREPARE), ("mount_point", NextStep.NONE)])
def test_a_pair_that_cannot_be_renamed_fails_only_if_its_key_is_due(kind, if_banned):
    host = facts(obstacle="it cannot be renamed", can_renew_despite_obstacle=True, rename_obstacle=kind)
    renewed = plan(host, 60)
    assert (renewed.step, renewed.problem) == (NextStep.CERTIFY, None)
    assert [message.id for message in renewed.messages] == ["renewed-instead-of-replaced"]

    assert plan(host, 2, key_ids=["old"]).problem
    assert plan(host, 60, key_ids=["old"]).problem
    assert plan(host, 60, compromised=["old"]).step is if_banned


def test_a_missing_key_is_never_generated():
    assert plan(HostFacts(None), 1).state == "missing"
    orphaned = plan(HostFacts(None, successor=Successor("new")), 1)
    assert orphaned.step is NextStep.NONE and "there is no key to replace" in str(orphaned.problem)


@pytest.mark.parametrize("host", [HostFacts(None, has_public_files=True), HostFacts(None, successor=Successor("new"))])
def test_a_vanished_key_is_lost_until_its_item_allows_another(host):
    problem = plan(host, 1).problem
    assert isinstance(problem, KeyLost) and "one with 'lost: replace' in the item of /k/www.key" in str(problem)


def test_key_with_a_fixed_name_is_renewed_with_a_warning_if_only_its_certificate_is_due():
    host = facts(has_fixed_name=True, obstacle="Use a new label")
    assert (plan(host, 1).state, plan(host, 1).messages) == ("current", ())
    assert plan(host, 70).step is NextStep.CERTIFY
    assert "Use a new label" in plan(host, 70).messages[0].format()
    assert plan(host, 70, replace(OPTIONS, reuse_key=True)).messages == ()


@pytest.mark.parametrize("today", [2, 70])
@pytest.mark.parametrize("criteria", [{"key_ids": ["old"]}, {"compromised": ["old"]}, {"before": day(1)}])
def test_key_with_a_fixed_name_fails_for_any_other_reason(today, criteria):
    refused = plan(facts(has_fixed_name=True, obstacle="Use a new label"), today, **criteria)
    assert refused.step is NextStep.NONE
    assert "Use a new label" in str(refused.problem)


LOSS = Message("less-usable-key-refused", "OpenSSH cannot load the new key")


def test_key_with_a_less_usable_successor_stays_and_can_be_rescued():
    host = facts(loss_refusal=LOSS)
    assert plan(host, 1).problem is None
    assert plan(host, 70).renewable_reasons and LOSS.cause in str(plan(host, 70).problem)
    named = plan(host, 2, key_ids=["old"])
    assert named.step is NextStep.NONE
    assert LOSS.cause in str(named.problem)


def test_the_last_two_days_force_a_loss_only_if_the_run_cannot_renew():
    host = facts(loss_refusal=LOSS, certificate=InstalledCertificate(START, day(2)), successor=Successor("new"))
    assert plan(host, 0.1).step is NextStep.NONE
    assert plan(host, 0.1, replace(OPTIONS, can_certify=False)).step is NextStep.SWITCH


@pytest.mark.parametrize("today", [2, 70])
def test_stolen_key_is_replaced_even_by_a_less_usable_successor(today):
    assert plan(facts(loss_refusal=LOSS), today, compromised=["old"]).step is NextStep.PREPARE


def installed_on(number, **changed):
    certificate = InstalledCertificate(START, day(90), installed=None if number is None else day(number))
    return facts(certificate=certificate, **changed)


@pytest.mark.parametrize(
    ("installed", "step"),
    [(4, NextStep.CERTIFY), (5, NextStep.NONE), (None, NextStep.CERTIFY), (365, NextStep.CERTIFY)],
    ids=["earlier", "at that time", "undated", "dated by a wrong clock"],
)
def test_requested_renewal_compares_the_time_of_installation(installed, step):
    assert plan(installed_on(installed), 6, renew_before=day(5)).step is step


def test_undated_certificate_that_is_valid_from_a_later_time_is_not_renewed():
    assert plan(installed_on(None), 6, renew_before=day(-1)).step is NextStep.NONE


def test_requested_renewal_yields_to_a_rotation():
    assert plan(installed_on(1), 70, renew_before=day(5)).step is NextStep.PREPARE
    assert plan(installed_on(1, successor=Successor("new")), 6, renew_before=day(5)).step is NextStep.SWITCH


def test_requested_renewal_keeps_a_key_that_cannot_be_replaced_without_a_warning():
    shared = plan(installed_on(1, usage="key_agreement"), 6, vault=VaultFacts(using_hosts=("b",)), renew_before=day(5))
    fixed = plan(installed_on(1, has_fixed_name=True, obstacle="fixed"), 6, renew_before=day(5))
    assert [(planned.step, planned.messages) for planned in (shared, fixed)] == [(NextStep.CERTIFY, ())] * 2


@pytest.mark.parametrize(("is_ca", "usage"), [(True, "signature"), (False, "certificate_signing")])
def test_requested_renewal_of_a_ca_needs_its_name(is_ca, usage):
    host = installed_on(1, usage=usage)
    options = replace(OPTIONS, is_ca=is_ca)
    kept = plan(host, 6, options, renew_before=day(5))
    assert kept.step is NextStep.NONE and "keyops_rotate_only=/k/www.key" in kept.messages[0].format()
    assert plan(host, 6, replace(options, is_selected=True), renew_before=day(5)).step is NextStep.CERTIFY


def test_requested_renewal_gives_no_root_to_another_issuer():
    certificate = InstalledCertificate(START, day(90), issuer_id="self_signed", is_own_root=True)
    options = replace(OPTIONS, issuer_id="other", is_selected=True)
    assert plan(facts(certificate=certificate), 6, options, renew_before=day(5)).step is NextStep.NONE


def test_requested_renewal_without_an_issuer_warns_or_fails_if_the_key_is_named():
    options = replace(OPTIONS, can_certify=False)
    unnamed = plan(installed_on(1), 6, options, renew_before=day(5))
    assert unnamed.problem is None and "lacks request or issuer" in unnamed.messages[0].format()
    named = plan(installed_on(1), 6, replace(options, is_selected=True), renew_before=day(5))
    assert "lacks request or issuer" in str(named.problem)


@pytest.mark.parametrize("is_selected", [False, True])
def test_requested_renewal_warns_of_a_key_without_a_certificate_only_if_it_is_named(is_selected):
    planned = plan(facts(certificate=None), 6, KeyOptions("/k/jwt.key", is_selected=is_selected), renew_before=day(5))
    assert (planned.step, bool(planned.messages)) == (NextStep.NONE, is_selected)


def test_delivered_key_is_named_only_if_its_certificate_was_to_be_renewed():
    delivered = facts(key_id=None, certificate=None, is_delivered=True)

    requested = plan(delivered, 6, renew_before=day(5))

    assert (requested.step, requested.problem) == (NextStep.NONE, None)
    assert "delivered to its owner" in requested.messages[0].format()
    assert not plan(delivered, 6).messages
    assert not plan(delivered, 6, KeyOptions("/k/jwt.key"), renew_before=day(5)).messages


def test_a_key_of_an_unknown_host_is_not_replaced_unless_it_is_banned():
    host = replace(facts(), usage="key_agreement")
    vault = VaultFacts(unknown_hosts=("mail2",))
    refused = plan(host, 70, vault=vault)
    assert refused.renewable_reasons and "(unknown-sharer)" in str(refused.problem)
    assert plan(host, 70, vault=replace(vault, banned=day(1))).step is NextStep.PREPARE
