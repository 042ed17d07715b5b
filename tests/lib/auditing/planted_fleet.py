# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Set up three SSH hosts and a vault with deliberate defects that cause each kind of audit finding.

Keys and certificates are generated with cryptography and copied to the hosts in a tar archive. The collection itself
archives one key. Records that it would never write (with expired agents or missing objects) are written directly.
"""

from __future__ import annotations

import datetime
import hashlib
import io
import json
import os
import ssl
import subprocess
import tarfile
from dataclasses import dataclass, field
from pathlib import Path

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from harness import prerequisites
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from auditing import gathered_facts as made

CHECKOUT = Path(__file__).resolve().parents[3]
FLEET = CHECKOUT / ".build" / "fleet-audit"
_NOW = datetime.datetime.now(datetime.timezone.utc).replace(microsecond=0)
_DAY = datetime.timedelta(days=1)
_PATHS = ("/etc", "/srv", "/home", "/root")
_SIGNS = ("digitalSignature",)
_AGREES = ("keyAgreement",)

POLICY = {
    "version": 1,
    "name": "planted",
    "usages": {
        "signature": {"algorithms": ["ec-p256", "rsa-1024+"]},
        "authentication": {"originator_usage_period": "2y"},
        "certificate_signing": {"encrypted_file": "required"},
    },
}


def run_command(*arguments: object, **options: object) -> subprocess.CompletedProcess:
    """Run a local command, and return the completed process without checking its exit status.

    The environment tells the test tools to use the SSH hosts of the audit tests. ``options`` go to ``subprocess.run``.
    """
    prerequisites.require(*prerequisites.FLEET)
    extra_environment = options.pop("env", {})
    environment = {**os.environ, "KEYOPS_FLEET": "audit", **extra_environment}
    argv = [str(argument) for argument in arguments]
    return subprocess.run(argv, env=environment, capture_output=True, timeout=600, check=False, **options)


def run_on_host(host: str, text: str, stdin: bytes = b"") -> str:
    """Run a shell command as root on a host, assert success, and return its standard output."""
    done = run_command("ssh", "-F", FLEET / "ssh_config", host, f"sudo sh -c '{text}'", input=stdin)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout.decode()


@dataclass
class HostFiles:
    """A tar archive that collects the files for one host."""

    content: io.BytesIO = field(default_factory=io.BytesIO)

    def __post_init__(self) -> None:
        """Open an empty tar archive in memory."""
        self._tar = tarfile.TarFile(fileobj=self.content, mode="w")

    def add(self, path: str, content: bytes, mode: int = 0o600, uid: int = 0) -> None:
        """Add a file with this content, mode and owner to the tar archive for the test host."""
        entry = tarfile.TarInfo(path.lstrip("/"))
        entry.size = len(content)
        entry.mode = mode
        entry.uid = uid
        entry.gid = 0
        entry.mtime = int(_NOW.timestamp())
        self._tar.addfile(entry, io.BytesIO(content))

    def key(self, path: str, key: object, mode: int = 0o600, uid: int = 0, passphrase: bytes | None = None) -> None:
        """Add a private key file in PEM (PKCS#8)."""
        form = serialization.BestAvailableEncryption(passphrase) if passphrase else serialization.NoEncryption()
        pem = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, form)
        self.add(path, pem, mode, uid)

    def certificate(self, path: str, key: object, usage: tuple[str, ...] | None = _SIGNS, **more: object) -> None:
        """Issue a certificate for ``key``, and add it in PEM to the tar archive of files for a test host.

        ``usage`` has the keyUsage bits, or is None to omit them. ``more`` has further settings, such as ``issuer``,
        ``start`` and ``days``.
        """
        more.setdefault("start", _NOW - 5 * _DAY)
        certificate = made.certificate(key, subject=Path(path).stem, usage=usage, **more)
        self.add(path, certificate.public_bytes(serialization.Encoding.PEM), 0o644)

    def pair(self, name: str, key: object, usage: tuple[str, ...] | None = _SIGNS, **more: object) -> None:
        """Add a private key and a new certificate for it to a test host's files, as /srv/NAME.key and /srv/NAME.pem.

        ``usage`` has the keyUsage bits, or is None to omit them. ``more`` may have ``start``, ``days``, ``issuer`` and
        ``ca`` for the certificate, and ``mode``, ``uid`` and ``passphrase`` for the key file.
        """
        certificate_options = {}
        for option in ("start", "days", "issuer", "ca"):
            if option in more:
                certificate_options[option] = more.pop(option)
        self.key(f"/srv/{name}.key", key, **more)
        self.certificate(f"/srv/{name}.pem", key, usage, **certificate_options)

    def send(self, host: str) -> None:
        """Close the archive and extract it on a host."""
        self._tar.close()
        run_on_host(host, "tar -x -C / -f - --no-same-permissions -p", self.content.getvalue())


@dataclass
class PlantedFleet:
    """The prepared fleet and the findings that its audit must report.

    Attributes:
        folder: The directory with the inventory, the vault and the audit results.
        expected: The ``id``, ``host`` and ``place`` of every expected finding.
        ids: The key IDs of selected keys, by name.
        keys: Selected private keys, by name.
    """

    folder: Path
    expected: list[tuple[str, str, str]] = field(default_factory=list)
    ids: dict[str, str] = field(default_factory=dict)
    keys: dict[str, object] = field(default_factory=dict)

    @property
    def vault_path(self) -> Path:
        return self.folder / "vault" / "vault.db"

    @property
    def outcome(self) -> dict:
        """The parsed result of the latest audit."""
        return json.loads((self.folder / "audits" / "audit.json").read_text())

    def list_findings(self) -> list[tuple[str, str, str]]:
        """Return the ID, host and location of each finding of the latest audit, sorted."""
        return sorted((row["id"], row["host"], row["place"]) for row in self.outcome["findings"])

    def play(self, playbook: str, **variables: object) -> subprocess.CompletedProcess:
        """Run a playbook over the fleet."""
        file = self.folder / "variables.json"
        file.write_text(json.dumps(variables))
        argv = ["ansible-playbook", "-i", self.folder / "inventory.json", "-e", f"@{file}", playbook]
        env = ["env", f"XDG_CACHE_HOME={self.folder / 'cache'}", "ANSIBLE_NOCOLOR=1", "ANSIBLE_PIPELINING=1"]
        return run_command(CHECKOUT / "tests/tools/with-env", *env, *argv, cwd=self.folder)


def plant(folder: Path) -> PlantedFleet:
    """Start three SSH test hosts, and create deliberate defects on them and in the vault for an audit to find."""
    up = run_command(CHECKOUT / "tests/fleet/up", 3)
    assert up.returncode == 0, up.stderr.decode()
    world = PlantedFleet(folder)
    anchor = ec.generate_private_key(ec.SECP256R1())
    hosts = {name: HostFiles() for name in ("host1", "host2", "host3")}
    _plant_files(world, hosts, anchor)
    agent = story.make_agent(folder / "agents", "ann", "EC:P-256")
    _write_inventory(world, agent, made.certificate(anchor, "root", ("keyCertSign",), ca=True))
    _archive_with_modules(world)
    with open_vault({"backend": "sqlite", "path": str(world.vault_path)}) as vault:
        _plant_vault(world, vault, hosts)
    for name, files in hosts.items():
        files.send(name)
    (folder / "audits").mkdir()
    (folder / "audits" / "head.json").write_text(json.dumps({"number": 99, "digest": "9" * 64}))
    _expect(world, "KL021", "", paths.event(99))
    _expect(world, "KL026", "lost", "")
    return world


def _expect(world: PlantedFleet, kind: str, host: str, location: str) -> None:
    """Note that the audit must report a finding with the ID ``kind`` (such as KL001) for this host and location."""
    world.expected.append((kind, host, location))


def _plant_files(world: PlantedFleet, hosts: dict[str, HostFiles], anchor: object) -> None:
    """Add defective keys and certificates to the test hosts' files, and note the audit findings that they must cause.

    ``anchor`` is the private key of the trusted CA.
    """
    first, second, third = hosts.values()
    new = made.new_key
    shared = new()
    known = new()
    first.pair("tls", shared)
    second.pair("tls", shared)
    _expect(world, "KL009", "host1", "/srv/tls.key")
    first.pair("weak", rsa.generate_private_key(65537, 1024), start=_NOW - 4 * _DAY)
    _expect(world, "KL001", "host1", "/srv/weak.key")
    first.pair("known", known)
    _write_blocklist(world.folder / "cache" / "badkeys", known.public_key().public_numbers().x)
    _expect(world, "KL002", "host1", "/srv/known.key")
    first.pair("open", new(), mode=0o644)
    _expect(world, "KL003", "host1", "/srv/open.key")
    first.pair("owner", new(), uid=4711)
    _expect(world, "KL004", "host1", "/srv/owner.key")
    first.pair("ca", new(), ("keyCertSign",), ca=True)
    _expect(world, "KL005", "host1", "/srv/ca.key")
    first.pair("unknown", new(), None)
    _expect(world, "KL006", "host1", "/srv/unknown.key")
    first.pair("dual", new(), ("digitalSignature", "keyAgreement"))
    _expect(world, "KL007", "host1", "/srv/dual.key")
    first.pair("against", new(), ("digitalSignature", "keyAgreement"))
    _expect(world, "KL008", "host1", "/srv/against.key")
    second.pair("mail", new(), _AGREES)
    _expect(world, "KL010", "host2", "/srv/mail.key")
    _plant_signing(world, second, anchor)
    second.pair("old", new(), start=_NOW - 900 * _DAY, days=3000)
    _expect(world, "KL012", "host2", "/srv/old.key")
    second.certificate("/srv/lonely.pem", new())
    _expect(world, "KL013", "host2", "/srv/lonely.pem")
    second.key("/srv/bare.key", new())
    _expect(world, "KL014", "host2", "/srv/bare.key")
    third.pair("curve", ec.generate_private_key(ec.SECP384R1()))
    _expect(world, "KL023", "host3", "/srv/curve.key")
    third.key("/srv/closed.key", new(), passphrase=b"nobody knows")
    _expect(world, "KL024", "host3", "/srv/closed.key")
    third.add("/srv/large.pem", b"-----BEGIN CERTIFICATE-----\n" + b"A" * (1 << 20) + b"\n", 0o644)
    _expect(world, "KL027", "host3", "/srv/large.pem")
    for host in ("host1", "host2", "host3"):
        _expect(world, "KL027", host, "/gone")


def _plant_signing(world: PlantedFleet, files: HostFiles, anchor: object) -> None:
    """Prepare a policy violation for the audit to find: a test host's signing key that is also in the key archive.

    This adds the key and its certificate to ``files``, and the expected finding to ``world``. ``anchor`` is the private
    key of the issuing CA. The key's archive record is added later, by ``_plant_vault``.
    """
    key = made.new_key()
    world.ids["signs"] = made.key_id_of(key)
    world.keys["signs"] = key
    files.key("/srv/signs.key", key)
    files.certificate("/srv/signs.pem", key, _SIGNS, issuer=("root", anchor))
    _expect(world, "KL011", "host2", "/srv/signs.key")


def _write_blocklist(directory: Path, number: int) -> None:
    """Write a blocklist for badkeys, a detector of compromised keys, with the EC key whose public x is ``number``."""
    directory.mkdir(parents=True)
    data = number.to_bytes((number.bit_length() + 7) // 8, "big")
    (directory / "blocklist.dat").write_bytes(hashlib.sha256(data).digest()[:15] + b"\x01")
    (directory / "badkeysdata.json").write_text(json.dumps({"blocklists": [{"id": 1, "name": "planted"}]}))


def _write_inventory(world: PlantedFleet, agent: story.Agent, anchor: object) -> None:
    """Write an inventory of the fleet and one unreachable host; ``anchor`` is the trusted CA certificate."""
    listing = run_command(
        CHECKOUT / "tests/tools/with-env", "ansible-inventory", "-i", FLEET / "inventory.yml", "--list"
    )
    inventory = json.loads(listing.stdout)
    hosts = dict(inventory["_meta"]["hostvars"])
    hosts["host1"]["keyops_keys"] = [
        {"key": "/srv/against.key", "usage": "authentication", "request": {"path": "/x", "subject": "CN=x"}},
        {"key": "/srv/owner.key", "owner": "root", "request": {"path": "/x", "subject": "CN=x"}},
        {"key": "/srv/real.key", "usage": "key_agreement", "algorithm": "ec-p256"},
    ]
    hosts["host2"]["keyops_keys"] = [
        {"key": "/srv/bare.key", "usage": "signature", "request": {"path": "/x", "subject": "CN=x"}},
        {"key": "/srv/old.key", "usage": "authentication", "request": {"path": "/x", "subject": "CN=x"}},
    ]
    # The unreachable host comes first, so that the tasks that run once on the controller run for it.
    lost = {"ansible_host": "127.0.0.1", "ansible_port": 1, "ansible_python_interpreter": "/usr/bin/python3"}
    group = {"name": "office", "threshold": 1, "agents": [agent.option()]}
    variables = {
        "keyops_vault": {"path": str(world.vault_path), "create": True},
        "keyops_policy": POLICY,
        "ansible_become": True,
        "keyops_recovery_groups": [group],
        "keyops_minimum_threshold": 1,
        "keyops_audit_expiring_within": "15d",
        "keyops_audit_dir": str(world.folder / "audits"),
        "keyops_audit_paths": [*_PATHS, "/gone"],
        "keyops_audit_trust_anchors": [anchor.public_bytes(serialization.Encoding.PEM).decode()],
    }
    (world.folder / "inventory.json").write_text(
        json.dumps({"all": {"hosts": {"lost": lost, **hosts}, "vars": variables}})
    )


def _archive_with_modules(world: PlantedFleet) -> None:
    """Generate and archive one key on a test host with a real playbook, and note its key ID in ``world``."""
    world.vault_path.parent.mkdir(mode=0o700)
    tasks = [
        # The audit is to find the violations of the policy.
        {"keyops.lifecycle.private_key": {"keys": "{{ keyops_keys[2:] }}", "policy": None}},
        {
            "keyops.lifecycle.key_archive": {
                "keys": [{"key": "/srv/real.key"}],
                "key_owner": "host1",
                "policy": None,
                "recovery_groups": "{{ keyops_recovery_groups }}",
                "minimum_threshold": 1,
            },
            "register": "archived",
        },
        {
            "ansible.builtin.copy": {"content": "{{ archived.results[0].key_id }}", "dest": str(world.folder / "id")},
            "delegate_to": "localhost",
            "become": False,
        },
    ]
    play = world.folder / "archive.json"
    play.write_text(json.dumps([{"hosts": "host1", "gather_facts": False, "tasks": tasks}]))
    done = world.play(str(play))
    assert done.returncode == 0, done.stdout.decode()[-3000:]
    world.ids["real"] = (world.folder / "id").read_text()


def _build_agent(name: str, days: int) -> RecordedAgent:
    """Return a recovery agent whose certificates expire in ``days`` days, or have expired if that is negative."""
    key = made.new_key()
    certificate = made.certificate(key, f"{name} agent", _AGREES, start=_NOW - 400 * _DAY, days=400 + days)
    der = made.der(certificate)
    return RecordedAgent(name, made.key_id_of(key), der, der, "1" * 64, canonical.hash_bytes(name.encode()))


def _build_record(key: object, location: str, agents: tuple[RecordedAgent, ...]) -> Record:
    """Return fake archive metadata for a key at ``location`` (``HOST:PATH``) that three of ``agents`` can recover."""
    host, path = location.split(":")
    return Record(
        key_id=made.key_id_of(key),
        number=1,
        key_owner=host,
        usage="key_agreement",
        algorithm="ec-p256",
        public_key=made.spki(key),
        host=host,
        place=path,
        created=_NOW.strftime("%Y-%m-%dT%H:%M:%SZ"),
        sealed_key=canonical.hash_bytes(b"sealed" + made.spki(key)),
        groups=(RecordedGroup("founders", 3, "3" * 32, agents),),
    )


def _add_group(world: PlantedFleet, host: str, agents: tuple[RecordedAgent, ...]) -> None:
    """Edit the test inventory, so that three of these recovery agents are needed to recover the keys of ``host``."""
    path = world.folder / "inventory.json"
    listed = []
    for agent in agents:
        certificate = ssl.DER_cert_to_PEM_cert(agent.signing_certificate)
        listed.append({"name": agent.name, "encryption_certificate": certificate, "signing_certificate": certificate})

    inventory = json.loads(path.read_text())
    inventory["all"]["hosts"][host]["keyops_recovery_groups"] = [{"name": "founders", "threshold": 3, "agents": listed}]
    path.write_text(json.dumps(inventory))


def _plant_vault(world: PlantedFleet, vault: object, hosts: dict[str, HostFiles]) -> None:
    """Create defects in the vault for the audit to find, and note the expected findings in ``world``.

    They include expired recovery agents, an archive record without its encrypted key, a key that is blocked from
    recovery, and a host's archive receipt for a key that the vault lacks.
    """
    agents = (_build_agent("old-ann", -30), _build_agent("old-ben", 10), _build_agent("cleo", 300))
    _add_group(world, "host3", agents)
    signing_key = world.keys["signs"]
    quorum_key = made.new_key()
    incomplete_key = made.new_key()
    unrecorded_key = made.new_key()

    for key, location in ((signing_key, "host2:/srv/signs.key"), (quorum_key, "host3:/srv/quorum.key")):
        record = _build_record(key, location, agents)
        shares = {paths.share(agent.agent_id, agent.share): agent.name.encode() for agent in agents}
        vault.create({paths.sealed_key(record.sealed_key): b"sealed" + made.spki(key), **shares})
        story.add_record(vault, record)

    incomplete_record = _build_record(incomplete_key, "host3:/srv/half.key", agents)
    story.add_record(vault, incomplete_record)
    _expect(world, "KL028", "", paths.record(incomplete_record.key_id, 1))
    _expect(world, "KL010", "host3", "/srv/half.key")

    hosts["host3"].pair("quorum", quorum_key, _AGREES)
    hosts["host3"].pair("half", incomplete_key, _AGREES)
    _expect(world, "KL016", "", "old-ann")
    _expect(world, "KL016", "", "old-ben")
    _plant_objects(world, vault, made.key_id_of(quorum_key))

    freezes.freeze(vault, world.ids["real"], "somebody said that it signs")
    _expect(world, "KL029", "host1", "/srv/real.key")

    sealed = canonical.hash_bytes(b"never stored")
    key_id = made.key_id_of(unrecorded_key)
    receipt = {
        "format": "keyops-receipt/1",
        "key_id": key_id,
        "usage": "key_agreement",
        "sealed_key": sealed,
        "log_number": 0,
        "log_digest": "0" * 64,
    }
    hosts["host3"].add(f"/var/lib/keyops/receipts/{key_id}.json", canonical.dumps(receipt))
    _expect(world, "KL020", "host3", "")


def _plant_objects(world: PlantedFleet, vault: object, key_id: str) -> None:
    """Store defective objects in the vault, and note the audit findings that they must cause.

    They are an encrypted key without a record, an invalid log event, and two archive records for ``key_id``: one
    invalid, and one after a gap in the numbering.
    """
    orphan = paths.sealed_key("0" * 64)
    junk = "events/somebody"
    vault.create({orphan: b"orphan", paths.record(key_id, 7): b"beyond", paths.record(key_id, 2): b"junk", junk: b"x"})
    _expect(world, "KL017", "", orphan)
    _expect(world, "KL018", "", paths.record(key_id, 7))
    _expect(world, "KL019", "", paths.record(key_id, 2))
    _expect(world, "KL022", "", "events/")
    _expect(world, "KL015", "", "recovery group founders")
