# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host: its disk, its services, and its part of the inventory."""

from __future__ import annotations

import copy
import datetime
import shutil
from pathlib import Path

from simulation import locations, services, short_form, token_reader
from simulation.spellings import Spelling
from simulation.tokens import SO_PIN, Token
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
#: No key of these has ``verify``, which does not reveal that a service exits later.
RESTARTED_SERVICES = {service for service, action in _ALL_SERVICES.values() if action == "restart"}
SERVED_TOKEN_KEYS = TOKEN_TLS_KEY, TOKEN_DECRYPTION_KEY = tuple(_TOKEN_SERVICES)
#: The key of a CA that another program runs. It has no certificate and no service here.
TOKEN_CA_KEY = "hsm-ca"
#: A self-signed root in a file, which certifies none of the fleet's keys.
ROOT_KEY = "root"
TOKEN_KEYS = (*SERVED_TOKEN_KEYS, TOKEN_CA_KEY)
DECRYPTION_KEYS = ("mail", "backup", "alice", TOKEN_DECRYPTION_KEY)
#: The keys that an operator can add to the inventory.
KEY_NAMES = ("www", "api", "shop", "smtp", "partner", "mail", "backup")


def is_for_decryption(item: dict) -> bool:
    """Return whether an item declares a decryption key."""
    return item["usage"] in ("key_agreement", "key_transport")


def is_self_signed(item: dict) -> bool:
    """Return whether an item asks for a self-signed certificate."""
    issuer = item.get("issuer")
    return "self_signed" in issuer if isinstance(issuer, dict) else issuer == "self_signed"


def set_algorithm(item: dict, is_post_quantum: bool, is_strong: bool = False) -> None:
    """Set an item's algorithm, and the usage that a decryption key of that algorithm has."""
    if item.get("unwrap"):
        item.update(usage="key_transport", algorithm="rsa-3072" if is_strong else "rsa-2048")
        return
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
        forgotten_items: By the host's name at that time and the key's location, the deleted items of managed keys.
        variables: The host's other variables.
        shared_signing_keys: The paths of the signing keys whose copies on other hosts the operators have accepted.
        is_out_of_service: Whether the operators have begun to retire it, or know that it is compromised.
        is_post_quantum: Whether its new items have ML-DSA and ML-KEM keys.
        uses_short_form: Whether its inventory has ``purpose`` and ``names`` where it can.
        boots: How often it was installed or rebooted.
        disk: Everything that a backup has and a reinstallation erases.
        token: The host's token, if it has one. A reinstallation erases that too, unless it is shared.
        spelling: How the URIs in its items are written.
    """

    def __init__(self, name: str, directory: Path, is_post_quantum: bool = False) -> None:
        """Install a host without keys in a new directory."""
        self.name = name
        self.directory = directory
        self.is_post_quantum = is_post_quantum
        self.uses_short_form = False
        self.disk = directory / "disk"
        self.keys_dir = self.disk / "keys"
        self.items: dict[str, dict] = {}
        self.forgotten_items: dict[tuple[str, str], dict] = {}
        self.variables: dict = {}
        self.shared_signing_keys: set[str] = set()
        self.volume: Volume | None = None
        self.token: Token | None = None
        self.spelling = Spelling()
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
            self._install_token_services()
            if not self.token.is_shared:
                self.token.replace()

    def add_token(self, shared: Token | None = None) -> None:
        """Give the host a shared token or an empty one of its own, and the services that can use it."""
        self.token = shared or Token(self.directory.with_suffix(".hsm"), self.directory.name)
        self._install_token_services()

    def locate(self, label: str = "") -> str:
        """Return the URI of the object with this label on the host's token, or else of the token."""
        return self.spelling.build_uri(self.token.label, label)

    def write_uris(self) -> None:
        """Write the inventory's URIs and PINs in the host's present spelling."""
        for name, item in self.items.items():
            if locations.is_on_token(item["key"]):
                self._write_uri(name, item)
        if "keyops_tokens" in self.variables:
            self.declare_token()

    def _write_uri(self, name: str, item: dict) -> None:
        item.update(key=self.locate(name), pin=token_reader.PIN)
        if self.spelling.pin_file:
            del item["pin"]

    def declare_token(self, **options: object) -> None:
        """Put the token into ``keyops_tokens``, so that ``provision`` initializes it if necessary."""
        self.variables["keyops_tokens"] = [{"uri": self.locate(), "pin": token_reader.PIN, "so_pin": SO_PIN, **options}]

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
        items = list(self.items.values())
        if self.uses_short_form:
            items = [short_form.shorten(item) for item in items]
        return {
            "keyops_keys": items,
            "keyops_state_dir": str(self.disk / "state"),
            "keyops_audit_paths": [str(self.keys_dir)],
            "keyops_settling_time": 0.001,  # a simulated service needs no time to exit
            "simulated_services": str(self.manager.directory),
            **self.variables,
        }

    def add_export(self, file_name: str) -> None:
        """Declare the key that is to be delivered to Alice, and its export. Both replace the former ones."""
        item = self.add_item("alice")
        path = self.keys_dir / file_name
        item.update(key=f"{path}.key", certificate=f"{path}.pem")
        item["request"]["path"] = f"{path}.csr"
        export = {
            "dest": str(self.disk / f"{file_name}.p12"),
            "profile": "windows",
            "password": services.PASSPHRASE,
            "keys": [{"key": item["key"], "certificate": item["certificate"]}],
        }
        self.variables["keyops_exports"] = [export]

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
            self._put_on_token(name, item)
        set_algorithm(item, self.is_post_quantum and name != "smime")
        if name == "sops":
            item = {"key": item["key"], "usage": "key_agreement", "format": "age"}
        elif name == ROOT_KEY:
            item.update(usage="certificate_signing", purpose="ca", names=["Lab Root"], issuer="self_signed")
            del item["request"]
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
        elif name == "www":
            served = self.manager.get_served_path(name)
            item["verify"] = {"command": ["sh", "-c", f'cmp -s "$KEYOPS_CERTIFICATE" {served}'], "timeout": 1}
        if name in ("mail", TOKEN_DECRYPTION_KEY):  # mail software also reads the old keys
            item["reuse_key"] = False
        self.declare(name, item)
        # Nothing could confirm a server that has no name, or that is reloaded and has no socket.
        is_server = item.get("request", {}).get("extended_key_usage") == ["serverAuth"]
        if "reload" in item or (is_server and "restart" not in item):
            item.setdefault("verify", False)
        return item

    def _put_on_token(self, name: str, item: dict) -> None:
        self._write_uri(name, item)
        if self.token.is_shared:
            item["shared_hsm"] = self.token.label
        if name == TOKEN_CA_KEY:
            item["usage"] = "certificate_signing"
            del item["certificate"], item["request"]
        elif name == TOKEN_DECRYPTION_KEY and not self.token.can_wrap:
            item.update(archive=True, through_memory=True)
        elif name == TOKEN_DECRYPTION_KEY:
            item.update(archive=True, extractable=True)
            if self.token.unwraps:
                item["unwrap"] = True

    def share_token_key(self, source: Host, name: str) -> None:
        """Declare a key of the shared token with the options that another host has, but with this host's own files."""
        own = self.add_item(name)
        item = copy.deepcopy(source.items[name])
        self._write_uri(name, item)
        if "request" in own:
            item["certificate"] = own["certificate"]
            item["request"]["path"] = own["request"]["path"]
        self.declare(name, item)

    def declare_new_label(self, name: str, number: int, archive: bool) -> None:
        """Declare another key like one on the token, with its own label and files. Its service is not simulated.

        With ``archive``, the new item does not inherit ``archive: false``.
        """
        label = f"hsm-new{number}"
        item = copy.deepcopy(self.items[name])
        self._write_uri(label, item)
        item["certificate"] = str(self.keys_dir / f"{label}.pem")
        item["request"]["path"] = str(self.keys_dir / f"{label}.csr")
        item.pop("restart", None)
        if archive and item.get("archive") is False:
            item.update(archive=True, through_memory=not self.token.can_wrap)
        self.items[label] = item

    def add_volume(self) -> Volume:
        """Format a LUKS volume, and declare it."""
        self.volume = Volume(self.directory.with_suffix(".img"))
        self.variables["keyops_disks"] = self.volume.items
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
        self.uses_short_form |= source.uses_short_form  # without a purpose, a copied placeholder would stay
        if is_self_signed(source.items[name]):
            item["issuer"] = "self_signed"
        if name not in DECRYPTION_KEYS:
            self.shared_signing_keys.add(item["key"])
            source.shared_signing_keys.add(source.items[name]["key"])

    def list_acceptances(self, now: datetime.datetime) -> list[dict]:
        """Return the entries of ``keyops_audit_accepted`` for the signing keys that it shares on purpose."""
        entry = {
            "id": "cloned-signing-key",
            "reason": "one cluster",
            "expires": str(now.date() + datetime.timedelta(days=300)),
        }
        return [{**entry, "place": path} for path in sorted(self.shared_signing_keys)]

    def declare(self, name: str, item: dict) -> None:
        """Put an item into the inventory, with the service that uses a key of this name."""
        if name in _ALL_SERVICES:
            service, action = _ALL_SERVICES[name]
            item[action] = [service]
        self.items[name] = item

    def declare_kept_token_key(self, label: str) -> None:
        """Give a predecessor or successor of the token's decryption key an item, with its label as the name."""
        self.items[label] = {"usage": self.items[TOKEN_DECRYPTION_KEY]["usage"]}
        self._write_uri(label, self.items[label])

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
                self.manager.load_trust_files(service)
            self.manager.write(name, service)

    def reboot(self) -> None:
        """Restart every service that has keys."""
        self.boots += 1
        for name in self.manager.list_names():
            if self.manager.read(name).files:
                self.manager.load(name, is_restart=True)
                self.manager.finish_exit(name)

    def set_service_fault(self, name: str, fault: str) -> None:
        """Break a service, or repair it with an empty ``fault``."""
        service = self.manager.read(name)
        service.fault = fault
        self.manager.write(name, service)
