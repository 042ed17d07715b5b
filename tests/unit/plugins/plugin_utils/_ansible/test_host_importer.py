# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The importer for Ansible's zip file, and its insertion into the script that a host runs."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.module_runner import (
    buffered_python,
    insert_importer,
)

RECORD_COMPILATIONS = """
import os, sys
log = open(os.environ["COMPILED"], "a", buffering=1)
sys.addaudithook(lambda event, arguments: event == "compile" and print(arguments[1], file=log))
"""
SCRIPT = """
import json, sys, zipimport
compiled, compile_source = [], zipimport._compile_source
zipimport._compile_source = lambda path, *more: compiled.append(path) or compile_source(path, *more)
if __name__ == "__main__":
    sys.path.insert(0, {archive!r})
    import inner.second
    file = inner.second.__file__
    print(json.dumps([compiled.count(file), file, inner.__path__, inner.second.NAME]))
"""


def run_script(script):
    done = subprocess.run([sys.executable, "-I", "-B", "-"], input=script, capture_output=True, check=True)
    return json.loads(done.stdout)


def test_every_file_is_compiled_once(tmp_path: Path) -> None:
    archive = tmp_path / "modules.zip"
    with zipfile.ZipFile(archive, "w") as file:
        file.writestr("inner/__init__.py", "")
        file.writestr("inner/second.py", "NAME = __name__")
    script = SCRIPT.format(archive=str(archive)).encode()

    plain_count, *plain_facts = run_script(script)
    count, *facts = run_script(insert_importer(script))

    assert count == 1
    assert plain_count == 1, "ADR 0012 says which hosts need _importing.py"
    assert facts == plain_facts == [f"{archive}/inner/second.py", [f"{archive}/inner"], "inner.second"]


def test_a_script_of_an_unknown_form_is_not_changed() -> None:
    assert insert_importer(b"main()\n") == b"main()\n"


def test_a_child_process_does_not_inherit_unbuffered_input(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTHONUNBUFFERED", "1")

    with buffered_python():
        inherited = subprocess.check_output(["env"], text=True)

    assert "PYTHONUNBUFFERED=1" not in inherited.splitlines()
    assert os.environ["PYTHONUNBUFFERED"] == "1"


def test_the_script_that_ansible_builds_gets_the_importer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTHONUNBUFFERED", "1")
    interpreter = tmp_path / "python"
    interpreter.write_text(f'#!/bin/sh\nenv >{tmp_path}/env\ntee {tmp_path}/script | {sys.executable} "$@"\n')
    interpreter.chmod(0o700)
    options = {"keys": [{"key": str(tmp_path / "web.key"), "usage": "signature"}], "state_dir": str(tmp_path / "state")}
    command = ["ansible", "localhost", "-m", "keyops.lifecycle.private_key", "-a", json.dumps(options)]
    command += ["-e", f"ansible_python_interpreter={interpreter}"]

    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)

    assert done.returncode == 0, done.stdout + done.stderr
    assert (tmp_path / "web.key").exists()
    assert b"install_zip_importer()" in (tmp_path / "script").read_bytes()
    assert "PYTHONUNBUFFERED=1" not in (tmp_path / "env").read_text().splitlines()


def test_a_local_host_compiles_a_module_only_for_its_first_call(tmp_path: Path) -> None:
    (tmp_path / "sitecustomize.py").write_text(RECORD_COMPILATIONS)
    tasks = []
    for name in ("first", "second"):
        options = {"keys": [{"key": f"{tmp_path}/{name}.key", "usage": "signature"}], "state_dir": f"{tmp_path}/state"}
        variables = {"PYTHONPATH": str(tmp_path), "COMPILED": f"{tmp_path}/{name}.log"}
        tasks.append({"keyops.lifecycle.private_key": options, "environment": variables})
    (tmp_path / "play.json").write_text(json.dumps([{"hosts": "localhost", "gather_facts": False, "tasks": tasks}]))
    accelerators = ("ANSIBLE_CALLBACK_PLUGINS", "KEYOPS_PRELOAD")  # they would avoid the compilations too
    environment = {name: value for name, value in os.environ.items() if name not in accelerators}

    subprocess.run(["ansible-playbook", tmp_path / "play.json"], env=environment, stdin=subprocess.DEVNULL, check=True)

    assert (tmp_path / "second.key").exists()
    assert "_base/errors.py" in (tmp_path / "first.log").read_text()
    assert "_base/errors.py" not in (tmp_path / "second.log").read_text()
