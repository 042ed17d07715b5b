# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A run that checks a host's archived keys removes the ephemeral keys of its expired recovery requests."""

from __future__ import annotations

import contextlib
from pathlib import Path
from unittest import mock

import pytest
from plays import problem_ends
from rotation.removal_site import Site, advance_clock

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.release import pending_requests

TWO_DAYS = 2 * 24 * 3600


@pytest.fixture
def site(tmp_path: Path) -> Site:
    """A host with an archived key, and an open request for it."""
    site = Site(tmp_path)
    site.declare()
    key_id = site.generate()
    site.archive()
    site.firm.scene.ask(site.host, [key_id], owner="owner")
    return site


def has_request(site: Site) -> bool:
    return any((site.host.folder / "state" / "requests").iterdir())


@pytest.mark.parametrize("module", ["archive", "provision"])
def test_only_an_expired_request_is_removed(site, monkeypatch, module):
    run = getattr(site, module)
    run()
    assert has_request(site)

    advance_clock(monkeypatch, TWO_DAYS)
    run(check_mode=True)
    assert has_request(site)
    run()
    assert not has_request(site)


def test_a_request_that_cannot_be_removed_is_a_problem(site, monkeypatch):
    def archive():
        assert site.archive()["results"][0]["state"] == "archived"

    advance_clock(monkeypatch, TWO_DAYS)
    with contextlib.ExitStack() as denial:
        denial.enter_context(mock.patch.object(pending_requests, "remove", side_effect=FileError("Permission denied")))
        run = problem_ends.call(archive)
        problem_ends.check("expired-request-not-removed", run, "read and write", lambda _problem: denial.close())
    assert not has_request(site)
