# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Under enforcing SELinux, nginx serves keys from a custom directory before and after a rotation (``make selinux``).

The playbooks and the CA run outside the emulated machine, which can be reached only by SSH on a loopback port.
"""

from __future__ import annotations

import json
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from plays.local_play import CHECKOUT

pytestmark = pytest.mark.needs("root", "debootstrap", "qemu-system-x86", "e2fsprogs")

BUILD = CHECKOUT / ".build/selinux"
TREE = BUILD / "tree"
CONSOLE = BUILD / "console.log"
FILE_CONTEXTS = "etc/selinux/default/contexts/files/file_contexts"
TLS = "/srv/web/tls"
CONFIGURATION = {
    "etc/selinux/config": "SELINUX=enforcing\nSELINUXTYPE=default\n",
    f"{FILE_CONTEXTS}.local": f"""
{TLS}(/.*)? system_u:object_r:cert_t:s0
{TLS}/roots\\.pem -- system_u:object_r:httpd_config_t:s0
""",
    "etc/systemd/system/net.service": """
[Service]
Type=oneshot
ExecStart=/bin/sh -ec 'modprobe virtio_net; ip address add 10.0.2.15/24 dev eth0; ip link set eth0 up'
""",
}
KERNEL_OPTIONS = (
    "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet panic=-1 mitigations=off norandmaps security=selinux "
    "systemd.wants=net.service systemd.mask=serial-getty@ttyS0.service systemd.mask=timers.target "
    "systemd.default_timeout_start_sec=infinity"
)
SITES = f"""
ssl_client_certificate {TLS}/roots.pem;
server {{ listen 443 ssl; server_name www.test; ssl_certificate {TLS}/www.pem; ssl_certificate_key {TLS}/www.key; }}
server {{ listen 443 ssl; server_name shop.test; ssl_certificate {TLS}/shop.pem; ssl_certificate_key {TLS}/shop.pem; }}
"""
SERVED = {"purpose": "tls_server", "reload": ["nginx"]}
WWW = {**SERVED, "key": f"{TLS}/www.key", "names": ["www.test"], "ca_file": f"{TLS}/roots.pem"}
#: This file is always prepared in a directory that nginx may not read, and then moved.
SHOP = {
    **SERVED,
    "key": f"{TLS}/shop.pem",
    "certificate": f"{TLS}/shop.pem",
    "names": ["shop.test"],
    "rotation_dir": "/srv/rotation",
}
APP = {"key": "/srv/volume/keys/app.key", "usage": "authentication"}


@dataclass(frozen=True)
class Machine:
    """The emulated machine, and the directory with its disk, its SSH key and the controller's files."""

    directory: Path
    port: int

    @property
    def ssh_options(self) -> list[str]:
        known_hosts = f"-oUserKnownHostsFile={self.directory}/known_hosts"
        return ["-F/dev/null", f"-i{self.directory}/id", "-oStrictHostKeyChecking=accept-new", known_hosts]

    def try_run(self, command: str) -> subprocess.CompletedProcess[str]:
        """Run a shell command as root."""
        ssh = ["ssh", *self.ssh_options, "-nT", "-oBatchMode=yes", "-oConnectTimeout=60", f"-p{self.port}"]
        return subprocess.run([*ssh, "root@127.0.0.1", command], capture_output=True, text=True, check=False)

    def run(self, command: str) -> str:
        """Run a shell command as root, assert success, and return its output."""
        result = self.try_run(command)
        assert result.returncode == 0, result.stdout + result.stderr
        return result.stdout.strip()

    def play(self, playbook: str, keys: list[dict], algorithm: str, status: int = 0) -> str:
        """Run one of the collection's playbooks for these keys, assert its exit status, and return its output."""
        root = {"host": "ca", "certificate": f"{self.directory}/ca/root.pem"}
        root_key = f"{self.directory}/ca/root.key"
        ca = {
            "ansible_connection": "local",
            "ansible_python_interpreter": sys.executable,
            "keyops_state_dir": f"{self.directory}/state",
            "keyops_keys": [{"key": root_key, "purpose": "ca", "names": ["Test CA"], "issuer": "self_signed"}],
        }
        web = {
            "ansible_host": "127.0.0.1",
            "ansible_port": self.port,
            "ansible_user": "root",
            "ansible_ssh_common_args": " ".join(self.ssh_options),
            "ansible_ssh_timeout": 120,
            "ansible_pipelining": True,
            "ansible_python_interpreter": "/usr/bin/python3",
            "keyops_issuer": {"authority": {**root, "key": root_key, "days": 47}},
            "keyops_trusted_roots": [root],
            "keyops_keys": [{**key, "algorithm": algorithm} for key in keys],
        }
        inventory = self.directory / "inventory.json"
        inventory.write_text(json.dumps({"all": {"hosts": {"ca": ca, "web": web}}}))

        log = BUILD / "playbook.log"
        command = ["ansible-playbook", "-i", str(inventory), f"keyops.lifecycle.{playbook}"]
        with log.open("w") as output:
            result = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, check=False)
        assert result.returncode == status, log.read_text()[-4000:]
        return log.read_text()

    def read_types(self, paths: str) -> set[str]:
        """Return the SELinux types of these files."""
        return {label.split(":")[2] for label in self.run(f"stat -c %C {paths}").split()}


def test_nginx_serves_from_a_custom_directory_before_and_after_a_rotation(machine: Machine) -> None:
    assert machine.run("getenforce") == "Enforcing"
    machine.run("mkdir /srv/volume && chcon -t httpd_sys_content_t /srv/volume")

    machine.play("provision", [WWW, SHOP, APP], "ec-p256")
    machine.run(f"echo '{SITES}' >/etc/nginx/conf.d/tls.conf")
    first = _check_service_and_labels(machine)
    assert machine.read_types("/proc/$(cat /run/nginx.pid)") == {"httpd_t"}
    assert machine.read_types("/srv/rotation") == {"var_t"}
    assert machine.read_types(f"/srv/volume/keys {APP['key']}") == {"httpd_sys_content_t"}

    machine.run(f"chcon -t etc_t {APP['key']}")
    app_digest = machine.run(f"sha256sum {APP['key']}")
    machine.play("rotate", [WWW, SHOP, APP], "ec-p384")
    second = _check_service_and_labels(machine)
    assert first.isdisjoint(second)
    assert machine.run(f"sha256sum {APP['key']}") != app_digest
    assert machine.read_types(APP["key"]) == {"etc_t"}

    # The old key gets the type of rotation_dir, and the failure then brings it back into service.
    verify = {"command": ["sh", "-c", "restorecon -R /srv/rotation; false"], "timeout": 5}
    output = machine.play("rotate", [{**SHOP, "verify": verify}], "ec-p256", status=2)
    assert "were restored" in output
    assert _check_service_and_labels(machine) == second


def _check_service_and_labels(machine: Machine) -> set[str]:
    """Assert that the labels are the policy's and that nginx serves both certificates; return their serial numbers."""
    assert machine.run("restorecon -Rnvi /srv/web /var/lib/keyops") == ""
    machine.run("systemctl restart nginx")
    serials = set()
    for name in ("www", "shop"):
        connect = f"openssl s_client -connect 127.0.0.1:443 -servername {name}.test"
        served = machine.run(f"{connect} | openssl x509 -noout -serial")
        assert served == machine.run(f"openssl x509 -noout -serial -in {TLS}/{name}.pem")
        serials.add(served)
    return serials


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[Machine]:
    """A machine that accepts SSH connections. It is stopped after at most an hour."""
    subprocess.run([CHECKOUT / "tests/selinux/build-tree"], check=True)
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / "id"], check=True)
    disk = tmp_path / "disk.img"
    _build_disk(disk, (tmp_path / "id.pub").read_text())
    with socket.create_server(("127.0.0.1", 0)) as listener:
        started = Machine(tmp_path, listener.getsockname()[1])

    (kernel,) = TREE.glob("boot/vmlinuz-*")
    command = ["timeout", "--foreground", "--kill-after=30", "60m"]
    command += ["qemu-system-x86_64", "-accel", "tcg", "-cpu", "qemu64", "-m", "1024", "-no-reboot"]
    command += ["-display", "none", "-monitor", "none", "-serial", f"file:{CONSOLE}"]
    command += ["-nic", f"user,model=virtio-net-pci,restrict=on,hostfwd=tcp:127.0.0.1:{started.port}-:22"]
    command += ["-drive", f"file={disk},format=raw,if=none,id=d,cache=unsafe", "-device", "nvme,drive=d,serial=1"]
    command += ["-kernel", str(kernel), "-append", KERNEL_OPTIONS]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL) as emulator:
        try:
            while started.try_run("systemctl start nginx").returncode != 0:
                assert emulator.poll() is None, f"the machine has stopped; see {CONSOLE}"
                time.sleep(5)
            yield started
        finally:
            emulator.terminate()
            disk.unlink()


def _build_disk(image: Path, authorized_key: str) -> None:
    """Build the image of a labelled system. Labelling needs no SELinux on this machine."""
    with tempfile.TemporaryDirectory(dir=BUILD) as directory:
        root = Path(directory, "root")
        subprocess.run(["cp", "--archive", "--link", TREE, root], check=True)
        for name, text in {**CONFIGURATION, "root/.ssh/authorized_keys": authorized_key}.items():
            (root / name).parent.mkdir(exist_ok=True)
            (root / name).unlink(missing_ok=True)  # it is a hard link into the shared tree
            (root / name).write_text(text)
        inside = ["unshare", "--mount", "--pid", "--fork", "--mount-proc", "--root", str(root)]
        subprocess.run([*inside, "setfiles", "-m", "-F", "-e", "/proc", f"/{FILE_CONTEXTS}", "/"], check=True)
        subprocess.run(["mkfs.ext4", "-q", "-d", root, image, "1500M"], check=True)
