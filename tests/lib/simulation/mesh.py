# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Services that authenticate each other with a private CA, which the inventory declares as in run-a-ca.md.

The mesh's hosts share the inventory and the vault with all others, so every run without a limit includes them. They are
not among ``World.hosts``, whose steps and checks assume the CA of pki.py.
"""

from __future__ import annotations

import shutil
from dataclasses import dataclass, replace
from pathlib import Path

from simulation.hosts import Host
from simulation.web_site import WebSite

#: The name of each member's item, and its service.
MEMBER_KEY = "api"
MEMBER_SERVICE = "nginx"
#: Short enough that CAs expire within a history.
_ROOT_DAYS = 1100
_INTERMEDIATE_DAYS = 500
_MEMBER_DAYS = 90


@dataclass(frozen=True)
class DeclaredCa:
    """The item of a CA, and its host."""

    host: Host
    name: str
    web_site: WebSite

    @property
    def item(self) -> dict:
        """The CA's item of ``keyops_keys``."""
        return self.host.items[self.name]

    def build_reference(self) -> dict:
        """Return the CA as an entry of ``keyops_trusted_roots``."""
        return {"host": self.host.name, "certificate": self.item["certificate"]}

    def build_issuer(self, days: int) -> dict:
        """Return the CA as an item's ``issuer``."""
        settings = {**self.build_reference(), "key": self.item["key"], "days": days}
        return {"authority": {**settings, **self.web_site.build_settings()}}


class Mesh:
    """A root, an intermediate and two members, each on a host of its own.

    Attributes:
        hosts: All of them, and those from which a CA has moved.
        root: The root above ``intermediate``.
        intermediate: The members' issuer.
        is_root_offline: Whether the inventory declares that. The root's host may be running nevertheless.
        awaited_files: By a CA's new host, the former one that still has its files.
    """

    def __init__(self, directory: Path, web_site: WebSite) -> None:
        """Install the hosts and declare their keys."""
        self.hosts = [Host(name, directory / name) for name in ("peer1", "peer2", "issuer", "root")]
        *self.members, self.issuer_host, self.root_host = self.hosts
        self.is_root_offline = False
        self.awaited_files: dict[Host, Host] = {}
        self._directory = directory
        self._web_site = web_site
        self._ca_count = 0
        for member in self.members:
            _declare_member(member)
        self.root = self.declare_root()
        self.intermediate = self.declare_intermediate(self.root)
        self.switch_to(self.root, self.intermediate)

    def declare_root(self) -> DeclaredCa:
        """Declare another root, which the members trust too. ``provision`` would skip an offline one."""
        self.set_root_offline(False)
        root = self._declare_ca(self.root_host, {"self_signed": {"days": _ROOT_DAYS}})
        for member in self.members:
            member.variables.setdefault("keyops_trusted_roots", []).append(root.build_reference())
        return root

    def declare_intermediate(self, root: DeclaredCa) -> DeclaredCa:
        """Declare another intermediate, which may certify only servers and clients below example.com."""
        intermediate = self._declare_ca(self.issuer_host, root.build_issuer(_INTERMEDIATE_DAYS))
        names = {"permitted": ["example.com"], "excluded": ["192.0.2.255", "@other.test", "URI:other.test"]}
        intermediate.item.update(path_length=0, name_constraints=names)
        self.set_root_offline(self.is_root_offline)
        return intermediate

    def set_root_offline(self, is_offline: bool) -> None:
        """Set ``offline`` in the issuer of every intermediate."""
        self.is_root_offline = is_offline
        for item in self.issuer_host.items.values():
            item["issuer"]["authority"]["offline"] = is_offline

    def switch_to(self, root: DeclaredCa, intermediate: DeclaredCa) -> None:
        """Change the members' issuer."""
        self.root = root
        self.intermediate = intermediate
        for member in self.members:
            member.items[MEMBER_KEY]["issuer"] = intermediate.build_issuer(_MEMBER_DAYS)

    def drop_unused_cas(self) -> None:
        """Delete the items of all other CAs, and trust only the root in use."""
        for ca in (self.root, self.intermediate):
            ca.host.items = {ca.name: ca.item}
        for member in self.members:
            member.variables["keyops_trusted_roots"] = [self.root.build_reference()]

    def rename(self, ca: DeclaredCa, has_key_id: bool) -> None:
        """Give a CA's item a name that no CA has had."""
        self._ca_count += 1
        ca.item["names"] = [f"Mesh renamed {self._ca_count}{' {key_id}' if has_key_id else ''}"]

    def move_items(self, source: Host) -> Host:
        """Declare a host's CAs on a new host instead, and return that. Their files stay where they are."""
        name = f"{'root' if source is self.root_host else 'issuer'}{len(self.hosts)}"
        target = Host(name, self._directory / name)
        self.hosts.append(target)
        target.items, source.items = source.items, {}
        target.is_reachable, source.is_reachable = source.is_reachable, True
        self.awaited_files[target] = self.awaited_files.pop(source, source)

        references = [item["issuer"].get("authority") for host in self.hosts for item in host.items.values()]
        for member in self.members:
            references += member.variables["keyops_trusted_roots"]
        for reference in references:
            if reference and reference["host"] == source.name:
                reference["host"] = target.name
                _move_paths(reference, target)
        for item in target.items.values():
            _move_paths(item, target)

        if source is self.root_host:
            self.root_host = target
            self.root = replace(self.root, host=target)
        else:
            self.issuer_host = target
            self.intermediate = replace(self.intermediate, host=target)
        return target

    def list_abandoned_items(self, host: Host) -> dict[str, dict]:
        """Return the items of the CAs whose files have stayed on a host after their items have moved."""
        abandoned = {}
        declared = {**self.root_host.items, **self.issuer_host.items}
        for name, item in declared.items():
            former = dict(item)
            _move_paths(former, host)
            if name not in host.items and Path(former["certificate"]).exists():
                abandoned[name] = former
        return abandoned

    def move_files(self, target: Host) -> None:
        """Bring the files that a host awaits, as ca.md lists them, unless it has generated keys meanwhile."""
        source = self.awaited_files.pop(target, None)
        if source is None or any(target.keys_dir.glob("*.key")):
            return
        shutil.copytree(source.keys_dir, target.keys_dir, dirs_exist_ok=True)
        notes = source.disk / "state/certificates"
        if notes.exists():
            (target.disk / "state").mkdir(mode=0o700, exist_ok=True)
            shutil.copytree(notes, target.disk / "state/certificates", dirs_exist_ok=True)
        source.install()

    def _declare_ca(self, host: Host, issuer: dict) -> DeclaredCa:
        self._ca_count += 1
        name = f"ca{self._ca_count}"
        item = _build_item(host, name, "certificate_signing")
        item.update(purpose="ca", names=[f"Mesh {host.name} {self._ca_count}"], issuer=issuer)
        host.declare(name, item)
        return DeclaredCa(host, name, self._web_site)


def _move_paths(options: dict, host: Host) -> None:
    for option in options.keys() & {"key", "certificate"}:
        options[option] = str(host.keys_dir / Path(options[option]).name)


def _build_item(host: Host, name: str, usage: str) -> dict:
    path = host.keys_dir / name
    return {"key": f"{path}.key", "certificate": f"{path}.pem", "usage": usage, "algorithm": "ec-p256"}


def _declare_member(host: Host) -> None:
    """Declare a member's key, and the files with which its service verifies peers."""
    item = _build_item(host, MEMBER_KEY, "authentication")
    item.update(purpose=["tls_server", "tls_client"], names=[f"{host.name}.example.com"])
    item.update(ca_file=str(host.keys_dir / "roots.pem"), crl_file=str(host.keys_dir / "peers.crl"))
    item["verify"] = False  # its service has no socket, so no search could confirm its reload in an incident
    host.declare(MEMBER_KEY, item)

    service = host.manager.read(MEMBER_SERVICE)
    service.trust_files = {option: item[option] for option in ("ca_file", "crl_file")}
    host.manager.write(MEMBER_SERVICE, service)
