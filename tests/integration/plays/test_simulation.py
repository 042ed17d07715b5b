# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A history ends in the same state whether ansible-playbook or the simulation's own player runs its playbooks.

These histories have no fault within a run, and no time passes in them.
"""

import pytest
from harness import soak
from simulation import history, runner
from simulation.clock import RealClock
from simulation.player import playbooks, real_ansible
from simulation.player.runs import Run

HISTORIES = {
    "a service rejects a key that is then stolen": """
        fleet
        break_service host=host1 service=nginx fault=fails
        rotate limit=host1 key=key1
        end_outages
        steal_key key=key1
    """,
    "a key is held, and its host is retired with a twin": """
        fleet
        hold key=key2
        agents
        scale_in host=host2
    """,
    "a CA on another host certifies a new key": """
        fleet remote_ca=yes
        rotate limit=host2 key=key2
    """,
    "a CA on another host revokes before the key is replaced": """
        fleet remote_ca=yes
        steal_key key=key1 revoke_first=yes
    """,
    "a role's key is replaced before the role has applied its new name": """
        fleet role=signing
        change_role_names host=host1 item=www then=rotate_all call_role=yes
    """,
}
LONG_HISTORIES = {
    "a role with its own list applies several edits": """
        fleet role=signing
        edit_and_apply host=host1 item=www set=algorithm add_name=yes add=mail from_role=yes
    """,
    "a person loses a device": """
        fleet
        add_station
        lost_device person=e001
    """,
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
#: The most lines that a successful run prints before its recap, with the CA on the controller. A task adds three.
#: The long histories are exempt: their exports and further keys need more tasks and lines.
MAX_LINES = {"provision": 59, "compromise": 114, "retire_host": 103}


@pytest.mark.full
@pytest.mark.parametrize("name", HISTORIES)
def test_ansible_ends_in_the_same_state(name):
    commands = history.parse(HISTORIES[name])
    play = real_ansible.play if name in LONG_HISTORIES else play_briefly

    simulated = history.replay(commands)
    real = history.replay(commands, play, RealClock())

    assert not simulated.detail, simulated.detail
    assert not real.detail, real.detail
    assert simulated.commands == real.commands == commands
    assert list_runs(simulated) == list_runs(real)
    assert simulated.ending == real.ending


@pytest.mark.full
def test_a_service_that_the_rotation_leaves_down_stops_later_batches():
    """The player has no batches, so it only sets up the fleet."""
    with history.create_directory() as directory, runner.start(directory, RealClock(), playbooks.play, print) as fleet:
        hosts = [fleet.world.add_host("smtp") for _number in range(2)]
        item = hosts[0].items["smtp"]
        item.update(reload=[], restart=["postfix"])
        assert fleet.run(Run("provision")).succeeded
        fleet.settle()
        hosts[0].set_service_fault("postfix", "fails")
        keys = fleet.list_declared_keys()

        rotation = Run("rotate", {"keyops_serial": 1, "keyops_rotate_key_ids": [key.key_id for key in keys]})
        outcome = real_ansible.play(fleet.world.build_site(), rotation)

        assert not outcome.succeeded and "THE SERVICES STILL FAIL" in outcome.output, outcome.output
        assert "a service on host1 did not come back: host2" in outcome.output, outcome.output
        fleet.settle()
        assert fleet.list_declared_keys() == keys


def play_briefly(site, run):
    outcome = real_ansible.play(site, run)
    if site.key_lists and run.calls_roles:
        return outcome  # the team's playbook has tasks of its own
    if outcome.succeeded and run.playbook in MAX_LINES and "host" not in site.shared["keyops_issuer"]["authority"]:
        before_recap = outcome.output.partition("\nPLAY RECAP")[0]
        assert before_recap.count("\n") <= MAX_LINES[run.playbook], outcome.output
    return outcome


def list_runs(result):
    return {name: count for name, count in result.counts.items() if name.startswith("run: ")}
