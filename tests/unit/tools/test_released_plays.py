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
from harness.porting_guide import read_porting_guide
from harness.released_plays import Difference, Result

LISTED = [("a", "is kept")]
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


@pytest.mark.parametrize(
    "results",
    [
        [Result("a", "the key is kept"), Result("b")],
        [Result("a", is_skipped=True)],
        [Result("a[1]", "the key is kept"), Result("a[2]")],
    ],
)
def test_a_listed_difference_is_accepted(results):
    assert released_plays.list_problems(results, LISTED) == []


@pytest.mark.parametrize(
    ("results", "message"),
    [
        ([Result("a", "is kept"), Result("ab", "is kept")], "ab fails, and is not a listed difference"),
        ([Result("a[1]", "is kept"), Result("a[2]", "Traceback")], "a[2] fails, but not with ['is kept']"),
        ([Result("a")], "remove its entry"),
        ([], "remove its entry"),
    ],
)
def test_any_other_result_is_a_problem(results, message):
    (problem,) = released_plays.list_problems(results, LISTED)
    assert message in problem


def test_only_the_selected_parts_have_expected_failures():
    difference = Difference({"hsm": "one", "test_a::test_b": "two", "test_c::test_d": "three"}, reads="A task.")
    expected = released_plays.list_expected_failures([difference], ["hsm", "test_a"])
    assert expected == [("hsm", "one"), ("test_a::test_b", "two")]


def test_the_settings_name_the_last_recorded_release_and_explain_each_difference():
    settings = yaml.safe_load(released_plays.SETTINGS.read_text())
    readme = released_plays.SETTINGS.with_name("README.md").read_text()
    assert settings["last_release"] == re.search(r"(\w{7}) is release", readme)[1]
    for entry in settings["differences"]:
        assert entry.keys() in ({"tests", "guide", "expects"}, {"tests", "reads"}), entry
        assert all(entry.values()) and all(entry["tests"].values()), entry
        files = {name.partition("::")[0] for name in entry["tests"] if "::" in name}
        assert files <= set(settings["tests"])


def test_the_porting_guide_has_each_entry_that_a_difference_or_the_patch_names():
    differences = yaml.safe_load(released_plays.SETTINGS.read_text())["differences"]
    labels = {entry["guide"] for entry in differences if "guide" in entry}
    introduction = released_plays.PATCH.read_text().partition("\n--- ")[0]
    labels.update(re.findall(r"\b\d[a-z]\b", introduction))

    assert labels <= set(re.findall(r"(?m)^\*\*(\d[a-z])\. ", read_porting_guide()))


@pytest.mark.full
def test_a_report_gives_names_and_failures(tmp_path):
    (tmp_path / "test_a.py").write_text(TESTS)
    subprocess.run([sys.executable, "-m", "pytest", "--junit-xml=report.xml"], cwd=tmp_path, check=False)
    passed, skipped, error, failed = released_plays.read_report(tmp_path / "report.xml", "test_a.py")
    assert passed == Result("test_a::test_passes")
    assert skipped == Result("test_a::test_skips", is_skipped=True)
    assert "not found" in error.failure
    assert failed == Result("test_a::TestClass::test_fails[a.key]", "Failed: a.key is kept")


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
