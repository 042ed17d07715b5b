# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which packages the role ``prepare`` asks for: hosts that say they have this or that package manager, and modules in
the managers' places that only note what they are asked. The real apt is used in the fleet (molecule)."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import supported
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import MissingLibrary
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.post_quantum import MINIMUM_VERSION

CHECKOUT = Path(__file__).resolve().parents[3]
MANAGER = """
import json
from ansible.module_utils.basic import AnsibleModule
module = AnsibleModule({"name": {"type": "list", "elements": "str"}, "state": {}})
missing = [name for name in module.params["name"] if name == "absent"]
module.exit_json(failed=bool(missing), msg="no package absent", asked=module.params["name"])
"""
RESULT = re.compile(r"^(ok|changed|fatal): \[(\S+)\](?:: FAILED!)? => (\{.*\})$", re.MULTILINE)
LIBRARIES = {
    "apt": ["python3-cryptography", "python3-pycryptodome"],
    "dnf": ["python3-cryptography", "python3-pycryptodomex"],
    "zypper": ["python311-cryptography", "python311-pycryptodomex"],
    "apk": ["py3-cryptography", "py3-pycryptodomex"],
}
TOKENS = {"keyops_has_tokens": True, "keyops_system_python": sys.executable, "keyops_token_python": sys.executable}
POST_QUANTUM = {
    "keyops_system_python": sys.executable,
    "keyops_keys": [{"key": "/a.key", "algorithm": "ml-dsa-44", "passphrase": "{{ unavailable }}"}],
}
#: It runs modules, but fails the probe and has no pip.
OLD_PYTHON = "{{ inventory_dir }}/old-python"
#: It lacks pycryptodomex, whose package the other hosts therefore do not ask for.
BARE_PYTHON = "{{ inventory_dir }}/bare-python"
WITH_OLD_PYTHON = {**POST_QUANTUM, "ansible_python_interpreter": OLD_PYTHON}
#: Its virtual environment has no libraries and no pip, and it has no keyops_tokens.
VENDOR_TOKEN = {
    "keyops_system_python": sys.executable,
    "keyops_token_python": OLD_PYTHON,
    "ansible_python_interpreter": OLD_PYTHON,
    "keyops_keys": [{"key": "pkcs11:token=ops;object=www", "pin": "{{ unavailable }}"}],
}
#: The role schedule, as far as its packages: the missing one ends it before it installs anything.
JOBS = {
    "role": "schedule",
    "keyops_schedule_packages": ["cron", "absent"],
    "keyops_schedule_with": "cron",
    "keyops_schedule_jobs": [{"name": "job", "cron": "@daily"}],
}
TIMERS = {
    **JOBS,
    "keyops_schedule_with": "systemd",
    "keyops_schedule_jobs": [{"name": "job", "on_calendar": "daily", "environment_file": "/nowhere"}],
}
#: name: (manager, variables, what is asked for, or what the error says).
HOSTS: dict[str, tuple[str, dict, list[str] | str]] = {
    # A value of the command line is a text: "false" means false.
    "zypper": ("zypper", {"keyops_has_tokens": "false", "python": BARE_PYTHON}, LIBRARIES["zypper"]),
    "tokens": ("apk", TOKENS, ["py3-cryptography", "softhsm", "opensc"]),
    "vendor-token": ("apt", VENDOR_TOKEN, ["python3-cryptography", "python3-venv", "python3-pycryptodome"]),
    "required-pkcs11": ("apt", {**VENDOR_TOKEN, "keyops_has_tokens": True}, "pip install python-pkcs11"),
    "new-library": ("apt", POST_QUANTUM, ["python3-cryptography"]),
    "old-library": (
        "apt",
        {**WITH_OLD_PYTHON, "keyops_token_python": sys.executable},
        ["python3-cryptography", "python3-venv"],
    ),
    "no-wheel": ("dnf", {**WITH_OLD_PYTHON, "keyops_token_python": OLD_PYTHON}, "Set keyops_package_index"),
    "cron": ("dnf", JOBS, "no package absent"),
    "old-systemd": ("dnf", TIMERS, "this host has systemd 239"),
    "own": ("pacman", {"keyops_packages": ["python-cryptography"]}, ["python-cryptography"]),
    "one-string": ("pacman", {"keyops_packages": "python-cryptography"}, ["python-cryptography"]),
    "unknown": ("pacman", {}, "List the packages for cryptography and pycryptodomex in keyops_packages"),
    "no-repository": ("dnf", {"keyops_packages": ["absent"]}, "no package absent. On RHEL and its derivatives"),
    "other-python": ("apt", {"python": "/bin/false"}, "Set ansible_python_interpreter"),
}


@pytest.fixture(scope="module")
def played(tmp_path_factory: pytest.TempPathFactory) -> dict[str, list[dict]]:
    """The results of every host's tasks."""
    folder = tmp_path_factory.mktemp("prepare")
    (folder / "library").mkdir()
    for name in (*LIBRARIES, "pacman"):
        (folder / "library" / f"{name}.py").write_text(MANAGER)
    (folder / "systemd-analyze").write_text("#!/bin/sh\necho 'systemd 239 (239-82.el8)'\n")
    (folder / "systemd-analyze").chmod(0o700)
    (folder / "old-python").write_text(f'#!/bin/sh\n[ $# -lt 2 ] && exec {sys.executable} "$@"\n')
    (folder / "old-python").chmod(0o700)
    (folder / "bare-python").write_text('#!/bin/sh\ncase "$*" in *Cryptodome*) exit 1; esac\n')
    (folder / "bare-python").chmod(0o700)
    common = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable, "ansible_become": False}
    hosts = {}
    for name, (manager, variables, _expected) in HOSTS.items():
        python = {"executable": variables.get("python", sys.executable), "version": {"major": 3, "minor": 11}}
        hosts[name] = {**common, **variables, "said": {"pkg_mgr": manager, "python": python}}
    (folder / "inventory.json").write_text(json.dumps({"all": {"hosts": hosts}}))
    tasks = [
        {
            "ansible.builtin.set_fact": {
                "pkg_mgr": "{{ said.pkg_mgr }}",
                "python": "{{ said.python }}",
                "cacheable": True,
            }
        },
        {"ansible.builtin.include_role": {"name": "keyops.lifecycle.{{ role | default('prepare') }}"}},
    ]
    (folder / "play.json").write_text(json.dumps([{"hosts": "all", "gather_facts": False, "tasks": tasks}]))
    command = [CHECKOUT / "tests/tools/with-env", "env", f"ANSIBLE_LIBRARY={folder}/library", "ANSIBLE_PIPELINING=1"]
    command += [f"PATH={folder}:{os.environ['PATH']}", "ansible-playbook", "-v", "-i", "inventory.json", "play.json"]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=120)
    results: dict[str, list[dict]] = {name: [] for name in HOSTS}
    for status, name, result in RESULT.findall(done.stdout):
        results[name].append({**json.loads(result), "failed": status == "fatal"})
    assert all(results.values()), done.stdout + done.stderr
    for name in re.findall(r"\[WARNING\]: (\S+): Ansible does not use[^[]+post-quantum\s+keys", done.stderr):
        results[name].append({"failed": False, "names_interpreter": True})
    for name in re.findall(r"\[WARNING\]: (\S+): pip install python-pkcs11", done.stderr):
        results[name].append({"failed": False, "lacks_pkcs11": True})
    return results


@pytest.mark.parametrize("name", HOSTS)
def test_packages(played: dict[str, list[dict]], name: str) -> None:
    expected = HOSTS[name][2]
    last = played[name][-1]
    if isinstance(expected, str):
        assert last["failed"] and expected in last["msg"], last
        return
    assert not last["failed"], last
    assert [package for result in played[name] for package in result.get("asked", ())] == expected


def test_the_other_distributions_names() -> None:
    table = yaml.safe_load((CHECKOUT / "roles/prepare/vars/main.yml").read_text())["__keyops_distributions"]
    assert {name: table[name]["packages"] for name in LIBRARIES if name != "zypper"} == {
        name: packages for name, packages in LIBRARIES.items() if name != "zypper"
    }


def test_cron_is_cronie_outside_debian(played: dict[str, list[dict]]) -> None:
    assert played["cron"][-1]["asked"] == ["cronie", "absent"]


def test_only_a_host_with_an_old_library_is_told_to_change_its_interpreter(played: dict[str, list[dict]]) -> None:
    assert [name for name in HOSTS if "names_interpreter" in played[name][-1]] == ["old-library"]


def test_a_key_on_a_token_asks_for_python_pkcs11_and_a_failure_only_warns(played: dict[str, list[dict]]) -> None:
    assert [name for name in HOSTS if "lacks_pkcs11" in played[name][-1]] == ["vendor-token"]


def test_the_error_for_python_pkcs11_names_the_variable_that_installs_it() -> None:
    assert "prepare with keyops_has_tokens: true" in str(MissingLibrary(["pkcs11"]))
    assert "keyops_has_tokens" not in str(MissingLibrary(["cryptography"]))


def test_the_installed_cryptography_is_one_that_the_modules_accept() -> None:
    variables = yaml.safe_load((CHECKOUT / "roles/prepare/vars/main.yml").read_text())
    newest = int(supported.HOSTS["cryptography"][1])
    assert variables["__keyops_post_quantum_library"] == f"cryptography>={MINIMUM_VERSION},<{newest + 1}"
    assert f"< {MINIMUM_VERSION})" in variables["__keyops_post_quantum_probe"]
