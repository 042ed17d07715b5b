# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No playbook or role repeats a module's error with ``ansible.builtin.fail``, which would drop its class."""

from __future__ import annotations

from pathlib import Path

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import failures

CHECKOUT = Path(__file__).parents[3]
#: The number of ``fail`` tasks in each file. They state a verdict, or explain the failure of one of Ansible's modules.
WITHOUT_CLASS = {
    "playbooks/agents.yml": 1,
    "playbooks/compromise.yml": 1,
    "playbooks/decide.yml": 1,
    "playbooks/deposit.yml": 1,
    "playbooks/merge.yml": 1,
    "playbooks/retire_host.yml": 1,
    "playbooks/status.yml": 2,
}


def test_only_the_listed_failures_have_no_class() -> None:
    found = {}
    for path in [*CHECKOUT.glob("playbooks/**/*.yml"), *CHECKOUT.glob("roles/**/*.yml")]:
        if count := path.read_text().count("ansible.builtin.fail:"):
            found[str(path.relative_to(CHECKOUT))] = count
    assert found == WITHOUT_CLASS, "repeat an error with keyops.lifecycle._fail"


def test_several_failures_keep_their_messages_and_remedies_and_the_first_class() -> None:
    remedies = [{"text": "run again", "action": "repeat"}]
    results = [
        {"error_class": "", "stdout": "not repeated"},
        {"msg": "lost", "error_class": "KeyLost"},
        {"msg": "run again.", "error_class": "HostError", "remedies": remedies},
    ]
    assert failures.repeat(results) == {
        "failed": True,
        "changed": False,
        "msg": "See the error above. Also: lost. Also: run again.",
        "error_class": "KeyLost",
        "remedies": remedies,
    }
