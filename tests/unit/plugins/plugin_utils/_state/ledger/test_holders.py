# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The ledger answers which hosts have which keys, keeps proofs apart from claims, and is the only one to do so."""

from __future__ import annotations

import datetime
import re
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import signing_proof
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    holders,
    holdings,
    key_movements,
    location_notes,
    proven_keys,
    signing_register,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    chosen_certificates,
    host_states,
    key_notes,
    token_users,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.history_index import HistoryIndex
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.key_evidence import KeyEvidence
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import CountingVault

URI = "pkcs11:token=hsm;object=www"
NEXT_ID = "f" * 64

#: The readers from which a rule could work out the hosts of a key on its own.
NOTE_READERS = re.compile(
    r"\b(token_users|key_holders|shared_key_hosts)\.(read|find)"
    r"|\b(find_(expected|recent)_by_host|derive_from_records|find_removed_keys|read_(own_)?replacements)\b"
    r"|\bsigning_register\.(read_proven|find_proven_by|find_hosts_with_proof)\b"
    r"|\bobserved_keys\.list_certified\b|\bkey_notes\.read_certificates\([\w.]+, \(\)"
    r"|\bpaths\.(token_keys|token_user|key_holder|shared_key_hosts|observed_keys|address_hosts|chosen_certificate)\b"
)


@pytest.fixture
def vault() -> CountingVault:
    return CountingVault()


def register(vault: CountingVault, location: str = URI, certified_on: tuple[str, ...] = ()) -> str:
    """Register a new signing key of web1, note its certificate for some hosts, and return its ID."""
    key = Ed25519PrivateKey.generate()
    public_key = key.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    key_id = identity.key_id(public_key)
    now = times.now()
    proof = signing_proof.require_proof(key, key_id)
    created = times.format_time(now)
    entry = signing_register.SigningKey(key_id, "signature", "ed25519", "web1", location, created, public_key, proof)
    signing_register.register(vault, [entry])

    name = x509.Name.from_rfc4514_string("CN=www")
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now, now + datetime.timedelta(days=1))
    der = builder.sign(key, None).public_bytes(Encoding.DER)
    key_notes.add_certificates(vault, [key_notes.KnownCertificate(key_id, host, der) for host in certified_on])
    return key_id


def rotate(vault: CountingVault, host: str, key_id: str) -> None:
    key_notes.add_replacements(vault, host, [{"key": URI, "old_key_id": key_id, "key_id": NEXT_ID}])


def find_users(vault: CountingVault, key_id: str) -> frozenset[str]:
    return holders.find_token_users(KeyEvidence(vault, [key_id]), ["web1"])[key_id]


def test_only_the_ledger_reads_the_notes_about_holders() -> None:
    root = Path(holders.__file__).parents[2]
    readers = [path.relative_to(root) for path in root.rglob("*.py") if NOTE_READERS.search(path.read_text())]
    assert Path("_state/ledger/key_evidence.py") in readers
    assert [path for path in readers if not path.is_relative_to("_state/ledger")] == []


def test_a_claim_keeps_a_key_but_proves_nothing(vault: CountingVault) -> None:
    key_id = register(vault, certified_on=("web2",))
    token_users.record(vault, "web2", {URI: key_id})
    evidence = KeyEvidence(vault, [key_id])

    assert find_users(vault, key_id) == {"web1", "web2"}
    assert holders.select_proven(evidence, "web1") == HistoryIndex(vault).list_proven("web1") == {key_id}
    assert holders.select_proven(evidence, "web2") == HistoryIndex(vault).list_proven("web2") == set()
    unproven = [host for host in ("web1", "web2", "web3") if not HistoryIndex(vault).list_proven(host)]
    assert proven_keys.select_keyless_hosts(vault, unproven) == ["web3"]


def test_an_entry_with_another_keys_signature_is_not_a_proof(vault: CountingVault) -> None:
    path = paths.signing_key(register(vault))
    forged = {**canonical.loads(vault.read([path])[path]), "key_id": NEXT_ID}
    vault.create({paths.signing_key(NEXT_ID): canonical.dumps(forged)})
    assert KeyEvidence(vault, [NEXT_ID]).proofs == ()


def test_the_journal_overrides_older_notes_in_any_spelling(vault: CountingVault) -> None:
    key_id = register(vault, certified_on=("web1", "web2"))
    assert find_users(vault, key_id) == {"web1", "web2"}
    token_users.record(vault, "web1", {"pkcs11:object=www;token=hsm": ""})
    assert find_users(vault, key_id) == {"web2"}
    rotate(vault, "web2", key_id)
    assert find_users(vault, key_id) == set()


def test_a_user_of_a_token_is_a_holder_without_a_certificate(vault: CountingVault) -> None:
    key_id = register(vault, certified_on=("web1",))
    token_users.record(vault, "unlisted", {URI: key_id})
    found = holders.find_holders(KeyEvidence(vault, [key_id]), ["web1"], ["web1"], {})
    assert found == {key_id: {"unlisted": holders.Holding(is_on_token=True)}}


def test_the_host_that_registered_a_key_file_holds_it_until_it_rotates(vault: CountingVault) -> None:
    key_id = register(vault, "/www.key")
    found = holders.find_holders(KeyEvidence(vault, [key_id]), [], [], {})
    assert found == {key_id: {"web1": holders.Holding(frozenset({"/www.key"}))}}
    rotate(vault, "web1", key_id)
    assert holders.find_holders(KeyEvidence(vault, [key_id]), [], [], {}) == {key_id: {}}


def test_a_key_file_has_no_token_users(vault: CountingVault) -> None:
    assert find_users(vault, register(vault, "/www.key", ("web1", "web2"))) == set()


@pytest.mark.parametrize(("state", "users"), [("retired", set()), ("compromised", set()), ("rebuilt", {"web2"})])
def test_only_the_journal_counts_after_a_return_to_service(vault: CountingVault, state: str, users: set[str]) -> None:
    key_id = register(vault)
    token_users.record(vault, "web2", {URI: key_id})
    for host in ("web1", "web2"):
        host_states.add(vault, host, state, "a test")
    assert find_users(vault, key_id) == users


def test_a_sharer_has_both_keys_during_a_switch_until_it_releases_them(vault: CountingVault) -> None:
    key_id = register(vault)
    token_users.record_successor(vault, "web1", URI, key_id, NEXT_ID)
    assert find_users(vault, key_id) == find_users(vault, NEXT_ID) == {"web1"}
    holdings.release_all(vault, "web1")
    assert find_users(vault, key_id) == find_users(vault, NEXT_ID) == set()


def test_two_keys_of_one_location_do_not_hide_each_other(vault: CountingVault) -> None:
    key_ids = [register(vault), register(vault)]
    assert holders.find_token_users(KeyEvidence(vault, key_ids), []) == {key_id: {"web1"} for key_id in key_ids}


def test_a_damaged_record_does_not_hide_a_host_without_a_journal(vault: CountingVault) -> None:
    key_id = "1" * 64
    location_notes.record_changes(vault, "web1", {URI: key_id}, location_notes.find_expected(vault, "web1"))
    vault.create({paths.record(key_id, 1): b"{}"})
    assert find_users(vault, key_id) == {"web1"}


def test_a_certificate_is_needed_until_its_host_gives_the_key_up(vault: CountingVault) -> None:
    key_id = register(vault, certified_on=("web1", "unlisted", "rotated", "left", "retired", ""))
    rotate(vault, "rotated", key_id)
    token_users.record(vault, "left", {URI: ""})
    host_states.add(vault, "retired", host_states.RETIRED, "a test")
    evidence = KeyEvidence(vault, [key_id])

    on_hsm = {key_id: KeyLocation.parse(URI).identity}
    assert set(holders.find_holders(evidence, ["web1"], ["web1"], on_hsm)[key_id]) == {"unlisted"}
    assert set(holders.find_holders(evidence, ["web1"], ["web1"], {})[key_id]) == {"unlisted", "left"}
    assert holders.list_past_users(evidence) == {"web1", "unlisted", "rotated", "left", "retired"}


def test_further_questions_do_not_read_the_notes_of_a_key_again(vault: CountingVault) -> None:
    key_id = register(vault, certified_on=("web2",))
    vault.requested = 0
    evidence = KeyEvidence(vault, [key_id])
    assert vault.requested == 0

    holders.find_token_users(evidence, [])
    vault.requested = 0
    assert holders.find_proven_locations(evidence, "web1") == {key_id: (URI,)}
    assert holders.select_proven_at(evidence, "web1", f"{URI}.next") == {key_id}
    assert holders.select_proven_at(evidence, "web1", "/www.key") == set()
    assert holders.list_past_users(evidence) == {"web2"}
    assert vault.requested == 0


def test_the_log_distinguishes_how_keys_left_a_host(vault: CountingVault) -> None:
    def log(action: str, *keys: tuple[str, str], host: str = "web1", detail: str = "") -> None:
        event_log.append(vault, action=action, outcome="success", actor="test", host=host, keys=keys, detail=detail)

    removed, recovered, rotated, retired = (digit * 64 for digit in "1234")
    log("retire_host", detail="host web2 is retired: a test")
    log("provision", (removed, "removed: /a"), (recovered, "removed: /b"), (NEXT_ID, "created: /c"))
    log("recover", (recovered, ""))
    log("recover", (removed, ""), host="web2")
    log("export", (rotated, ""), host="web2")
    log("rotate", (rotated, "destroyed: /d"))
    log("retire_host", host="localhost", detail="host web1 is retired: a test")
    log("provision", (retired, "removed: /e"))

    history = key_movements.read(vault, ["web1"])
    movements = history.hosts["web1"]
    assert history.exported == {rotated}
    assert movements.recovered == {recovered}
    assert movements.removed == {removed}
    assert movements.removed_in_retirement == {retired}
    assert movements.erased == {removed, recovered, rotated, retired}


def test_the_second_of_two_concurrent_hosts_finds_the_first_ones_certificate(vault: CountingVault) -> None:
    series = "a" * 64
    ends = chosen_certificates.find_ends(vault, [series])
    assert chosen_certificates.propose(vault, "web1", {series: b"first"}, ends) == {}
    ends = chosen_certificates.propose(vault, "web2", {series: b"second"}, ends)
    claims = chosen_certificates.read_claims(vault, {series: NEXT_ID}, ends)
    assert claims == {series: [chosen_certificates.Claim("web1", b"first")]}
