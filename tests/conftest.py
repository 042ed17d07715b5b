# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is left to chance differs from run to run, and can be repeated (tests/lib/soak.py).

``--platform`` is for two runs that share the tests of the host's half: each case runs on one of the platforms.
"""

from __future__ import annotations

import gc
import random
import uuid

import pytest
import soak

_PLATFORMS = ("newest", "oldest")
#: The tests of the host's half.
_ON_BOTH = ("tests/unit/plugins/module_utils/", "tests/unit/test_vectors.py")


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """A seed for each test."""
    random.seed(f"{soak.SEED} {item.nodeid}")
    item.add_report_section("setup", "chance", f"KEYOPS_SEED={soak.SEED} repeats it")


@pytest.fixture(autouse=True)
def _new_controller(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> None:
    """Tests that start from copies of one vault must not see each other's log heads."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path_factory.getbasetemp() / f"state-{uuid.uuid4().hex}"))


def pytest_collection_finish() -> None:
    """Look for garbage seldom, and not among the tests themselves: that took a twentieth of the time."""
    gc.freeze()
    gc.set_threshold(100_000, 50, 100)


def pytest_addoption(parser: pytest.Parser) -> None:
    """The option for runs that share their cases."""
    parser.addoption("--platform", choices=_PLATFORMS, help="leave out the cases that the run on the other one takes")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Leave out what the run on the other platform takes; which case that is differs from run to run."""
    platform = config.getoption("--platform")
    if not platform:
        return
    left_out = [
        item
        for item in items
        if item.nodeid.startswith(_ON_BOTH)
        and random.Random(f"{soak.SEED} {item.nodeid}").choice(_PLATFORMS) != platform
    ]
    config.hook.pytest_deselected(items=left_out)
    chosen = set(items) - set(left_out)
    items[:] = [item for item in items if item in chosen]
