# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Under apply, a key is called undeclared only if no call of the run has declared it."""

from dataclasses import replace

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.messages import Message
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.remedies import Remedy
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import late_warnings, run_logins, run_problems
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import declarations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation import rotation_peers

SEVERAL_CALLS = rotation_peers.Peers(may_call_again=True)
DUE = Message("undeclared-key-due", "it is due", Remedy("declare it"))


def report(location, warning="it is due", subject="due"):
    with late_warnings.assume_partial_list(True):
        late_warnings.report_undeclared("web1", location, subject, replace(DUE, cause=warning))


def declare(*items, host="web1", devices=()):
    late_warnings.note_declared(host, declarations.read(items), devices)


def end_run():
    displayed = []
    late_warnings.display(displayed.append)
    return [text.removeprefix("web1: ").removesuffix(".\nRemedy: declare it") for text in displayed]


def test_other_callers_warn_at_once(reported):
    late_warnings.report_undeclared("web1", "/keys/a.key", "due", DUE)
    assert (reported, end_run()) == ([DUE], [])


def test_an_earlier_and_a_later_call_withdraw_a_warning():
    declare({"key": "/keys/earlier.key"})
    for name in ("earlier", "later", "forgotten"):
        report(f"/keys/{name}.key", name)
    declare({"key": "/keys/later.key"})
    declare({"key": "/keys/forgotten.key"}, host="web2")
    assert end_run() == ["forgotten"]


@pytest.mark.parametrize(
    ("location", "item"),
    [
        ("/keys/mail/ann.key", {"key": "/keys/mail", "match": "*.key"}),
        ("pkcs11:token=hsm;object=tls", {"key": "pkcs11:object=tls;token=hsm?module-path=/usr/lib/hsm.so"}),
    ],
)
def test_an_item_covers_a_key_in_any_form(location, item):
    report(location)
    declare(item)
    assert end_run() == []


def test_a_disk_of_another_call_is_not_reported():
    report("/dev/sdb", "sdb")
    report("/dev/sdc", "sdc")
    declare(devices=["/dev/sdb"])
    assert end_run() == ["sdc"]


def test_each_problem_is_displayed_once():
    report("/keys/a.key", "it expires in 61 minutes")
    report("/keys/a.key", "it expires in 60 minutes")
    report("/keys/a.key", "its CRL is due", subject="problem")
    assert len(end_run()) == 2


def test_lost_notes_fail_the_run():
    report("/keys/a.key")
    run_logins.get_memory().report_lost_note()
    assert end_run() == []
    assert run_logins.get_memory().has_problem


def test_a_selected_path_may_belong_to_any_call():
    only = ["/keys/blog.key", "/keys/mistyped.key"]
    for declared in ("/keys/shop.key", "/keys/blog.key", "/keys/mail.key"):
        rotation_peers.require_known_paths(only, [declared], SEVERAL_CALLS)
    assert end_run() == []
    [problem] = run_problems.read()
    assert problem.text.startswith("keyops_rotate_only: no call of apply has the key /keys/mistyped.key")


def test_a_named_key_id_may_belong_to_a_later_call():
    rotation_peers.require_known_key_ids({"a" * 64: False, "b" * 64: False}, [], SEVERAL_CALLS)
    rotation_peers.announce("web1", {"results": [{"key_id": "a" * 64}]})
    assert end_run() == []
    [problem] = run_problems.read()
    assert "b" * 64 in problem.text


def test_a_remaining_problem_fails_the_run_unless_it_is_accepted():
    problem = Message("sudo-logs-secrets", "a cause")
    with late_warnings.assume_partial_list(True):
        late_warnings.report_undeclared("web1", "/keys/a.key", "due", problem)
        with messages.collect([{"id": problem.id, "place": "", "key_id": ""}]):
            late_warnings.report_undeclared("web2", "/keys/a.key", "due", problem)

    assert end_run() == []
    assert [problem.host for problem in run_problems.read()] == ["web1"]
