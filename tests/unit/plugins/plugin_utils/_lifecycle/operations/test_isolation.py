# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One key's problem is found, and does not block the others."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FileError,
    OptionError,
    VaultUnavailable,
    WrongPin,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.failures import Failure
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.outcomes import Outcome
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.operations import isolation


class Module:
    """Checks all keys before it changes any, and fails as a whole."""

    def __init__(self, errors):
        self.errors = errors
        self.calls = 0
        self.done = []

    def run(self, items):
        self.calls += 1
        keys = [item["key"] for item in items]
        for key in keys:
            if key in self.errors:
                raise self.errors[key]
        self.done += keys
        return Outcome(True, [{"key": key, "changed": True} for key in keys])


def build_items(keys):
    return [{"key": key} for key in keys]


def test_one_bad_key_among_many_costs_few_calls():
    keys = [f"/{number}.key" for number in range(64)]
    module = Module({"/37.key": FileError("it is a directory")})
    isolated = isolation.run_isolated(Outcome, build_items(keys), module.run)

    assert module.done == [key for key in keys if key != "/37.key"] * 2
    assert [row["key"] for row in isolated.outcome.rows] == module.done[:63]
    assert isolated.errors == {"/37.key": {"class": "FileError", "message": "it is a directory"}}
    assert 0 < module.calls <= 14 and not isolated.is_fatal
    assert Failure.of_keys(isolated.errors).message == "/37.key: it is a directory"


@pytest.mark.parametrize(("errors", "is_fatal"), [({}, False), ({"/a": VaultUnavailable("it is down")}, True)])
def test_a_success_or_a_failure_of_the_vault_takes_one_call(errors, is_fatal):
    module = Module(errors)
    assert isolation.run_isolated(Outcome, build_items(["/a", "/b"]), module.run).is_fatal == is_fatal
    assert module.calls == 1


def test_a_wrong_pin_stops_only_the_keys_of_its_token():
    on_token = ["pkcs11:token=t;object=a", "pkcs11:token=t;object=b"]
    others = ["pkcs11:token=u;object=a", "pkcs11:token=t;object=a?module-path=/other.so", "/file.key"]
    module = Module(dict.fromkeys(on_token, WrongPin("the PIN is wrong")))
    isolated = isolation.run_isolated(Outcome, build_items([*on_token, *others]), module.run)
    assert (list(isolated.errors), module.done, module.calls) == (on_token, others * 2, 6)


@pytest.mark.parametrize("errors", [{}, {"/c": FileError("it is a directory")}])
def test_a_conflict_between_two_keys_is_not_lost_by_splitting(errors):
    module = Module(errors)

    def run(items):
        result = module.run(items)
        if {"/a", "/b"} <= {item["key"] for item in items}:
            raise OptionError("/a and /b need different directories")
        return result

    isolated = isolation.run_isolated(Outcome, build_items(["/a", "/c", "/b"]), run)
    assert isolated.errors["/a"]["class"] == isolated.errors["/b"]["class"] == "OptionError"
    assert "need different directories" in isolated.outcome.failure.message
