# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""SSH hosts of tests/fleet with nginx, which serves WEBROOT on port 80 and, after ``enable_tls``, TLS on port 443."""

from __future__ import annotations

import contextlib
import json
import os
import shlex
import socket
import ssl
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import yaml
from harness import prerequisites
from vaults.openbao_cluster import wait

CHECKOUT = Path(__file__).resolve().parents[3]
WEBROOT = "/var/www/html"
KEY = "/etc/nginx/tls/www.key"
CERTIFICATE = "/etc/nginx/tls/www.pem"
_INSTALL = f"""
DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends -o Dpkg::Options::=--force-unsafe-io nginx
echo 'server {{ listen 80; root {WEBROOT}; }}' >/etc/nginx/sites-enabled/default
service nginx start
"""
_ENABLE_TLS = f"""
echo 'server {{ listen 443 ssl; ssl_certificate {CERTIFICATE}; ssl_certificate_key {KEY}; }}' |
    tee /etc/nginx/sites-enabled/tls
service nginx reload
"""


def describe_key(name: str) -> dict:
    """Return the inventory entry for nginx's TLS key, with a CSR for the DNS name ``name``."""
    request = {"subject": f"CN={name}", "subject_alt_name": [f"DNS:{name}"], "extended_key_usage": ["serverAuth"]}
    return {
        "key": KEY,
        "usage": "authentication",
        "algorithm": "ec-p256",
        "certificate": CERTIFICATE,
        "request": {"path": "/etc/nginx/tls/www.csr", **request},
        "reload": ["nginx"],
    }


@dataclass(frozen=True)
class WebFleet:
    """A named fleet of web servers. Commands and plays run in the directory ``folder``."""

    name: str
    folder: Path

    @property
    def files(self) -> Path:
        """The directory with the Ansible inventory and the SSH configuration of the test hosts."""
        return CHECKOUT / ".build" / f"fleet-{self.name}"

    @property
    def addresses(self) -> dict[str, str]:
        """The IP address of each test host, by host name."""
        hosts = yaml.safe_load((self.files / "inventory.yml").read_text())["fleet"]["hosts"]
        return {host: variables["ansible_host"] for host, variables in hosts.items()}

    def run(self, *command: object, code: int = 0) -> str:
        """Run a command, such as a tool of tests/fleet, assert that it exits with ``code``, and return its output."""
        environment = {**os.environ, "KEYOPS_FLEET": self.name, "ANSIBLE_NOCOLOR": "1", "ANSIBLE_PIPELINING": "1"}
        # The output goes to a file, because SSH's ControlPersist process would keep a pipe open.
        output = self.folder / "command.out"
        with output.open("wb") as file:
            result = subprocess.run(
                [str(argument) for argument in command],
                cwd=self.folder,
                env=environment,
                timeout=900,
                check=False,
                stdin=subprocess.DEVNULL,
                stdout=file,
                stderr=file,
            )
        assert result.returncode == code, output.read_text()[-6000:]
        return output.read_text()

    def shell(self, host: str, script: str) -> str:
        """Run a script as root on a host."""
        return self.run("ssh", "-F", self.files / "ssh_config", host, f"sudo sh -ec {shlex.quote(script)}")

    def write_inventory(self, variables: dict, hosts: dict[str, dict]) -> None:
        """Write an inventory with the variables of all hosts and those of each host."""
        common = {
            "ansible_become": True,
            "keyops_vault": {"path": str(self.folder / "vault/vault.db"), "create": True},
            **variables,
        }
        (self.folder / "inventory.json").write_text(json.dumps({"all": {"vars": common, "hosts": hosts}}))

    def play(self, *arguments: object, code: int = 0) -> str:
        """Run ansible-playbook on the test web servers, assert that it exits with ``code``, and return its output."""
        inventories = ("-i", self.files / "inventory.yml", "-i", self.folder / "inventory.json")
        return self.run(CHECKOUT / "tests/tools/with-env", "ansible-playbook", *inventories, *arguments, code=code)

    def reinstall(self, host: str) -> None:
        """Discard all changes of a host, and install nginx again."""
        self.run(CHECKOUT / "tests/fleet/reset", host)
        self.shell(host, _INSTALL)

    def enable_tls(self, host: str) -> None:
        """Configure nginx for TLS on a host that already has its key and certificate."""
        self.shell(host, _ENABLE_TLS)

    def await_served(self, host: str, name: str, root: Path, certificate: str = CERTIFICATE) -> str:
        """Wait until a TLS client that trusts ``root`` gets the host's installed certificate, and return its PEM."""
        end = "-----END CERTIFICATE-----\n"
        installed = self.shell(host, f"cat {certificate}").partition(end)[0] + end
        context = ssl.create_default_context(cafile=root)

        def is_served() -> bool:
            """Connect to the host with TLS, and return whether it presents the certificate that is installed on it."""
            try:
                plain = socket.create_connection((self.addresses[host], 443), timeout=60)
            except ConnectionRefusedError:  # nginx is still reloading.
                return False
            with plain, context.wrap_socket(plain, server_hostname=name) as secured:
                return secured.getpeercert(binary_form=True) == ssl.PEM_cert_to_DER_cert(installed)

        wait(is_served, f"{host} does not serve its certificate")
        return installed


@contextlib.contextmanager
def start_web_fleet(name: str, count: int, folder: Path) -> Iterator[WebFleet]:
    """Start the hosts host1 to hostN with nginx running, yield the fleet, and remove it afterwards."""
    prerequisites.require(*prerequisites.FLEET)
    fleet = WebFleet(name, folder)
    fleet.run(CHECKOUT / "tests/fleet/down")
    try:
        fleet.run(CHECKOUT / "tests/fleet/up", count)
        for host in fleet.addresses:
            fleet.shell(host, _INSTALL)
        yield fleet
    finally:
        fleet.run(CHECKOUT / "tests/fleet/down")
