# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A simulated world for tests that run the playbooks themselves."""

import pytest
from luks.disk_site import DiskSite
from simulation import history, runner
from simulation.clock import Clock
from simulation.player import playbooks
from simulation.staff_site import StaffSite


@pytest.fixture(name="simulation")
def _simulation():
    with history.create_directory() as directory, runner.start(directory, Clock(), playbooks.play, print) as started:
        yield started


@pytest.fixture(name="disk_site")
def _disk_site(simulation):
    return DiskSite(simulation.world)


@pytest.fixture(name="staff_site")
def _staff_site(simulation):
    return StaffSite(simulation)
