# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Everything outside the collection: the hosts, the CA, the agents, the controllers and the inventory."""

from __future__ import annotations

from pathlib import Path

from agents import first_proofs
from cryptography import x509

from simulation import pki, token_reader
from simulation.application import Application
from simulation.clock import Clock
from simulation.hosts import TOKEN_KEYS, Host, is_for_decryption
from simulation.mesh import Mesh
from simulation.people import Office
from simulation.player.project import INVENTORY_LIST, NAMED_LIST, ROLE_LIST
from simulation.player.runs import Site
from simulation.policy import Policy
from simulation.staff import STATION, Staff
from simulation.tokens import Token
from simulation.web_site import WebSite

#: By name, the list that has the signing keys, and the list that has the decryption keys.
KEY_LAYOUTS = {
    "all": (ROLE_LIST, ROLE_LIST),
    "signing": (ROLE_LIST, NAMED_LIST),
    "signing_only": (ROLE_LIST, INVENTORY_LIST),
    "decryption": (NAMED_LIST, ROLE_LIST),
}


class World:
    """A small fleet in one directory.

    Attributes:
        hosts: The hosts in the inventory, except the CA's, the mesh's, the application's and the station.
        machines: Every host that exists, in the inventory or not.
        stale_entries: By the name of a host whose machine is switched off, the host that has taken over its address.
        other_slice: The names of the hosts that job slicing has removed from the inventory.
        variables: Further variables of the group ``all``.
        publishes_crl: Whether the fleet's issuer has a ``crl_url``.
        records_groups: Whether the officer records the recovery groups that a run finds.
        controller: The name of the controller from which the operators work.
        desk: The operators' working directory.
        ca_host: The name of the CA's host, which is in the inventory unless the CA is on the controller.
        ca_items: That host's ``keyops_keys``.
        ca_token: The token that has the CA's key, or None while that is in a file.
        shared_token: The network HSM, if the fleet has one.
        public_ca: Another CA, whose root is the only one of the controller's system, if the fleet has bought from one.
        web_site: Where all CAs publish their CRLs.
        mesh: The private CA that the inventory declares and its members, if there is one.
        staff: The people whose keys a station generates, if there is one.
        application: The application that generates its own keys, if there is one.
        key_layout: A value of ``KEY_LAYOUTS``, or None if all items are in ``keyops_keys``.
        has_own_list: Whether the role's list is in the role, so that only the team's play sees its items.
    """

    def __init__(self, directory: Path, clock: Clock) -> None:
        """Create the CA and the agents. There is no host yet."""
        self.directory = directory
        self.clock = clock
        self.vault_path = directory / "vault/vault.db"
        self.mistyped_vault_path = directory / "vault/valut.db"
        self.authority = pki.Authority(directory / "ca", clock)
        self.public_ca: pki.Authority | None = None
        self.web_site = WebSite(directory / "site")
        self.publishes_crl = True
        self.records_groups = True
        self.is_ca_on_controller = True
        self.ca_host = "ca1"
        self.ca_items: list[dict] = []
        self.ca_token: Token | None = None
        self.shared_token: Token | None = None
        self.mesh: Mesh | None = None
        self.staff: Staff | None = None
        self.application: Application | None = None
        self.key_layout: tuple[str, str] | None = None
        self.has_own_list = False
        self.is_post_quantum = False
        self.policy = Policy()
        self.office = Office(directory / "people", directory / "vault/letters", self.authority)
        self.hosts: list[Host] = []
        self.machines: list[Host] = []
        self.stale_entries: dict[str, Host] = {}
        self.other_slice: set[str] = set()
        self.variables: dict = {}
        self.controller = "first"
        self.desk = directory / "desk"
        self.desk.mkdir()
        self.deposit_path = self.desk / "deposits/notary.db"

        officer_key = pki.generate_key()
        self.officer_key = directory / "people/officer.key"
        self.officer_certificate = directory / "people/officer.pem"
        pki.write_key(self.officer_key, officer_key)
        certificate = self.authority.self_sign("officer", officer_key, "digital_signature", days=30 * 365)
        self.officer_certificate.write_bytes(certificate)

    def use_post_quantum_keys(self) -> None:
        """Give the CA, the agents and all hosts post-quantum keys. There must be no host yet."""
        self.is_post_quantum = True
        self.authority.use_post_quantum_keys()
        self.office.add_post_quantum_keys()

    def move_ca_to_token(self) -> None:
        """Move the CA's key into a token on the CA's own host."""
        self.ca_token = Token(self.directory / "ca.hsm", "ca")
        self.ca_token.import_signing_key("ca", self.authority.give_up_key_file())
        self.is_ca_on_controller = False

    def add_public_ca(self) -> pki.Authority:
        """Create another CA, and put its root into the controller's system roots."""
        self.public_ca = pki.Authority(self.directory / "public-ca", self.clock, "Public ")
        (self.public_ca.directory / "root.pem").write_bytes(self.public_ca.root.public_bytes(pki.PEM))
        return self.public_ca

    def list_roots(self) -> list[x509.Certificate]:
        """Return the roots of the fleet's CA and of the public one."""
        return [authority.root for authority in (self.authority, self.public_ca) if authority]

    def find_ca(self, certificate: x509.Certificate) -> pki.Authority:
        """Return the public CA if a certificate names that as its issuer, and otherwise the fleet's."""
        is_bought = self.public_ca and certificate.issuer == self.public_ca.certificate.subject
        return self.public_ca if is_bought else self.authority

    def list_tokens(self) -> list[Token]:
        """Return the tokens of the CA and of the hosts in the inventory."""
        return list(dict.fromkeys(self._find_tokens().values()))

    def list_sharers(self, host: Host, name: str) -> list[Host]:
        """Return the hosts whose items of this name are for the same key: this one, and others on a shared token."""
        if name not in TOKEN_KEYS:
            return [host]
        others = [other for other in self.hosts if other is not host and other.token is host.token]
        return [host, *(other for other in others if name in other.list_present_items())]

    def _find_tokens(self) -> dict[str, Token]:
        tokens = {self.ca_host: self.ca_token, **{host.name: host.token for host in self.hosts}}
        return {name: token for name, token in tokens.items() if token}

    def add_host(self, *key_names: str) -> Host:
        """Install a host, and put it into the inventory with these keys."""
        name = f"host{len(self.machines) + 1}"
        host = Host(name, self.directory / name, self.is_post_quantum)
        for key_name in key_names:
            host.add_item(key_name)
        self.machines.append(host)
        self.hosts.append(host)
        return host

    def add_mesh(self) -> None:
        """Install the hosts of a private CA and its members, and put them into the inventory."""
        self.mesh = Mesh(self.directory, self.web_site)
        self.machines += self.mesh.hosts

    def add_staff(self) -> Staff:
        """Install a station, and put it into the inventory with an empty staff list."""
        self.staff = Staff(self.directory, self.authority)
        self.machines.append(self.staff.station)
        self.policy.allows_delivery_of_signing_keys = True
        return self.staff

    def add_application(self) -> Application:
        """Install an application's host, and put it into the inventory."""
        self.application = Application(self.directory)
        self.machines.append(self.application.host)
        return self.application

    def list_all_hosts(self) -> list[Host]:
        """Return ``hosts``, those of the mesh, the station, and the application's host."""
        hosts = self.hosts + (self.mesh.hosts if self.mesh else []) + ([self.staff.station] if self.staff else [])
        return hosts + ([self.application.host] if self.application else [])

    @property
    def is_ca_behind_tasks(self) -> bool:
        """Whether a step has switched to the issuer ``tasks``, which hides the CA's key and its CRL."""
        return "keyops_issuer" in self.variables

    def find_host(self, name: str) -> Host | None:
        """Return the host of this name in the inventory."""
        return next((host for host in self.list_all_hosts() if host.name == name), None)

    def choose_list(self, item: dict) -> str:
        """Return the variable whose list has an item. CAs that other hosts trust must be declared in the inventory."""
        if self.has_own_list and item["usage"] == "certificate_signing":
            return INVENTORY_LIST
        signing, decryption = self.key_layout or (INVENTORY_LIST, INVENTORY_LIST)
        return decryption if is_for_decryption(item) else signing

    def is_declared_by_role(self, item: dict) -> bool:
        """Return whether an item is in the list of the team's role."""
        return self.choose_list(item) == ROLE_LIST

    def belongs_to_play(self, item: dict) -> bool:
        """Return whether only the team's play has an item."""
        return self.has_own_list and self.is_declared_by_role(item)

    def _choose_lists(self) -> dict[str, list[str]]:
        if not self.key_layout:
            return {}
        hosts = {**{host.name: host for host in self.list_all_hosts()}, **self.stale_entries}
        return {name: [self.choose_list(item) for item in host.items.values()] for name, host in hosts.items()}

    def build_environment(self) -> dict[str, str]:
        """Return the environment variables of the operators' shell."""
        environment = {"XDG_STATE_HOME": str(self.directory / "controllers" / self.controller)}
        if self.public_ca:
            environment["SSL_CERT_FILE"] = str(self.public_ca.directory / "root.pem")
        return environment

    def prove_once(self, vault_path: Path | None = None) -> None:
        """Give each member who has their keys an old proof, in the fleet's vault or another one, if that exists."""
        vault_path = vault_path or self.vault_path
        if vault_path.exists():
            agents = [self.office.agents[name] for name in self.office.members]
            first_proofs.add(vault_path, [agent.files.folder for agent in agents if agent.has_keys])

    def build_site(self) -> Site:
        """Return the current inventory, and which of its hosts answer."""
        hosts = {host.name: host.build_variables() for host in self.list_all_hosts()}
        unreachable = {host.name for host in self.list_all_hosts() if not host.is_reachable}
        if self.staff:
            hosts[STATION].update(self.staff.build_variables())
            if self.staff.has_private_ca:
                hosts[STATION]["keyops_issuer"] = self.mesh.intermediate.build_issuer(days=90)
        for name, host in self.stale_entries.items():
            hosts[name] = host.build_variables()
            hosts[name]["ansible_host"] = hosts[host.name]["ansible_host"] = host.name
        authority = {"key": str(self.authority.key_path), "certificate": str(self.authority.certificate_path)}
        if self.ca_token:
            authority.update(key=self.ca_token.locate("ca"), key_pin=token_reader.PIN)
        if not self.is_ca_on_controller:
            authority["host"] = self.ca_host
            hosts[self.ca_host] = {"keyops_audit_paths": [str(self.desk)], "keyops_state_dir": f"{self.desk}/state"}
            if self.ca_items:
                hosts[self.ca_host]["keyops_keys"] = self.ca_items
            if self.authority.is_down:
                unreachable.add(self.ca_host)
        for name in self.other_slice:
            del hosts[name]

        crl_settings = self.web_site.build_settings() if self.publishes_crl else {"crl_url": False}
        shared = {
            "keyops_vault": {"path": str(self.vault_path), "create": True},
            "keyops_issuer": {"authority": {**authority, "days": 90, **crl_settings}},
            "keyops_recovery_groups": self.office.build_groups(),
            "keyops_audit_crypttab": "",
            "keyops_audit_weak_keys": "off",
            **self.policy.build_variables(),
            **self.variables,
        }
        for host in self.list_all_hosts():
            if host.shared_signing_keys and host.name in hosts:
                accepted = {**shared, **hosts[host.name]}.get("keyops_audit_accepted", [])
                hosts[host.name]["keyops_audit_accepted"] = [*accepted, *host.list_acceptances(self.clock.now())]
        environments = {name: token.environment for name, token in self._find_tokens().items()}
        libraries = frozenset(host.spelling.library for host in self.hosts)
        return Site(
            self.desk / "inventory.json",
            shared,
            hosts,
            frozenset(unreachable),
            token_environments=environments,
            token_libraries=libraries,
            use_clock_of=self.clock.use_machine,
            key_lists=self._choose_lists(),
            has_own_list=self.has_own_list,
            records_groups=self.records_groups,
            fetch=self.web_site.answer_product,
        )
