# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Files, tokens and age identities are rotated by the same rules; verified with openssl and pkcs11-tool."""

from __future__ import annotations

import shutil
from contextlib import contextmanager
from pathlib import Path

import pytest
from faults import outside
from hsm import token_scene, tokens
from issuers.authorities import authority
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyExists, TokenError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.declaration import derived_items
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import key_notes

SIGNING = {"usage": "signature", "algorithm": "ec-p256"}
#: The token cannot use any key that has the label in use.
UNUSABLE_KEY = """
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import TokenError
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import token_key_match
def prove(private, real=token_key_match.prove_match):
    if private.label == "www":
        raise TokenError("the key is unusable")
    real(private)
token_key_match.prove_match = prove
"""
#: Each object that is read in full adds a byte to the file {counter}.
COUNTED_READS = """
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import objects
def read(*arguments, real=objects.read):
    with open("{counter}", "a") as counter:
        counter.write(".")
    return real(*arguments)
objects.read = read
"""
COPY_KEY = """
import json, sys
from pkcs11 import Attribute
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import library, objects, session
asked = json.load(sys.stdin)
facts, token = library.find(library.load(asked["library"]), {"token": "ops"})
with session.opened(token, asked["pin"], writable=True) as opened:
    for item in objects.survey(opened):
        item.handle.copy({Attribute.TOKEN: True, Attribute.LABEL: "www.next"})
print("{}")
"""


@pytest.fixture(name="machine")
def _machine(tmp_path):
    return story.Scene(tmp_path).machine("web1")


@pytest.fixture(name="host")
def _host(tmp_path):
    return token_scene.Host(story.Scene(tmp_path), "web1", ("ops",))


def generate(machine, *items):
    return [row["key_id"] for row in machine.run("private_key", keys=list(items))["results"]]


def prepare_token_key(host, sealed=False):
    """Return the IDs of a signing key and its successor. Unless it is sealed, the old key outlives the switch."""
    keys = [host.key("www", sealed=sealed, **SIGNING), host.key("www.next", sealed=False, **SIGNING)]
    return generate(host.machine, *keys)


def rotate(host, state="switched", **options):
    return host.machine.run("key_rotation", keys=[host.key("www", usage="signature", **options)], state=state)


def has(host, key_id):
    return key_id[:40] in host.tool("--list-objects", "--type", "privkey")


@contextmanager
def unusable_key():
    with pytest.MonkeyPatch.context() as patch, pytest.raises(TokenError, match="unusable"):
        patch.setattr(tokens, "_STEP", UNUSABLE_KEY + tokens._STEP)
        yield


def test_old_token_key_and_its_csr_are_removed_only_if_the_new_key_works(host):
    old_id, new_id = prepare_token_key(host)
    csr = host.machine.folder / "www.csr"
    host.machine.run("csr", keys=[host.key("www", path=str(csr), subject="CN=www", usage="signature")])
    rotate(host, request=str(csr))
    old_csr = Path(f"{csr}.{old_id[:16]}")
    with unusable_key():
        rotate(host, "announced", request=str(csr))
    assert has(host, old_id) and old_csr.exists()

    assert rotate(host, "announced", request=str(csr))["results"][0]["old"] is None
    assert has(host, new_id) and not has(host, old_id) and not old_csr.exists()


def count_object_reads(directory, size):
    """Return how many objects are read to switch that many keys on one token, and to destroy the old ones."""
    directory.mkdir(mode=0o700)
    host = token_scene.Host(story.Scene(directory), "web1", ("ops",))
    labels = [f"www{number}" for number in range(size)]
    pairs = [host.key(label + suffix, sealed=False, **SIGNING) for label in labels for suffix in ("", ".next")]
    key_ids = generate(host.machine, *pairs)
    counter = directory / "reads"
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(tokens, "_STEP", COUNTED_READS.format(counter=counter) + tokens._STEP)
        for state in ("switched", "announced"):
            host.machine.run("key_rotation", keys=[host.key(label, usage="signature") for label in labels], state=state)

    listing = host.objects()
    assert [key_id[:40] in listing for key_id in key_ids] == [False, True] * size
    assert "keyops-switch" not in listing
    return counter.stat().st_size


def test_the_reads_of_a_token_grow_no_faster_than_its_rotated_keys(tmp_path):
    assert count_object_reads(tmp_path / "many", 6) <= 3 * count_object_reads(tmp_path / "few", 2)


def test_finishing_completes_a_token_switch_that_stopped_before_destroying_the_old_key(host):
    old_id, new_id = prepare_token_key(host, sealed=True)
    with unusable_key():
        rotate(host)
    assert has(host, old_id)

    assert rotate(host, "announced")["changed"]
    assert has(host, new_id) and not has(host, old_id)


def test_old_token_key_is_kept_without_a_record_of_its_replacement(host):
    old_id, _new_id = prepare_token_key(host)
    rotate(host)
    shutil.rmtree(host.machine.folder / "state" / "replaced")
    assert "no record that it was replaced" in rotate(host, "announced")["warnings"][0]
    assert has(host, old_id)


def test_copy_of_a_token_key_is_refused_as_its_successor(host):
    generate(host.machine, host.key("www", sealed=False, **SIGNING))
    host.store.python(COPY_KEY, library=host.store.library, pin=host.pin)
    with pytest.raises(KeyExists, match="is a copy of the current key"):
        rotate(host)


def test_refused_key_file_stops_the_switch_before_a_token_is_changed(host):
    prepare_token_key(host)
    path = host.machine.folder / "mail.key"
    generate(host.machine, {"key": str(path), **SIGNING})
    shutil.copy(path, f"{path}.next")
    before = host.objects()
    with pytest.raises(KeyExists, match="is a copy of the current key"):
        host.machine.run("key_rotation", keys=[host.key("www"), {"key": str(path)}])
    assert host.objects() == before


def test_unusable_age_successor_stops_the_switch_before_a_key_file_is_changed(machine):
    path = machine.folder / "mail.key"
    identities = {"key": str(machine.folder / "keys.txt"), "format": "age", "usage": "key_agreement"}
    wrong_successor = {"key": f"{identities['key']}.next", "usage": "key_agreement", "algorithm": "ec-p256"}
    keys = [{"key": str(path), **SIGNING}, {"key": f"{path}.next", **SIGNING}, identities, wrong_successor]
    old_id = generate(machine, *keys)[0]
    with pytest.raises(KeyExists, match="not the expected x25519 key"):
        machine.run("key_rotation", keys=[{"key": str(path)}, {**identities, "archive": False}])
    assert outside.key_id(path) == old_id


def test_replaced_age_identity_is_noted_at_the_switch_because_it_is_never_restored(machine):
    identities = {"key": str(machine.folder / "keys.txt"), "format": "age", "usage": "key_agreement"}
    successor = {"key": f"{identities['key']}.next", "usage": "key_agreement", "algorithm": "x25519"}
    old_id, _new_id = generate(machine, identities, successor)
    machine.run("key_rotation", keys=[{**identities, "archive": False}])
    assert key_notes.build_replacement_path(old_id, "web1") in outside.inspect_vault(machine.vault_path).objects


def test_copy_of_an_activated_key_does_not_hold_back_its_csr(machine):
    path = machine.folder / "mail.key"
    csr = machine.folder / "mail.csr"
    generate(machine, {"key": str(path), **SIGNING}, {"key": f"{path}.next", **SIGNING})
    machine.run("key_rotation", keys=[{"key": str(path)}])
    shutil.copy(path, f"{path}.next")
    machine.run("csr", keys=[{"key": str(path), "path": f"{csr}.next", "subject": "CN=mail"}])
    machine.run("key_rotation", keys=[{"key": str(path), "request": str(csr)}], state="announced")
    assert csr.exists() and outside.key_id(Path(f"{path}.next")) == outside.key_id(path)


def test_evidence_about_a_successor_on_a_token_is_its_own_certificate():
    uri = "pkcs11:token=ops;object={}?module-path=/lib/hsm.so"
    item = {"key": uri.format("www"), "certificate": "/etc/www.pem"}
    removal = derived_items.build_removal_item({"key": uri.format("www.next")}, item)
    assert removal["certificates"] == ["/etc/www.pem.next"]


@pytest.mark.full
def test_a_short_item_on_a_token_needs_only_the_path_of_its_certificate(host, tmp_path):
    directory = tmp_path / "app" / "tls"
    item = host.key("www", purpose="tls_server", names=["www.example.com"], certificate=str(directory / "www.pem"))
    ca = authority(tmp_path / "ca", days=900)
    issuer = {"authority": {"key": str(ca.key), "certificate": str(ca.certificate)}}
    assert host.machine.run("provision", keys=[item], issuer=issuer, key_owner="web1")["changed"]
    assert sorted(path.name for path in directory.iterdir()) == ["www.csr", "www.pem"]
