# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A service manager and its services. The state is in files, so it survives a kill and serves real Ansible too."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import serialization

from simulation import locations, token_reader

#: Of every encrypted key file in the simulation.
PASSPHRASE = "correct-horse-battery-staple"
#: What ``change_passphrase`` gives a key for a while. Every service knows both.
OTHER_PASSPHRASE = "another-pony-another-paperclip"


@dataclass
class Service:
    """A service that loads keys and certificates.

    Attributes:
        files: By the name of each key, the arguments of ``load_chain``.
        trust_files: By option, the paths of the files with which it verifies its peers.
        state: systemd's ActiveState.
        fault: ``fails`` if every reload and restart fails, ``ignores`` if a reload succeeds and loads nothing,
            ``exits`` if it fails some time after each restart, ``hangs`` if it does not finish an earlier reload,
            ``outlasts`` if every reload and restart misses its deadline, and runs until ``finish_job``,
            ``rejects`` if its next restart fails so often that it reaches systemd's start limit.
        is_exiting: Whether it is about to fail: after the next query, or when the run is over.
        is_stale: Whether it has ignored its last reload.
        loads: How often it was reloaded or restarted.
        job: The action that has missed its deadline and is still running: ``reloaded`` or ``restarted``.
        overlaps: How many actions were requested during such an action.
        starts: How often it was restarted.
        has_failed_reload: Whether its last reload has failed.
        has_history: Whether the manager reports the last two facts and ``loads``, as systemd does.
        is_limited: Whether the manager refuses to start it until its failed state is reset.
        refused_starts: How many starts the manager has refused for that reason.
        can_reload: Whether its unit has ``ExecReload``.
        has_sockets: Whether a search for the old certificate sees what it serves (``sockets.py``).
    """

    files: dict[str, list[str]] = field(default_factory=dict)
    trust_files: dict[str, str] = field(default_factory=dict)
    state: str = "inactive"
    fault: str = ""
    is_exiting: bool = False
    is_stale: bool = False
    loads: int = 0
    job: str = ""
    overlaps: int = 0
    starts: int = 0
    has_failed_reload: bool = False
    has_history: bool = False
    is_limited: bool = False
    refused_starts: int = 0
    can_reload: bool = True
    has_sockets: bool = False

    def describe(self) -> dict[str, str]:
        """Return the properties of its unit."""
        status = {"ActiveState": {"reloaded": "reloading", "restarted": "activating"}.get(self.job, self.state)}
        if self.has_history:
            status["InvocationID"] = str(self.starts)
            status["StateChangeTimestampMonotonic"] = str(self.loads)
            status["ReloadResult"] = "exit-code" if self.has_failed_reload else "success"
        if self.is_limited or self.fault == "rejects":
            status["StartLimitBurst"] = "5"
        if not self.can_reload:
            status["CanReload"] = "no"
        return status


class Manager:
    """The service manager of one host."""

    def __init__(self, directory: Path | str) -> None:
        """Use the state in this directory."""
        self.directory = Path(directory)

    def list_names(self) -> list[str]:
        """Return the names of the installed services."""
        return sorted(path.stem for path in self.directory.glob("*.json"))

    def read(self, name: str) -> Service:
        """Return an installed service."""
        return Service(**json.loads((self.directory / f"{name}.json").read_text()))

    def write(self, name: str, service: Service) -> None:
        """Install or update a service."""
        (self.directory / f"{name}.json").write_text(json.dumps(asdict(service)))

    def get_served_path(self, key_name: str) -> Path:
        """Return the file with the certificates that a running service presents for a key."""
        return self.directory / f"{key_name}.served"

    def run_module(self, name: str, state: str, check_mode: bool) -> dict:
        """Return the result of the module ``service``. One with ``is_late`` would come after the deadline."""
        if name not in self.list_names():
            return {"failed": True, "msg": f"Could not find the requested service {name}: host"}
        service = self.read(name)
        if service.fault == "hangs" and service.state == "active":  # Ansible sends a start, which does nothing
            return {"changed": True, "status": {"ActiveState": "reloading"}}
        status = service.describe()
        if check_mode:
            self.finish_exit(name)
            return {"changed": state != "started" or status["ActiveState"] != "active", "status": status}
        if service.job or service.fault == "outlasts":
            service.overlaps += bool(service.job)
            service.job = state
            self.write(name, service)
            return {"is_late": True}
        if state == "reloaded" and not service.can_reload:
            return {"failed": True, "msg": f"Job type reload is not applicable for unit {name}.service"}
        if service.is_limited:
            self.write(name, replace(service, refused_starts=service.refused_starts + 1))
            return {"failed": True, "msg": "Start request repeated too quickly"}
        if state == "restarted" and service.fault == "rejects":
            self._stop(service)
            self.write(name, replace(service, fault="", is_limited=True))
            return {"failed": True, "msg": f"Job for {name}.service failed"}
        if not self.load(name, is_restart=state != "reloaded"):
            return {"failed": True, "msg": f"Job for {name}.service failed"}
        return {"changed": True, "status": status}

    def reset_failed(self, name: str) -> None:
        """Do what ``systemctl reset-failed`` does."""
        service = self.read(name)
        state = "inactive" if service.state == "failed" else service.state
        self.write(name, replace(service, state=state, is_limited=False))

    def finish_job(self, name: str, succeeds: bool) -> None:
        """End the action that has missed its deadline, if there is one."""
        service = self.read(name)
        if service.job:
            self.write(name, replace(service, job="", fault="" if succeeds else "fails"))
            self.load(name, is_restart=service.job == "restarted")
            self.write(name, replace(self.read(name), fault=service.fault))

    def finish_exit(self, name: str) -> None:
        """Let a service fail if it is about to."""
        service = self.read(name)
        if service.is_exiting:
            service.is_exiting = False
            self._stop(service)
            self.write(name, service)

    def load_trust_files(self, service: Service) -> None:
        """Keep the roots and CRLs that a service has read, at the served path of each option."""
        for option, path in service.trust_files.items():
            if Path(path).exists():
                self.get_served_path(option).write_bytes(Path(path).read_bytes())

    def _stop(self, service: Service) -> None:
        service.state = "failed"
        for key_name in service.files:
            self.get_served_path(key_name).unlink(missing_ok=True)

    def load(self, name: str, is_restart: bool) -> bool:
        """Reload or restart a service, and return whether that has succeeded. Only a failed restart stops it."""
        service = self.read(name)
        service.loads += 1
        service.is_limited = False  # an operator who starts it knows of the limit
        is_restart |= service.state != "active"
        chains = {key_name: load_chain(*paths) for key_name, paths in service.files.items()}
        has_succeeded = all(chains.values()) and service.fault != "fails"
        service.starts += is_restart
        service.has_failed_reload = not (is_restart or has_succeeded)

        if has_succeeded and not is_restart and service.fault == "ignores":
            service.is_stale = True
        elif has_succeeded:
            service.state = "active"
            service.is_stale = False
            service.is_exiting = is_restart and service.fault == "exits"
            for key_name, chain in chains.items():
                self.get_served_path(key_name).write_bytes(chain)
            self.load_trust_files(service)
        elif is_restart:
            self._stop(service)
        self.write(name, service)
        return has_succeeded


def load_chain(location: str, certificate_path: str, token_store: str | None = None) -> bytes | None:
    """Return the certificates of a file in PEM, or None unless the first belongs to the key.

    For a key on a token, ``token_store`` is SoftHSM's directory. Of several keys with one label, any may match.
    """
    try:
        keys = (
            _find_token_keys(location, token_store) if token_store else [load_private_key(Path(location).read_bytes())]
        )
        chain = x509.load_pem_x509_certificates(Path(certificate_path).read_bytes())
    except (FileNotFoundError, ValueError):
        return None
    if all(chain[0].public_key() != key.public_key() for key in keys):
        return None
    return b"".join(certificate.public_bytes(serialization.Encoding.PEM) for certificate in chain)


def _find_token_keys(uri: str, store: str) -> list[object]:
    label = locations.read_label(uri)
    return [
        found.private_key
        for found in token_reader.read_objects(Path(store))
        if found.private_key and found.label == label
    ]


def load_private_key(content: bytes) -> object:
    """Return the private key in a PEM file. Raise ValueError if there is none."""
    if b"ENCRYPTED PRIVATE KEY" not in content:
        return serialization.load_pem_private_key(content, None)
    try:
        return serialization.load_pem_private_key(content, PASSPHRASE.encode())
    except ValueError:
        return serialization.load_pem_private_key(content, OTHER_PASSPHRASE.encode())
