# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host: its disk, its services, and its part of the inventory."""

from __future__ import annotations

import shutil
from pathlib import Path

from simulation import locations, services, token_reader
from simulation.tokens import Token
from simulation.volumes import Volume

#: By the name of a key, the service that uses it and how that is notified.
_SERVICES = {
    "www": ("nginx", "reload"),
    "api": ("nginx", "reload"),
    "shop": ("haproxy", "restart"),
    "smtp": ("postfix", "reload"),
    "mail": ("gateway", "restart"),
    "partner": ("edi", "restart"),
    "legacy": ("apache", "reload"),
}
#: The same for the keys on a token. Only a host with a token has these services.
_TOKEN_SERVICES = {"hsm-tls": ("envoy", "reload"), "hsm-mail": ("decryptor", "restart")}
_ALL_SERVICES = {**_SERVICES, **_TOKEN_SERVICES}
TOKEN_KEYS = TOKEN_TLS_KEY, TOKEN_DECRYPTION_KEY = tuple(_TOKEN_SERVICES)
DECRYPTION_KEYS = ("mail", "backup", "alice", TOKEN_DECRYPTION_KEY)
#: The keys that an operator can add to the inventory.
KEY_NAMES = ("www", "api", "shop", "smtp", "partner", "mail", "backup")


def is_for_decryption(item: dict) -> bool:
    """Return whether an item declares a decryption key."""
    return item["usage"] in ("key_agreement", "key_transport")


def set_algorithm(item: dict, is_post_quantum: bool, is_strong: bool = False) -> None:
    """Set an item's algorithm, and the usage that a decryption key of that algorithm has."""
    is_post_quantum &= not locations.is_on_token(item["key"])
    if is_for_decryption(item):
        item["usage"] = "key_transport" if is_post_quantum else "key_agreement"
    if not is_post_quantum:
        item["algorithm"] = "ec-p384" if is_strong else "ec-p256"
    elif is_for_decryption(item):
        item["algorithm"] = "ml-kem-1024" if is_strong else "ml-kem-768"
    else:
        item["algorithm"] = "ml-dsa-87" if is_strong else "ml-dsa-44"


class Host:
    """One machine. Its directory stays the same when it is renamed.

    Attributes:
        items: By the name of each key, its item of ``keyops_keys``.
        variables: The host's other variables.
        is_out_of_service: Whether the operators have begun to retire it, or know that it is compromised.
        is_post_quantum: Whether its new items have ML-DSA and ML-KEM keys.
        boots: How often it was installed or rebooted.
        disk: Everything that a backup has and a reinstallation erases.
        token: The host's token, if it has one. A reinstallation erases that too.
    """

    def __init__(self, name: str, directory: Path, is_post_quantum: bool = False) -> None:
        """Install a host without keys in a new directory."""
        self.name = name
        self.directory = directory
        self.is_post_quantum = is_post_quantum
        self.disk = directory / "disk"
        self.keys_dir = self.disk / "keys"
        self.items: dict[str, dict] = {}
        self.variables: dict = {}
        self.volume: Volume | None = None
        self.token: Token | None = None
        self.boots = 0
        self.is_reachable = True
        self.is_out_of_service = False
        self.manager = services.Manager(directory / "services")
        self.install()

    def install(self) -> None:
        """Erase the disk, and install the services without starting them."""
        self.boots += 1
        for directory in (self.disk, self.manager.directory):
            if directory.exists():
                shutil.rmtree(directory)
            directory.mkdir(parents=True)
        self.keys_dir.mkdir(mode=0o700)
        for service, _action in _SERVICES.values():
            self.manager.write(service, services.Service())
        if self.token:
            self.token.replace()
            self._install_token_services()

    def add_token(self) -> None:
        """Give the host an empty token, and the services that can use it."""
        self.token = Token(self.directory.with_suffix(".hsm"), self.directory.name)
        self._install_token_services()

    def _install_token_services(self) -> None:
        for service, _action in _TOKEN_SERVICES.values():
            self.manager.write(service, services.Service())

    def has_key(self, location: str) -> bool:
        """Return whether a key's file exists, or the token has a private key with its label."""
        if not locations.is_on_token(location):
            return Path(location).exists()
        label = locations.read_label(location)
        return any(found.private_key and found.label == label for found in self.token.read_objects())

    def delete_key(self, location: str) -> None:
        """Delete a key's file, or its objects on the token."""
        if locations.is_on_token(location):
            self.token.delete(locations.read_label(location))
        else:
            Path(location).unlink()

    def build_variables(self) -> dict:
        """Return the host's variables in the inventory."""
        return {
            "keyops_keys": list(self.items.values()),
            "keyops_state_dir": str(self.disk / "state"),
            "keyops_audit_paths": [str(self.keys_dir)],
            "simulated_services": str(self.manager.directory),
            **self.variables,
        }

    def add_item(self, name: str) -> dict:
        """Declare one of the known kinds of key, and return its item."""
        path = self.keys_dir / name
        decrypts = name in DECRYPTION_KEYS or name.endswith("-files")
        item = {
            "key": f"{path}.key",
            "certificate": f"{path}.pem",
            "usage": "key_agreement" if decrypts else "authentication",
            "request": {
                "path": f"{path}.csr",
                "subject": f"CN={name}.example.com",
                "extended_key_usage": ["emailProtection" if decrypts else "serverAuth"],
            },
        }
        if name in TOKEN_KEYS:
            item.update(key=self.token.locate(name), pin=token_reader.PIN)
        set_algorithm(item, self.is_post_quantum and name != "smime")
        if name == "sops":
            item = {"key": item["key"], "usage": "key_agreement", "format": "age"}
        elif name == "mail":
            item["passphrase"] = services.PASSPHRASE
        elif name in ("backup", "alice"):
            item["key_owner"] = f"{name}@example.com"
        elif name == "shop":
            item.update(key=item["certificate"], rotation_dir=str(self.disk / "rotation"))
        elif name == "smime":
            item.update(usage="signature", regenerate="never")
            item["request"]["extended_key_usage"] = ["emailProtection"]
        elif name == "partner":
            item["issuer"] = False
        elif name == TOKEN_DECRYPTION_KEY:
            item.update(archive=True, extractable=True)
        elif name == "www":
            served = self.manager.get_served_path(name)
            item["verify"] = {"command": ["sh", "-c", f'cmp -s "$KEYOPS_CERTIFICATE" {served}'], "timeout": 1}
        self.declare(name, item)
        return item

    def add_volume(self) -> Volume:
        """Format a LUKS volume, and declare it."""
        self.volume = Volume(self.directory.with_suffix(".img"))
        self.variables["keyops_disks"] = [self.volume.item]
        return self.volume

    def has_attached_volume(self) -> bool:
        """Return whether the host sees a LUKS volume."""
        return self.volume is not None and self.volume.is_attached

    def list_copyable_keys(self) -> list[str]:
        """Return the names of the keys for ``copy_key``: those of a known kind whose key and certificate exist."""
        names = []
        for name, item in self.list_present_items().items():
            if name in KEY_NAMES and Path(item["key"]).exists() and Path(item["certificate"]).exists():
                names.append(name)
        return names

    def copy_key(self, source: Host, name: str) -> None:
        """Copy a key and its certificate from another host, and declare it."""
        for option in ("key", "certificate"):
            shutil.copy(source.items[name][option], self.keys_dir)
        item = self.add_item(name)
        item["usage"] = source.items[name]["usage"]
        item["algorithm"] = source.items[name]["algorithm"]

    def declare(self, name: str, item: dict) -> None:
        """Put an item into the inventory, with the service that uses a key of this name."""
        if name in _ALL_SERVICES:
            service, action = _ALL_SERVICES[name]
            item[action] = [service]
        self.items[name] = item

    def has_signing_key_beside(self, path: str) -> bool:
        """Return whether a signing key is declared in the directory of a file."""
        directory = Path(path).parent
        items = [item for item in self.items.values() if not is_for_decryption(item)]
        return any(Path(item["key"]).parent == directory for item in items)

    def list_present_items(self) -> dict[str, dict]:
        """Return, by name, the items whose keys should exist."""
        return {name: item for name, item in self.items.items() if item.get("state") != "absent"}

    def list_services(self) -> dict[str, services.Service]:
        """Return, by the name of each key that a service is configured to use, that service."""
        users = {}
        for name in self.manager.list_names():
            service = self.manager.read(name)
            users.update(dict.fromkeys(service.files, service))
        return users

    def configure_services(self) -> None:
        """Do what configuration management does: serve each declared key as soon as it has a certificate."""
        wanted: dict[str, dict] = {}
        for name, item in self.list_present_items().items():
            if name in _ALL_SERVICES:
                store = [str(self.token.store)] if name in TOKEN_KEYS else []
                wanted.setdefault(_ALL_SERVICES[name][0], {})[name] = [item["key"], item["certificate"], *store]

        for name in self.manager.list_names():
            service = self.manager.read(name)
            kept = {key: paths for key, paths in service.files.items() if key in wanted.get(name, {})}
            added = {key: paths for key, paths in wanted.get(name, {}).items() if key not in kept}
            added = {key: paths for key, paths in added.items() if services.load_chain(*paths)}
            if kept == service.files and not added:
                continue
            for key in service.files.keys() - kept.keys():
                self.manager.get_served_path(key).unlink(missing_ok=True)
            service.files = {**kept, **added}
            if service.state != "failed" or not service.files:
                service.state = "active" if service.files else "inactive"
                for key, paths in added.items():  # a failed service presents nothing
                    self.manager.get_served_path(key).write_bytes(services.load_chain(*paths))
            self.manager.write(name, service)

    def reboot(self) -> None:
        """Restart every service that has keys."""
        self.boots += 1
        for name in self.manager.list_names():
            if self.manager.read(name).files:
                self.manager.load(name, is_restart=True)

    def set_service_fault(self, name: str, fault: str) -> None:
        """Break a service, or repair it with an empty ``fault``."""
        service = self.manager.read(name)
        service.fault = fault
        self.manager.write(name, service)
