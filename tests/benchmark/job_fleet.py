# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The hosts of the whole-job benchmark, their inventories, and the checks of what a run left on them."""

from __future__ import annotations

import json
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import yaml
from measure import FLEET, FOLDER, HOSTS, on_host

SSH = "ssh"
#: Alternating: the first is archived, the second signs and is not. The second value is the peer's name for the usage.
_USAGES = (("key_agreement", "keyAgreement"), ("authentication", "digitalSignature"))


@dataclass(frozen=True)
class Fleet:
    """The first ``ssh_hosts`` SSH hosts (``ssh``), or a number of hosts with the connection ``local``."""

    name: str
    ssh_hosts: int = len(HOSTS)
    #: Whether plays and commands run as root on the SSH hosts.
    becomes: bool = False

    @property
    def hosts(self) -> list[str]:
        count = self.ssh_hosts if self.name == SSH else int(self.name)
        return [f"host{number + 1}" for number in range(count)]

    def __str__(self) -> str:
        return f"{len(self.hosts)} {'SSH' if self.name == SSH else 'local'}"

    def run(self, host: str, command: str, stdin: str = "") -> str:
        """Run a shell command on a host, and return its output."""
        if self.name == SSH:
            return on_host(host, f"sudo sh -c {shlex.quote(command)}" if self.becomes else command, stdin)
        return subprocess.run(["sh", "-c", command], input=stdin, stdout=subprocess.PIPE, text=True, check=True).stdout

    def write_inventory(self, folder: Path, variables: dict) -> list[Path]:
        """Write an inventory in which all hosts have these variables, and return its sources."""
        file = folder / "inventory.json"
        if self.name == SSH:
            running = yaml.safe_load((FLEET / "inventory.yml").read_text())["fleet"]
            hosts = {host: running["hosts"][host] for host in self.hosts}
            variables = {**running["vars"], **variables, "ansible_become": self.becomes}
        else:
            hosts = {host: {} for host in self.hosts}
            variables = {**variables, "ansible_connection": "local", "ansible_python_interpreter": sys.executable}
        file.write_text(json.dumps({"fleet": {"hosts": hosts, "vars": variables}}))
        return [file]


class Job:
    """Keys, CSRs and certificates for a fleet, in new directories on the controller and on each host.

    Both sides sign on ``ca_host``. Without one, we sign on the controller and the peer signs on each host.
    """

    _reloads_nginx = False

    def __init__(self, fleet: Fleet, keys: int, ca: Path, ca_host: str | None = None) -> None:
        self._ca_host = ca_host
        self.fleet, self.keys, self._ca = fleet, keys, ca
        self.folder = Path(tempfile.mkdtemp(dir=FOLDER, prefix="job-"))
        parent = fleet.run(HOSTS[0], "echo ~") if fleet.name == SSH else FOLDER
        self._base = f"{parent}/{self.folder.name}"
        self._directory = f"{self._base}/{{{{ inventory_hostname }}}}"
        self._sample = sorted({fleet.hosts[0], fleet.hosts[len(fleet.hosts) // 2], fleet.hosts[-1]})
        for host in fleet.hosts:
            fleet.run(host, f"umask 077 && mkdir -p {self._base}/{host}")
        if ca_host:
            self._copy_ca(ca_host, f"{self._base}/ca")

    def write_our_inventory(self, vault: dict, groups: list[dict]) -> list[Path]:
        """The inventory for the playbooks of the collection."""
        keys = [
            {
                "key": f"{path}.key",
                "usage": usage,
                "algorithm": "ec-p256",
                "request": {"path": f"{path}.csr", "subject": f"CN={name}", "subject_alt_name": [f"DNS:{name}"]},
            }
            for path, name, (usage, _key_usage) in self._list_keys()
        ]
        if self._reloads_nginx:
            keys[-1]["reload"] = "nginx"
        if self._ca_host:
            ca = {"host": self._ca_host, "key": f"{self._base}/ca/ca.key", "certificate": f"{self._base}/ca/ca.pem"}
        else:
            records = f"{self.folder}/ca-records"
            ca = {"key": f"{self._ca}/ca.key", "certificate": f"{self._ca}/ca.pem", "records": records}
        variables = {
            "keyops_strict": True,
            "keyops_keys": keys,
            "keyops_issuer": {"authority": {**ca, "days": 90}},
            "keyops_vault": vault,
            "keyops_recovery_groups": groups,
            "keyops_state_dir": f"{self._directory}/state",
        }
        return self.fleet.write_inventory(self.folder, variables)

    def write_peer_inventory(self) -> list[Path]:
        """The inventory for ``plays/peer_ca_host.yml`` if the CA has a host, and otherwise for ``plays/peer.yml``."""
        if self._ca_host:
            ca = {"bench_ca": f"{self._base}/ca/ca", "bench_ca_host": self._ca_host}
        else:
            ca = {"bench_ca": f"{self._directory}/ca"}
            for host in self.fleet.hosts:
                self._copy_ca(host, f"{self._base}/{host}")
        keys = [{"path": path, "name": name, "key_usage": usages[1]} for path, name, usages in self._list_keys()]
        handlers = ["Reload nginx"] if self._reloads_nginx else []
        return self.fleet.write_inventory(self.folder, {"bench_keys": keys, "bench_handlers": handlers, **ca})

    def verify(self, hosts: Sequence[str] = ()) -> None:
        """Require that each CSR and certificate matches its key, and that the chain verifies.

        By default, only the first, middle and last host are checked.
        """
        script = f"""set -e
            for name in $(seq -f key%g {self.keys}); do
                public="$(openssl pkey -in $name.key -pubout)"
                test "$public" = "$(openssl req -in $name.csr -noout -pubkey)"
                test "$public" = "$(openssl x509 -in $name.pem -noout -pubkey)"
                openssl verify -no-CApath -no-CAstore -CAfile ../root.pem $name.pem
            done"""
        for host in hosts or self._sample:
            root = (self._ca / "ca.pem").read_text()
            self.fleet.run(host, f"cd {self._base}/{host} || exit; cat >../root.pem; {script}", root)

    def hash_files(self, hosts: Sequence[str] = ()) -> list[str]:
        """Digests of the keys, CSRs and certificates on the same hosts."""
        command = "sha256sum key*.key key*.csr key*.pem"
        return [self.fleet.run(host, f"cd {self._base}/{host} && {command}") for host in hosts or self._sample]

    def _copy_ca(self, host: str, directory: str) -> None:
        for file in ("ca.key", "ca.pem"):
            command = f"umask 077 && mkdir -p {directory} && cat >{directory}/{file}"
            self.fleet.run(host, command, (self._ca / file).read_text())

    def _list_keys(self) -> list[tuple[str, str, tuple[str, str]]]:
        names = [f"key{number + 1}" for number in range(self.keys)]
        return [
            (f"{self._directory}/{name}", f"{name}.{{{{ inventory_hostname }}}}.example.com", _USAGES[number % 2])
            for number, name in enumerate(names)
        ]


class NginxJob(Job):
    """A job whose last key the running nginx of each host serves, once it is reloaded."""

    _reloads_nginx = True

    def __init__(self, fleet: Fleet, keys: int, ca: Path, ca_host: str) -> None:
        super().__init__(fleet, keys, ca, ca_host)
        for host in fleet.hosts:
            _configure_nginx(fleet, host, f"{self._base}/{host}/key{keys}")

    def verify(self, hosts: Sequence[str] = ()) -> None:
        """Also require that nginx presents the certificate."""
        super().verify(hosts)
        for host in hosts or self._sample:
            _require_served(self.fleet, host, f"{self._base}/{host}/key{self.keys}")


class RoleJob(Job):
    """One archived key on one host, for a role that calls the modules. It signs on the controller."""

    def __init__(self, ca: Path) -> None:
        super().__init__(Fleet(SSH, 1), 1, ca, HOSTS[0])

    def write_our_inventory(self, vault: dict, groups: list[dict]) -> list[Path]:
        """The inventory for ``plays/role.yml``."""
        [(path, name, (usage, _key_usage))] = self._list_keys()
        ca = {"key": f"{self._ca}/ca.key", "certificate": f"{self._ca}/ca.pem", "records": f"{self.folder}/ca-records"}
        variables = {
            "bench_path": path,
            "bench_name": name,
            "bench_usage": usage,
            "bench_issuer": {"authority": {**ca, "days": 90}},
            "bench_vault": vault,
            "bench_groups": groups,
            "bench_state_dir": f"{self._directory}/state",
        }
        return self.fleet.write_inventory(self.folder, variables)


class FirstKeyJob:
    """The README's first key: one self-signed certificate for the nginx of one host, without a vault."""

    _NAME, _ADDRESS = "www.example.com", "192.0.2.7"

    def __init__(self) -> None:
        self.fleet = Fleet(SSH, 1, becomes=True)
        [self._host] = self.fleet.hosts
        self._folder = Path(tempfile.mkdtemp(dir=FOLDER, prefix="job-"))
        self._directory = self.fleet.run(self._host, "mktemp -d -p /etc/nginx")
        self._path = f"{self._directory}/www"
        _configure_nginx(self.fleet, self._host, self._path)

    def write_our_inventory(self) -> list[Path]:
        """The inventory for ``apply``."""
        names = [self._NAME, self._ADDRESS]
        key = {"key": f"{self._path}.key", "purpose": "tls_server", "names": names}
        variables = {
            "keyops_issuer": "self_signed",
            "keyops_keys": [{**key, "reload": "nginx", "verify": {"port": 443}}],
            "keyops_state_dir": f"{self._directory}/state",
        }
        return self.fleet.write_inventory(self._folder, variables)

    def write_peer_inventory(self) -> list[Path]:
        """The inventory for ``plays/peer_first_key.yml``."""
        variables = {"bench_path": self._path, "bench_name": self._NAME, "bench_address": self._ADDRESS}
        return self.fleet.write_inventory(self._folder, variables)

    def verify(self) -> None:
        """Require that the certificate is valid for both names, and that nginx presents it."""
        checks = f"-check_ss_sig -purpose sslserver -verify_hostname {self._NAME} -verify_ip {self._ADDRESS}"
        self.fleet.run(self._host, f"openssl verify {checks} -trusted {self._path}.pem {self._path}.pem")
        _require_served(self.fleet, self._host, self._path)


def _configure_nginx(fleet: Fleet, host: str, path: str) -> None:
    """Have nginx serve ``path``.key and ``path``.pem after its next reload."""
    site = f"server {{ listen 443 ssl; ssl_certificate {path}.pem; ssl_certificate_key {path}.key; }}"
    fleet.run(host, "cat >/etc/nginx/sites-enabled/default", site)


def _require_served(fleet: Fleet, host: str, path: str) -> None:
    """Exit unless nginx presents ``path``.pem within ten seconds."""
    script = f"""installed="$(openssl x509 -in {path}.pem)"
        for attempt in $(seq 10); do
            test "$installed" = "$(openssl s_client -connect 127.0.0.1:443 | openssl x509)" && exit
            sleep 1
        done
        exit 1"""
    fleet.run(host, script)


def start_nginx(fleet: Fleet) -> None:
    """Install and start nginx on the SSH hosts."""
    install = "apt-get install -y -qq --no-install-recommends -o Dpkg::Options::=--force-unsafe-io nginx"
    for host in fleet.hosts:
        fleet.run(host, f"{install} && echo >/etc/nginx/sites-enabled/default && service nginx start")
