# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The stage released-plays runs the working tree's code, and accepts exactly the listed differences."""

from __future__ import annotations

import os
import re
import subprocess
import sys

import pytest
import yaml
from harness import release_tree, released_plays
from harness.released_plays import Difference, Result

LISTED = [Difference("a", fails_with="is kept", corrects="The key was destroyed.")]
TESTS = """
import pytest
def test_passes(): assert True
def test_skips(): pytest.skip()
def test_lacks(fixture): assert fixture
class TestClass:
    @pytest.mark.parametrize("key", ["a.key"])
    def test_fails(self, key): pytest.fail(f"{key} is kept")
"""
PLAY = """
- hosts: localhost
  gather_facts: false
  tasks:
    - keyops.lifecycle.private_key:
        keys: [{key: "{{ playbook_dir }}/a.key", usage: signature, algorithm: ec-p256}]
        state_dir: "{{ playbook_dir }}/state"
"""


@pytest.mark.parametrize("result", [Result("a", "the key is kept"), Result("a", is_skipped=True)])
def test_a_listed_difference_is_accepted(result):
    assert released_plays.list_problems([result, Result("b")], LISTED) == []


@pytest.mark.parametrize(
    ("results", "message"),
    [
        ([Result("a", "is kept"), Result("b", "")], "b fails, and is not a listed difference"),
        ([Result("a", "Traceback")], "a fails, but not with 'is kept'"),
        ([Result("a")], "Remove its entry"),
        ([], "Remove its entry"),
    ],
)
def test_any_other_result_is_a_problem(results, message):
    (problem,) = released_plays.list_problems(results, LISTED)
    assert message in problem


def test_the_settings_name_the_last_recorded_release_and_explain_each_difference():
    settings = yaml.safe_load(released_plays.SETTINGS.read_text())
    readme = released_plays.SETTINGS.with_name("README.md").read_text()
    assert settings["last_release"] == re.search(r"(\w{7}) is release", readme)[1]
    for entry in settings["differences"]:
        difference = Difference(**entry)
        reasons = [difference.corrects, difference.adds, difference.reads, difference.breaks]
        assert difference.fails_with and [reason for reason in reasons if reason] == [difference.reason]


@pytest.mark.full
def test_a_report_gives_node_ids_and_failures(tmp_path):
    (tmp_path / "test_a.py").write_text(TESTS)
    subprocess.run([sys.executable, "-m", "pytest", "--junit-xml=report.xml"], cwd=tmp_path, check=False)
    passed, skipped, error, failed = released_plays.read_report(tmp_path / "report.xml", "test_a.py")
    assert passed == Result("test_a.py::test_passes")
    assert skipped == Result("test_a.py::test_skips", is_skipped=True)
    assert "not found" in error.failure
    assert failed == Result("test_a.py::TestClass::test_fails[a.key]", "Failed: a.key is kept")


@pytest.mark.full
def test_only_helpers_import_the_code_of_the_release(tmp_path):
    tree = tmp_path / "tree"
    release_tree.write_files("HEAD", tree)
    for path in [*tree.glob(".build/for-helpers/**/*.py"), *tree.glob("agent/**/*.py")]:
        path.write_text("raise SystemExit('code of the release')")
    (tmp_path / "play.yml").write_text(PLAY)
    environment = {**os.environ, "KEYOPS_VENV": os.path.relpath(sys.prefix, tree)}

    def run(command):
        arguments = ["tests/tools/with-env", "python", "tests/tools/preload.py", "sh", "-ec", command]
        return subprocess.run(
            arguments, cwd=tree, env=environment, input="", capture_output=True, text=True, check=False
        )

    helper = run(
        "cd .build/collections; python -m ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors"
    )
    assert "code of the release" in helper.stderr
    # Only the second play is forked from a warm process.
    product = run("ansible-playbook ../play.yml; ansible-playbook ../play.yml; tests/tools/keyops-agent --help")
    assert product.returncode == 0, product.stdout + product.stderr
    assert (tmp_path / "a.key").exists()
