# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The roles that send errands leave their decisions to Python (docs/adr/0045)."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[3]
LOOP = sorted(ROOT.glob("playbooks/tasks/errands/*.yml"))
ROLES = [
    path for role in ("provision", "rotate", "certify", "services") for path in ROOT.glob(f"roles/{role}/**/*.yml")
]


def test_one_task_is_delegated_to_a_ca():
    files = [*ROOT.glob("roles/*/tasks/*.yml"), *ROOT.glob("playbooks/**/*.yml")]
    delegations = [(path.name, host) for path in files for host in re.findall(r"delegate_to: (.*)", path.read_text())]

    assert [name for name, host in delegations if not host.startswith("localhost")] == ["ask_cas.yml"]


def test_no_task_reads_the_variables_of_other_hosts():
    assert [path for path in (*LOOP, *ROLES) if "hostvars" in path.read_text()] == []


def test_the_private_variables_are_few():
    names = {name for path in (*LOOP, *ROLES) for name in re.findall(r"__keyops_\w+", path.read_text())}

    assert 10 < len(names) <= 35
