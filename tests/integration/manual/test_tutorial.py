# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The commands of docs/tutorial.md and of the README, installation included, in a new home directory."""

from __future__ import annotations

import os
import sys
import sysconfig
from contextlib import closing
from pathlib import Path

import pytest
import yaml
from manual import tutorial
from manual.page_shell import Shell

pytestmark = pytest.mark.full


CHECKOUT = Path(__file__).resolve().parents[3]
#: Built by ``make agent``. It has the build backend of the agent's wheel.
AGENT_ENVIRONMENT = CHECKOUT / ".build/venv-agent"


@pytest.fixture(scope="module")
def clone(tmp_path_factory: pytest.TempPathFactory) -> Path:
    clone = tmp_path_factory.mktemp("clone")
    tutorial.create_clone(clone)
    return clone


@pytest.fixture
def environment(tmp_path: Path) -> dict[str, str]:
    """No collection, no agent command and no package index: pip finds Ansible and the libraries already installed."""
    libraries, home = tmp_path / "libraries", tmp_path / "home"
    libraries.mkdir()
    home.mkdir()
    (agent_packages,) = AGENT_ENVIRONMENT.glob("lib/*/site-packages")
    for path in agent_packages.iterdir():
        if not path.name.startswith("keyops"):
            (libraries / path.name).symlink_to(path)
    return {
        "HOME": str(home),
        "LANG": "C.UTF-8",
        "NO_COLOR": "1",
        "PATH": f"{Path(sys.executable).parent}:/usr/bin:/bin",
        "PYTHONPATH": f"{sysconfig.get_path('purelib')}:{libraries}",
        **{cache: os.environ[cache] for cache in ("PYTHONPYCACHEPREFIX", "ANSIBLE_CALLBACK_PLUGINS")},  # with-env
        "PIP_NO_INDEX": "1",
        "PIP_NO_BUILD_ISOLATION": "0",  # pip inverts this one: no isolation
        "ANSIBLE_REMOTE_TMP": str(tmp_path / "remote"),  # its default ignores HOME
    }


def use_installed_cryptography(commands: str) -> str:
    """Remove the pages' limit on the library's version, which needs a package index. ``make tutorial`` keeps it."""
    return commands.replace(" 'cryptography<51'", "")


def test_the_tutorial_from_the_built_files(clone: Path, environment: dict[str, str], tmp_path: Path) -> None:
    dist = tmp_path / "dist"
    with closing(Shell(clone, environment)) as shell:
        shell.run(f"ansible-galaxy collection build --output-path {dist}")
        shell.run(f"python3 -m hatchling build --target wheel --directory {dist}")
        shell.run(f"cd {dist}")
        tutorial.follow(shell, [use_installed_cryptography(step) for step in tutorial.read_steps()])


def test_the_readme_from_a_git_url(clone: Path, environment: dict[str, str], tmp_path: Path) -> None:
    """The host is this machine, with its files in a temporary directory. The scenario fleet runs ``prepare``.

    This machine's nginx is left alone; test_manual_examples.py runs the same examples with ``reload`` and ``verify``.
    """
    install, _make_commands = tutorial.read_blocks("README.md", "keyops.lifecycle", "sh")
    (first_key,) = tutorial.read_blocks("README.md", "The first key", "yaml")
    (first_commands,) = tutorial.read_blocks("README.md", "The first key", "sh")
    archived_key, shared = tutorial.read_blocks("README.md", "An archived key", "yaml")
    (archive_commands,) = tutorial.read_blocks("README.md", "An archived key", "sh")
    fleet, etc = tmp_path / "home/fleet", tmp_path / "etc"
    for directory in (fleet / "host_vars", fleet / "group_vars", etc / "nginx"):
        directory.mkdir(parents=True)
    local = {
        "ansible_connection": "local",
        "ansible_python_interpreter": "{{ ansible_playbook_python }}",
        "ansible_become": False,
        "keyops_state_dir": str(tmp_path / "state"),
    }
    host = yaml.safe_dump(local) + first_key.replace("    reload: nginx\n    verify: {port: 443}\n", "")
    assert "reload" not in host and "verify" not in host

    with closing(Shell(clone, environment)) as shell:
        shell.run(use_installed_cryptography(install))
        shell.run("cd ~/fleet")
        (fleet / "host_vars/web1.yml").write_text(host.replace(" /etc/", f" {etc}/"))
        shell.run(first_commands.replace("lifecycle.prepare", "lifecycle.prepare --syntax-check"))
        shell.run(f"openssl verify -CAfile {etc}/nginx/tls/www.pem -verify_ip 192.0.2.7 {etc}/nginx/tls/www.pem")

        (fleet / "host_vars/web1.yml").write_text((host + archived_key).replace(" /etc/", f" {etc}/"))
        (fleet / "group_vars/all.yml").write_text(shared)
        output = shell.run(archive_commands)
    assert "1 recoverable" in output
    assert {path.name for path in (etc / "keyops").iterdir()} >= {"mail.key", "mail.csr"}
