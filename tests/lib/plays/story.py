# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the collection's workflows in one Python process: hosts, agents and a controller without Ansible between them.

All data that passes between them is serialized as JSON, as it is by Ansible. Molecule and the integration tests run
the same workflows through Ansible and SSH.
"""

from __future__ import annotations

import contextlib
import functools
import importlib
import json
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path

from agents import first_proofs
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from cryptography.hazmat.primitives import serialization
from harness.ordinary_user import drop_unreadable_ssh_files
from hsm import tokens
from key_files.made_keys import create_key_and_certificate

from ansible_collections.keyops.lifecycle.plugins.module_utils import _vault_match
from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors, messages, remedies
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.key_files import read_private_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._module import compute_result_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import signing_proof
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks.agent_post_quantum_key import run as make_key
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import task_messages
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.failures import Failure
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed, HostReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive.vault_guard import VaultGuard
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import typed
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.loop import history
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation import actions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages.catalogue import entries
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages.catalogue.entry import Kind
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.signing_register import SigningKey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import find_path_to_create, open_vault
from plays import agent_steps, group_recording

_COLLECTION = Path(__file__).parents[3]
_PLUGINS = "ansible_collections.keyops.lifecycle.plugins"

# Benchmarks, Molecule's scripts and the writers of fixtures run without conftest.py, which collects a test's messages.
_UNTIL_EXIT = contextlib.ExitStack()
_UNTIL_EXIT.enter_context(messages.collect())


def _add_advice(result: dict, reported: list[messages.Message]) -> dict:
    advice = [message for message in reported if entries.BY_ID[message.id].kind is Kind.ADVICE]
    return task_messages.publish(result, advice, host="")


@functools.cache
def _load_module_parts(module: str) -> tuple[dict, Callable[[HostTask], FlowResult], Callable[[ControllerTask], dict]]:
    """Return a module's argument spec, and the functions that implement it on the host and on the controller."""
    spec = agent_steps.SPECS.get(module) or importlib.import_module(f"{_PLUGINS}.modules.{module}").ARGUMENT_SPEC
    controller = importlib.import_module(f"{_PLUGINS}.plugin_utils._tasks.{module}")
    flow = "key_rotation" if module == "key_rotation_info" else module
    # A module that runs only on the controller has no host side.
    if not (_COLLECTION / f"plugins/module_utils/_tasks/{flow}.py").exists():
        return spec, controller.run, controller.run
    host = importlib.import_module(f"{_PLUGINS}.module_utils._tasks.{flow}")
    return spec, host.run, controller.run


@functools.cache
def _is_guarded(module: str) -> bool:
    """Return whether a module's action plugin checks that the vault is the one in which the host archived its keys."""
    return (
        module not in agent_steps.SPECS
        and "vault_guard = " in (_COLLECTION / f"plugins/action/{module}.py").read_text()
    )


@dataclass
class Machine:
    """A simulated host or agent's machine, which consists of a name and a directory.

    Attributes:
        calls: The names of the host-side steps that the controller has requested so far.
        on_relay: A hook that gets (step, relay) and returns the data to send to the host, to simulate a bad vault.
        on_reply: A hook that gets (step, results, relay) and returns the last two, to simulate a bad host.
        log_signing_key: The path of the key that signs events.
        store: The machine's PKCS#11 tokens. If it is set, each step runs in a separate process, as on a host.
        hosts: The names of the hosts in the inventory.
        inventory_groups: The recovery groups of those hosts.
        absent_keys: By host, the locations that it declares with ``state: absent``.
        records_groups: Whether an officer records a changed recovery group before a key is sealed to it.
    """

    name: str
    folder: Path
    vault_path: Path
    calls: list = field(default_factory=list)
    on_relay: object = None
    on_reply: object = None
    log_signing_key: str | None = None
    store: tokens.Store | None = None
    hosts: list[str] = field(default_factory=list)
    inventory_groups: list[dict] = field(default_factory=list)
    absent_keys: dict[str, list[str]] = field(default_factory=dict)
    records_groups: bool = True

    def run(self, module: str, check_mode: bool = False, transport: str = "local", **options: object) -> dict:
        """Run an Ansible module and its action plugin's logic for this simulated host, and return the task's result.

        The name of a scope, such as ``rotate``, stands for applied_keys with that scope.
        ``options`` are the module's options, and ``transport`` is the name of the simulated connection plugin.

        Raises:
            KeyopsError: The error that the user would see. A HostFailed is converted back to its original class.
        """
        reported: list[messages.Message] = []
        try:
            with messages.hold() as reported:
                result = self._run(module, check_mode, transport, options)
        except KeyopsError as error:
            if hasattr(error, "result"):
                error.result = _add_advice(error.result, reported)
            raise
        finally:
            messages.report(*reported)  # for the fixture ``reported``
        result = _add_advice(result, reported)
        return {**result, "warnings": drop_unreadable_ssh_files(result.get("warnings") or [])}

    def _run(self, module: str, check_mode: bool, transport: str, options: dict) -> dict:
        if module in actions.SCOPES:
            options["scope"] = module
            module = "applied_keys"
        spec, flow, process = _load_module_parts(module)
        if "state_dir" in spec:
            options.setdefault("state_dir", str(self.folder / "state"))
        vault_options = options.pop("vault", {"backend": "sqlite", "path": str(self.vault_path)})
        if isinstance(vault_options, dict):
            vault_options = {"create": True, **vault_options}  # a test's vault is temporary
        values, advice = typed.read(spec, {"vault": vault_options, **options})
        validated = ArgumentSpecValidator(spec).validate(values)
        if validated.error_messages:
            raise OptionError("; ".join(validated.error_messages))
        params = validated.validated_parameters
        policy = params.pop("policy", None)

        def call(step: str | None, relay: object = None, predicting: bool = False, **changed: object) -> HostReply:
            """Simulate one of the calls that an action plugin makes to its module on the host, and return the reply.

            ``step`` names the part of the module's work to do, or is None for its default action.

            Args:
                relay: The data that the controller sends with the step. It passes through JSON, as in Ansible.
                predicting: Whether to force check mode.
                changed: Module options to override.
            """
            if step == _vault_match.STEP:  # unwrapped here, so that the hooks see the step itself
                compared = _vault_match.compare_receipts(params.get("state_dir"), relay)
                recent = json.dumps(_vault_match.list_recent_receipts(params.get("state_dir")))
                returned = {_vault_match.RECENT: json.loads(recent)}
                if compared[_vault_match.UNMATCHED] or relay["wrapped"] is None:
                    return HostReply(False, [], json.loads(json.dumps(compared)), returned)
                reply = call(relay["wrapped"]["step"], relay["wrapped"]["relay"], predicting, **changed)
                return replace(reply, raw={**reply.raw, **returned})
            self.calls.append(step)
            carried = json.loads(json.dumps(relay))
            if self.on_relay:
                carried = self.on_relay(step, carried)
            try:
                outcome = self._step(flow, HostTask({**params, **changed}, check_mode or predicting, step, carried))
            except KeyopsError as error:
                raise HostFailed(Failure.of_error(error).build_result()) from error
            results, back = json.loads(json.dumps([outcome.results, outcome.relay]))
            assert compute_result_digest(results, back) == compute_result_digest(outcome.results, outcome.relay)
            if self.on_reply:
                results, back = self.on_reply(step, results, back)
            raw = {**outcome.extra, "changed": outcome.changed, "results": results}
            return HostReply(outcome.changed, results, back, raw)

        signing_key = read_private_key(self.log_signing_key, None, "log") if self.log_signing_key else None
        creating_modules = ("private_key", "key_archive", "key_import", "disk_keys")
        may_create_vault = module in creating_modules or bool(params.get("accept_new_vault"))
        if module == "applied_keys" and actions.SCOPES[params["scope"]].provides:
            may_create_vault = True
        elif module == "applied_keys" and params["previous"]:
            may_create_vault = history.History(history.load(params["previous"])).read(history.HOST).get("needs_vault")
        accepts_missing_vault = module in ("key_rotation_info", "key_services", "applied_keys")
        inventory = ("/srv/our fleet/inventory.yml",)

        guard = None
        if _is_guarded(module) and params["vault"]:
            guard = VaultGuard(call, self.name, inventory, params)
        if guard and may_create_vault:
            new_path = find_path_to_create(params["vault"])
            if new_path:
                guard.require_no_receipts(new_path)

        vault = None
        if params["vault"]:
            vault = open_vault(
                params["vault"], check_mode, may_create_vault, accepts_missing_vault and not may_create_vault
            )
        try:
            actor = "tester@controller"
            if guard:
                guard.watch(vault)
            checked_call = guard.call if guard else call
            task = ControllerTask(
                params,
                vault,
                check_mode,
                self.name,
                actor,
                checked_call,
                hosts=self.hosts,
                read_inventory_groups=lambda _is_required: self.inventory_groups,
                list_absent_keys=lambda host: self.absent_keys.get(host, ()),
                log_signing_key=signing_key,
                policy=policy,
                inventory=inventory,
                transport=transport,
            )
            with group_recording.record_when_needed(check_mode) if self.records_groups else contextlib.nullcontext():
                messages.report(*advice)
                return process(task)
        except HostFailed as error:
            cause = error.__cause__
            if not isinstance(cause, KeyopsError):  # The controller raised it after part of the work was done.
                cause = getattr(errors, error.result["error_class"])(error.cause, error.remedy)
                cause.result = error.result
            raise cause from None
        finally:
            if vault:
                vault.close()

    def _step(self, flow: Callable[[HostTask], FlowResult], task: HostTask) -> FlowResult:
        """Run a module's host code ``flow`` on a task: in this process, or in a new one if the machine has tokens."""
        if self.store is None:
            return flow(task)
        answer = self.store.step(flow.__module__, [task.params, task.check_mode, task.step, task.relay])
        if "error_class" in answer:
            raise getattr(errors, answer["error_class"])(answer["msg"], remedies.read(answer))
        return FlowResult(**answer)


@dataclass
class Agent:
    """A recovery agent whose keys are in files or on a card."""

    name: str
    folder: Path
    card: tokens.Store | None = None

    def option(self) -> dict:
        """Return the recovery agent's name and certificates, as listed in the module option ``recovery_groups``."""
        entry = {
            "name": self.name,
            "encryption_certificate": (self.folder / "encryption.pem").read_text(),
            "signing_certificate": (self.folder / "signing.pem").read_text(),
        }
        if self.wraps:
            entry["wrapping_certificate"] = (self.folder / "wrapping.pem").read_text()
        post_quantum = self.folder / "post-quantum.pem"
        if post_quantum.exists():
            entry["post_quantum_certificate"] = post_quantum.read_text()
        return entry

    def make_post_quantum_key(self, **more: object) -> dict:
        """Generate the recovery agent's ML-KEM key and its certificate, and return the module's result.

        ``more`` has ``check_mode`` or further options of the step agent_post_quantum_key.
        """
        own = {"signing_key": str(self.folder / "signing.key"), "signing_certificate": str(self.folder / "signing.pem")}
        files = {"key": str(self.folder / "post-quantum.key"), "certificate": str(self.folder / "post-quantum.pem")}
        check_mode = bool(more.pop("check_mode", False))
        validated = ArgumentSpecValidator(agent_steps.POST_QUANTUM_KEY).validate({**own, **files, **more})
        assert not validated.error_messages
        done = make_key(HostTask(validated.validated_parameters, check_mode, None, None))
        return {"changed": done.changed, "results": done.results}

    @property
    def wraps(self) -> bool:
        """Whether the recovery agent has a key wrapping certificate, needed to archive keys from PKCS#11 tokens."""
        return (self.folder / "wrapping.pem").exists()

    def approve(self, vault_path: Path, request_id: str, owner: str, **more: object) -> dict:
        """As this recovery agent, approve a request to recover archived keys of ``owner``; return the module's result.

        ``vault_path`` is the key archive's file. ``more`` has further options of the module recovery_approval.
        """
        machine = Machine(self.name, self.folder, vault_path, on_relay=more.pop("on_relay", None), store=self.card)
        keys = self._build_key_options()
        options: dict = {"request_id": request_id, "expected_owner": owner, "agent": self.name, **keys, **more}
        if self.card:
            for name in keys:
                if str(options[name]).startswith("pkcs11:"):
                    options[f"{name}_pin"] = self.card.pins["pin"]
        return machine.run("recovery_approval", **options)

    def lift(self, vault_path: Path, key_id: str, freeze_id: str, **more: object) -> dict:
        """As this recovery agent, vote to make a blocked archived key recoverable again; return the module's result.

        ``freeze_id`` identifies the block, and ``vault_path`` is the key archive's file. ``more`` has further options
        of the step freeze_lift.
        """
        machine = Machine(self.name, self.folder, vault_path, on_relay=more.pop("on_relay", None), store=self.card)
        options: dict = {"key_id": key_id, "freeze_id": freeze_id, "reason": "a test", "agent": self.name, **more}
        pin = {"signing_key_pin": self.card.pins["pin"]} if self.card else {}
        options = {"signing_key": self._place("signing"), **pin, **options}
        return machine.run("freeze_lift", **options)

    def hand_over(self, vault_path: Path, successor: Agent, **more: object) -> dict:
        """As a departing recovery agent, pass all secret shares of archived keys on to a successor.

        Run the step share_handover on the archive file ``vault_path``, with the further options ``more``, and return
        its result.
        """
        return self._run("share_handover", vault_path, successor=successor.option(), **more)

    def take_over(self, vault_path: Path, predecessor: Agent, **more: object) -> dict:
        """As a new recovery agent, accept the secret shares that the departing agent ``predecessor`` has passed on.

        Run the step share_takeover on the archive file ``vault_path``, with the further options ``more``, and return
        its result.
        """
        return self._run("share_takeover", vault_path, predecessor=predecessor.name, **more)

    def decide(self, vault_path: Path, decision_id: str, **more: object) -> dict:
        """As this recovery agent, vote for the decision ``decision_id``, such as to destroy archived keys.

        Run the step decision_approval on the archive file ``vault_path``, with the further options ``more``, and
        return its result.
        """
        machine = Machine(self.name, self.folder, vault_path, store=self.card)
        pin = {"signing_key_pin": self.card.pins["pin"]} if self.card else {}
        own = {"agent": self.name, "signing_key": self._place("signing"), **pin}
        return machine.run("decision_approval", decision_id=decision_id, **own, **more)

    def repair(self, vault_path: Path, lost: Agent, recipient: Agent, successor: Agent, **more: object) -> dict:
        """As this recovery agent, supply their secret shares so that those of the agent ``lost`` can be recomputed.

        ``recipient`` is the agent who receives the shares from enough agents, and computes the missing ones for the new
        agent ``successor``. Run the step share_repair on the archive file ``vault_path``, with the further options
        ``more``, and return its result.
        """
        people = {"lost": lost.name, "recipient": recipient.name, "successor": successor.option()}
        return self._run("share_repair", vault_path, **people, **more)

    def reshare(self, vault_path: Path, group: dict, recipient: Agent, prover: Agent, **more: object) -> dict:
        """As this recovery agent, supply their secret shares so that each secret can be split anew for a changed group.

        Run the step share_repair on the archive file ``vault_path``, with the further options ``more``, and return
        its result.

        Args:
            group: The new definition of the recovery group, as in ``recovery_groups``.
            recipient: The agent who collects the contributions and creates the new shares.
            prover: The agent of the new group who verifies them.
        """
        people = {"recipient": recipient.name, "prover": prover.name, "new_group": group}
        return self._run("share_repair", vault_path, **people, **more)

    def take_new_share(self, vault_path: Path, group: str = "office", **more: object) -> dict:
        """As this recovery agent, accept the new secret shares created when the group's agents or threshold changed.

        Run the step share_takeover on the archive file ``vault_path``, with the further options ``more``, and return
        its result.
        """
        return self._run("share_takeover", vault_path, group=group, **more)

    def prove(self, vault_path: Path, **more: object) -> dict:
        """As this recovery agent, prove the ability to still decrypt their secret shares of the archived keys.

        Run the step agent_proof on the archive file ``vault_path``, with the further options ``more``, and return its
        result.
        """
        return self._run("agent_proof", vault_path, **more)

    def _run(self, module: str, vault_path: Path, **more: object) -> dict:
        """Run an Ansible module as this recovery agent on the key archive's file ``vault_path``, and return its result.

        The module's options are the agent's name, keys and PINs, and those in ``more``.
        """
        machine = Machine(self.name, self.folder, vault_path, on_relay=more.pop("on_relay", None), store=self.card)
        keys = self._build_key_options()
        pins = {f"{name}_pin": self.card.pins["pin"] for name in keys} if self.card else {}
        return machine.run(module, agent=self.name, **keys, **pins, **more)

    def _build_key_options(self) -> dict[str, str]:
        """Return the module options that give the locations of the agent's private keys."""
        kinds = ["encryption", "signing"]
        if self.wraps:
            kinds.append("wrapping")
        return {f"{kind}_key": self._place(kind) for kind in kinds}

    def _place(self, kind: str) -> str:
        """Return the path or PKCS#11 URI of the agent's encryption, signing or wrapping key."""
        return self.card.uri("card", object=kind) if self.card else str(self.folder / f"{kind}.key")

    def take_card(self) -> None:
        """Import the agent's keys into a new SoftHSM token. The key files remain for tests that act as the agent."""
        keys = {kind: self.folder / f"{kind}.key" for kind in ("encryption", "signing", "wrapping")}
        self.card = tokens.create_card(self.folder / "card", keys)


def make_agent(
    folder: Path,
    name: str,
    algorithm: str = "RSA:3072",
    signing: str = "EC:P-256",
    wrapping: str | None = None,
    days: int = 30,
) -> Agent:
    """Create a test recovery agent with new keys and self-signed certificates in ``folder/name``.

    ``algorithm``, ``signing`` and ``wrapping`` are the types of the encryption, signing and optional wrapping key.
    """
    folder = folder / name
    folder.mkdir(parents=True, mode=0o700)
    encryption_usage = "keyEncipherment" if algorithm.startswith("RSA") else "keyAgreement"
    keys = [("encryption", algorithm, encryption_usage), ("signing", signing, "digitalSignature")]
    if wrapping:
        keys.append(("wrapping", wrapping, "keyEncipherment"))
    for kind, key_type, usage in keys:
        key, certificate = folder / f"{kind}.key", folder / f"{kind}.pem"
        create_key_and_certificate(key, certificate, f"{name} {kind}", key_type, usage, days)
    return Agent(name, folder)


def build_signing_entry(private_key: object, **changed: object) -> SigningKey:
    """Build a private key's entry for the vault's list of signing keys, which must never be archived.

    ``private_key`` is a key object of cryptography, and ``changed`` overrides fields.
    """
    public_key = private_key.public_key().public_bytes(
        serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
    )
    key_id = canonical.hash_bytes(public_key)
    entry = {
        "key_id": key_id,
        "usage": "signature",
        "algorithm": "ed25519",
        "host": "h",
        "place": "/k",
        "created": "2026-01-31T12:00:00Z",
        "public_key": public_key,
        "proof": signing_proof.prove(private_key, key_id),
    }
    entry.update(changed)
    return SigningKey(**entry)


@dataclass
class Scene:
    """A simulated fleet with one vault and one recovery group, by default of three agents with a threshold of two."""

    folder: Path
    agents: list[Agent] = field(default_factory=list)

    @property
    def vault_path(self) -> Path:
        """The vault's file."""
        return self.folder / "vault" / "vault.db"

    def machine(self, name: str) -> Machine:
        """Return a host of the fleet, and create its directory if necessary."""
        (self.folder / name).mkdir(exist_ok=True, mode=0o700)
        return Machine(name, self.folder / name, self.vault_path)

    def groups(self, threshold: int = 2) -> list[dict]:
        """Return the option ``recovery_groups``: one group of all test agents, of whom ``threshold`` are needed."""
        return [{"name": "office", "threshold": threshold, "agents": [agent.option() for agent in self.agents]}]

    def generate(
        self, host: Machine, name: str = "mail.key", usage: str = "key_agreement", algorithm: str = "ec-p256"
    ) -> str:
        """Generate a key on a host and return its key ID."""
        key = {"key": str(host.folder / name), "usage": usage, "algorithm": algorithm}
        return host.run("private_key", keys=[key])["results"][0]["key_id"]

    def archive(self, host: Machine, name: str = "mail.key", **options: object) -> dict:
        """Archive the host's key file ``name`` with the module key_archive, and return the module's result.

        ``options`` are further module options, except for ``item``, a dictionary of further options for this key.
        """
        item_options = options.pop("item", {})
        item = {"key": str(host.folder / name), **item_options}
        options = {"key_owner": host.name, "recovery_groups": self.groups(), **options}
        return host.run("key_archive", keys=[item], **options)

    def prove_once(self) -> None:
        """Give each agent an old proof, without which no archived key is removed from its host."""
        first_proofs.add(self.vault_path, [agent.folder for agent in self.agents])

    def requester(self, host: Machine) -> dict:
        """Return the options for signing a recovery request on a host, and create the signing key if it is missing."""
        key = host.folder / "requester.key"
        certificate = host.folder / "requester.pem"
        if not key.exists():
            create_key_and_certificate(key, certificate, "requester", "EC:P-256", "digitalSignature")
        return {"signing_key": str(key), "signing_certificate": str(certificate)}

    def ask(self, host: Machine, key_ids: list[str], owner: str | None = None, **options: object) -> str:
        """Create a host's request to recover these archived keys of ``owner`` (by default the host); return its ID."""
        options = {"key_owner": owner or host.name, "reason": "a test", **self.requester(host), **options}
        options.setdefault("keys", [{"key_id": key_id} for key_id in key_ids])
        return host.run("recovery_request", **options)["request_id"]

    def recover(self, host: Machine, request_id: str, key_id: str, name: str = "mail.key", **options: object) -> dict:
        """Restore the archived key ``key_id`` to the host's file ``name`` under an approved request; return the result.

        ``options`` go to the module key_recovery, except for ``item``, a dictionary of further options for this key.
        """
        item_options = options.pop("item", {})
        item = {"key_id": key_id, "key": str(host.folder / name), **item_options}
        return host.run("key_recovery", request_id=request_id, keys=[item], **options)


def create_scene(folder: Path, agents: int = 3) -> Scene:
    """Create a simulated fleet with new recovery agents below a directory."""
    scene = Scene(folder)
    scene.agents = [make_agent(folder / "agents", f"agent-{number}", "EC:P-256") for number in range(1, agents + 1)]
    return scene


def add_record(vault: Vault, new: Record) -> Record:
    """Store ``new`` as the next version of an archived key's metadata, and return it with its version number."""
    return records.add_many(vault, [new])[new.key_id]
