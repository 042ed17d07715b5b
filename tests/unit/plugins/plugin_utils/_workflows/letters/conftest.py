# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

import pytest
from agents import company
from agents.post import Post


@pytest.fixture(scope="session")
def people(tmp_path_factory):
    return company.enrol(tmp_path_factory.mktemp("people"))


@pytest.fixture
def firm(people, tmp_path):
    """Two keys, of which 2 of anna, ben and carl recover each."""
    made = company.Company(tmp_path, people)
    made.archive("mail1")
    made.archive("mail2")
    return made


@pytest.fixture
def post(firm):
    """All have proven their keys."""
    made = Post(firm)
    assert made.converge() == ["anna:prove ben:prove carl:prove"]
    return made
