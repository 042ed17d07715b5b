# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""age identities, WireGuard keys and TSS2 files in the search, and in everything that acts on its results."""

from __future__ import annotations

import base64
import os
import struct
import subprocess
from pathlib import Path

import pytest
import yaml
from asn1crypto import core, parser, pem
from auditing import discovering
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa, x25519
from key_files import converted_keys
from plays import host_side
from rotation.removal_site import Site

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyUnreadable
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.discovery import file_contents
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.containers import age
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.host_survey import reading
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report import adoption_text
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.incidents import (
    compromise_steps,
    stolen_copies,
)

PLUGIN = "AGE-PLUGIN-YUBIKEY-1" + "Q" * 25 + "\n"
POST_QUANTUM = "AGE-SECRET-KEY-PQ-1" + "Q" * 58 + "\n"
WIREGUARD = {
    "wg0.conf": "[Interface]\nPrivateKey = {}\n[Peer]\nPresharedKey = " + "A" * 43 + "=\n",
    "50-vpn.netdev": "[NetDev]\nKind=wireguard\n[WireGuard]\nPrivateKey={}\n",
    "vpn.nmconnection": "[connection]\ntype=wireguard\n[wireguard]\nprivate-key={}\n",
    "wireguard/server.key": "{}\n",
}
SIGN = 1 << 18
DECRYPT = 1 << 17


@pytest.fixture
def site(tmp_path_factory):
    made = Site(tmp_path_factory.mktemp("site"))  # a test's name in the path could mark a file as WireGuard's
    made.firm.scene.generate(made.firm.scene.machine("other"), usage="signature")  # creates the vault
    return made


def write(site, name, text, mode=0o600):
    path = site.key_dir / name
    path.parent.mkdir(exist_ok=True, mode=0o700)
    path.write_text(text)
    path.chmod(mode)
    return path


def generate_identity():
    return subprocess.run(["age-keygen"], capture_output=True, text=True, check=True).stdout


def encode_age(key):
    return age.encode_identity(key_file.from_cryptography(key)).decode() + "\n"


def encode_wireguard(key):
    secret = bytearray(key.private_bytes_raw())
    secret[0] &= 0xF8
    secret[31] = secret[31] & 0x7F | 0x40
    return base64.b64encode(secret).decode()


def sized(data):
    return struct.pack(">H", len(data)) + data


def encode_tss2(key, attributes, length=None):
    numbers = key.public_key().public_numbers()
    if isinstance(key, rsa.RSAPrivateKey):
        area = struct.pack(">HHIHHHHI", 0x01, 0x0B, attributes, 0, 0x10, 0x10, 2048, 0)
        area += sized(numbers.n.to_bytes(256, "big"))
    else:
        area = struct.pack(">HHIHHHHHH", 0x23, 0x0B, attributes, 0, 0x10, 0x18, 0x0B, 3, 0x10)
        area += sized(numbers.x.to_bytes(32, "big")) + sized(numbers.y.to_bytes(32, "big"))
    fields = [core.ObjectIdentifier("2.23.133.10.1.3"), core.Integer(0x40000001)]
    fields += [core.OctetString(sized(area[:length])), core.OctetString(sized(os.urandom(96)))]
    return pem.armor("TSS2 PRIVATE KEY", parser.emit(0, 1, 16, b"".join(field.dump() for field in fields))).decode()


def audit(site, found=None, **options):
    gathered = {"mail1": found or site.search()}
    return site.firm.controller.run("fleet_audit", gathered=gathered, weak_keys="off", **options)["audit"]


def list_findings(result, path):
    return sorted(row["id"] for row in result["findings"] if row["place"].startswith(str(path)))


def propose(site):
    return discovering.look(site.key_dir, propose=True)["proposals"]


def archive_x25519(site):
    item = site.declare(algorithm="x25519")
    site.provision()
    return serialization.load_pem_private_key(Path(item["key"]).read_bytes(), None)


def test_every_identity_of_a_file_is_found_or_named(site):
    identities = generate_identity() + generate_identity()
    write(site, ".config/keys.txt", identities + identities + PLUGIN + POST_QUANTUM + "AGE-SECRET-KEY-1QQ\n")
    write(site, "README", "An identity looks like AGE-SECRET-KEY-1" + "X" * 58)
    found = site.search()
    rows = found["results"]
    assert [(row["container"], row["part"]) for row in rows] == [("age", number) for number in range(1, 6)]
    for row in rows[:2]:
        assert age.encode_recipient(pem.unarmor(row["public_key"].encode())[2]) in identities
    for row, word in zip(rows[2:], ("plugin", "post-quantum", "not a valid")):
        assert word in row["error"]["message"]
    assert "AGE-" not in str(found)


def test_the_audit_finds_a_copy_and_fixes_only_the_identity_file(site):
    text = generate_identity()
    path = write(site, "keys.txt", text + generate_identity(), 0o644)
    write(site, "service.env", f"PORT=1\nSOPS_AGE_KEY={text.split()[-1]}\n", 0o644)
    result = audit(site)
    assert list_findings(result, path) == ["KL003", "KL003", "KL009", "KL010", "KL010"]
    (row,) = host_side.run_flow("private_key_permissions", keys=result["repairs"]["mail1"]).results
    assert row["changed"]
    assert path.stat().st_mode & 0o777 == 0o600


def test_adopt_proposes_one_item_for_an_identity_file(site):
    write(site, "keys.txt", generate_identity() + generate_identity())
    (row,) = propose(site)
    proposal = adoption_text.read_proposal(row)
    assert not proposal.obstacles
    assert yaml.safe_load("\n".join(proposal.lines)).items() >= {"format": "age", "usage": "key_agreement"}.items()


def test_adopt_names_unsupported_identities(site):
    write(site, "mixed.txt", generate_identity() + PLUGIN + "# " + generate_identity().split()[-1])
    write(site, "plugin.txt", PLUGIN)
    mixed, plugin = propose(site)
    assert not mixed["obstacles"]
    assert str(mixed["notes"]).count("NOT be archived") == 2
    assert "plugin identity" in plugin["obstacles"][0]


@pytest.mark.parametrize("obstacle", ["not a valid", "also in", "converted"])
def test_adopt_names_the_identity_that_prevents_it(site, obstacle):
    original = ed25519.Ed25519PrivateKey.generate()
    line = encode_age(converted_keys.convert(original))
    path = write(site, "keys.txt", generate_identity() + (line[:-2] if obstacle == "not a valid" else line))
    if obstacle == "also in":
        write(site, "copy.txt", line)
    if obstacle == "converted":
        converted_keys.write_key(site.key_dir / "sign.key", original)
    ((text,),) = (row["obstacles"] for row in propose(site) if row["item"]["key"] == str(path))
    assert text.startswith("identity 2: ")
    assert obstacle in text


@pytest.mark.parametrize("first_byte", [b"\x08", b"\xd0"], ids=["letter", "zero, as in DER"])
@pytest.mark.parametrize("name", WIREGUARD)
def test_a_wireguard_key_authenticates(site, name, first_byte):
    key = x25519.X25519PrivateKey.from_private_bytes(
        first_byte + x25519.X25519PrivateKey.generate().private_bytes_raw()[1:]
    )
    path = write(site, name, WIREGUARD[name].format(encode_wireguard(key)), 0o644)
    (row,) = site.search()["results"]
    assert (row["key_id"], row["usage"], row["archivable"]) == (
        identity.key_id_of_private_key(key),
        "authentication",
        False,
    )
    result = audit(site, policy={"extends": "default"})
    assert list_findings(result, path) == ["KL003"]
    assert not result["repairs"]
    assert "never archived" in propose(site)[0]["obstacles"][0]

    site.keys.append({"key": str(path), "usage": "key_agreement", "accept_declared_usage": True})
    for run in (site.generate, site.archive, site.remove_alone):
        with pytest.raises(KeyUnreadable, match="WireGuard key, which authenticates"):
            run()


@pytest.mark.parametrize("path", ["/etc/wireguard/publickey", "/etc/wireguard/peer.psk", "/etc/app/cookie.key"])
def test_other_secrets_of_the_same_form_are_not_reported(path):
    assert not file_contents.read(encode_wireguard(x25519.X25519PrivateKey.generate()).encode(), path).keys


def test_systemd_may_read_its_key_through_its_group(site):
    path = write(site, "wg0.key", encode_wireguard(x25519.X25519PrivateKey.generate()), 0o640)
    found = site.search()
    assert list_findings(audit(site, found), path) == ["KL003"]
    found["results"][0]["group"] = "systemd-network"
    assert list_findings(audit(site, found), path) == []


def test_an_archived_key_that_wireguard_uses_raises_the_alarm(site):
    path = write(site, "wg0.key", encode_wireguard(archive_x25519(site)))
    assert any(f"{path} carries the usage authentication" in row["detail"] for row in audit(site)["findings"])


@pytest.mark.parametrize(("attributes", "findings"), [(SIGN, []), (DECRYPT, ["KL010"]), (SIGN | DECRYPT, ["KL006"])])
def test_a_tss2_file_is_bound_to_a_tpm(site, attributes, findings):
    key = rsa.generate_private_key(65537, 2048) if attributes == DECRYPT else ec.generate_private_key(ec.SECP256R1())
    path = write(site, "tpm.key", encode_tss2(key, attributes))
    (row,) = site.search()["results"]
    assert (row["container"], row["key_id"], row["archivable"]) == ("tss2", identity.key_id_of_private_key(key), False)
    assert list_findings(audit(site), path) == findings
    assert "bound to a TPM" in propose(site)[0]["obstacles"][0]
    site.declare("tpm")
    with pytest.raises(KeyUnreadable, match="bound to a TPM"):
        site.generate()


def test_a_truncated_tss2_key_is_reported():
    key = ec.generate_private_key(ec.SECP256R1())
    for length in range(88):
        (found,) = file_contents.read(encode_tss2(key, SIGN, length).encode()).keys
        assert "truncated" in str(found.error)


def test_a_file_cannot_flood_the_search():
    lines = [
        f"PrivateKey={base64.b64encode(os.urandom(32)).decode()} AGE-PLUGIN-X-1{number:06}" for number in range(9000)
    ]
    contents = file_contents.read("\n".join(["[Interface]", *lines]).encode())
    assert len(contents.keys) == 500
    assert contents.problems == ("17500 more blocks that look like private keys",)


@pytest.fixture
def shared_files(site):
    """Files that have a copy of the host's archived key, and something else."""
    key = archive_x25519(site)
    key_pem = Path(site.keys[0]["key"]).read_text()
    return [
        write(site, "keys.txt", generate_identity() + encode_age(key)),
        write(site, "plugin.txt", encode_age(key) + PLUGIN),
        write(site, "service.env", f"PORT=1\nSOPS_AGE_KEY={encode_age(key)}"),
        write(site, "wg0.conf", WIREGUARD["wg0.conf"].format(encode_wireguard(key))),
        write(site, "both.pem", key_pem + generate_identity()),
        write(site, "client.ovpn", f"remote vpn.example.com\n<key>\n{key_pem}</key>\n"),
    ]


def test_a_retirement_leaves_and_lists_files_with_other_content(site, shared_files):
    expected = [path.read_text() for path in shared_files]
    own_line = expected[1].removesuffix(PLUGIN)
    expected[:2] = [expected[0].removesuffix(own_line), PLUGIN]
    staying = "\n".join(site.retire()["lines"]).partition("which stay on the host")[2]
    assert [path.read_text() for path in shared_files] == expected
    assert all(str(path) in staying for path in shared_files)
    assert not Path(site.keys[0]["key"]).exists()


def test_a_compromise_never_advises_removing_them(site, shared_files):
    search = reading.read_searched_host("mail1", site.search())
    copies = stolen_copies.find(search, {search.keys[0].key_id})
    steps = "\n".join(item.describe() for item in compromise_steps.list_for_hosts({"mail1": copies}, set(), set()))
    assert "Remove" not in steps
    assert f"only key number 2 in mail1:{shared_files[0]}," in steps
    assert steps.count("keep the rest of that file") == len(shared_files)
