# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An SSH host with a hardened sudo, without a package of pycryptodomex, and without a package index."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness import prerequisites
from plays import story
from plays.web_fleet import CHECKOUT, WebFleet

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import sudo_settings

pytestmark = pytest.mark.full

PASSPHRASE = "stamp-phrase-2718"
TLS_KEY = {"key": "/etc/keyops/www.key", "usage": "authentication", "algorithm": "ec-p256", "passphrase": PASSPHRASE}
MAIL_KEY = {"key": "/etc/keyops/mail.key", "purpose": "smime_encryption", "names": ["a@example.com"], "issuer": False}
VENV_PYTHON = "/opt/keyops/venv/bin/python3"
HIDE_PACKAGE = r"printf 'Package: python3-pycryptodome\nPin: version *\nPin-Priority: -1\n' >/etc/apt/preferences"


@pytest.fixture
def fleet(tmp_path: Path) -> Iterator[WebFleet]:
    prerequisites.require(*prerequisites.FLEET)
    hosts = WebFleet("stock", tmp_path)
    hosts.run(CHECKOUT / "tests/fleet/down")
    try:
        hosts.run(CHECKOUT / "tests/fleet/up", 1)
        hosts.shell("host1", HIDE_PACKAGE)
        hosts.write_inventory({}, {"host1": {"keyops_keys": [TLS_KEY]}})
        yield hosts
    finally:
        hosts.run(CHECKOUT / "tests/fleet/down")


def add_to_sudoers(fleet: WebFleet, line: str) -> None:
    fleet.shell("host1", f"echo '{line}' >>/etc/sudoers")


def play(fleet: WebFleet, name: str, *options: str, code: int = 0) -> str:
    """Return a playbook's output as one line; only its summary if it fails."""
    output = " ".join(fleet.play(f"keyops.lifecycle.{name}", *options, code=code).split())
    return output.partition("Summarize by key")[2] if code else output


def take_input_log(fleet: WebFleet) -> str:
    return fleet.shell("host1", r"find /var/log -name stdin -exec zgrep -aos 'stamp-phrase-....' {} \; -delete")


def test_the_line_that_prepare_prints_keeps_passphrases_out_of_the_input_log(fleet: WebFleet) -> None:
    add_to_sudoers(fleet, "Defaults log_input")
    output = " ".join(fleet.play("keyops.lifecycle.prepare", code=2).split())
    assert "'Defaults:ops !log_input'" in output
    assert "pycryptodomex is not installed" in output
    assert "(sudo-logs-secrets)" in fleet.play("keyops.lifecycle.provision", code=2)
    assert PASSPHRASE in take_input_log(fleet)

    add_to_sudoers(fleet, "Defaults:ops !log_input")
    play(fleet, "prepare")
    play(fleet, "provision")
    assert PASSPHRASE not in take_input_log(fleet)


def test_the_message_agrees_with_what_sudo_records(fleet: WebFleet) -> None:
    for line, is_recorded in [
        ("Defaults log_output", False),
        ("Defaults>root log_input", True),
        ("Defaults!/usr/bin/sudoreplay !log_input", True),
        ("Defaults:ops !log_input", False),
        ("Defaults log_stdin", True),
        ("Defaults:ops !log_stdin", False),
        ("ops ALL=(ALL) NOPASSWD: LOG_INPUT: ALL", True),
        ("Defaults log_input", True),
        ("ops ALL=(ALL) NOPASSWD: NOLOG_INPUT: ALL", False),
    ]:
        add_to_sudoers(fleet, line)
        command = f"echo {PASSPHRASE} | sudo sh -c 'cat >/dev/null; sudo -l -U ops | cat'"
        listing = fleet.run("ssh", "-F", fleet.files / "ssh_config", "host1", command)
        assert (PASSPHRASE in take_input_log(fleet)) == is_recorded, line
        assert bool(sudo_settings.find_input_log(listing, {})) == is_recorded, listing


def test_the_summary_names_requiretty(fleet: WebFleet) -> None:
    add_to_sudoers(fleet, "Defaults requiretty")
    assert "!requiretty" in play(fleet, "prepare", code=2)
    assert "'Defaults:ops !requiretty'" in play(fleet, "prepare", "-e", "ansible_pipelining=false")
    assert "!requiretty" in play(fleet, "provision", "-e", "ansible_pipelining=false", code=2)


def test_a_host_without_the_package_archives_with_the_wheel(fleet: WebFleet, tmp_path: Path) -> None:
    add_to_sudoers(fleet, "Defaults umask=0077")
    fleet.shell("host1", r"printf '[global]\nretries = 1\nindex-url = http://127.0.0.1:9/\n' >/etc/pip.conf")
    variables = {"keyops_recovery_groups": story.create_scene(tmp_path).groups(), "keyops_keys": [MAIL_KEY, TLS_KEY]}
    fleet.write_inventory(variables, {})
    assert "mail.key was not generated" in play(fleet, "provision", code=2)
    assert fleet.shell("host1", "ls /etc/keyops/*.key").split() == [TLS_KEY["key"]]
    assert "cannot reach its package index" in play(fleet, "prepare", code=2)

    download = ["download", "--only-binary=:all:", "--python-version=3.11", "--dest=wheels", "pycryptodomex"]
    fleet.run(sys.executable, "-m", "pip", *download)
    variables["keyops_wheels"] = str(tmp_path / "wheels")
    fleet.write_inventory(variables, {})
    assert f"set ansible_python_interpreter: {VENV_PYTHON}" in play(fleet, "prepare")

    fleet.write_inventory(variables, {"host1": {"ansible_python_interpreter": VENV_PYTHON}})
    fleet.shell("host1", "rm -r /opt/keyops")  # as on a rebuilt host
    assert "Would run pip install" in play(fleet, "prepare", "--check")
    assert "set ansible_python_interpreter" not in play(fleet, "prepare")
    assert "changed: [" not in play(fleet, "prepare")
    play(fleet, "provision")
    probe = "import Cryptodome, cryptography; print(cryptography.__file__)"
    assert "/usr/lib/python3/" in fleet.shell("host1", f"runuser -u ops -- {VENV_PYTHON} -c '{probe}'")
