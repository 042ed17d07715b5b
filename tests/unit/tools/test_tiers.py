# SPDX-License-Identifier: GPL-3.0-or-later

"""Every test is in exactly one tier, and the workflow runs the stages of all tiers."""

import os
import re
import shlex
import subprocess
import sys

import pytest
import yaml
from harness import durations, tiers_plugin
from harness.prerequisites import CHECKOUT

UNIT_TESTS = """
import pytest

def test_new(): pass

def test_slow(): pass

@pytest.mark.guard
def test_guard(): pass

@pytest.mark.needs("openssl-3.6")
def test_download(): pass

@pytest.mark.full(except_first=2)
@pytest.mark.parametrize("case", "abc")
def test_matrix(case): pass
"""
SECONDS = {"test_guard": 9, "test_matrix": durations.BUDGET * 0.6, "test_slow": 9}
DURATIONS = "".join(f"test_unit.py::{name} {seconds}\n" for name, seconds in SECONDS.items())
TIMED_TESTS = f"""
import time
import pytest

@pytest.fixture(scope="module")
def server(): time.sleep({durations.BUDGET * 1.5})

@pytest.fixture(scope="session")
def keys(): time.sleep({durations.BUDGET * 1.5})

def test_first_user(server): pass

def test_second_user(server): pass

def test_cheap(keys): pass

@pytest.mark.parametrize("case", "abc")
def test_matrix(case): time.sleep({durations.BUDGET * 0.5})
"""
INTEGRATION_TESTS = """
import pytest

@pytest.mark.parametrize("server", [pytest.param("old", marks=pytest.mark.full), "new"])
def test_server(server): pass
"""


def write_files(directory, files):
    for name, text in files.items():
        path = directory / "tests" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


def run_pytest(directory, *arguments):
    command = [sys.executable, "-m", "pytest", "-p", "harness.tiers_plugin", "-q", "-W", "ignore", *arguments]
    environment = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    return subprocess.check_output(command, cwd=directory, env=environment, text=True)


def list_stages(pattern):
    """Return the stages in the Makefile's lists whose names match."""
    makefile = (CHECKOUT / "Makefile").read_text().replace("\\\n", " ")
    return shlex.split(" ".join(re.findall(rf"^(?:{pattern})_stages := (.+)$", makefile, re.MULTILINE)))


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ("--tier quick", "new guard matrix[a]"),
        ("--tier system", "slow download matrix[b] server[new]"),
        ("--tier full", "matrix[c] server[old]"),
        ("--tier full -k matrix[c]", "matrix[c]"),
        ("", "new slow guard download matrix[a] matrix[b] matrix[c] server[old] server[new]"),
    ],
)
def test_durations_directories_and_markers_assign_the_tier(tmp_path, arguments, expected):
    tests = {"unit/test_unit.py": UNIT_TESTS, "integration/test_integration.py": INTEGRATION_TESTS}
    write_files(tmp_path, {**tests, "durations.txt": DURATIONS})

    output = run_pytest(tmp_path, "--collect-only", *arguments.split())

    assert sorted(re.findall(r"::test_(\S+)", output)) == sorted(expected.split())


def test_a_recording_replaces_the_entries_of_its_tests_and_drops_those_of_deleted_ones(tmp_path):
    former = "test_timed.py::test_cheap 9\ntest_other.py::test_slow 9\ntest_deleted.py::test_slow 9\n"
    former += "test_timed.py::test_slow 9\n"
    others = {"unit/test_other.py": UNIT_TESTS, "unit/namesake/test_timed.py": UNIT_TESTS}
    write_files(tmp_path, {"unit/test_timed.py": TIMED_TESTS, **others, "durations.txt": former})

    run_pytest(tmp_path, "--record-durations", "tests/unit/test_timed.py")

    slow = {f"test_timed.py::test_{name}" for name in ("first_user", "second_user", "matrix")}
    assert set(durations.read_durations(tmp_path)) == {*slow, "test_other.py::test_slow", "test_timed.py::test_slow"}


def test_the_workflow_runs_every_stage():
    jobs = yaml.safe_load((CHECKOUT / ".github/workflows/ci.yml").read_text())["jobs"]
    targets = {target.partition(" FRESH_USERS=")[0] for target in jobs["test"]["strategy"]["matrix"]["targets"]}

    assert targets == {"test", "test-system", "dist", *list_stages("full")}


@pytest.mark.parametrize("target", ["lint", "unit", "unit-host"])
def test_every_tier_of_a_target_is_a_stage(target):
    assert {f"{target} TIER={tier}" for tier in tiers_plugin.TIERS} <= set(list_stages("quick|system|full"))


def test_every_molecule_scenario_is_in_a_tier():
    scenarios = [path.parent.name for path in CHECKOUT.glob("molecule/*/molecule.yml")]

    assert scenarios
    assert {f"molecule SCENARIO={name}" for name in scenarios} <= set(list_stages("quick|system|full"))


def test_wine_runs_the_pytest_command_of_the_windows_job():
    job = yaml.safe_load((CHECKOUT / ".github/workflows/windows.yml").read_text())["jobs"]["agent"]
    (command,) = {step["run"] for step in job["steps"] if "pytest" in step.get("run", "")}

    assert f"$(wine) {command}\n" in (CHECKOUT / "Makefile").read_text()
