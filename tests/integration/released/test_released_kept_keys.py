# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code reads why a release has kept a key (tests/released/write_kept_keys.py)."""

from __future__ import annotations

import datetime

from faults import outside

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation import replaced_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import key_movements

from .recordings import SINCE_1_4, Load

pytestmark = SINCE_1_4


def test_the_log_has_the_key_that_a_retirement_left_to_another_host(load: Load) -> None:
    old = load("left-to-others")
    with old.open_vault() as vault:
        history = key_movements.read(vault, ["web1"])
    assert history.left_to_others == {outside.key_id(old.directory / "web1/mail.key")}


def test_a_replaced_key_has_the_times_of_both_clocks(load: Load) -> None:
    old = load("skewed-rotation")
    host = old.directory / "web1"
    replacement = replaced_keys.read(str(host / "state"), str(host / "mail.key"))[old.facts["key_id"]]
    skew = times.parse(replacement.on_host) - times.parse(replacement.on_controller)
    assert datetime.timedelta(minutes=25) < skew <= datetime.timedelta(minutes=30)
