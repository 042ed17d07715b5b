# SPDX-License-Identifier: GPL-3.0-or-later

"""A run of stages prints little, hides no failure, and ends with the counts."""

import subprocess
import sys

import pytest
from harness import stages

MAKEFILE = r"""
good: ; @echo chatter; echo '=== 3 passed, 1 skipped, 9 deselected, 2 warnings in 0.10s ==='
bad: ; @echo '=== FAILURES ==='; echo the cause; echo '=== 1 failed, 2 passed, 2 errors in 61.0s (0:01:01) ==='; false
absent: ; @printf 'stage\tabsent\tRequires root.\n' >>"$$KEYOPS_LEFT_OUT"
"""


def run_stages(directory, *names):
    (directory / "Makefile").write_text(MAKEFILE)
    command = [sys.executable, "-m", "harness.stages", "--jobs=1", *names]
    return subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)


def test_a_successful_run_names_what_it_left_out(tmp_path):
    result = run_stages(tmp_path, "good", "absent")

    assert result.returncode == 0
    assert "absent: left out" in result.stdout
    assert "Left out: stage absent. Requires root." in result.stdout
    assert "Tests: 3 passed, 0 failed, 1 skipped" in result.stdout
    assert "chatter" not in result.stdout
    assert "chatter" in (tmp_path / ".build/logs/good.log").read_text()


def test_a_failed_stage_fails_the_run_but_not_the_next_stage(tmp_path):
    result = run_stages(tmp_path, "bad TIER=quick", "good")

    assert result.returncode == 1
    assert "the cause" in result.stdout
    assert "Tests: 5 passed, 3 failed, 1 skipped" in result.stdout
    assert "bad-quick: FAILED" in result.stdout
    assert result.stdout.endswith("make bad TIER=quick\n")


@pytest.mark.parametrize(
    ("log", "progress"), [(".. [  4%]\n.. [ 12%]\n.", "12%"), ("TASK [a]\nTASK [b]\n", "task 2"), ("", "running")]
)
def test_progress_is_read_from_the_log(log, progress):
    assert stages.describe_progress(log) == progress
