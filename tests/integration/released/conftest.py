# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Provides the scenarios in tests/released/subjects, once for each release."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times

from . import stations
from .private_mount import ROOT, mount_at_root
from .recordings import ARCHIVES, RELEASES_SINCE_2_0, Load, Recording


@pytest.fixture(name="scenarios", scope="session", params=list(ARCHIVES))
def _scenarios(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Unpack a release's scenarios into a directory that is named after its commit."""
    directory = tmp_path_factory.mktemp("scenarios") / request.param
    directory.mkdir()
    subprocess.run(["tar", "--extract", "--file", ARCHIVES[request.param], "--directory", directory], check=True)
    return directory


@pytest.fixture(name="load")
def _load(scenarios: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Load]:
    """Provide a function that copies a scenario to a private /srv, and installs its clock and controller state."""

    def load(name: str) -> Recording:
        subprocess.run(["cp", "--archive", scenarios / name, tmp_path], check=True)
        recording = Recording(ROOT / name, scenarios.name)
        monkeypatch.setattr(times, "now", lambda: recording.now)
        monkeypatch.setenv("XDG_STATE_HOME", str(recording.directory / "controller-state"))
        monkeypatch.delenv("KEYOPS_ID_FILE", raising=False)
        if name.startswith("person-") and recording.release not in RELEASES_SINCE_2_0:
            stations.state_missing_crls(recording)
        return recording

    with mount_at_root(tmp_path):
        yield load
