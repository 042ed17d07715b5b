# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The receipt of a card names the owner of the keys on that card."""

from pathlib import Path

import jinja2

TEMPLATE = Path(__file__).parents[3] / "roles/deliver/templates/receipt.txt.j2"


def test_each_card_of_a_station_has_its_own_owner():
    owners = {"1": "alice@example.com", "2": "bob@example.com"}
    cards = [{"serial": serial, "key_id": serial * 64} for serial in owners]
    exports = [{"key_owner": owner, "keys": [{"key_id": serial * 64}]} for serial, owner in owners.items()]
    template = jinja2.Template(TEMPLATE.read_text())

    for serial, owner in owners.items():
        receipt = template.render(
            __keyops_card=serial,
            __keyops_cards={"results": cards},
            __keyops_delivered={"results": exports},
            keyops_key_owner="station",
        )
        assert f"Owner: {owner}" in receipt.splitlines()
