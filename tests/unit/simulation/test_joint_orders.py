# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An order for several people costs each agent as much as an order for one."""

import re

import pytest
from click.testing import CliRunner
from cryptography.hazmat.primitives import serialization
from simulation.runner import Manner
from simulation.steps import devices

from keyops_agent import cli

_CODE = re.compile(r"(?:\d{6} ){7}\d{6}")
_TYPED = "five quite unrelated plain words"


def _place_order(site, count):
    people = [site.staff.hire() for _number in range(count)]
    assert site.run().succeeded
    for person in people:
        site.take(person)
    return people, devices.place_joint_order(site.simulation, people, "new_device").variables


def _answer(site, screen, *arguments):
    """Let each agent, whose keys have a passphrase, answer the printed letter with the printed code."""
    office = site.simulation.world.office
    (code,) = _CODE.findall(screen)
    letters = re.findall(r"Send to (\w+): (\S+\.txt)", screen)
    assert [name for name, _path in letters] == sorted(office.members)
    for name, path in letters:
        agent = office.agents[name]
        encryption = serialization.BestAvailableEncryption(_TYPED.encode())
        for kind, key in (("encryption", agent.encryption_key), ("signing", agent.signing_key)):
            content = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, encryption)
            (agent.files.folder / f"{kind}.key").write_bytes(content)
        office.approvals.update((name, request_id) for request_id in re.findall(r"Request ID: (\w{64})", screen))

        command = ["answer", path, "--dir", str(agent.files.folder), "--output", str(office.inbox), *arguments]
        answered = CliRunner().invoke(cli.main, command, f"{code}\n{_TYPED}\n", catch_exceptions=False)

        assert answered.exit_code == 0, answered.output
        assert [answered.output.count(text) for text in ("Code from", "Passphrase", "Send to the")] == [1, 1, 1]
    return answered.output


@pytest.mark.full
def test_five_people_need_one_code_and_one_passphrase_of_each_agent(staff_site):
    people, order = _place_order(staff_site, 5)

    screen = staff_site.run(Manner(is_previewed=True, is_repeated=True), **order).screen
    shown = _answer(staff_site, screen)

    assert (screen.count("Request ID:"), screen.count("ansible-playbook")) == (5, 1)
    assert all(f"Key owner {person.id}:" in shown and f"<{person.addresses[0]}>" in shown for person in people)
    assert staff_site.run(**order).succeeded
    assert [len(staff_site.take(person)) for person in people] == [2] * 5
    assert not list(staff_site.simulation.world.office.inbox.parent.glob("*/*"))


@pytest.mark.full
def test_people_who_were_left_out_get_a_new_letter_and_code(staff_site):
    people, order = _place_order(staff_site, 3)
    first = staff_site.run(**order).screen
    _answer(staff_site, first, "--leave-out", people[0].id, "--leave-out", people[1].id)

    second = staff_site.run(**order).screen

    assert [len(staff_site.take(person)) for person in people] == [1, 1, 2]
    assert _CODE.findall(first) != _CODE.findall(second)
    _answer(staff_site, second)
    assert staff_site.run(**order).succeeded
    assert [len(staff_site.take(person)) for person in people] == [1, 1, 0]
