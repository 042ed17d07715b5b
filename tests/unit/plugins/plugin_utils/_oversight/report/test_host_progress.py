# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the statistics of a scheduled run know about its hosts, and when the callback writes them."""

import json
from types import SimpleNamespace

import pytest

from ansible_collections.keyops.lifecycle.plugins.callback import job_statistics
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import step_deadlines
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report.host_progress import HostProgress

ROTATE = "keyops.lifecycle._rotate"


def test_a_batch_that_is_cut_off_has_not_had_its_turn():
    progress = HostProgress()
    progress.end_task("localhost", "keyops.lifecycle._plan_batches", {"hosts": ["done", "answered", "hung", "late"]})
    progress.start_task("done", ROTATE)
    progress.end_task("done", ROTATE, {})
    progress.end_batch()
    progress.start_task("answered", ROTATE)
    progress.start_task("hung", ROTATE)
    progress.end_task("answered", ROTATE, {})

    dumped = progress.dump()
    assert dumped["visited_hosts"] == ["done"]
    assert dumped["unvisited_hosts"] == ["answered", "hung", "late"]
    assert list(dumped["awaited_seconds"]) == ["hung"]


@pytest.mark.parametrize(
    ("result", "cause"),
    [
        ({"unreachable": True, "msg": "No route to host"}, "unreachable"),
        ({"unreachable": True, "msg": step_deadlines.explain_silence(9)}, "silent"),
        ({"failed": True, "error_class": "HostError", "msg": "the host is unreachable: refused"}, "unreachable"),
        ({"failed": True, "error_class": "KeyLost", "msg": "a secret"}, "KeyLost"),
        ({"failed": True, "error_class": "a secret"}, "other"),
    ],
)
def test_a_cause_is_a_known_word(result, cause):
    progress = HostProgress()
    progress.end_task("web", ROTATE, result)
    assert progress.causes == {"web": cause}


def test_results_are_written_at_intervals(tmp_path, monkeypatch):
    clock = SimpleNamespace(monotonic=lambda: 0)
    monkeypatch.setattr(job_statistics, "time", clock)
    path = tmp_path / "statistics.json"
    callback = job_statistics.CallbackModule()
    callback.get_option = lambda _name: str(path)
    task = SimpleNamespace(resolved_action=ROTATE, args={}, check_mode=False, run_once=False, get_name=lambda: "Rotate")
    result = SimpleNamespace(task=task, result={}, host=SimpleNamespace(get_name=lambda: "web"))

    callback.v2_runner_on_unreachable(result)
    assert not path.exists()

    clock.monotonic = lambda: 60
    callback.v2_runner_on_ok(result)
    assert json.loads(path.read_text())["hosts"] == {"failed": 0, "unreachable": 1}


@pytest.mark.parametrize(
    ("events", "missed"),
    [
        (["start", "verdict"], 0),
        (["start"], 1),
        (["start", "left to the last play"], 1),
        (["start", "start", "verdict"], 1),
        (["start", "skipped verdict"], 0),
        (["late start"], 1),
        (["late start", "late start", "verdict"], 0),
        (["start without hosts"], 0),
        ([], 0),
    ],
)
def test_each_playbook_that_has_started_owes_a_verdict(events, missed):
    start = "keyops.lifecycle._require_hosts"
    finish = "keyops.lifecycle._finish_run"
    results = {
        "start": (start, {"owes_verdict": True}),
        "start without hosts": (start, {"owes_verdict": False}),
        "late start": ("keyops.lifecycle._refuse_mistakes", {"owes_verdict": True}),
        "verdict": (finish, {"verdict": {"done": 1}}),
        "left to the last play": (finish, {}),
    }
    progress = HostProgress()
    for event in events:
        if event == "skipped verdict":
            progress.skip_task("web", finish)
        else:
            progress.end_task("web", *results[event])
    assert progress.dump()["missed_verdicts"] == missed
