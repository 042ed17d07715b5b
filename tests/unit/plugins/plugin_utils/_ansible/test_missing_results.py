# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The message for a Python that does not start has the line that names the cause."""

import subprocess
import sys

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import missing_results


def explain(error_output):
    return missing_results.explain({"msg": "MODULE FAILURE", "module_stderr": error_output, "rc": 1})


def test_a_python_without_its_library_names_the_missing_module(tmp_path):
    command = [sys.executable, "-c", "pass"]
    process = subprocess.run(command, env={"PYTHONHOME": str(tmp_path)}, capture_output=True, text=True, check=False)

    assert "No module named 'encodings'. Check" in explain(process.stderr)


@pytest.mark.parametrize(("output", "cause"), [("Welcome\nKilled\n", "Killed"), ("\n", "it printed no error")])
def test_without_an_error_the_last_line_is_the_cause(output, cause):
    assert f"(exit status 1): {cause}. Check" in explain(output)
