# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The tutorial and the how-to for people, without the development environment: pip downloads Ansible and libraries.

``make tutorial`` runs these tests after ``make dist``. ``test_tutorial.py`` needs no package index,
and therefore cannot notice a dependency that the wheel does not declare.
"""

from __future__ import annotations

import os
import re
import shutil
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
import yaml
from manual import people_guide, tutorial
from manual.page_shell import Shell

#: The variables with which pip reaches its index.
_PIP_VARIABLE = re.compile(r"PIP_.*|SSL_CERT_.*|REQUESTS_CA_BUNDLE|(HTTPS?|NO)_PROXY|XDG_CONFIG_HOME", re.IGNORECASE)


@pytest.fixture
def shell(tmp_path: Path) -> Iterator[Shell]:
    """Start a shell in ``tmp_path``, with a new home directory and no virtual environment."""
    home = tmp_path / "home"
    home.mkdir()
    environment = {
        "HOME": str(home),
        "LANG": "C.UTF-8",
        "NO_COLOR": "1",
        "PATH": f"{sys.base_prefix}/bin:/usr/bin:/bin",
        "XDG_CONFIG_HOME": str(Path.home() / ".config"),  # for pip.conf
        "ANSIBLE_REMOTE_TMP": str(tmp_path / "remote"),  # its default ignores HOME
    }
    for name, value in os.environ.items():
        if _PIP_VARIABLE.fullmatch(name):
            environment[name] = value
    with closing(Shell(tmp_path, environment)) as shell:
        yield shell


def serve_people(shell: Shell, root: Path) -> None:
    """Add a station to the tutorial's inventory, and follow the how-to for people with the tutorial's agents."""
    inventory = yaml.safe_load((root / "inventory.yml").read_text())
    inventory["all"]["hosts"]["station"] = {
        "ansible_connection": "local",
        "ansible_python_interpreter": "{{ ansible_playbook_python }}",
        "keyops_state_dir": str(root / "station"),
    }
    # The page requires a CRL, which the tutorial's CA does not name. This shell lacks the guard of with-env, and no
    # server can listen on port 0.
    inventory["all"]["vars"]["keyops_issuer"]["authority"]["crl_url"] = "http://127.0.0.1:0/{key_id}.crl"
    (root / "inventory.yml").write_text(yaml.safe_dump(inventory))

    def approve(_request_id: str) -> None:
        code = re.findall(r"and the code ([0-9 -]+)", shell.transcript)[-1]
        for name in ("anna", "ben"):
            letters = root.glob(f"vault/letters/outbox/{name}-approve-*")
            letter = max(letters, key=lambda path: path.stat().st_mtime)
            shell.run(f"keyops-agent answer {letter} --dir people/{name} --output vault/letters/inbox", code=code)

    people_guide.follow(shell, root, root / "ca/ca.pem", approve)


def test_from_the_built_files(shell: Shell, tmp_path: Path) -> None:
    steps = tutorial.read_steps()
    for name in re.findall(r"`(keyops\S+\.(?:tar\.gz|whl))`", steps[0]):
        shutil.copy(tutorial.CHECKOUT / ".build/dist" / name, tmp_path)
    tutorial.follow(shell, steps)
    serve_people(shell, tmp_path / "home/keyops-tutorial")


def test_from_a_git_url(shell: Shell, tmp_path: Path) -> None:
    clone = tmp_path / "clone"
    tutorial.create_clone(clone)
    steps = tutorial.read_steps()
    steps[0] = re.sub(r'"\$dist"/\S+', f"git+file://{clone}", steps[0])
    tutorial.follow(shell, steps)
    serve_people(shell, tmp_path / "home/keyops-tutorial")
