# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of a task share one process on a real SSH host, whose sshd has its default limits."""

from __future__ import annotations

import json
import os
import secrets
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import prerequisites
from leak_hunt.fleet import Fleet
from plays.local_play import task
from plays.web_fleet import WebFleet
from vaults.openbao_cluster import wait

NAME = "process"
PASSWORD = secrets.token_hex(12)
#: The user admin needs a password for sudo, which logs each attempt.
SET_UP = f"""
useradd --create-home admin
echo admin:{PASSWORD} | chpasswd
cp -r ~ops/.ssh ~admin/ && chown -R admin: ~admin/.ssh
printf '%s\\n' 'admin ALL=(ALL) ALL' 'Defaults logfile=/var/log/sudo, !loglinelen' >/etc/sudoers.d/admin
sed -i /^Max/d /etc/ssh/sshd_config.d/fleet.conf
"""
#: A Python whose step writes /run/waiting as it starts, and continues when that is removed. Only one step does so.
PAUSING_PYTHON = """#!/usr/bin/python3
import os, sys, time
def pause(event, arguments):
    if event == "tempfile.mkdtemp" and os.path.exists("/run/armed"):
        os.rename("/run/armed", "/run/waiting")
        while os.path.exists("/run/waiting"):
            time.sleep(0.05)
sys.addaudithook(pause)
exec(sys.argv[2] if sys.argv[1:] else sys.stdin.read())
"""


class Site:
    """One host, on which a task generates a key and its self-signed certificate in several steps."""

    def __init__(self, fleet, directory):
        self.fleet = fleet
        self.root = fleet.root("host1")
        self.controller = WebFleet(NAME, directory)
        self.directory = f"/etc/{directory.name}"
        (self.root / "var/log/sudo").write_text("")

    def provision(self, code=0, hosts=("host1",), **variables):
        path = f"{self.directory}/{{{{ inventory_hostname }}}}"
        keys = [{"key": f"{path}.key", "purpose": "tls_server", "names": ["www.example.com"]}]
        step = task("applied_keys", scope="provision", keys=keys, issuer="self_signed", key_owner="ops", state_dir=path)
        playbook = self.controller.folder / "play.json"
        playbook.write_text(json.dumps([{"hosts": list(hosts), "gather_facts": False, "tasks": [step]}]))
        connection = {
            "ansible_user": "ops",
            "ansible_host": self.fleet.address("host1"),
            "ansible_ssh_common_args": f"-F {self.fleet.folder}/ssh_config",
            "ansible_python_interpreter": "/usr/bin/python3",
        }
        self.controller.write_inventory({}, {host: {**connection, **variables} for host in hosts})
        return self.controller.play(playbook, "--forks", len(hosts), code=code)

    def verify(self, host="host1"):
        """Require a certificate that matches the key, and return their public key."""
        path = f"{self.root}{self.directory}/{host}"
        public_key = self.controller.run("openssl", "pkey", "-pubout", "-in", f"{path}.key")
        assert self.controller.run("openssl", "x509", "-pubkey", "-noout", "-in", f"{path}.pem") == public_key
        return public_key

    def install_python(self, script):
        path = self.root / "usr/local/bin/test-python"
        path.write_text(script)
        path.chmod(0o755)
        return "/usr/local/bin/test-python"

    def list_sudo_commands(self):
        return (self.root / "var/log/sudo").read_text().splitlines()

    def find_processes(self, text):
        return [pid for pid, command in self.fleet.processes("host1") if text in command]

    def drop_connection_in_a_step(self, **options):
        """Provision, end the host's SSH sessions while the first step runs, and return the play's output."""
        python = self.install_python(PAUSING_PYTHON)
        (self.root / "run/armed").touch()
        waiting = self.root / "run/waiting"
        with ThreadPoolExecutor(1) as pool:
            play = pool.submit(self.provision, ansible_python_interpreter=python, **options)
            while not (waiting.exists() or play.done()):
                time.sleep(0.05)
            for pid in self.find_processes("sshd: ops@"):
                os.kill(pid, signal.SIGKILL)
            output = play.result()
        waiting.unlink()
        wait(lambda: not self.find_processes("keyops_steps"), "the process outlives its connection")
        return output


@pytest.fixture(scope="module")
def fleet():
    prerequisites.require(*prerequisites.FLEET)
    with Fleet(NAME, 1) as started:
        started.run("host1", ["sh", "-ec", SET_UP])
        os.kill(started.pid("host1"), signal.SIGHUP)
        log = started.folder / "hosts/host1/log"
        wait(lambda: "listening" in log.read_text().partition("SIGHUP")[2], "sshd does not restart")
        yield started


@pytest.fixture
def site(fleet, tmp_path):
    return Site(fleet, tmp_path)


def test_a_task_gives_the_sudo_password_once_and_leaves_nothing(site):
    site.provision(ansible_user="admin", ansible_become_password=PASSWORD)
    site.verify()
    (command,) = site.list_sudo_commands()
    assert "keyops_steps" in command
    assert not site.find_processes("keyops_steps")
    assert not list(site.root.glob("tmp/ansible_*"))


def test_a_wrong_sudo_password_is_tried_once(site):
    assert "Incorrect sudo password" in site.provision(2, ansible_user="admin", ansible_become_password="wrong")
    wait(site.list_sudo_commands, "sudo logs no attempt")
    assert len(site.list_sudo_commands()) == 1


def test_the_variable_makes_each_step_a_call(site):
    site.provision(keyops_reuse_process="{{ 1 > 2 }}")
    site.verify()
    commands = site.list_sudo_commands()
    assert len(commands) > 1 and not any("keyops_steps" in command for command in commands)
    assert "keyops_reuse_process: set it to true or false" in site.provision(2, keyops_reuse_process="maybe")


def test_an_interpreter_that_takes_no_arguments_gets_a_call_for_each_step(site):
    site.provision(ansible_python_interpreter=site.install_python("#!/bin/sh\ntest $# = 0 && exec python3"))
    site.verify()
    assert sum("keyops_steps" in command for command in site.list_sudo_commands()) == 1


def test_a_dropped_connection_ends_the_process_and_the_next_run_finishes(site):
    assert "connection was lost during a step" in site.drop_connection_in_a_step(code=4)
    site.provision()
    site.verify()


def test_a_step_is_repeated_if_ansible_may_reconnect(site):
    site.drop_connection_in_a_step(ansible_ssh_retries=1)
    site.verify()


def test_a_role_keeps_the_interpreter_that_it_has_discovered(site, tmp_path):
    keys = [{"key": f"{site.directory}/sign.key", "usage": "signature", "algorithm": "ec-p256"}]
    variables = {"keyops_keys": keys, "keyops_state_dir": site.directory, "ansible_python_interpreter": "auto_silent"}
    show = {"debug": {"msg": "Found {{ ansible_facts.discovered_interpreter_python }}"}}
    play = {"hosts": "host1", "gather_facts": False, "roles": ["keyops.lifecycle.provision"], "tasks": [show]}
    (tmp_path / "play.json").write_text(json.dumps([play]))
    site.controller.write_inventory({}, {"host1": variables})
    assert "Found /usr/bin/python3" in site.controller.play(tmp_path / "play.json")


@pytest.mark.full
def test_more_tasks_at_once_than_sshd_allows_sessions(site):
    assert "maxsessions 10\n" in site.controller.shell("host1", "/usr/sbin/sshd -T")
    site.provision()  # opens the connection that all will share
    hosts = [f"alias{number}" for number in range(15)]
    site.provision(hosts=hosts, ansible_ssh_timeout=120)
    assert len({site.verify(host) for host in hosts}) == len(hosts)


@pytest.mark.full
@pytest.mark.parametrize("reuses_process", [True, False])
def test_a_silent_step_makes_its_host_unreachable_and_is_not_killed(site, reuses_process):
    python = site.install_python(PAUSING_PYTHON)
    (site.root / "run/armed").touch()

    output = site.provision(
        4, ansible_python_interpreter=python, keyops_step_timeout=20, keyops_reuse_process=reuses_process
    )

    assert "no answer within 20 seconds" in output
    assert site.find_processes("test-python")
    site.controller.run("pgrep", "-f", f"^ssh .*{site.fleet.folder}.*test-python", code=1)
    (site.root / "run/waiting").unlink()
    wait(lambda: not site.find_processes("test-python"), "the step does not end")
    site.provision()
    site.verify()
