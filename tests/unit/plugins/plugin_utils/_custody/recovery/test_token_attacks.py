# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Attacks on the session keys of keys from tokens (docs/threat-model.md), each refused with its own error.

The token's part is played here with cryptography, since the attackers have no token; agents, requests, vault and the
recovering host are the product. Real tokens are in tests/integration/tokens/test_token_archive.py.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from dataclasses import dataclass, replace

import pytest
from click.testing import CliRunner
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, padding
from cryptography.hazmat.primitives.ciphers import algorithms
from cryptography.hazmat.primitives.cmac import CMAC
from cryptography.hazmat.primitives.keywrap import aes_key_wrap_with_padding
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    AgentUnknown,
    ApprovalMismatch,
    FileNotAllowed,
    OpenError,
    RecoveryGroupError,
    ShareMismatch,
    WrappedKeyNotProven,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import (
    canonical,
    paths,
    record,
    spoken_code,
    times,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import wrapped_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing.groups import parse_groups
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing.seal_key import seal_token_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing.sealed_keys import (
    RecoveryAgent,
    RecoveryGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing.wrapped_key import TokenKey, WrappedKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import approval_statement as approvals
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.approval_statement import Approval
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import recovery_request
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.approvals import returned_requests
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive import new_archives
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from keyops_agent import cli, dialogue

Wrap = Callable[["TokenOwner", RecoveryGroup, RecoveryAgent], WrappedKey]


@dataclass
class TokenOwner:
    """A host with a key on a token, as far as archiving sees it; or somebody who says so."""

    machine: story.Machine
    scene: story.Scene

    def __post_init__(self) -> None:
        self.key = ec.generate_private_key(ec.SECP256R1())
        form = (serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
        self.public_key = self.key.public_key().public_bytes(*form)
        self.key_id = identity.key_id(self.public_key)
        self.session_key = os.urandom(32)

    def archive(self, wrap: Wrap) -> None:
        """Write sealed key, shares and record, as whoever may create objects can."""
        content = self.key.private_bytes(
            serialization.Encoding.DER, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )
        groups = parse_groups(self.scene.groups(), 2, times.now())
        facts = KeyFacts(self.key_id, "ec-p256", self.public_key, "key_agreement", "token")
        keys = {(group.name, agent.agent_id): wrap(self, group, agent) for group in groups for agent in group.agents}
        blob = aes_key_wrap_with_padding(self.session_key, content)
        sealed = seal_token_key(TokenKey(facts, "aes-kwp", blob, keys), "key_agreement", self.machine.name, groups)
        place = "pkcs11:token=ops;object=mail?module-path=/usr/lib/libtoken.so"
        with open_vault({"path": str(self.scene.vault_path)}, False, may_create=True) as vault:
            vault.create(new_archives.build_vault_objects(sealed))
            story.add_record(vault, new_archives.build_record(sealed, facts, host=self.machine.name, place=place))

    def ask(self) -> str:
        return self.scene.ask(self.machine, [self.key_id])

    def approve(self, number: int, request_id: str, **more: object) -> dict:
        options = {"allow_file": True, **more}
        return self.scene.agents[number].approve(self.scene.vault_path, request_id, self.machine.name, **options)

    def recover(self, request_id: str) -> dict:
        return self.scene.recover(self.machine, request_id, self.key_id)["results"][0]


def to_agent(agent: RecoveryAgent, secret: bytes) -> bytes:
    """What anybody can encrypt to the agent's wrapping certificate."""
    public_key = x509.load_der_x509_certificate(agent.wrapping_certificate).public_key()
    method = padding.OAEP(padding.MGF1(hashes.SHA256()), hashes.SHA256(), None)
    return public_key.encrypt(secret, method)


def mac(key: bytes, statement: bytes) -> str:
    made = CMAC(algorithms.AES(key))
    made.update(statement)
    return made.finalize().hex()


def statement_for(owner: TokenOwner, group: RecoveryGroup, agent: RecoveryAgent) -> bytes:
    return wrapped_key.build_mac_input(owner.key_id, owner.machine.name, group.name, agent.agent_id)


def honest(owner: TokenOwner, group: RecoveryGroup, agent: RecoveryAgent) -> WrappedKey:
    """What a token does."""
    named = identity.key_id_of_certificate(agent.wrapping_certificate)
    proof = mac(owner.session_key, statement_for(owner, group, agent))
    return WrappedKey("aes-kwp", named, "sha256", to_agent(agent, owner.session_key), proof)


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    """Two agents to whom tokens can wrap, with their keys in files."""
    folder = tmp_path_factory.mktemp("agents")
    return [story.make_agent(folder, name, "EC:P-256", wrapping="RSA:2048") for name in ("agent-1", "agent-2")]


@pytest.fixture(scope="module")
def cards(tmp_path_factory):
    """The same with their keys on SoftHSM as a card."""
    folder = tmp_path_factory.mktemp("agents")
    # softhsm2-util imports no key that agrees.
    agents = [story.make_agent(folder, name, "RSA:2048", wrapping="RSA:2048") for name in ("agent-1", "agent-2")]
    for agent in agents:
        agent.take_card()
    return agents


@pytest.fixture
def owner(request, tmp_path):
    """A key owner whose agents have their keys in files, or where the test says."""
    scene = story.Scene(tmp_path, list(request.getfixturevalue(getattr(request, "param", "files"))))
    return TokenOwner(scene.machine("mail1"), scene)


@pytest.mark.parametrize("owner", ["files", "cards"], indirect=True)
def test_the_honest_way_gives_the_key_into_a_file(owner):
    owner.archive(honest)
    request_id = owner.ask()
    for number in (0, 1):
        (row,) = owner.approve(number, request_id)["results"]
        assert row["changed"] and row["usages"] == ["key_agreement"] and row["target"] is None
        assert not owner.approve(number, request_id)["results"][0]["changed"]
    assert owner.recover(request_id)["agents"] == ["agent-1", "agent-2"]
    back = serialization.load_pem_private_key((owner.machine.folder / "mail.key").read_bytes(), None)
    assert back.private_numbers() == owner.key.private_numbers()


@pytest.mark.parametrize("owner", ["files", "cards"], indirect=True)
def test_a_new_group_needs_wrapping_certificates(owner, tmp_path):
    """Its agents get the session key wrapped anew, and the new ones alone give the key back."""
    owner.archive(honest)
    old, path = owner.scene.agents, owner.scene.vault_path
    new = [story.make_agent(tmp_path, name, "EC:P-256", wrapping="RSA:2048") for name in ("berta", "carl", "dora")]
    without = story.make_agent(tmp_path, "emil", "EC:P-256")
    for agents in ([*new[:2], without], new):
        group = {"name": "office", "threshold": 2, "agents": [agent.option() for agent in agents]}
        released, made = (agent.reshare(path, group, old[1], agents[0]) for agent in old)
        assert released["changed"] and made["changed"] == (agents is new)
    for agent in reversed(new):
        assert agent.take_new_share(path)["changed"]
    completed = owner.scene.machine("controller").run("handover_completion", group="office", recovery_groups=[group])
    assert completed["changed"]
    owner.scene = story.Scene(owner.scene.folder, new)
    request_id = owner.ask()
    for number in (1, 2):
        owner.approve(number, request_id)
    assert owner.recover(request_id)["agents"] == ["carl", "dora"]


#: What a forger may put beside the OAEP value of somebody else's message.
FORGERIES = {
    "a MAC under a key of its own": lambda victim, forger, group, agent: mac(
        forger.session_key, statement_for(forger, group, agent)
    ),
    "the victim's own MAC": lambda victim, forger, group, agent: mac(
        victim.session_key, statement_for(victim, group, agent)
    ),
    "nothing": lambda victim, forger, group, agent: "00" * 16,
}


FORGED = [(how, agents) for agents in ("files", "cards") for how in FORGERIES]


@pytest.mark.parametrize(("how", "owner"), FORGED, indirect=["owner"])
def test_a_forged_share_with_somebody_elses_value_opens_nothing(how, owner):
    """The oracle attack: the agents are to open the victim's session key for the forger's own request."""
    forger = TokenOwner(owner.scene.machine("mallory"), owner.scene)

    def forged(forger: TokenOwner, group: RecoveryGroup, agent: RecoveryAgent) -> WrappedKey:
        taken = honest(owner, group, agent)
        return replace(taken, mac=FORGERIES[how](owner, forger, group, agent))

    forger.archive(forged)
    request_id = forger.ask()
    for number in (0, 1):
        with pytest.raises(WrappedKeyNotProven):
            forger.approve(number, request_id)
    with open_vault({"path": str(owner.scene.vault_path)}, False) as vault:
        assert not list(vault.list("approvals/"))


@pytest.mark.parametrize(
    "spoil",
    [
        lambda owner, group, agent, good: replace(good, ciphertext=os.urandom(256)),
        lambda owner, group, agent, good: replace(
            good,
            ciphertext=to_agent(agent, owner.session_key[:16]),
            mac=mac(owner.session_key[:16], statement_for(owner, group, agent)),
        ),
        lambda owner, group, agent, good: replace(good, oaep_hash="sha1"),
        lambda owner, group, agent, good: replace(
            good,
            mac=mac(owner.session_key, wrapped_key.build_mac_input(owner.key_id, "mail1", "another", agent.agent_id)),
        ),
        lambda owner, group, agent, good: replace(
            good, mac=mac(owner.session_key, wrapped_key.build_mac_input(owner.key_id, "mail1", group.name, "0" * 64))
        ),
    ],
    ids=["no OAEP value", "a short key", "another hash", "another group's MAC", "another agent's MAC"],
)
def test_every_other_value_ends_in_the_same_error(spoil, owner):
    owner.archive(lambda owner, group, agent: spoil(owner, group, agent, honest(owner, group, agent)))
    with pytest.raises(WrappedKeyNotProven):
        owner.approve(0, owner.ask())


def test_the_agent_needs_its_wrapping_key(owner, tmp_path):
    owner.archive(honest)
    request_id = owner.ask()
    other = owner.scene.agents[1].folder / "wrapping.key"
    for wrapping_key in (None, str(other)):
        with pytest.raises(AgentUnknown):
            owner.approve(0, request_id, wrapping_key=wrapping_key)


def test_the_agents_command_settles_a_file_before_the_call(owner, tmp_path, monkeypatch):
    owner.archive(honest)
    code = spoken_code.format_code(owner.ask())
    rows = owner.scene.machine("controller").run("recovery_agents", recovery_groups=owner.scene.groups())["results"]
    (letter,) = (row["files"][0] for row in rows if (row["agent"], row["step"]) == ("agent-1", "approve"))
    letter_id = letter.removesuffix(".letter.txt")[-12:]
    login = tmp_path / "vault.yml"
    login.write_text(f"keyops_vault: {{path: {owner.scene.vault_path}}}")

    def run(*arguments, typed=""):
        words = [*arguments, "--dir", str(owner.scene.agents[0].folder), "--vault", str(login)]
        return CliRunner().invoke(cli.main, words, input=typed, catch_exceptions=False)

    refused = run("answer", letter_id)
    assert refused.exit_code == 1 and "Add --allow-file" in refused.output and "Code from" not in refused.output
    with open_vault({"path": str(owner.scene.vault_path)}) as vault:
        (event,) = vault.read(vault.list("events/")[-1:]).values()
    assert b"FileNotAllowed" in event and owner.key_id.encode() in event
    assert run("answer", letter, "--allow-file", typed=f"{code}\n").exit_code == 0

    monkeypatch.setattr(dialogue, "is_terminal", lambda: True)
    stopped = run(letter, typed="no\n")
    assert "Stopped" in stopped.output and "Code from" not in stopped.output
    assert run(letter, typed=f"yes\n{code}\n").exit_code == 0


def test_a_file_needs_every_agents_word(owner):
    owner.archive(honest)
    request_id = owner.ask()
    with pytest.raises(FileNotAllowed):
        owner.approve(0, request_id, allow_file=False)
    for number in (0, 1):
        owner.approve(number, request_id)
    # An agent's word is signed: it cannot be added on the way, only left out.
    owner.machine.on_relay = _changing_approvals(owner, lambda approval: replace(approval, allow_file=False))
    with pytest.raises(FileNotAllowed):
        owner.recover(request_id)
    owner.machine.on_relay = _changing_approvals(owner, _without_session_key)
    with pytest.raises(ApprovalMismatch):
        owner.recover(request_id)


def _without_session_key(approval: approvals.Approval) -> approvals.Approval:
    shares = (replace(approval.shares[0], wrapped_key=b""), replace(approval.shares[0], group="another"))
    return replace(approval, shares=shares)


def _changing_approvals(owner: TokenOwner, change: Callable) -> Callable:
    """Agents whose approvals are other than the product's: signed by their own keys."""

    def on_relay(step: str | None, relay: dict | None) -> dict | None:
        if step != "recover" or relay is None:
            return relay
        envelopes = relay["keys"][owner.key_id]["approvals"]
        for agent in owner.scene.agents:
            key = serialization.load_pem_private_key((agent.folder / "signing.key").read_bytes(), None)
            certificate = x509.load_pem_x509_certificate((agent.folder / "encryption.pem").read_bytes())
            agent_id = identity.key_id_of_public_key(certificate.public_key())
            envelope = canonical.decode_base64(envelopes[agent_id][-1])
            payload = canonical.loads(envelope)["payload"]
            approval = Approval.parse(canonical.decode_base64(payload))
            envelopes[agent_id] = [canonical.encode_base64(change(approval).sign(key))]
        return relay

    return on_relay


def test_one_agents_false_session_key_does_not_stop_the_others(owner):
    owner.archive(honest)
    request_id = owner.ask()
    for number in (0, 1):
        owner.approve(number, request_id)
    first = []

    def spoil(approval: approvals.Approval) -> approvals.Approval:
        first.append(approval)
        spoilt = replace(approval, shares=(replace(approval.shares[0], wrapped_key=approval.shares[0].message),))
        return spoilt if len(first) == 1 else approval

    owner.machine.on_relay = _changing_approvals(owner, spoil)
    assert owner.recover(request_id)["changed"]


def test_a_record_that_says_file_does_not_fit_a_share_from_a_token(owner):
    owner.archive(honest)
    path = paths.record(owner.key_id, 1)
    with open_vault({"path": str(owner.scene.vault_path)}, False) as vault:
        genuine = record.parse(vault.read([path])[path])
    groups = tuple(
        replace(group, agents=tuple(replace(agent, wrapping_certificate=b"") for agent in group.agents))
        for group in genuine.groups
    )
    edited = canonical.encode_base64(record.dump(replace(genuine, wrapping="", groups=groups)))
    request_id = owner.ask()

    def on_relay(step: str | None, relay: dict) -> dict:
        relay["keys"][owner.key_id]["records"] = [edited]
        return relay

    with pytest.raises(ShareMismatch):
        owner.approve(0, request_id, on_relay=on_relay)


def test_the_content_type_is_part_of_what_is_sealed(owner):
    """A sealed key of a token does not open as one of a file, nor the other way round."""
    from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import cms_open, cms_parts, cms_seal

    kek_id, kek = "00" * 16, os.urandom(32)
    for sealed_as, opened_as in ((cms_parts.DATA, cms_parts.TOKEN_KEY), (cms_parts.TOKEN_KEY, cms_parts.DATA)):
        message = cms_seal.seal_with_keks(b"content", [(kek_id, kek)], sealed_as)
        assert cms_open.decrypt_with_kek(message, kek_id, kek, sealed_as) == b"content"
        with pytest.raises(OpenError):
            cms_open.decrypt_with_kek(message, kek_id, kek, opened_as)


def test_an_agents_wrapping_key_is_not_archived_to_its_group(owner):
    host = owner.machine
    (host.folder / "mail.key").write_bytes((owner.scene.agents[1].folder / "wrapping.key").read_bytes())
    (host.folder / "mail.key").chmod(0o600)
    item = {"usage": "key_transport", "accept_declared_usage": True}
    with pytest.raises(RecoveryGroupError, match=r"mail\.key is the wrapping key of the agent 'agent-2'"):
        owner.scene.archive(host, item=item)


def test_a_signed_destination_in_upper_case_still_needs_allow_file(owner, monkeypatch):
    """Agents release its session key to the host, and not to a token."""
    build = recovery_request._build_unsigned_request
    place = "PKCS11:token=new?module-path=/usr/lib/libtoken.so"
    monkeypatch.setattr(
        recovery_request, "_build_unsigned_request", lambda *given: replace(build(*given), places=(place,))
    )
    monkeypatch.setattr(returned_requests, "_list_differences", lambda *_given: [])  # the controller colludes
    owner.archive(honest)
    with pytest.raises(FileNotAllowed):
        owner.approve(0, owner.ask(), allow_file=False)
