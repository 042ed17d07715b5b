# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Each step of retire_host decides as it would after reading the whole vault, as release 1.6.0 did."""

from __future__ import annotations

from dataclasses import replace
from itertools import chain
from pathlib import Path
from unittest import mock

import pytest
from harness import prerequisites
from simulation import history, starts
from simulation.steps import STEPS

from ansible_collections.keyops.lifecycle.plugins.action import host_retirement as action
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.recoverability.survey import read_survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    key_movements,
    proven_keys,
    records,
    signing_register,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.history_index import HistoryIndex
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import host_retirement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.incidents import retiring_survey

STARTS = (
    starts.SHARED_KEY,
    starts.LOST_QUORUM,
    starts.PENDING_ROTATION,
    starts.LOST_ARCHIVE,
    starts.OLD_BACKUP,
    starts.ESCROW,
    starts.FILE_CAS,
    starts.TOKENS,
    starts.SHARED_HSM,
)
REGRESSIONS = (
    "retirement-with-renamed-sharer",
    "retired-file-stays-for-a-former-name",
    "retired-hosts-disk-key-left-to-escrow",
    "old-shared-key-outlives-its-hosts",
    "retirement-waives-old-keys",
    "retirement-during-destruction",
    "revoked-shared-certificate",
    "destroyed-key-is-restored-and-held",
)


class FullPass(HistoryIndex):
    """Answers each question from all objects."""

    def list_proven(self, host):
        vault = self._vault
        registered = signing_register.find_proven_by(vault, proven_keys.list_ids(vault, paths.SIGNING), [host])[host]
        archived = ((record.host, record.key_id) for record in records.iterate_all_valid(vault))
        requesters = proven_keys.iterate_requester_keys(vault, proven_keys.list_ids(vault, paths.REQUESTS))
        return registered | {key_id for prover, key_id in chain(archived, requesters) if prover == host}

    def list_registered(self, hosts):
        return [entry.key_id for entry in signing_register.iterate_proven_of(self._vault, hosts)]

    def select_proving(self, hosts):
        key_ids = proven_keys.list_ids(self._vault, paths.SIGNING)
        registering = signing_register.find_hosts_with_proof(self._vault, key_ids)
        return registering.union(record.host for record in records.iterate_all_valid(self._vault)).intersection(hosts)

    def read_movements(self, hosts):
        return key_movements.read(self._vault, hosts)


def predict(task, inventory, members):
    """Return the result of a task in check mode, or its error. The host would really remove its state at the finish."""
    prediction = replace(task, check_mode=True, params={**task.params, "finish": False})
    try:
        return host_retirement.run(prediction, inventory, members)
    except KeyopsError as error:
        return type(error), str(error)


def predict_from_full_pass(task, inventory, members):
    def read_all(vault, groups, _key_ids):
        return read_survey(vault, groups)

    without_index = replace(task, params={**task.params, "_playbook_step": None})
    with (
        mock.patch.object(host_retirement, "HistoryIndex", FullPass),
        mock.patch.object(retiring_survey, "read_partial_survey", read_all),
    ):
        return predict(without_index, inventory, members)


def assert_same_answers(text: str) -> None:
    """Replay a history, and compare both predictions before each task of a retirement."""
    commands = history.parse(text)
    if any(STEPS[command.step].subject == "tokens" for command in commands):
        prerequisites.require("softhsm2")
    if any(command.step == "add_volume" for command in commands):
        prerequisites.require("cryptsetup-bin")
    answers = []

    def compare_and_run(task, inventory, members):
        answers.append((predict(task, inventory, members), predict_from_full_pass(task, inventory, members)))
        return host_retirement.run(task, inventory, members)

    with mock.patch.object(action, "run", compare_and_run):
        result = history.replay(commands)

    assert result.promise is None, "\n".join([*result.trace, result.detail])
    assert answers
    for partial, full in answers:
        assert partial == full


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("retirement", ["host=host1", "host=host2 gone=yes"])
@pytest.mark.parametrize("start", STARTS, ids=lambda start: start.name)
def test_a_prepared_state_gives_the_answers_of_a_full_pass(start, retirement):
    assert_same_answers("\n".join(["fleet", *start.commands, f"retire_host {retirement}"]))


@pytest.mark.full
@pytest.mark.parametrize("name", REGRESSIONS)
def test_a_regression_gives_the_answers_of_a_full_pass(name):
    (path,) = Path(__file__).with_name("regressions").rglob(f"{name}.txt")
    assert_same_answers(path.read_text())
