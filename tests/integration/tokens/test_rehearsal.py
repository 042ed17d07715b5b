# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A rehearsal reports what works on a token, leaves nothing behind, and touches no other key."""

from __future__ import annotations

import itertools
from functools import partial
from pathlib import Path
from urllib.parse import quote

import pytest
from faults import durable_steps
from hsm import cards, devices, in_process, token_host
from hsm.rehearsals import build_options, read_rows, rehearse
from hsm.token_host import TokenHost

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import deviations
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.rehearsal import report
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import hsm_info

#: No durable step has this number.
NO_KILL = 0


def rehearse_in_process(host: TokenHost) -> list:
    with in_process.fresh_library(host.store.library, host.store.environment):
        return hsm_info.run(HostTask(build_options(host))).results[0]["tokens"][0]["rehearsal"]


def list_state(host: TokenHost) -> list[Path]:
    """Return everything in the host's state directory but the directories at its top."""
    return sorted(host.state.glob("*/*"))


def list_objects(host: TokenHost) -> list[object]:
    """Return what the device stores, read without its library."""
    if isinstance(host, devices.DeviceHost):
        return list(host.list_objects())
    return sorted(host.store.folder.glob("tokens/*/*.object"))


def test_everything_works_on_softhsm_and_only_test_keys_are_destroyed(tmp_path: Path) -> None:
    host = token_host.softhsm(tmp_path)
    lookalike = "keyops-test-0123456789ab"
    assert host.run(host.key("mail"), host.key(lookalike))["changed"]
    before = (list_objects(host), list_state(host))

    answer = rehearse(host)

    assert [row["detail"] for row in read_rows(answer)] == ["works"] * 16
    assert (list_objects(host), list_state(host)) == before
    assert not answer["changed"]
    assert lookalike in answer["warnings"][0]
    assert host.pin not in str(answer)


def test_nothing_is_rehearsed_in_check_mode_or_without_a_pin(tmp_path: Path) -> None:
    host = token_host.softhsm(tmp_path)
    answer = host.store.call("hsm_info", check=True, **build_options(host))
    assert read_rows(answer) == []
    assert "skipped in check mode" in answer["warnings"][0]

    refused = host.store.call("hsm_info", **build_options(host, pin=None))
    assert "rehearse: it needs the user PIN" in refused["msg"]
    assert not host.state.exists()


@pytest.mark.full
@pytest.mark.parametrize(("kind", "label"), [("openpgp", "OpenPGP card (User PIN)"), ("piv", None), ("myeid", "anna")])
def test_no_key_is_generated_on_a_card_that_could_lose_one(tmp_path: Path, kind: str, label: str | None) -> None:
    with getattr(cards, kind)(tmp_path / "card") as store:
        host = TokenHost(store, quote(label or ""), tmp_path / "state")
        if kind == "myeid":
            assert host.run(host.key("sign", usage="signature"))["changed"]
        uri = store.uri(host.token) if label else store.uri(manufacturer="piv_II")
        rows = read_rows(store.call("hsm_info", **build_options(host, uri=uri)))
    assert {row["outcome"] for row in rows} == {"not_tested"}
    assert not (host.state / "rehearsals").exists()


@pytest.mark.full
@pytest.mark.parametrize(("is_known", "reason"), [(True, "neither copy nor relabel"), (False, "so the key is kept")])
def test_a_key_is_not_destroyed_as_its_own_copy(tmp_path: Path, monkeypatch, is_known: bool, reason: str) -> None:
    """NSS stores a key and its copy as one object, and so may a library that has no entry among the deviations."""
    host = token_host.nss(tmp_path)
    monkeypatch.setattr(report, "_KEYS", [("key_transport", "rsa-2048")])
    monkeypatch.setattr(report, "_OPERATIONS", {"rotation": report._OPERATIONS["rotation"]})
    if not is_known:
        monkeypatch.delitem(deviations._KNOWN, "NSS 3")
    (row,) = durable_steps.run_until_step(partial(rehearse_in_process, host), NO_KILL).value
    assert row["outcome"] == "not_possible"
    assert reason in row["detail"]


def kill_and_clean_up(host: TokenHost, usage: str, operation: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Kill the rehearsal of one operation after each change to the token; the next must leave only the user's key."""
    assert host.run(host.key("web", usage="signature"))["changed"]
    before = (list_objects(host), list_state(host))
    monkeypatch.setattr(report, "_OPERATIONS", {operation: report._OPERATIONS[operation]})
    run_module = partial(rehearse_in_process, host)

    for number in itertools.count(1):
        monkeypatch.setattr(report, "_KEYS", [(usage, "ec-p256")])
        ending = durable_steps.run_until_step(run_module, number, writes=(), libraries=[host.store.library])
        if not ending.was_killed:
            break
        monkeypatch.setattr(report, "_KEYS", [])
        durable_steps.run_until_step(run_module, NO_KILL)
        assert (list_objects(host), list_state(host)) == before, f"killed after step {number}"
    assert number > 2


INTERRUPTED = [("signature", "rotation"), ("key_agreement", "rotation"), ("key_agreement", "recovery")]


@pytest.mark.full
@pytest.mark.parametrize(("usage", "operation"), INTERRUPTED)
def test_the_next_rehearsal_cleans_up_after_a_kill(tmp_path: Path, monkeypatch, usage: str, operation: str) -> None:
    kill_and_clean_up(token_host.softhsm(tmp_path), usage, operation, monkeypatch)


@pytest.mark.full
@pytest.mark.parametrize(
    ("device", "usage", "operation"),
    [
        ("yubihsm", "signature", "rotation"),
        ("yubihsm", "key_agreement", "recovery"),
        ("nethsm", "signature", "rotation"),
    ],
)
def test_the_next_rehearsal_cleans_up_a_device_after_a_kill(
    tmp_path: Path, monkeypatch, device: str, usage: str, operation: str
) -> None:
    with getattr(devices, device)(tmp_path) as host:
        kill_and_clean_up(host, usage, operation, monkeypatch)
