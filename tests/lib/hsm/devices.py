# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hosts with a YubiHSM 2, a NetHSM or a TPM: the real PKCS#11 library, in front of a stand-in or an emulator.

    with devices.yubihsm(tmp_path) as host:
        host.run(host.key("web", usage="signature"))

Each host is a ``TokenHost`` with an initialized, empty token. A play needs ``host.store.environment``. To use the
library in the test's own process, enter ``in_process.fresh_library(host.store.library, host.store.environment)``.
The libraries of NetHSM and TPM may start threads, so a process that has used one must not fork to use it again.
"""

from __future__ import annotations

import json
import secrets
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import asdict, dataclass, field
from functools import cache
from http.client import HTTPConnection
from pathlib import Path

from harness import prerequisites

from hsm import tokens
from hsm.token_host import TokenHost


@dataclass(frozen=True)
class DeviceObject:
    """An object as the device itself has it, whatever the library reports.

    Attributes:
        kind: ``key`` or ``opaque``.
        key_id: The SHA-256 of a key's SubjectPublicKeyInfo.
        is_exportable: Whether a YubiHSM's backup would include it.
        content: A key's PKCS#8 or an opaque object's value, in hexadecimal.
    """

    kind: str
    object_id: str
    label: str
    key_id: str
    is_exportable: bool
    content: str = field(repr=False)


@dataclass
class DeviceHost(TokenHost):
    """A host whose token is a stand-in on a loopback port. The methods here bypass the library."""

    port: int

    def list_objects(self, kind: str | None = None) -> list[DeviceObject]:
        """Return the device's keys and opaque objects, or those of one kind."""
        kinds = [kind] if kind else ["key", "opaque"]
        return [DeviceObject(**fields) for fields in self._ask("list") if fields["kind"] in kinds]

    def delete_object(self, item: DeviceObject) -> None:
        """Delete one object, as the vendor's own tool would."""
        self._ask("delete", asdict(item))

    def replace_device(self) -> None:
        """Leave an empty device with the same address, serial number and PIN."""
        for item in self.list_objects():
            self.delete_object(item)

    def save(self) -> None:
        """Remember the device's objects for ``restore``."""
        self._ask("save")

    def restore(self) -> None:
        """Return the device to its state at the last ``save``."""
        self._ask("restore")

    def _ask(self, action: str, argument: object = None) -> list[dict]:
        with closing(HTTPConnection("127.0.0.1", self.port, timeout=600)) as connection:
            connection.request("POST", f"/test/{action}", json.dumps(argument))
            return list(json.load(connection.getresponse()))


@contextmanager
def yubihsm(folder: Path) -> Iterator[DeviceHost]:
    """Yield a host with a YubiHSM 2. With ``0002`` for the ``0001`` of its PIN, a login cannot use opaque objects."""
    password = secrets.token_hex(8)
    configuration = folder / "hsm" / "yubihsm.conf"
    environment = {"YUBIHSM_PKCS11_CONF": str(configuration), "no_proxy": "127.0.0.1,localhost"}
    store = tokens.Store(folder / "hsm", unpack_library("yubihsm"), environment, {"pin": f"0001{password}"})
    with _run_stand_in(store, "hsm.device_yubihsm", [password]) as port:
        configuration.write_text(f"connector = http://127.0.0.1:{port}\n")
        yield DeviceHost(store, "YubiHSM", folder / "state", port)


@contextmanager
def nethsm(folder: Path) -> Iterator[DeviceHost]:
    """Yield a host with a NetHSM. The PIN is the operator's; the administrator's is in the library's configuration."""
    password = secrets.token_hex(8)
    admin_password = secrets.token_hex(8)
    configuration = folder / "hsm" / "nethsm.conf"
    environment = {"P11NETHSM_CONFIG_FILE": str(configuration), "no_proxy": "127.0.0.1,localhost"}
    store = tokens.Store(folder / "hsm", unpack_library("nethsm"), environment, {"pin": password})
    with _run_stand_in(store, "hsm.device_nethsm", [password, admin_password]) as port:
        slot = {
            "label": "ops",
            "operator": {"username": "operator"},
            "administrator": {"username": "admin", "password": admin_password},
            "instances": [{"url": f"http://127.0.0.1:{port}/api/v1", "danger_insecure_cert": True}],
        }
        configuration.write_text(json.dumps({"log_file": str(store.folder / "library.log"), "slots": [slot]}))
        yield DeviceHost(store, "ops", folder / "state", port)


@contextmanager
def tpm(folder: Path) -> Iterator[TokenHost]:
    """Yield a host with a token of tpm2-pkcs11 on swtpm. Its objects are in ``hsm/store`` below ``folder``."""
    with tokens.tpm(folder / "hsm") as store:
        store.pins = tokens.new_pins()
        tool = ["pkcs11-tool", "--module", store.library, "--so-pin", store.pins["so_pin"]]
        set_pin = ["--token-label", "ops", "--login", "--init-pin", "--new-pin", store.pins["pin"]]
        for arguments in (["--init-token", "--label", "ops"], set_pin):
            result = store.run([*tool, *arguments])
            assert result.returncode == 0, result.stderr
        yield TokenHost(store, "ops", folder / "state")


@cache
def unpack_library(name: str) -> str:
    """Return the path of the library ``yubihsm`` or ``nethsm``. The first use downloads it, or fails the test."""
    prerequisites.require("debian-mirror", "patchelf", "curl")
    command = [str(prerequisites.CHECKOUT / "tests/tools/vendor-library"), name]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


@contextmanager
def _run_stand_in(store: tokens.Store, module: str, passwords: list[str]) -> Iterator[int]:
    """Run a stand-in in its own process, which the test's forks and kills do not affect, and yield its port."""
    store.folder.mkdir(parents=True)
    with store.process([sys.executable, "-m", module]) as process:
        assert process.stdin and process.stdout
        process.stdin.writelines(f"{password}\n" for password in passwords)
        store.stop = process.kill
        yield int(process.stdout.readline())
