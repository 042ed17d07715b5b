# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Something else happens while an order for a device waits for the agents."""

import pytest
from simulation import history
from simulation.player.runs import Run
from simulation.runner import Manner

pytestmark = pytest.mark.full


@pytest.mark.parametrize("event", ["renewal", "new_name early=yes", "departure", "restore"])
def test_every_promise_is_kept(event):
    commands = history.parse(f"fleet\nadd_station\noverlap_order person=e001 kind=lost_device event={event}")
    result = history.replay(commands)
    assert result.promise is None, "\n".join([*result.trace, result.detail])
    assert result.commands == commands


def test_one_request_and_one_file_serve_all_open_orders_with_todays_keys(staff_site):
    person = staff_site.supply()
    office = staff_site.simulation.world.office
    laptop = staff_site.order(person, "lost_device")
    staff_site.run(**laptop)
    staff_site.run(**staff_site.order(person, "add_device"))
    staff_site.take(person)
    person.names.append("Uma Married")

    outcome = staff_site.run(Manner(is_previewed=True, is_repeated=True), **laptop)

    assert "already finished" not in outcome.screen
    assert len(office.list_waiting_letters()) == len(office.members)
    staff_site.approve()
    assert staff_site.run(**laptop).succeeded
    (old_keys,) = [parcel for parcel in staff_site.take(person) if parcel.is_history]
    assert len(old_keys.keys) == 3
    assert "each of your devices" in " ".join(old_keys.page.split())
    staff_site.simulation.run(Run("agents"))
    assert not office.list_waiting_letters()
