# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A run remembers rejected PINs for each host and shared HSM, in a form that reveals nothing."""

import contextlib
import json
import multiprocessing
import os
from types import SimpleNamespace

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import rejected_pins
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import hsm_keys, run_logins

OPS = SimpleNamespace(label="ops", serial="1")
CARD = SimpleNamespace(label="card", serial="2")
SHARED = [hsm_keys.read_item({"key": "pkcs11:token=ops;object=tls?module-path=/p.so", "shared_hsm": "cluster"})]


@pytest.fixture(name="memory", autouse=True)
def _memory(monkeypatch):
    with contextlib.closing(run_logins.RunMemory()) as memory:
        monkeypatch.setattr(run_logins, "_run", memory)
        yield memory


def fail_login(host, token=OPS, pin="1234", shared_keys=(), is_pin_set=False):
    """Make a call in which a token would reject a PIN, and return whether the PIN was tried."""

    def send(logins):
        with rejected_pins.remembered(json.loads(logins)) as verdicts:
            is_tried = not rejected_pins.is_rejected(token, "user", pin)
            rejected_pins.record(token, "user", pin, is_accepted=is_pin_set)
        return {"tried": is_tried, "logins": list(verdicts.values())}

    result = run_logins.call(host, shared_keys, {"keys": [{"pin": pin}]}, send)
    assert "logins" not in result
    return result["tried"]


def test_rejection_concerns_one_host_token_and_pin():
    assert fail_login("web1") and not fail_login("web1")
    assert fail_login("web2") and fail_login("web1", CARD) and fail_login("web1", pin="5678")


def test_rejection_by_a_shared_token_concerns_its_sharers_whatever_serial_they_see():
    assert fail_login("web1", shared_keys=SHARED)
    assert not fail_login("web2", SimpleNamespace(label="ops", serial="9"), shared_keys=SHARED)
    assert fail_login("web3")
    assert fail_login("web1", CARD, shared_keys=SHARED) and fail_login("web2", CARD, shared_keys=SHARED)


def test_setting_the_pin_withdraws_its_rejection():
    assert fail_login("web1")
    fail_login("web1", is_pin_set=True)
    assert fail_login("web1")


def test_parallel_workers_try_a_pin_once_on_one_host():
    with multiprocessing.get_context("fork").Pool(4) as workers:
        assert sum(workers.map(fail_login, ["ca"] * 8, chunksize=1)) == 1


def test_stored_digests_depend_on_a_secret_that_is_not_stored(memory):
    fail_login("web1")
    memory.secret = "that of another run"
    assert fail_login("web1")
    stored = os.pread(memory._descriptor, 4096, 0).decode().split()
    assert len(set(stored)) == 4 and os.fstat(memory._descriptor).st_nlink == 0


@pytest.mark.parametrize(
    ("sent", "has_pin"),
    [({"keys": [{"key": "/a", "pin": None}]}, False), ({"key_pin": "1"}, True), (["pkcs11:?pin-source=/p"], True)],
)
def test_only_calls_with_a_pin_get_the_keys(sent, has_pin):
    assert run_logins.call("web1", (), sent, lambda logins: {"got": logins is not None})["got"] == has_pin


@pytest.mark.parametrize("change", [{"scope": 1}, {"scope": -1}, {"login": "\nforged"}, {"more": 1}])
def test_malformed_verdict_is_refused(change):
    verdict = {"scope": 0, "login": "0" * 64, "is_accepted": False, **change}
    with pytest.raises(FormatError, match="its logins"):
        run_logins.call("web1", (), {"pin": "1"}, lambda _logins: {"logins": [verdict]})
