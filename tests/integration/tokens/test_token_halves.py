# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Public halves that somebody without the PIN has exchanged on SoftHSM: the private key stays, and is given no name.

SoftHSM lets a session without a login write and destroy public objects (docs/threat-model.md).
"""

from __future__ import annotations

import hashlib
from pathlib import Path

import pytest
from hsm import token_host
from hsm.token_host import SEALED_KEY_DIGEST, TokenHost
from stores.confirmations import confirm

_EXCHANGE = """
import json, sys, pkcs11
from pkcs11 import Attribute, KeyType, ObjectClass
asked = json.load(sys.stdin)
token = pkcs11.lib(asked["library"]).get_token(token_label="ops")
public = {Attribute.CLASS: ObjectClass.PUBLIC_KEY}
kinds = {KeyType.RSA: ("MODULUS", "PUBLIC_EXPONENT"), KeyType.EC: ("EC_PARAMS", "EC_POINT"),
    KeyType.EC_EDWARDS: ("EC_PARAMS", "EC_POINT")}
with token.open(rw=True) as session:  # no PIN
    (other,) = session.get_objects({**public, Attribute.LABEL: asked["by"]})
    kind = other[Attribute.KEY_TYPE]
    numbers = {getattr(Attribute, name): other[getattr(Attribute, name)] for name in kinds[kind]}
    (own,) = session.get_objects({**public, Attribute.LABEL: asked["of"]})
    object_id = own[Attribute.ID]
    if asked["destroy"]:
        own.destroy()
    session.create_object({**public, **numbers, Attribute.KEY_TYPE: kind, Attribute.TOKEN: True,
        Attribute.PRIVATE: False, Attribute.LABEL: asked["of"], Attribute.ID: object_id})
print(json.dumps({}))
"""

_IS_BACK = """
import contextlib, json, sys
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.batches import StoreContext
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens import installation
asked = json.load(sys.stdin)
try:
    with contextlib.ExitStack() as stack:
        places = installation.TokenTargets(StoreContext([asked["item"]], "/nonexistent", True, stack))
        told = places.is_installed(asked["item"], "")
except KeyopsError as error:
    told = type(error).__name__
print(json.dumps({"told": told}))
"""


@pytest.fixture
def host(tmp_path: Path) -> TokenHost:
    return token_host.softhsm(tmp_path)


def exchange(host: TokenHost, of: str, by: str, destroy: bool = True) -> None:
    host.store.python(_EXCHANGE, library=host.store.library, of=of, by=by, destroy=destroy)


def private(host: TokenHost) -> list[str]:
    listed = host.tool("--list-objects", "--type", "privkey").stdout
    return sorted(line.split(":")[1].strip() for line in listed.splitlines() if line.strip().startswith("label"))


def info(host: TokenHost, *labels: str) -> list[dict]:
    items = [{"key": host.uri(label), "pin": host.pin} for label in labels]
    options = {"state_dir": str(host.state), "search": None, "authorized_keys": [], "tokens": []}
    answer = host.store.call("private_key_info", keys=items, **options)
    assert "results" in answer, answer
    return list(answer["results"])


def is_back(host: TokenHost, key_id: str) -> object:
    """What key_recovery takes for there."""
    item = {"key": host.store.uri("ops"), "key_id": key_id, "pin": host.pin, "extractable": False}
    return host.store.python(_IS_BACK, item=item)["told"]


def generate_without_id(host: TokenHost, label: str, key_type: str = "EC:prime256v1") -> dict:
    """Generate a signing key with pkcs11-tool, and return its item."""
    assert host.tool("--keypairgen", "--key-type", key_type, "--label", label, "--usage-sign").returncode == 0
    return host.key(label, usage="signature", algorithm=None, regenerate="never")


def read_key_id(host: TokenHost, label: str) -> str:
    """Return the key ID of the public key object with this label, as pkcs11-tool reads it."""
    path = host.state.parent / "public.der"
    assert host.tool("--read-object", "--type", "pubkey", "--label", label, "-o", str(path)).returncode == 0
    return hashlib.sha256(path.read_bytes()).hexdigest()


@pytest.mark.parametrize("key_type", ["EC:prime256v1", "rsa:2048"])
def test_keys_without_ids_are_paired_by_label_and_removed_alone(host: TokenHost, key_type: str) -> None:
    items = {label: generate_without_id(host, label, key_type) for label in "abc"}
    key_ids = {label: read_key_id(host, label) for label in items}
    assert [row["key_id"] for row in info(host, *items)] == list(key_ids.values())

    for label in "ba":
        answer = host.run(
            {"key": items.pop(label)["key"], "pin": host.pin, "state": "absent", "destroy_unarchived": True}
        )
        assert answer.get("changed"), answer
        assert private(host) == list(items)
        assert host.tool("--list-objects", "--type", "pubkey").stdout.count("Public Key Object") == len(items)
        assert all(read_key_id(host, other) == key_ids[other] for other in items)


def test_a_label_alone_does_not_identify_a_key(host: TokenHost) -> None:
    item = generate_without_id(host, "a")
    generate_without_id(host, "b")
    key_id = read_key_id(host, "a")
    exchange(host, "a", "b", destroy=False)
    assert [row["key_id"] for row in info(host, "a")] == [key_id]

    generate_without_id(host, "c")
    exchange(host, "c", "b")
    assert host.run({**item, "key": host.uri("c")})["error_class"] == "HalvesDiffer"
    assert [row["error"]["class"] for row in info(host, "c")] == ["HalvesDiffer"]


def test_two_pairs_with_one_label_and_no_ids_are_both_listed_and_not_used(host: TokenHost) -> None:
    item = generate_without_id(host, "a")
    generate_without_id(host, "a")
    answer = host.run(item)
    assert answer["error_class"] == "TokenAmbiguous" and "its own label or ID" in answer["msg"]

    options = {"state_dir": str(host.state), "search": None, "authorized_keys": [], "keys": []}
    found = host.store.call("private_key_info", tokens=[{"uri": host.store.uri("ops"), "pin": host.pin}], **options)
    assert len({row["key_id"] for row in found["results"]} - {None}) == 2


def test_an_unarchived_key_with_an_archived_ones_public_half_stays(host: TokenHost) -> None:
    """By another type, another curve, another point, a second public half; made with a derived and with a given ID."""
    unarchived = {
        "other-type": host.key("other-type", algorithm="ec-p521"),
        "other-curve": host.key("other-curve", algorithm="ec-p384"),
        "other-point": host.key("other-point"),
        "twice": host.key("twice"),
        "given": host.key("given", key=host.uri("given", id="%07")),
        "rsa": host.key("rsa", usage="key_transport", algorithm="rsa-2048"),
        "sign": host.key("sign", usage="signature", key=host.uri("sign", id="%08")),
    }
    archived = [host.key("mail", usage="key_transport", algorithm="rsa-2048"), host.key("notes")]
    made = host.run(*unarchived.values(), *archived)["results"]
    for row in made[-2:]:
        host.archived(row)
    labels = sorted([*unarchived, "mail", "notes"])
    assert is_back(host, made[-1]["key_id"]) is True
    for label in unarchived:
        by = "mail" if label in ("other-type", "rsa") else "notes"
        exchange(host, label, by, destroy=label != "twice")

    confirmed = confirm({row["key_id"]: SEALED_KEY_DIGEST for row in made[-2:]})
    for item in unarchived.values():
        gone = {"key": item["key"], "pin": host.pin, "state": "absent"}
        for asked in (gone, {**item, "regenerate": "always"}):
            answer = host.run(asked, step="confirmed", relay=confirmed)
            assert answer.get("error_class") == "HalvesDiffer", (asked, answer)
            assert "does not belong to it" in answer["msg"]
    for label in ("other-point", "given"):
        assert host.run(unarchived[label])["error_class"] == "HalvesDiffer"
    asked = {"key": unarchived["sign"]["key"], "pin": host.pin, "path": "/nowhere", "usage": "signature"}
    assert host.csr(asked)["error_class"] == "HalvesDiffer"
    assert private(host) == labels
    rows = info(host, *(label for label in unarchived if label not in ("given", "sign")))
    assert {row["error"]["class"] for row in rows} == {"HalvesDiffer"}
    assert not any(row["key_id"] or row["archivable"] for row in rows)

    # What is whole is kept, and goes when its archive is confirmed.
    assert not host.run(*archived)["changed"]
    goes = [{"key": item["key"], "pin": host.pin, "state": "absent"} for item in archived]
    assert [row["action"] for row in host.run(*goes, step="confirmed", relay=confirmed)["results"]] == ["removed"] * 2
    assert private(host) == sorted(unarchived)
    # The lost key is not back because another one's public half says so.
    assert is_back(host, made[-1]["key_id"]) == "HalvesDiffer"
    assert is_back(host, "0" * 64) is False
