# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The audit shows each host's FIPS mode, and it and the role prepare recognize modules that run outside it."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest
import yaml
from auditing import gathered_facts as made
from harness import fips, prerequisites

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import audit_outcome
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report import report_page

SEARCH = "import json; from auditing import discovering; print(json.dumps(discovering.look(os.getcwd())))"
#: Python's OpenSSL reads the configuration, and that of PyPI's cryptography does not, as on a real host.
ONLY_SYSTEM = "import hashlib; hashlib.sha256(); del os.environ['OPENSSL_CONF']"


def run_python(mode: str, program: str, directory: Path) -> subprocess.CompletedProcess[str]:
    """Run a program as on a host in that mode."""
    checkout = prerequisites.CHECKOUT
    environment = {**os.environ, "PYTHONPATH": f"{checkout}/.build/collections:{checkout}/tests/lib"}
    python = sys.executable if mode == "disabled" else fips.interpreter()
    if mode == "bypassed":
        # That interpreter has the system's cryptography first on its path, and PyPI's next.
        program = f"sys.path.remove('{Path(python).parent}/system')\n{ONLY_SYSTEM}\n{program}"
    command = [python, "-c", f"import os, sys\n{program}"]
    return subprocess.run(command, env=environment, cwd=directory, capture_output=True, text=True, check=False)


@pytest.mark.needs("debian-mirror", "patchelf")
@pytest.mark.parametrize(("mode", "expected"), [("enabled", []), ("disabled", []), ("bypassed", ["KL057"])])
def test_the_mode_of_a_real_provider_is_reported(audit, tmp_path, mode, expected):
    searched = run_python(mode, SEARCH, tmp_path)
    assert searched.returncode == 0, searched.stderr
    outcome = audit({"web1": json.loads(searched.stdout)})["audit"]
    assert outcome["hosts"][0]["fips_mode"] == mode
    assert [row["id"] for row in outcome["findings"]] == expected
    assert not audit_outcome.reaches_severity(outcome, "high")
    assert f"FIPS mode: {mode}." in report_page.render_page(outcome, [], "Keys")

    role = yaml.safe_load((prerequisites.CHECKOUT / "roles/prepare/vars/main.yml").read_text())
    probed = run_python(mode, role["__keyops_system_fips_probe"] + role["__keyops_library_fips_probe"], tmp_path)
    assert (probed.returncode == 0, probed.stderr) == (mode == "bypassed", "")


def test_an_audit_without_modes_is_still_rendered(audit):
    outcome = audit({"web1": made.Host()})["audit"]
    assert outcome["hosts"][0].pop("fips_mode") is None
    assert "FIPS mode" not in report_page.render_page(outcome, [], "Keys")


def test_an_unknown_mode_is_malformed(audit):
    (host,) = audit({"web1": {**made.Host().result(), "fips_mode": ["on"]}})["audit"]["hosts"]
    assert (host["fips_mode"], host["audited"]) == (None, False)
