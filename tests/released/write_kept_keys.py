# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes why a run has kept a key: another host declares its file, or its retention runs on two clocks."""

from __future__ import annotations

import datetime
from pathlib import Path
from unittest import mock

from faults import outside
from recording import Fleet
from simulation.player import playbooks
from simulation.player.runs import Run, Site

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times


def write_key_left_to_others() -> None:
    """Retire web1, whose key file web2 declares too. The vault knows only web1 as its holder."""
    fleet = Fleet("left-to-others")
    host = fleet.add_host("web1")
    item = fleet.add_key(host, "mail", "key_agreement", key_owner="mail")
    fleet.add_host("web2", keyops_keys=[item])
    fleet.play("provision")
    Path(item["key"]).unlink()
    Path(item["certificate"]).unlink()
    item["lost"] = "replace"
    fleet.play("provision", limit="web1")
    fleet.play("retire_host", keyops_host="web1", keyops_reason="replaced")
    fleet.finish()


def write_skewed_rotation() -> None:
    """Rotate a key on a host whose clock is half an hour ahead of the controller's."""
    fleet = Fleet("skewed-rotation")
    item = fleet.add_key(fleet.add_host("web1"), "mail", "key_agreement", issuer={})
    del item["certificate"], item["request"]
    fleet.play("provision")
    key_id = outside.key_id(Path(item["key"]))

    host_time = times.now() + datetime.timedelta(minutes=30)
    site = Site(fleet.directory / "inventory.json", fleet.shared, fleet.hosts)
    site.use_clock_of = lambda _host: mock.patch.object(times, "now", return_value=host_time)
    outcome = playbooks.play(site, Run("rotate", {"keyops_rotate_key_ids": [key_id]}))
    assert outcome.succeeded, outcome.message
    fleet.finish(key_id=key_id)


def main() -> None:
    write_key_left_to_others()
    write_skewed_rotation()


if __name__ == "__main__":
    main()
