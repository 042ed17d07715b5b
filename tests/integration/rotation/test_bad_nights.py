# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The scheduled rotation of SSH hosts, on nights with bad hosts or too little time. ``make soak`` has 60 hosts."""

import json
import os
import re
import shutil
import time

import pytest
from harness import prerequisites, soak
from leak_hunt.fleet import Fleet
from plays.web_fleet import CHECKOUT, WebFleet
from rotation.job_place import ScheduledJob

pytestmark = pytest.mark.full

NAME = "nights"
SIZE = min(soak.times(18), 60)
HOSTS = [f"host{number}" for number in range(1, SIZE + 1)]
CA, HANGING, CUT = HOSTS[:3]
OFF = HOSTS[5:15]
DUE = [HOSTS[3], *HOSTS[-2:]]
FORKS = "--forks=6"
HANGING_PYTHON = "#!/bin/sh\ntouch /run/contacted; exec sleep 3600\n"
ROOT = {"key": "/etc/keyops/ca.key", "purpose": "ca", "names": ["Root"], "issuer": "self_signed"}
KEY = {
    "key": "/etc/keyops/www.key",
    "purpose": "tls_server",
    "algorithm": "ec-p256",
    "names": ["{{ inventory_hostname }}.example.com"],
}


class Site:
    """Provisioned hosts with a CA on the first."""

    def __init__(self, fleet, directory):
        self.fleet = fleet
        self.controller = WebFleet(NAME, directory)
        self.declare({})
        self.controller.play("keyops.lifecycle.provision", FORKS)

    def declare(self, variables_by_host):
        issuer = {"authority": {"host": CA, "key": ROOT["key"], "certificate": "/etc/keyops/ca.pem", "days": 90}}
        shared = {"keyops_keys": [KEY], "keyops_issuer": issuer}
        self.controller.write_inventory(shared, {CA: {"keyops_keys": [ROOT]}, **variables_by_host})

    def install_hanging_python(self, host):
        path = self.fleet.root(host) / "usr/local/bin/hanging-python"
        path.write_text(HANGING_PYTHON)
        path.chmod(0o755)
        (self.fleet.root(host) / "run/contacted").unlink(missing_ok=True)
        return {"ansible_python_interpreter": "/usr/local/bin/hanging-python"}

    def await_contact(self, host, job_process):
        while not (self.fleet.root(host) / "run/contacted").exists():
            assert job_process.poll() is None
            time.sleep(0.1)

    def set_links(self, hosts, state):
        for host in hosts:
            self.controller.run(CHECKOUT / "tests/fleet/link", host, state)

    def read_certificates(self):
        return {host: (self.fleet.root(host) / "etc/keyops/www.pem").read_text() for host in HOSTS[1:]}

    def list_renewed(self, earlier):
        return [host for host, text in self.read_certificates().items() if text != earlier[host]]

    def configure(self, job, timeout, **variables):
        inherited = ("ANSIBLE_", "PYTHONPYC", "XDG_")
        environment = {name: value for name, value in os.environ.items() if name.startswith(inherited)}
        options = {
            "playbook": "keyops.lifecycle.rotate",
            "ansible_playbook": shutil.which("ansible-playbook"),
            "inventory": [str(self.controller.files / "inventory.yml"), str(self.controller.folder / "inventory.json")],
            # As after a day, no connection of an earlier run is open.
            "environment": {**environment, "ANSIBLE_SSH_ARGS": "-o ControlMaster=no"},
            "arguments": [FORKS],
            "variables": variables,
            "failure_hook": ["sh", "-c", f'echo "$KEYOPS_FAILED_HOSTS" >{job.folder}/hosts'],
            "timeout": timeout,
        }
        (job.folder / "job.json").write_text(json.dumps(json.loads(job.read("job.json")) | options))


def make_due():
    """Return the variable with which all present keys are due."""
    time.sleep(1)  # the keys' times are in whole seconds
    return {"keyops_rotate_before": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())}


def read_summary(job):
    return re.search(r"^TASK \[Summarize.*?\n(.*?)^ok: ", job.read("log/job/job.log"), re.DOTALL | re.MULTILINE)[1]


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    prerequisites.require(*prerequisites.FLEET)
    with Fleet(NAME, len(HOSTS)) as fleet:
        yield Site(fleet, tmp_path_factory.mktemp("site"))


@pytest.fixture
def job(tmp_path):
    return ScheduledJob(tmp_path)


def test_bad_hosts_keep_no_other_from_its_renewal(site, job):
    silent = {host: site.install_hanging_python(host) for host in (HANGING, CUT)}
    site.declare(silent | dict.fromkeys(DUE, make_due()))
    site.configure(job, timeout=900)
    earlier = site.read_certificates()

    site.set_links(OFF, "down")
    try:
        process = job.start()
        site.await_contact(CUT, process)
        site.set_links([CUT], "down")
        process.communicate()
    finally:
        site.set_links([CUT, *OFF], "up")

    print(read_summary(job))
    assert process.returncode == 4
    assert site.list_renewed(earlier) == DUE
    assert len(read_summary(job).splitlines()) <= 10
    assert job.read("hosts").split() == [HANGING, CUT, *sorted(OFF)]
    assert 'keyops_job_hosts_unreachable{name="job"} 12\n' in job.read("metrics/keyops_job.prom")


def test_a_terminated_job_names_the_host_that_has_not_answered(site, job):
    site.declare({HANGING: site.install_hanging_python(HANGING)})
    site.configure(job, timeout=900, keyops_step_timeout=0, keyops_hosts=HANGING)
    process = job.start()
    site.await_contact(HANGING, process)

    process.terminate()
    process.communicate()

    log = job.read("log/job/job.log")
    assert "Rotate the keys that are due" in log
    assert f"had not answered when the run ended: {HANGING}\n" in log
    assert job.read("hosts").split() == [HANGING]


def test_short_nights_reach_every_host(site, job):
    site.declare({})
    site.configure(job, timeout=900)
    start = time.monotonic()
    assert job.run()[0] == 0
    idle_seconds = round(time.monotonic() - start)

    # Renewing all hosts takes several times as long as that.
    site.configure(job, timeout=idle_seconds * 3 // 2, keyops_step_timeout=0, **make_due())
    earlier = site.read_certificates()
    statuses = []
    while site.list_renewed(earlier) != HOSTS[1:]:
        assert len(statuses) < len(HOSTS)
        statuses.append(job.run()[0])
        print(job.read("log/job/job.log").splitlines()[-2])
    assert statuses[0] == 124
