# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A controller or an agent that is too old gets one error with the upgrade step, and loads no other file."""

import ast
import subprocess
import sys
from pathlib import Path

import pytest

CHECKOUT = Path(__file__).parents[2]
OLD_PYTHON = "import platform; platform.python_version = lambda: '3.13.9'"
OLD_ANSIBLE = "from ansible import release; release.__version__ = '2.21.7'"
OLD_CRYPTOGRAPHY = "import cryptography; cryptography.__version__ = '47.0.0'"
#: Prints each file of the collection that Python runs.
LIST_FILES = """
import sys
def note(event, arguments):
    if event == "exec" and "/lifecycle/plugins/" in arguments[0].co_filename:
        print("ran", arguments[0].co_filename.rpartition("/")[2])
sys.addaudithook(note)
"""


def run_python(*lines, arguments=(), directory=CHECKOUT):
    command = [sys.executable, "-c", "\n".join(lines), *arguments]
    return subprocess.run(command, cwd=directory, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)


def run_playbook(disguise, playbook):
    start = "from ansible.cli.playbook import main; main(['ansible-playbook', *sys.argv[1:]])"
    return run_python(disguise, LIST_FILES, start, arguments=["-i", "web1,web2,", str(playbook)])


@pytest.mark.parametrize(
    ("disguise", "required", "found"),
    [
        (OLD_PYTHON, "Python 3.15", "Python 3.13.9"),
        (OLD_ANSIBLE, "ansible-core 2.22", "ansible-core 2.21.7"),
        (OLD_CRYPTOGRAPHY, "cryptography 48", "cryptography 47.0.0"),
    ],
    ids=["python", "ansible", "cryptography"],
)
def test_a_playbook_stops_before_its_first_play(disguise, required, found):
    result = run_playbook(disguise, "keyops.lifecycle.apply")

    assert result.returncode == 1
    assert result.stdout.splitlines() == ["ran __init__.py", "ran controller_versions.py"]
    assert result.stderr.count(f"requires {required} or later on the controller") == 1
    assert f"has {found}." in result.stderr
    assert "python3.15 -m venv" in result.stderr
    assert "run the role schedule" in result.stderr
    named_files = [word for word in result.stderr.split() if word.endswith((".txt", ".md"))]
    assert [Path(name).is_file() for name in named_files] == [True, True]


def test_a_play_that_uses_only_a_filter_fails_with_the_same_error(tmp_path):
    playbook = tmp_path / "site.yml"
    task = "{ansible.builtin.debug: {msg: '{{ 1 | keyops.lifecycle.code }}'}}"
    playbook.write_text(f"- {{hosts: web1, gather_facts: false, tasks: [{task}]}}")

    result = run_playbook(OLD_PYTHON, playbook)

    assert result.returncode == 2
    assert "requires Python 3.15 or later on the controller" in result.stdout


@pytest.mark.parametrize(
    ("system", "minor", "starts"),
    [("linux", 14, False), ("linux", 15, True), ("win32", 13, False), ("win32", 14, True)],
)
def test_the_agent_accepts_python_3_14_only_on_windows(system, minor, starts):
    disguise = f"import platform, sys; sys.platform = {system!r}; sys.version_info = (3, {minor}, 0)"

    result = run_python(disguise, "import keyops_agent", directory=CHECKOUT / "agent")

    assert (result.returncode == 0) == starts
    assert ("pipx reinstall --python python3.15" in result.stderr) != starts


@pytest.mark.parametrize(
    "name",
    ["plugins/__init__.py", "plugins/plugin_utils/_ansible/controller_versions.py", "agent/keyops_agent/__init__.py"],
)
def test_an_old_python_can_read_the_check(name):
    assert ast.parse((CHECKOUT / name).read_text(), feature_version=(3, 9)).body
