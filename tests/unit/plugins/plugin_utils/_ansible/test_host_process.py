# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Both sides of the process that runs a task's steps, with a local Python in the place of the SSH client."""

from __future__ import annotations

import base64
import fcntl
import io
import marshal
import os
import secrets
import signal
import subprocess
import sys
import zipfile
import zlib
from importlib.util import MAGIC_NUMBER
from pathlib import PurePosixPath

import pytest
from faults import process_memory

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import host_process
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_process import HostProcess, StepScript

UTILS = "ansible_collections.keyops.lifecycle.plugins.module_utils"
SOURCES = {
    f"{UTILS}._module": f"import {UTILS}._base.errors",
    f"{UTILS}._base.__init__": "",
    f"{UTILS}._base.errors": "missing = []\ndef has_missing_libraries(): return bool(missing)",
    f"{UTILS}._tasks.first": "import os\nloaded_by = os.getpid()\nstate = []",
    "lazy": "import os\nloaded_by = os.getpid()",
    "lacks_library": f"from {UTILS}._base import errors\nerrors.missing.append('pkcs11')",
}


def build_step(text, module="first", **further_sources):
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w") as archive:
        for package in PurePosixPath(*UTILS.split("."), "_tasks/first").parents[:-1]:
            archive.writestr(f"{package}/__init__.py", "")
        for name, source in {**SOURCES, **further_sources}.items():
            archive.writestr(f"{name.replace('.', '/')}.py", source)
    script = f"import os, sys\nfrom {UTILS}._tasks import first\n{text}"
    return StepScript(module, base64.b64encode(content.getvalue()), script.encode())


def start_client(*command, directory=None):
    pipe = subprocess.PIPE
    return subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, cwd=directory)


def run(process, text, **options):
    output = process.run(build_step(text, **options))
    assert output.status == 0, output.stderr
    return output.stdout.decode().strip()


@pytest.fixture
def process(tmp_path):
    (tmp_path / "zipfile.py").write_text("raise SystemExit('imported from the working directory')")
    started = HostProcess()
    started.attach(start_client(sys.executable, "-S", *started.arguments, directory=tmp_path))
    assert started.is_running
    yield started
    started.stop()


def test_each_step_is_a_child_that_inherits_code_but_no_state(process):
    script = "print(first.loaded_by == os.getppid(), first.state); first.state.append(1)"
    assert [run(process, script), run(process, script)] == ["True []", "True []"]


def test_later_steps_inherit_what_a_step_has_imported(process):
    script = "import lazy; print(lazy.loaded_by == os.getppid())"
    assert [run(process, script), run(process, script)] == ["False", "True"]


def test_a_missing_library_does_not_affect_later_steps(process):
    run(process, "import lacks_library")
    assert run(process, f"from {UTILS}._base import errors; print(errors.missing)") == "[]"


def test_another_module_adds_only_the_files_that_are_missing(process):
    run(process, "")
    script = "import lazy, added; print(added.value)"
    assert run(process, script, module="second", added="value = 7", lazy="raise SystemExit(1)") == "7"


@pytest.mark.parametrize(("magic_number", "expected"), [(MAGIC_NUMBER, "bytecode"), (b"\x00\x00\r\n", "source")])
def test_only_a_python_that_reads_the_controllers_bytecode_gets_it(magic_number, expected, monkeypatch):
    def supply(sources):
        content = io.BytesIO()
        with zipfile.ZipFile(io.BytesIO(sources)) as original, zipfile.ZipFile(content, "w") as archive:
            for path in set(original.namelist()) - {"sample.py"}:
                archive.writestr(path, original.read(path))
            code = compile("form = 'bytecode'", "sample.py", "exec")
            archive.writestr("sample.pyc", MAGIC_NUMBER + bytes(12) + marshal.dumps(code))
        return zlib.compress(content.getvalue())

    monkeypatch.setattr(host_process, "MAGIC_NUMBER", magic_number)
    process = HostProcess(supply)
    process.attach(start_client(sys.executable, "-S", *process.arguments))
    try:
        assert run(process, "import sample; print(sample.form)", sample="form = 'source'") == expected
    finally:
        process.stop()


def test_a_step_ends_only_after_its_threads_and_exit_handlers(process):
    script = """
import atexit, threading
atexit.register(print, "handler")
threading.Timer(0.02, print, ["thread"]).start()
sys.exit(0)"""
    assert run(process, script) == "thread\nhandler"


@pytest.mark.parametrize(("imports", "expected"), [("", ""), ("import pkcs11", "freed")])
def test_only_a_step_that_may_have_used_a_token_frees_its_objects(process, imports, expected):
    library = "class Library:\n    def __del__(self, write=os.write): write(1, b'freed')\nsys.library = Library()"
    assert run(process, f"{imports}\n{library}", pkcs11="") == expected


def test_no_lock_outlives_its_step(process, tmp_path):
    run(process, "import fcntl; fcntl.flock(os.open('lock', os.O_CREAT), fcntl.LOCK_EX)")
    with (tmp_path / "lock").open() as file:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    assert process.is_running


def test_neither_options_nor_results_are_in_the_memory_of_the_process(process):
    option = secrets.token_hex(40)
    result = run(process, f"print({option!r}[::-1])")
    parent = int(run(process, "print(os.getppid())"))
    needles = {"option": option[32:].encode(), "result": result[32:].encode(), "code": b"loaded_by"}
    assert process_memory.search(parent, needles) == {"code"}


def test_a_step_has_no_input_and_may_exceed_the_pipes(process):
    text = "x" * 300_000
    script = f"text = {text!r}; sys.stderr.write(text); print(text + sys.stdin.read())"
    assert run(process, script) == text


@pytest.mark.parametrize(("ending", "status"), [("sys.exit(1)", 1), ("os.kill(os.getpid(), 9)", 137)])
def test_a_failed_step_ends_the_process_with_its_status(process, ending, status):
    output = process.run(build_step(f"os.write(1, b'result'); os.write(2, b'cause'); {ending}"))
    assert (output.status, output.stdout, output.stderr) == (status, b"result", b"cause")
    assert not process.is_running


def test_a_step_does_not_begin_if_the_process_has_died(process, tmp_path):
    os.kill(int(run(process, "print(os.getppid())")), signal.SIGKILL)
    assert process.run(build_step("os.mkdir('begun')")) is None
    assert not process.is_running and not (tmp_path / "begun").exists()


def test_the_process_exits_at_the_end_of_its_input():
    process = HostProcess()
    client = start_client(sys.executable, "-S", *process.arguments)
    process.attach(client)
    process.stop()
    assert client.returncode == 0


def test_an_interrupted_task_does_not_wait_for_its_step(monkeypatch):
    def interrupt(*_arguments):
        raise KeyboardInterrupt

    process = HostProcess()
    client = start_client(sys.executable, "-S", *process.arguments)
    process.attach(client)
    monkeypatch.setattr(host_process._Pipes, "_read", interrupt)
    with pytest.raises(KeyboardInterrupt):
        process.run(build_step(""))
    process.stop()
    assert client.returncode == -signal.SIGKILL


@pytest.mark.parametrize("script", ["echo cause >&2", "cat >/dev/null; echo cause >&2"])
def test_a_client_without_the_process_keeps_its_error_messages(script, monkeypatch):
    monkeypatch.setattr(host_process, "_START_TIMEOUT", 0.1)
    process = HostProcess()
    client = start_client("sh", "-c", script)
    process.attach(client)
    assert process.has_failed_to_start and not process.is_running
    assert process.has_timed_out or not script.startswith("cat")
    assert client.communicate()[1] == b"cause\n"


def test_the_code_is_taken_out_of_a_script():
    options = b"params=" + repr("\nzip_data='forged'").encode() + b"\n"
    step = host_process.split_script("first", options + b"zip_data='UEsD'\n")
    assert (step.code, step.text) == (b"UEsD", options + b"zip_data=''\n")


def test_a_script_of_an_unknown_form_is_not_split():
    assert host_process.split_script("first", b"main()") is None


@pytest.mark.parametrize(("script", "expected"), [(b"\nzip_data='YWJj'", b"\nzip_data='QUJD'"), (b"main()", b"main()")])
def test_only_the_code_in_a_script_is_edited(script, expected):
    assert host_process.edit_code(script, bytes.upper) == expected
