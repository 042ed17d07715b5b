# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Tests and stages are left out only for a missing prerequisite, are listed, and fail if everything is required."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import pytest
from harness import prerequisites

TOOLS = prerequisites.CHECKOUT / "tests/tools"
NO_ZSTD = "Requires zstd. Remedy: apt-get install zstd"
STRICT = [{"CI": "true"}, {"KEYOPS_TEST_ALL": "true"}]
TESTS = """
import subprocess
from harness import prerequisites
import pytest

@pytest.fixture(scope="module")
def compressor():
    prerequisites.require("zstd")

def test_fixture(compressor): pass
def test_same_fixture(compressor): pass

@pytest.mark.needs("zstd")
def test_marker(): pass

def test_program(): subprocess.run(["zstd"])
def test_shell(): subprocess.run("true | zstd", shell=True)

@pytest.mark.needs("sqlite3")
def test_available(): subprocess.run(["sqlite3"], check=True)

def test_failing_program(): subprocess.run(["sqlite3", "1"], check=True)
def test_unknown_program(): subprocess.run(["no-such-program"])

@pytest.mark.needs("zstd", "misspelt")
def test_unknown_name(): pass
"""
LEFT_OUT = ["test_fixture", "test_same_fixture", "test_marker", "test_program", "test_shell"]
FAILING = {"test_failing_program", "test_unknown_program", "test_unknown_name"}
MISSING_LIBRARY = """
from harness import prerequisites

prerequisites.PACKAGES["token"] = ("/missing/libtoken.so",)
"""
LIBRARY_TESTS = """
import ctypes
from pathlib import Path

def test_read(): Path("/missing/libtoken.so").read_bytes()
def test_load(): ctypes.CDLL("/missing/libtoken.so")
def test_unknown_file(): Path("/missing/other.so").read_bytes()
def test_file_with_the_name_of_a_program(): Path("zstd").write_text("")
"""


class Machine:
    """A machine whose only program is ``sqlite3``, which exits with the status in its argument."""

    def __init__(self, directory):
        self.directory = directory
        self.records = directory / "left-out.tsv"
        self.records.touch()
        (directory / "sqlite3").write_text('#!/bin/sh\nexit "${1:-0}"\n')
        (directory / "sqlite3").chmod(0o700)

    def python(self, *arguments, **variables):
        environment = {
            "PATH": str(self.directory),
            "PYTHONPATH": str(prerequisites.CHECKOUT / "tests/lib"),
            "PYTHONPYCACHEPREFIX": sys.pycache_prefix or str(self.directory),
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
            "KEYOPS_LEFT_OUT": str(self.records),
            **variables,
        }
        command = [sys.executable, *arguments]
        return subprocess.run(command, cwd=self.directory, env=environment, capture_output=True, text=True, check=False)

    def list_failing_tests(self, **variables):
        (self.directory / "test_it.py").write_text(TESTS)
        result = self.python("-m", "pytest", "-p", "harness.prerequisites_plugin", "--tb=no", "test_it.py", **variables)
        assert " 1 passed" in result.stdout, result.stdout + result.stderr
        return set(re.findall(r"^(?:FAILED|ERROR) test_it.py::(\w+)", result.stdout, re.MULTILINE))

    def needs(self, *arguments, **variables):
        return self.python(TOOLS / "needs.py", *arguments, **variables)


@pytest.fixture
def machine(tmp_path):
    return Machine(tmp_path)


def test_only_a_missing_prerequisite_leaves_a_test_out(machine):
    assert machine.list_failing_tests() == FAILING
    assert machine.records.read_text().splitlines() == [f"test\ttest_it.py::{name}\t{NO_ZSTD}" for name in LEFT_OUT]


def test_no_test_is_left_out_if_everything_is_required(machine):
    assert machine.list_failing_tests(CI="true") == FAILING | set(LEFT_OUT)


def test_a_test_that_uses_a_missing_library_is_left_out(machine):
    (machine.directory / "conftest.py").write_text(MISSING_LIBRARY)
    (machine.directory / "test_it.py").write_text(LIBRARY_TESTS)

    result = machine.python("-m", "pytest", "-p", "harness.prerequisites_plugin", "--tb=no", "test_it.py")

    assert "1 failed, 1 passed, 2 skipped" in result.stdout
    left_out = [record.split("\t")[1] for record in machine.records.read_text().splitlines()]
    assert left_out == ["test_it.py::test_read", "test_it.py::test_load"]


@pytest.mark.parametrize("status", [0, 1, prerequisites.UNAVAILABLE])
def test_a_stage_that_can_run_keeps_its_exit_status(machine, status):
    assert machine.needs("stage", "sqlite3", "--", "sqlite3", str(status)).returncode == status
    assert machine.records.read_text() == ""


def test_a_stage_is_left_out(machine):
    assert machine.needs("first", "sqlite3", "zstd", "--", "sqlite3", "1").returncode == 0
    assert machine.needs("second", "zstd").returncode == prerequisites.UNAVAILABLE
    records = machine.records.read_text().splitlines()
    assert prerequisites.summarize_left_out(records) == f"Left out: stage first, stage second. {NO_ZSTD}"


@pytest.mark.parametrize("variables", STRICT)
def test_no_stage_is_left_out_if_everything_is_required(machine, variables):
    result = machine.needs("stage", "zstd", "--", "sqlite3", **variables)
    assert result.returncode == 1
    assert NO_ZSTD in result.stderr


def test_the_summary_counts_each_test_once():
    records = ["test\ta.py::one\tA", "test\ta.py::two\tA", "test\ta.py::one\tA", "test\tb.py::one\tA", "stage\tx\tB"]
    lines = prerequisites.summarize_left_out(records).splitlines()
    assert lines == ["Left out: 3 test(s). A", "Left out: stage x. B"]
    assert prerequisites.summarize_left_out([]) == "Nothing was left out."


def test_root_installs_every_package():
    script = Path(TOOLS, "system-packages").read_text()
    arrays = re.findall(r"packages\+?=\(([^)]*)\)", re.sub("#.*", "", script))
    listed = " ".join(arrays).split()
    assert {*prerequisites.PACKAGES, *prerequisites.MODULE_PACKAGES} <= set(listed)


def test_the_fresh_machine_has_the_documented_prerequisites():
    packages = subprocess.check_output([TOOLS / "system-packages", "--list-essential"], text=True)
    assert f"\napt-get install {packages}" in (prerequisites.CHECKOUT / "CONTRIBUTING.md").read_text()


def test_make_and_the_tests_require_the_same_of_the_fleet():
    assert f"\nfleet := {' '.join(prerequisites.FLEET)}\n" in (prerequisites.CHECKOUT / "Makefile").read_text()
