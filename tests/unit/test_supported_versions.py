# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""supported.md is the one table of what is supported: everything else that names a range agrees with it."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import pytest
import yaml

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import supported

CHECKOUT = Path(__file__).parents[2]
ROWS = re.findall(
    r"^\| ([^|]+) \| ([\d.]+) \| ([\d.]+) \|$", (CHECKOUT / "docs/reference/supported.md").read_text(), re.M
)
TABLE = {name.split(",")[0]: (oldest, newest) for name, oldest, newest in ROWS}


def after(version: str) -> str:
    """The first version that is outside: 2.23 for 2.22."""
    *first, last = map(int, version.split("."))
    return ".".join(map(str, [*first, last + 1]))


def test_the_code_warns_outside_of_the_table() -> None:
    sides = {"hosts": supported.HOSTS, "the controller": supported.CONTROLLERS}
    checked = {f"{name} on {side}": bounds for side, tested in sides.items() for name, bounds in tested.items()}
    assert checked == {name: bounds for name, bounds in TABLE.items() if " on " in name}


def test_ansible_warns_outside_of_the_table() -> None:
    oldest, newest = TABLE["ansible-core"]
    wanted = yaml.safe_load((CHECKOUT / "meta/runtime.yml").read_text())["requires_ansible"]
    assert wanted == f">={oldest}.0,<{after(newest)}.0"
    for role in (CHECKOUT / "roles").glob("*/meta/main.yml"):
        assert yaml.safe_load(role.read_text())["galaxy_info"]["min_ansible_version"] == oldest, role


@pytest.mark.parametrize(("name", "file"), [("cryptography", ""), ("urllib3", "-openbao")])
def test_users_install_what_the_table_says(name: str, file: str) -> None:
    oldest, newest = TABLE[f"{name} on the controller"]
    listed = (CHECKOUT / f"requirements{file}.txt").read_text()
    assert re.search(rf"^{name}>={re.escape(oldest)}(\.[\d.]+)?,<{re.escape(after(newest))}$", listed, re.M), listed


@pytest.mark.parametrize(
    ("environment", "name", "end"),
    [
        *(("run", "ansible-core", 1), ("run", "cryptography", 1), ("dev", "urllib3", 1), ("dev", "ansible-core", 1)),
        *(("oldest", "ansible-core", 0), ("oldest", "cryptography", 0)),
    ],
)
def test_both_ends_are_tested(environment: str, name: str, end: int) -> None:
    locked = re.findall(rf"^{name}==(\S+)", (CHECKOUT / f"tests/environments/{environment}.txt").read_text(), re.M)
    wanted = TABLE.get(name) or TABLE[f"{name} on the controller"]
    assert any(f"{version}.".startswith(f"{wanted[end]}.") for version in locked), locked


def test_the_oldest_host_is_tested() -> None:
    lock = (CHECKOUT / "tests/environments/host.txt").read_text()
    assert f"\ncryptography=={TABLE['cryptography on hosts'][0]} " in lock
    assert f"host {TABLE['Python on hosts'][0]}\n" in (CHECKOUT / "Makefile").read_text()


def test_sanity_checks_the_oldest_python_on_hosts() -> None:
    oldest = TABLE["Python on hosts"][0]
    configuration = yaml.safe_load((CHECKOUT / "tests/config.yml").read_text())
    assert configuration["modules"]["python_requires"] == f">={oldest}"
    assert f'/find-python" {oldest})' in (CHECKOUT / "tests/tools/sanity").read_text()


def newest_environment(folder: Path) -> str:
    """The Python of the newest environment, as make would have it there."""
    command = ["make", "--dry-run", "--file", CHECKOUT / "Makefile", "newest-environment"]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True)
    return re.findall(r"venv-newest dev (\S+)$", done.stdout, re.M)[0]


def test_the_newest_python_is_tested() -> None:
    """The host's half of the unit tests runs there too."""
    assert newest_environment(CHECKOUT) == TABLE["Python on the controller"][1] == TABLE["Python on hosts"][1]


def test_an_ansible_core_that_needs_a_newer_python_gets_it(tmp_path: Path) -> None:
    lock = tmp_path / "tests/environments/dev.txt"
    lock.parent.mkdir(parents=True)
    ranges = {"2.21.6": "< '3.13'", "2.22.0": "== '3.13.*'", "2.23.0": ">= '3.16'"}
    lock.write_text(
        "".join(f"ansible-core=={version} ; python_full_version {text} \\\n" for version, text in ranges.items())
    )
    assert newest_environment(tmp_path) == "3.16"


def test_hosted_ci_runs_every_supported_ansible_core() -> None:
    oldest, newest = (int(version.removeprefix("2.")) for version in TABLE["ansible-core"])
    jobs = yaml.safe_load((CHECKOUT / ".github/workflows/ci.yml").read_text())["jobs"]
    assert jobs["sanity"]["strategy"]["matrix"]["ansible-core"] == [f"2.{minor}" for minor in range(oldest, newest + 1)]


def test_collection_wheel_and_changelog_have_one_version() -> None:
    version = yaml.safe_load((CHECKOUT / "galaxy.yml").read_text())["version"]
    assert f'\nversion = "{version}"\n' in (CHECKOUT / "pyproject.toml").read_text()
    assert f"\nv{version}\n" in (CHECKOUT / "CHANGELOG.rst").read_text()
