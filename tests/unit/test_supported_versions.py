# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""supported.md is the one table of what is supported: everything else that names a range agrees with it."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
import yaml

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import supported
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import controller_versions

CHECKOUT = Path(__file__).parents[2]
ROWS = re.findall(
    r"^\| ([^|]+) \| ([\d.]+) \| ([\d.]+) \|$", (CHECKOUT / "docs/reference/supported.md").read_text(), re.M
)
TABLE = {name: (oldest, newest) for name, oldest, newest in ROWS}


def test_the_code_has_the_versions_of_the_table() -> None:
    on_hosts = {name.removesuffix(" on hosts"): bounds for name, bounds in TABLE.items() if name.endswith(" on hosts")}
    assert on_hosts == supported.HOSTS
    for name, oldest in controller_versions.OLDEST.items():
        assert TABLE[f"{name} on the controller"][0] == oldest


def test_the_metadata_require_the_oldest_controller_and_exclude_no_later_one() -> None:
    oldest = controller_versions.OLDEST
    runtime = yaml.safe_load((CHECKOUT / "meta/runtime.yml").read_text())
    assert runtime["requires_ansible"] == f">={oldest['ansible-core']}.0"
    for role in (CHECKOUT / "roles").glob("*/meta/main.yml"):
        assert yaml.safe_load(role.read_text())["galaxy_info"]["min_ansible_version"] == oldest["ansible-core"], role
    assert f"\ncryptography>={oldest['cryptography']}\n" in (CHECKOUT / "requirements.txt").read_text()
    assert (CHECKOUT / ".python-version").read_text().strip() == oldest["Python"]


@pytest.mark.parametrize("environment", ["run", "dev"])
@pytest.mark.parametrize("name", ["ansible-core", "cryptography"])
def test_the_newest_controller_is_tested(environment: str, name: str) -> None:
    lock = (CHECKOUT / f"tests/environments/{environment}.txt").read_text()
    assert f"\n{name}=={TABLE[f'{name} on the controller'][1]}." in f"\n{lock}"


def test_the_oldest_host_is_tested() -> None:
    lock = (CHECKOUT / "tests/environments/host.txt").read_text()
    assert f"\ncryptography=={TABLE['cryptography on hosts'][0]} " in lock
    assert f"host {TABLE['Python on hosts'][0]}\n" in (CHECKOUT / "Makefile").read_text()


def test_sanity_checks_the_oldest_python_on_hosts() -> None:
    oldest = TABLE["Python on hosts"][0]
    configuration = yaml.safe_load((CHECKOUT / "tests/config.yml").read_text())
    assert configuration["modules"]["python_requires"] == f">={oldest}"
    assert f'/find-python" {oldest})' in (CHECKOUT / "tests/tools/sanity").read_text()


def test_collection_wheel_and_changelog_have_one_version() -> None:
    version = yaml.safe_load((CHECKOUT / "galaxy.yml").read_text())["version"]
    assert f'\nversion = "{version}"\n' in (CHECKOUT / "pyproject.toml").read_text()
    assert f"\nv{version}\n" in (CHECKOUT / "CHANGELOG.rst").read_text()
