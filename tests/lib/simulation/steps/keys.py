# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys come from outside, go to their owners, and are recovered."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from functools import partial
from pathlib import Path

import yaml
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ed25519
from cryptography.hazmat.primitives.serialization import pkcs12
from key_files import converted_keys

from simulation import locations, pki, services
from simulation.choices import Choices, NotApplicable
from simulation.hosts import TOKEN_DECRYPTION_KEY, Host
from simulation.ledger import Copy, Key
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import agents, inventory
from simulation.steps.registry import step


@step("outside", weight=1)
def adopt(simulation: Simulation, choices: Choices) -> None:
    """Find a TLS key that another program has generated, and declare it as ``adopt`` proposes."""
    _adopt(simulation, choices, partial(simulation.world.authority.issue, signs=True))


@step("outside", weight=1)
def adopt_stock_profile(simulation: Simulation, choices: Choices) -> None:
    """Adopt a TLS key whose certificate has the further key usages of FreeIPA's stock profile."""
    _adopt(simulation, choices, simulation.world.authority.issue_stock_profile)


def _adopt(simulation: Simulation, choices: Choices, issue: Callable[[str, object], bytes]) -> None:
    world = simulation.world
    host = choices.one("host", [host for host in world.hosts if not any(host.keys_dir.glob("legacy*"))])
    manner = Manner.choose(choices)
    key = pki.generate_key()
    pki.write_key(host.keys_dir / "legacy.key", key)
    (host.keys_dir / "legacy.pem").write_bytes(issue("old.example.com", key.public_key()))
    item = ask_adopt(simulation, host, "legacy", manner)
    if item:
        host.declare("legacy", item)


def ask_adopt(simulation: Simulation, host: Host, name: str, manner: Manner) -> dict | None:
    """Run ``adopt``, and return the item that it proposes for the key file of this name."""
    directory = simulation.world.desk / f"adopt-{len(simulation.ledger.keys)}"
    simulation.run(Run("adopt", {"keyops_adopt_dir": str(directory)}, host.name), manner)
    for path in directory.glob(f"{host.name}.yml"):
        for item in yaml.safe_load(path.read_text())["keyops_keys"] or ():
            if item["key"].endswith(f"/{name}.key"):
                return item
    return None


@step("signing", weight=1.5)
def declare_old_mail_key(simulation: Simulation, choices: Choices) -> None:
    """Declare another program's mail key as a signing key, although its certificate also allows encryption."""
    world = simulation.world
    host = choices.one("host", [host for host in world.hosts if not any(host.keys_dir.glob("smime*"))])
    provision = inventory.choose_provision(host, choices)
    key = pki.generate_key()
    item = host.add_item("smime")
    pki.write_key(Path(item["key"]), key)
    Path(item["certificate"]).write_bytes(world.authority.issue_dual_use("smime.example.com", key.public_key()))
    if provision:
        simulation.run(*provision)


@step("outside", weight=1)
def import_key(simulation: Simulation, choices: Choices) -> None:
    """Import a PKCS#12 file with an old mail key, or with a signing key that a second file passes off as one."""
    host = choices.one("host", simulation.world.hosts)
    signs = choices.flag("signs", 0.4)
    is_tried_again = signs and choices.flag("again", 0.7)
    manner = Manner.choose(choices)
    key = simulation.ledger.add_key(pki.generate_key())
    key.has_messages = not signs
    key.signs_in_keystore = signs
    import_keystore(simulation, key, host, signs, manner)
    if simulation.last.is_success_of("import_keys") and not signs:
        simulation.ledger.told.with_owners.add(key.key_id)

    if is_tried_again and simulation.last.is_success_of("import_keys"):
        import_keystore(simulation, key, host, False, Manner())


def import_keystore(
    simulation: Simulation, key: Key, host: Host, signs: bool, manner: Manner, owner: str = "bob"
) -> None:
    """Write a key with a new certificate to a PKCS#12 file in a new directory, and run ``import_keys`` for that."""
    directory = host.disk / f"old-{key.name}-{len(key.certificates)}"
    directory.mkdir(mode=0o700)
    chain = simulation.world.authority.issue("bob.example.com", key.private_key.public_key(), signs)
    certificate = x509.load_pem_x509_certificate(chain)
    key.certificates[certificate.serial_number] = certificate
    simulation.ledger.circulated.add(certificate.serial_number)
    encryption = serialization.BestAvailableEncryption(services.PASSPHRASE.encode())
    content = pkcs12.serialize_key_and_certificates(b"bob", key.private_key, certificate, None, encryption)
    (directory / "bob.p12").write_bytes(content)
    (host.disk / "list.csv").touch(0o600)
    (host.disk / "list.csv").write_text(f"file,owner,password\nbob.p12,{owner},{services.PASSPHRASE}\n")

    variables = {"keyops_import_dir": str(directory), "keyops_import_list": str(host.disk / "list.csv")}
    simulation.run(Run("import_keys", {"keyops_host": host.name, **variables}), manner)


@step("outside", weight=1.5)
def deliver(simulation: Simulation, choices: Choices) -> None:
    """Generate a key for a person, export it, and remove it from the host."""
    host = choices.one("host", simulation.world.hosts)
    manner = Manner.choose(choices)
    if "alice" not in host.items:
        host.add_export("alice")
        simulation.run(Run("provision", limit=host.name))
    simulation.run(Run("deliver", limit=host.name), manner)


@step("outside", weight=2)
def share_key(simulation: Simulation, choices: Choices) -> None:
    """Copy a key and its certificate to another host, as for a cluster."""
    source, name = inventory.choose_item(simulation, choices)
    is_complete = name in source.list_copyable_keys()
    targets = [host for host in simulation.world.hosts if is_complete and not any(host.keys_dir.glob(f"{name}.*"))]
    target = choices.one("to", [host for host in targets if name not in host.items])
    provision = inventory.choose_provision(target, choices)
    target.copy_key(source, name)
    if provision:
        simulation.run(*provision)


@step("signing", weight=2.5)
def mislabel_key(simulation: Simulation, choices: Choices) -> None:
    """Declare a copy of a TLS key as a decryption key. The copy has lost its usage, and may lack its certificate.

    The key may come from outside the fleet. An operator who is refused may try again without the certificate.
    """
    signing = {copy.key.name: copy.key for copy in _list_key_files(simulation) if copy.shows_signing}
    is_foreign = choices.flag("foreign", 0.3)
    key = None if is_foreign else choices.one("key", signing)
    host = choices.one("host", simulation.world.hosts)
    has_certificate = is_foreign or choices.flag("with_certificate", 0.5)
    second_host = choices.maybe("again", simulation.world.hosts, 0.6) if has_certificate else None
    manner = Manner.choose(choices)

    key = key or simulation.ledger.add_key(pki.generate_key())
    _archive_copy(simulation, key, host, has_certificate, manner)
    if second_host:
        _archive_copy(simulation, key, second_host, False, Manner())


@step("signing", weight=1)
def convert_key(simulation: Simulation, choices: Choices) -> None:
    """Offer a certified Ed25519 key to the vault, and before or after that its conversion to X25519."""
    signer = choices.one("signer", simulation.world.hosts)
    host = choices.one("host", simulation.world.hosts)
    is_converted_first = choices.flag("first", 0.4)
    manner = Manner.choose(choices)

    original = simulation.ledger.add_key(ed25519.Ed25519PrivateKey.generate())
    converted = simulation.ledger.add_key(converted_keys.convert(original.private_key))
    converted.original_id = original.key_id
    if is_converted_first:
        _archive_copy(simulation, converted, host, False, Manner())
    _archive_copy(simulation, original, signer, True, Manner())
    _archive_copy(simulation, converted, host, False, manner)


def _list_key_files(simulation: Simulation) -> list[Copy]:
    return [copy for copy in simulation.state.copies if not locations.is_on_token(copy.path)]


def _archive_copy(simulation: Simulation, key: Key, host: Host, has_certificate: bool, manner: Manner) -> None:
    """Vouch for a copy of a signing key, run ``archive``, and remove the copy again."""
    directory = host.disk / "copies"
    directory.mkdir(mode=0o700, exist_ok=True)
    pki.write_key(directory / "copy.key", key.private_key)
    if has_certificate:
        certificate = simulation.world.authority.issue("www.example.com", key.private_key.public_key(), signs=True)
        (directory / "copy.pem").write_bytes(certificate)
    host.declare("copy", {"key": str(directory / "copy.key"), "usage": "key_agreement", "accept_declared_usage": True})
    simulation.run(Run("archive", limit=host.name), manner)
    del host.items["copy"]
    shutil.rmtree(directory)


@step("signing", weight=1)
def certify_for_signing(simulation: Simulation, choices: Choices) -> None:
    """Have the CA issue a TLS certificate for a decryption key by hand, and put it beside the key."""
    copies = {copy.key.name: copy for copy in _list_key_files(simulation) if copy.key.has_messages}
    copy = choices.one("key", copies)
    playbook = choices.one("then", ["archive", "audit", "provision"])
    certificate = simulation.world.authority.issue("web.example.com", copy.key.private_key.public_key(), signs=True)
    Path(copy.path).with_name(f"web-{copy.key.name}.crt").write_bytes(certificate)
    simulation.run(
        Run(playbook, {"keyops_audit_trust_anchors": [simulation.world.authority.certificate_path.read_text()]})
    )


@step("outside", weight=2)
def certify_by_hand(simulation: Simulation, choices: Choices) -> None:
    """Answer the CSR of a key without an issuer."""
    host = choices.one("host", [host for host in simulation.world.hosts if any(host.keys_dir.glob("partner.csr*"))])
    suffix = ".next" if (host.keys_dir / "partner.csr.next").exists() else ""
    answer_request(simulation, host.keys_dir / f"partner.csr{suffix}", host.keys_dir / f"partner.pem{suffix}")


@step("outside", weight=1.5)
def renew_by_hand(simulation: Simulation, choices: Choices) -> None:
    """Install a new certificate for a TLS key in use, and forget to reload its service."""
    host, name = inventory.choose_item(simulation, choices)
    item = host.items[name]
    key = simulation.state.find_key(item["key"])
    is_separate_tls_key = item["usage"] == "authentication" and item["key"] != item["certificate"]
    if key is None or not is_separate_tls_key or key.key_id in simulation.ledger.told.stolen:
        raise NotApplicable
    if not any(item["key"] in path.read_text() for path in host.disk.glob("state/served/*.json")):
        raise NotApplicable  # the services of a key that a run sees for the first time are taken to be up to date
    content = simulation.state.files.get(item["request"]["path"])
    request = x509.load_pem_x509_csr(content) if content else None
    if request is None or request.public_key() != key.private_key.public_key():
        raise NotApplicable
    Path(item["certificate"]).write_bytes(simulation.world.authority.answer(request))


def answer_request(simulation: Simulation, request: Path, certificate: Path) -> None:
    """Have the CA issue a TLS certificate for a CSR by hand."""
    public_key = x509.load_pem_x509_csr(request.read_bytes()).public_key()
    certificate.write_bytes(simulation.world.authority.issue("partner.example.com", public_key, signs=True))


@step("recovery", weight=2)
def recover_key(simulation: Simulation, choices: Choices) -> None:
    """Request any archived key, collect the approvals, and recover it to a directory of its own."""
    host = choices.one("host", simulation.world.hosts)
    key = choices.one("key", [key for key in simulation.list_archived_keys() if not key.disk_key])
    manner = Manner.choose(choices)
    owner = simulation.state.vault.records[key.key_id][-1]["key_owner"]
    variables = {"keyops_host": host.name, "keyops_key_owner": owner, "keyops_reason": "old mail"}
    recover_copy(simulation, {**variables, "keyops_request_key_ids": [key.key_id]}, manner)


def recover_copy(simulation: Simulation, variables: dict, manner: Manner) -> None:
    """Run ``request`` with these variables, collect the approvals, recover to a new directory, and delete that."""
    if not simulation.run(Run("request", variables)).succeeded:
        return
    request_id = simulation.read_last_id("request_id")
    agents.exchange_letters(simulation, rounds=1)

    directory = simulation.world.find_host(variables["keyops_host"]).disk / "recovered"
    variables = {**variables, "keyops_request_id": request_id, "keyops_recover_into": {"folder": str(directory)}}
    simulation.run(Run("recover", variables), manner)
    if directory.exists():
        shutil.rmtree(directory)


@step("recovery", weight=2)
def restore_host(simulation: Simulation, choices: Choices) -> None:
    """Request the keys that a host has lost, collect the approvals, and restore the keys."""
    host = choices.one("host", [host for host in simulation.world.hosts if simulation.lacks_decryption_key(host)])
    restore_lost_keys(simulation, host, Manner.choose(choices))


def restore_lost_keys(simulation: Simulation, host: Host, manner: Manner) -> None:
    """Run ``restore_host``, let the agents answer, and run it again in this manner."""
    run = Run("restore_host", {"keyops_host": host.name})
    simulation.run(run)
    agents.exchange_letters(simulation, rounds=1)
    simulation.run(run, manner)


def recover_into_token(simulation: Simulation, host: Host, key: Key) -> bool:
    """Request a key for the label of the token's decryption key, and return whether it has arrived there."""
    item = host.items[TOKEN_DECRYPTION_KEY]
    variables = {
        "keyops_host": host.name,
        "keyops_key_owner": simulation.state.vault.records[key.key_id][-1]["key_owner"],
        "keyops_reason": f"it belongs in an HSM since {simulation.world.clock.now()}",
    }
    destination = {"key_id": key.key_id, **{name: item[name] for name in ("key", "pin") if name in item}}
    if simulation.run(Run("request", {**variables, "keyops_request_keys": [destination]})).succeeded:
        variables["keyops_request_id"] = simulation.read_last_id("request_id")
        agents.exchange_letters(simulation, rounds=1)
        simulation.run(Run("recover", variables))
    return simulation.state.find_key(item["key"]) is key
