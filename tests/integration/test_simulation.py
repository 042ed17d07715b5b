# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A history ends in the same state whether ansible-playbook or the simulation's own player runs its playbooks.

These histories have no fault within a run, and no time passes in them.
"""

import pytest
import soak
from simulation import history
from simulation.clock import RealClock
from simulation.player import real_ansible

HISTORIES = {
    "a service rejects a key that is then stolen": """
        fleet
        break_service host=host1 service=nginx fault=fails
        rotate limit=host1 key=key1
        end_outages
        steal_key key=key1
    """,
    "a key is held, and its host is retired": """
        fleet
        hold key=key2
        agents
        retire_host host=host2
    """,
    "a CA on another host certifies a new key": """
        fleet remote_ca=yes
        rotate limit=host2 key=key2
    """,
}
LONG_HISTORIES = {
    "a key is recovered after its agents have changed": """
        fleet
        replace_agent agent=anna rounds=8
        recover_key host=host1 key=key2
        request_decision key=key2 approved=yes carry_out=yes
        audit
    """,
    "keys come from outside and are delivered": """
        fleet
        adopt host=host1
        import_key host=host2
        deliver host=host1
        share_key host=host2 item=mail to=host1 provision=yes
        rotate all=yes
    """,
}
if soak.FACTOR > 1:
    HISTORIES.update(LONG_HISTORIES)


@pytest.mark.parametrize("name", HISTORIES)
def test_ansible_ends_in_the_same_state(name):
    commands = history.parse(HISTORIES[name])

    simulated = history.replay(commands)
    real = history.replay(commands, real_ansible.play, RealClock())

    assert (simulated.detail, real.detail) == ("", "")
    assert simulated.commands == real.commands == commands
    assert list_runs(simulated) == list_runs(real)
    assert simulated.ending == real.ending


def list_runs(result):
    return {name: count for name, count in result.counts.items() if name.startswith("run: ")}
