# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The message for a Python that does not start has the line that names the cause."""

import subprocess
import sys

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import missing_results


def explain(error_output):
    return missing_results.explain(
        {"msg": "Module result deserialization failed.", "module_stderr": error_output, "rc": 1}
    )


def test_a_python_without_its_library_names_the_missing_module(tmp_path):
    command = [sys.executable, "-c", "pass"]
    process = subprocess.run(command, env={"PYTHONHOME": str(tmp_path)}, capture_output=True, text=True, check=False)

    assert "No module named 'encodings'. Check" in explain(process.stderr)


@pytest.mark.parametrize("advice_lines", [0, 2, 50])
@pytest.mark.parametrize(
    ("command", "cause"),
    [("missing-python", "missing-python: command not found"), ("./python", "./python: No such file or directory")],
)
def test_a_wrappers_advice_does_not_hide_the_cause(tmp_path, command, cause, advice_lines):
    script = command + "; echo 'Ask the help desk for another version' >&2" * advice_lines
    process = subprocess.run(
        ["/bin/bash", "-c", script], cwd=tmp_path, env={"LC_ALL": "C"}, capture_output=True, text=True, check=False
    )

    assert cause in explain(process.stderr)


@pytest.mark.parametrize(
    ("output", "cause"),
    [("No version is set\n\nSee \x1bhelp\n", "No version is set / See \\u001bhelp"), ("\n", "it printed no error")],
)
def test_a_short_output_is_shown_whole(output, cause):
    assert f"(exit status 1): {cause}. Check" in explain(output)


def test_a_long_output_without_a_failure_is_shown_by_its_end():
    message = explain("Welcome\n" * 1000 + "Killed\n")

    assert "Killed. Check" in message
    assert len(message) < 600
