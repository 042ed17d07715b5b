# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What people type, what it means, and what comes of it: one table for all modules, roles and playbooks."""

from __future__ import annotations

import importlib
import json
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest
import yaml
from ansible.errors import AnsibleTemplatePluginError
from plays import local_play, story

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import subjects
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import typed
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items.declarations import Declaration
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages.catalogue import entries
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import gathered_facts

PACKAGE = "ansible_collections.keyops.lifecycle.plugins."
ID = "4f0c2d11" * 8
#: The same name as a keyboard types it, and as macOS saves it.
NFC, NFD = "M\u00fcller", "Mu\u0308ller"
PEM = "subject=C=DE, O=Example\n-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n"


@dataclass(frozen=True)
class Taken:
    """It can mean one thing only."""

    meant: Any


@dataclass(frozen=True)
class Warned:
    """A play may rely on it, so it goes on meaning that; the warning has this text in it."""

    meant: Any
    text: str


@dataclass(frozen=True)
class Refused:
    """It has no certain meaning; the message has this text in it: the value, or a form that works."""

    text: str


#: Module and option, or a place of READERS: what is typed, in YAML, and its result.
TABLE: dict[str, list[tuple[str, Taken | Warned | Refused]]] = {
    "private_key keys.algorithm": [
        *((text, Taken("rsa-3072")) for text in ("RSA-3072", "rsa 3072")),
        *((text, Taken("ec-p256")) for text in ("P-256", "prime256v1")),
        ("secp384r1", Taken("ec-p384")),
        ("Ed25519", Taken("ed25519")),
        ("brainpoolP256r1", Taken("ec-brainpoolp256r1")),
    ],
    "private_key keys.usage": [
        *((text, Taken("key_transport")) for text in ("key-transport", "keyEncipherment")),
        ("Key Agreement", Taken("key_agreement")),
        *((text, Refused("key_transport with RSA")) for text in ("encryption", '""')),
    ],
    "private_key keys.archive": [
        *((text, Taken("never")) for text in ("no", '"no"', "false", '"False"', "Never")),
        *((text, Taken("required")) for text in ("yes", '"true"', "Required")),
        ("sometimes", Refused("never")),
    ],
    "keyops_keys usage": [
        *((text, Taken("archived")) for text in ("key-transport", "Key Agreement", "keyEncipherment")),
        ("Signature", Taken("not archived")),
        *((text, Refused("key_transport")) for text in ("encryption", "decrypt", '""', "null")),
    ],
    "keyops_keys archive": [
        *((text, Taken("not archived")) for text in ("no", '"no"', '"false"', "False", '"off"', "Never", "never")),
        *((text, Taken("archived")) for text in ("yes", '"true"', "Required")),
        ("sometimes", Refused("never")),
    ],
    "recovery_request expires_in": [
        *((text, Taken(meant)) for text, meant in [("24 h", "24h"), ("1 day", "1d"), ("2 weeks", "2w")]),
        *((text, Taken(meant)) for text, meant in [("3mo", "3mo"), ("90 Min", "90min"), ("1Y", "1y")]),
        ("6m", Refused("90d for the longest")),
        ("2m", Refused("60d for months")),
        ("30m", Refused("30min")),
    ],
    "an open request expires_in": [
        ("12 h", Warned("the same request", "another reason")),
        ("90d", Warned("the same request", "another reason")),
    ],
    "fleet_audit expiring_within": [("3m", Refused("90d for months"))],
    "key_rotation_info ahead": [
        *((text, Taken(meant)) for text, meant in [("30d", "30d"), ("1 month", "1mo"), ("0d", "0d")]),
        *((text, Refused("30d")) for text in ('""', "30", "soon", "1M", "P30D")),
    ],
    "key_rotation_info keep": [('""', Taken("")), ("6m", Refused("6mo"))],
    "key_rotation_info before": [
        *((text, Taken("2026-01-31T12:00:00Z")) for text in ("2026-01-31T12:00:00Z", "'2026-01-31 13:00:00+01:00'")),
        ("2026-05-01", Refused("'2026-05-01T00:00:00Z'")),
        ("2026-05-01 12:30:00", Refused("'2026-05-01T12:30:00Z'")),
        ("31.01.2026", Refused("T00:00:00Z'")),
    ],
    "fleet_audit accepted.expires": [("2026-12-31", Taken("2026-12-31"))],
    "vault_settings settings.data": [
        ("{token_ttl: 90 min, ttl: 2w}", Taken({"token_ttl": "90m", "ttl": "14d"})),
        ("{token_ttl: 1h30m, ttl: 60}", Taken({"token_ttl": "1h30m", "ttl": 60})),
        ("{secret_id_ttl: 3mo}", Refused("90d")),
        ("{secret_id_ttl: 6m}", Refused("180d")),
    ],
    "signed_certificates days": [
        *(
            (text, Taken(meant))
            for text, meant in [("90", 90), ("'90'", "90"), ("90d", 90), ("2 weeks", 14), ("1y", 365)]
        ),
        *((text, Refused("days")) for text in ("36h", "1m", "yes")),
    ],
    "key_rotation_info key_ids": [(ID.upper(), Taken([ID]))],
    "key_recovery request_id": [(text, Taken(ID)) for text in (ID.upper(), f"'{ID[:8]} {ID[8:]}'")],
    "key_archive key_owner": [
        ("007", Refused("'7'")),
        ("12:30", Refused("'750'")),
        ("no", Refused("'False'")),
        ("[anna]", Refused("must be a string")),
    ],
    "recovery_request key_owner": [('"anna "', Warned("anna ", "'anna '")), (NFD, Warned(NFD, "NFD"))],
    f"a key of {NFD} key_owner": [(NFD, Warned("asked for", "NFD")), (NFC, Refused(json.dumps(NFD)))],
    "private_key keys.owner": [("0", Taken("0"))],
    "the audit owner": [(text, Taken("root")) for text in ("0", '"0"', "root")],
    "the audit group": [("0", Taken("root"))],
    "private_key keys.mode": [
        *(
            (text, Taken(f"0{text[-3:]}"))
            for text in ("0400", "0440", "0600", "0640", "0660", "400", "440", "600", "640")
        ),
        *((text, Taken("0640")) for text in ("'0640'", "'640'", "0o640", "'u=rw,g=r,o='", "'a=,ug=r,u=rw'")),
        *((text, Refused("in quotes")) for text in ("500", "0604", "04600", "yes", "0")),
        *((text, Refused("former mode")) for text in ("u=rw", "go-rwx", "'u=rw,go=,g+r'")),
    ],
    "csr keys.mode": [(text, Taken(f"0{text[-3:]}")) for text in ("0644", "0444", "644", "444")],
    "private_key keys.key": [('"/etc/keyops/mail.key\\n"', Refused("mail.key\\n"))],
    "private_key keys.passphrase": [('"a secret "', Taken("a secret "))],
    "a new key passphrase": [(text, Refused("passphrase")) for text in ('"a long secret "', '"a long secret\\n"')],
    "private_key state_dir": [('""', Taken("")), ("state", Refused("absolute"))],
    "key_archive vault.path": [
        ('"/srv/vault.db "', Refused("vault.db ")),
        ('" /srv/vault.db"', Refused("begins with a space")),
    ],
    "key_archive vault.ca_cert": [('""', Refused("empty"))],
    "key_archive recovery_groups": [("office", Refused("dictionary"))],
    "key_archive recovery_groups.agents": [("office", Refused("dictionary"))],
    "key_archive recovery_groups.name": [('"office "', Refused("office "))],
    "key_archive keys": [("{key: /k}", Taken([{"key": "/k"}])), ("/k", Refused("{key: "))],
    "key_archive search": [("/etc/ssl, /srv/certificates", Taken(["/etc/ssl", "/srv/certificates"]))],
    "fleet_audit trust_anchors": [(yaml.safe_dump(PEM), Taken([PEM]))],
    "fleet_audit gathered": [("[]", Refused("dictionary"))],
    "key_export exports.encrypt_to.to": [("[a@example.com, b@example.com]", Taken("a@example.com, b@example.com"))],
    "recovery_request reason": [
        ("4711", Warned("4711", "'4711'")),
        ("|\n  the disk failed\n", Taken("the disk failed\n")),
    ],
    "csr keys.subject": [
        ("{CN: 0815, O: 12:30}", Refused("'750'")),
        ("CN=mail, C=DE", Taken("CN=mail, C=DE")),
        ("'CN=M\u00fcller, J\u00f6rg'", Refused("{CN: 'M\u00fcller, J\u00f6rg'}")),
        ("C=Germany", Refused("DE")),
        ('"CN=mail\\n"', Refused("mail\\n")),
        ("{CN: 'mail '}", Refused("mail ")),
        ("{OU: [one, 'two ']}", Refused("two ")),
    ],
    "csr keys.subject_alt_name": [
        ("'dns:a.example, Email: b@c.example'", Taken(["DNS:a.example", "email:b@c.example"])),
        ("['IP Address:::1', 'ip:192.0.2.1']", Taken(["IP:::1", "IP:192.0.2.1"])),
    ],
    "csr keys.extended_key_usage": [
        ("[ServerAuth, client_auth, 1.2.3]", Taken(["serverAuth", "clientAuth", "1.2.3"])),
    ],
    "the playbooks keyops_host": [("MAIL1", Refused("did you mean mail1?"))],
}


def through_module(where: str, value: Any) -> tuple[Any, list[str]]:
    """What the module gets of a single option, and the warnings."""
    module, option = where.split()
    spec = importlib.import_module(f"{PACKAGE}action.{module}").ActionModule.argument_spec
    *outer, last = option.split(".")
    params: Any = {last: value}
    for name in reversed(outer):
        params = {name: params}
    got, advice = typed.read(spec, params)
    for name in option.split("."):
        got = (got[0] if isinstance(got, list) else got)[name]
    if last == "subject":
        subjects.read(got)
    return got, [message.format() for message in advice]


def in_keyops_keys(_scene: story.Scene, name: str, value: Any) -> tuple[str, list[str]]:
    """Whether the roles archive a key."""
    item = {"key": "/k", "usage": "key_transport", name: value}
    return "archived" if key_options([item], "key_archive") else "not archived", []


def in_the_audit(_scene: story.Scene, name: str, value: Any) -> tuple[Any, list[str]]:
    """What the audit compares the file of root with."""
    row = {"key": "/k", "exists": True, "owner": "root", "group": "root", "uid": 0, "gid": 0}
    (host,) = gathered_facts.read_hosts(
        {"mail1": {"results": [row]}}, {"mail1": [Declaration({"key": "/k", name: value})]}
    )
    return host.keys[0].declared.options[name], []


def asked_again(scene: story.Scene, name: str, value: Any) -> tuple[str, list[str]]:
    """A request for a key of which a request of 24 hours is open."""
    host = scene.machine("mail1")
    asked = {"keys": [{"key_id": scene.generate(host)}], "key_owner": "mail1", "reason": "a test"}
    scene.archive(host)
    asked.update(scene.requester(host))
    first = host.run("recovery_request", **asked)
    with messages.hold() as reported:
        again = host.run("recovery_request", **asked, **{name: value})
    problems = [entries.complete(message).format() for message in reported if message.id == "request-keeps-its-expiry"]
    return "the same request" if again["request_id"] == first["request_id"] else "a new request", problems


def asked_for_another(scene: story.Scene, name: str, value: Any) -> tuple[str, list[str]]:
    """A request for a key that is archived for a name as macOS saves it."""
    host = scene.machine("mail1")
    key = {"key_id": scene.generate(host)}
    scene.archive(host, key_owner=NFD)
    result = host.run("recovery_request", keys=[key], reason="a test", **scene.requester(host), **{name: value})
    return "asked for", result["warnings"]


def for_a_new_key(scene: story.Scene, name: str, value: Any) -> tuple[None, list[str]]:
    """A key that is made."""
    host = scene.machine("mail1")
    key = {"key": str(host.folder / "mail.key"), "usage": "key_agreement", "algorithm": "ec-p256", name: value}
    return None, host.run("private_key", keys=[key])["warnings"]


def in_a_playbook(scene: story.Scene, name: str, value: Any) -> tuple[None, list[str]]:
    """What a playbook says that fails."""
    play = local_play.Controller(scene.folder).start_playbook(scene.machine("mail1"), "request", {name: value})
    assert play.process.wait(timeout=240) != 0
    raise KeyopsError(" ".join(play.text().split()))


#: Places beside the options of modules.
READERS: dict[str, Callable[[story.Scene, str, Any], tuple[Any, list[str]]]] = {
    "keyops_keys": in_keyops_keys,
    "the audit": in_the_audit,
    "an open request": asked_again,
    f"a key of {NFD}": asked_for_another,
    "a new key": for_a_new_key,
    "the playbooks": in_a_playbook,
}


@pytest.mark.parametrize(
    ("where", "text", "result"), [(where, text, result) for where, forms in TABLE.items() for text, result in forms]
)
def test_typed(where: str, text: str, result: Taken | Warned | Refused, request: pytest.FixtureRequest) -> None:
    place, option = where.rsplit(" ", 1)

    def read() -> tuple[Any, list[str]]:
        value = yaml.safe_load(text)
        if place in READERS:
            return READERS[place](request.getfixturevalue("scene"), option, value)
        return through_module(where, value)

    if isinstance(result, Refused):
        with pytest.raises((KeyopsError, AnsibleTemplatePluginError)) as caught:
            read()
        assert result.text in str(caught.value)
        return
    got, warnings = read()
    assert got == result.meant
    assert [result.text in warning for warning in warnings] == ([True] if isinstance(result, Warned) else [])
