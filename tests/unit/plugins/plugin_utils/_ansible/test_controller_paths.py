# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A relative path on the controller starts at the working directory, whatever PWD contains."""

from __future__ import annotations

import importlib
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import controller_paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issuer_settings

CHECKOUT = Path(__file__).parents[5]


@pytest.fixture(name="work", autouse=True)
def _work(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (tmp_path / "work").mkdir()
    monkeypatch.chdir(tmp_path / "work")
    monkeypatch.setenv("PWD", "/stale")
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    return tmp_path / "work"


@pytest.mark.parametrize(
    ("path", "expected"),
    [("a", "work/a"), ("./a/", "work/a/"), (".", "work"), ("../a", "a"), ("~/a", "home/a"), ("link/../a", "far/a")],
)
def test_relative_paths(work: Path, path: str, expected: str) -> None:
    (work / "link").symlink_to(work.parent / "far/away")
    assert controller_paths.resolve(path) == f"{work.parent}/{expected}"


@pytest.mark.parametrize("value", ["", "/a/../b", "pkcs11:object=a", "pkcs12:a?pin-value=1", "-----BEGIN X-----"])
def test_other_values_are_unchanged(value: str) -> None:
    assert controller_paths.resolve(value) == value


def test_a_removed_working_directory_is_named(work: Path) -> None:
    work.rmdir()
    with pytest.raises(OptionError, match="working directory no longer exists"):
        controller_paths.resolve("a")


def test_files_of_a_ca_next_to_the_playbook_take_precedence(work: Path, reported: list) -> None:
    (work.parent / "records").mkdir()
    settings = {"key": "/ca.key", "certificate": "ca.pem", "records": "records"}
    params = issuer_settings.read_ca_options(settings, str(work.parent), is_used=True)
    assert params["certificate"] == str(work / "ca.pem")
    assert Path(params["records"]).resolve() == work.parent / "records"
    assert f"set it to {work.parent}/records" in reported[0].format()


def test_task_files_next_to_the_playbook_take_precedence_but_not_those_of_the_collection(work: Path) -> None:
    search_path = [str(CHECKOUT / "roles/services"), str(work.parent)]
    assert controller_paths.resolve_searched("main.yml", search_path) == "main.yml"
    (work / "main.yml").touch()
    assert controller_paths.resolve_searched("main.yml", search_path) == str(work / "main.yml")
    (work.parent / "main.yml").touch()
    assert controller_paths.resolve_searched("main.yml", search_path) == "main.yml"


def test_actions_declare_their_paths_on_the_controller() -> None:
    for file in CHECKOUT.glob("plugins/action/*.py"):
        plugin = importlib.import_module(f"ansible_collections.keyops.lifecycle.plugins.action.{file.stem}")
        action = plugin.ActionModule
        paths = {name for name, option in action.argument_spec.items() if option.get("type") == "path"}
        if action._requires_connection:
            paths &= {"agent_files"}
        assert paths - {"state_dir"} <= set(action.path_options) <= set(action.argument_spec), file.stem


def test_no_playbook_or_role_reads_pwd() -> None:
    files = [*CHECKOUT.glob("playbooks/**/*.yml"), *CHECKOUT.glob("roles/*/*/*.yml")]
    assert not [file for file in files if "'PWD'" in file.read_text()]
