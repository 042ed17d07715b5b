# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Leak hunt: the whole story over SSH, as talkative as Ansible can be, then a search for every secret everywhere."""

from __future__ import annotations

import base64
import hashlib
import io
import itertools
import json
import re
import subprocess
import tarfile
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, mldsa, mlkem, rsa
from harness import other_openssl, prerequisites
from key_files import post_quantum_files
from leak_hunt import (
    age_identities,
    bad_input,
    data_story,
    disk_keys,
    key_numbers,
    people_story,
    rotation_story,
    short_secrets,
    story,
)
from leak_hunt.fleet import Fleet
from leak_hunt.hunter import Haystack, Hit, search
from leak_hunt.needles import Secret
from leak_hunt.plant import Planted
from leak_hunt.watch import Capture, Sampler, Syslog
from leak_hunt.world import NASTY, World


@dataclass
class Hunted:
    """The world after the story, and all hits of the search."""

    world: World
    planted: Planted
    rotation: rotation_story.Rotation
    bad: list[str]
    short: short_secrets.ShortKeys
    hits: list[Hit] = field(default_factory=list)
    searched: list[tuple[str, int]] = field(default_factory=list)

    @property
    def leaked(self) -> list[Hit]:
        """Hits in places where the secret does not belong, but for what was planted."""
        hits = [hit for hit in self.hits if not hit.secret.startswith("planted: ")]
        return [hit for hit in hits if not _belongs(self.world, hit)]


@pytest.fixture(name="hunted", scope="module")
def _hunted() -> Iterator[Hunted]:
    prerequisites.require(*prerequisites.FLEET, "tcpdump", "ripgrep", "cryptsetup-bin", "e2fsprogs", "age")
    other_openssl.find("3.6")
    with Fleet("leak", 2) as fleet:
        world = World(fleet)
        planted = Planted(world)
        traffic = Capture(fleet, world.base / "search/traffic.pcap")
        with traffic, Sampler(fleet) as sampler, Syslog(fleet) as syslog:
            story.play(world)
            data_story.play(world)
            rotation = rotation_story.play(world)
            people_story.play(world)
            story.be_killed(world)
            bad = bad_input.play(world)
            short = short_secrets.play(world, world.get_passphrase("host2 signature"))
            planted.during_the_story(sampler)
        story.add_shares(world)
        disk_keys.add_secrets(world)
        disk_keys.add_one_time_keys(world, sampler)
        hunted = Hunted(world, planted, rotation, bad, short)
        with planted.afterwards():
            sources = [world.haystacks(), traffic.haystacks(), sampler.haystacks(), syslog.haystacks()]
            sources += [fleet.haystacks(host, world.prepared) for host in fleet.hosts]
            haystacks = _counted(itertools.chain(*sources), hunted.searched)
            hunted.hits = search(haystacks, world.secrets, world.base / "search")
        world.end()
        yield hunted


def _counted(haystacks: Iterator[Haystack], searched: list[tuple[str, int]]) -> Iterator[Haystack]:
    for item in haystacks:
        searched.append((item.place, len(item.data)))
        yield item


def _belongs(world: World, hit: Hit) -> bool:
    if hit.secret == "the option vault":
        return not hit.place.startswith(("host", "traffic", "temporary file host"))
    places = set().union(*(places for name, places in world.belongs.items() if hit.secret.startswith(name)))
    return hit.place in places


def _describe(hits: list[Hit]) -> str:
    return "\n".join(f"{hit.place}: {hit.secret} ({hit.encoding}) after {hit.before!r}" for hit in hits)


def test_nothing_leaked(hunted: Hunted) -> None:
    kinds = [secret.kind for secret in hunted.world.secrets]
    size = sum(size for _place, size in hunted.searched) // 2**20
    print(f"searched {len(hunted.searched)} places, {size} MiB, for {len(kinds)} secrets")
    assert kinds.count("number") > 80
    assert kinds.count("text") > 30
    assert not hunted.leaked, _describe(hunted.leaked)


def test_every_planted_leak_is_found(hunted: Hunted) -> None:
    hits = {(hit.secret, hit.place) for hit in hunted.hits}
    missed = [
        name
        for name, begin in hunted.planted.places.items()
        if not any(secret == name and place.startswith(begin) for secret, place in hits)
    ]
    assert not missed


def test_every_secret_is_found_where_it_belongs(hunted: Hunted) -> None:
    searched = {place for place, _size in hunted.searched}
    secrets: dict[str, set[str]] = {hit.place: set() for hit in hunted.hits}
    for hit in hunted.hits:
        secrets[hit.place].add(hit.secret)
    for name, places in hunted.world.belongs.items():
        for place in places:
            if place.startswith("controller/") and place in searched:
                assert name in secrets.get(place, ()), f"{name} was not found in {place}: the hunt is blind"
    for name, usage, algorithm, protected, _nasty in story.KEYS["host1"]:
        if not protected:
            place = f"host1 /etc/keyops/{name}.key"
            assert any(secret.startswith(f"host1 {name}.key ") for secret in secrets[place]), (usage, algorithm)


def test_what_the_agents_command_leaves_was_searched(hunted: Hunted) -> None:
    searched = [place for place, size in hunted.searched if size]
    for pattern in (r"out/\d+-agent-1-enrol", r"out/\d+-agent-1-answer", r"agents/agent-1/mail/.*\.reply\.txt"):
        assert any(re.fullmatch(f"controller/{pattern}", place) for place in searched), pattern


def test_recovered_data_is_in_the_sealed_folder_only(hunted: Hunted) -> None:
    """That it is nowhere else, test_nothing_leaked sees, and that of the keys nothing is on host2."""
    for name in data_story.KEYS:
        hits = {hit.place for hit in hunted.hits if hit.secret == f"recovered {name}"}
        assert hits == {f"host2 {data_story.FOLDER}/mail/{name}"}


def test_the_keys_and_password_of_a_person_are_only_in_encrypted_files(hunted: Hunted) -> None:
    names = {secret.name.split(":")[0] for secret in hunted.world.secrets}
    assert len([name for name in names if name.startswith(f"{people_story.NAME} key ")]) == 2
    assert people_story.NAME in names

    searched = [place for place, _size in hunted.searched if place.startswith("host2 /var/lib/keyops/people/")]
    assert {Path(place).suffix for place in searched} >= {".p12", ".p7m"}
    assert not [hit for hit in hunted.hits if hit.secret.startswith(people_story.NAME)]


def test_rotated_keys_are_where_they_belong(hunted: Hunted) -> None:
    """In clear, old and new ones are in their own files only; the destroyed one is where it was planted only."""
    old, new = hunted.rotation.old, hunted.rotation.new
    files = {(name, old[name]): f"/etc/keyops/{name}.key.{old[name][:16]}" for name in ("agreement", "ml-kem")}
    files |= {(name, new[name]): f"/etc/keyops/{name}.key" for name in ("agreement", "seal", "ml-dsa", "ml-kem")}
    files[("seal", old["seal"])] = rotation_story.PLANTED
    for (name, key_id), place in files.items():
        hits = {hit.place for hit in hunted.hits if hit.secret.startswith(f"host1 {name}.key {key_id[:8]}:")}
        assert hits == {f"host1 {place}"}, name
    known = {secret.name.split(":")[0] for secret in hunted.world.secrets}
    assert known >= {f"host1 {name}.key {ids[name][:8]}" for ids in (old, new) for name in ids}


def test_of_all_disk_keys_only_the_recovered_one_is_in_a_file(hunted: Hunted) -> None:
    # A killed run may have archived another key.
    assert len(disk_keys.read_sealed_keys(hunted.world, "host1")) >= 2
    assert len(disk_keys.read_sealed_keys(hunted.world, "host2")) == 1
    hits = {(hit.secret, hit.place) for hit in hunted.hits if " disk key " in hit.secret}
    assert [place for _secret, place in hits] == [f"host1 {disk_keys.RECOVERED}"]


def test_the_one_time_keys_of_enrolments_were_searched_for(hunted: Hunted) -> None:
    assert any(hit.secret.startswith(disk_keys.ONE_TIME_KEY) for hit in hunted.hits)


@pytest.mark.parametrize(("host", "count"), [("host1", 2), ("host2", 1)])
def test_age_identities_are_only_in_their_file(hunted: Hunted, host: str, count: int) -> None:
    hits = {(hit.secret, hit.place) for hit in hunted.hits if hit.secret.startswith(f"{host} age identity ")}
    assert [place for _secret, place in hits] == [f"{host} {age_identities.FILE}"] * count

    # The hunt has decoded the same bytes as the product.
    receipts = hunted.world.fleet.root(host) / "var/lib/keyops/receipts"
    archived = {f"{host} age identity {path.name[:8]}: text" for path in receipts.iterdir()}
    assert {secret for secret, _place in hits} <= archived


def test_what_a_rotation_remembers_was_searched(hunted: Hunted) -> None:
    remembered = re.compile(r"temporary file host1 .*/var/lib/keyops/rotations/[0-9a-f]{32}\.json")
    sizes = [size for place, size in hunted.searched if remembered.fullmatch(place)]
    assert len(sizes) == len([*rotation_story.KEYS, age_identities.FILE])
    assert min(sizes) > 0


def test_no_message_about_bad_input_repeats_it(hunted: Hunted) -> None:
    for name in hunted.bad:
        results = hunted.world.results(name)
        assert results, name
        for result in results:
            assert result["msg"] and result["error_class"] != "InternalError", result
    assert not [hit for hit in hunted.leaked if hit.secret.startswith("bad input")]


def test_short_passphrases_destroy_nothing_and_show_nowhere(hunted: Hunted) -> None:
    short, world = hunted.short, hunted.world
    any_passphrase = "|".join([*short.passphrases.values(), short.requester])
    for task in ("Short look", "Short archive", "Short recovery"):
        (result,) = world.results(task)
        for row, key_id in zip(result["results"], short.key_ids.values(), strict=True):
            # Ansible itself masks the passphrases in what callbacks get (docs/reference/supported.md).
            assert re.fullmatch(row["key_id"].replace("$REDACTED$", f"({any_passphrase})"), key_id), task
        assert "****" not in json.dumps(result)
        invocation = result.pop("invocation")["module_args"]
        assert "VALUE_SPECIFIED" not in json.dumps(result), task
        assert {item["passphrase"] for item in invocation["keys"]} == {"VALUE_SPECIFIED_IN_NO_LOG_PARAMETER"}
    _check_short_files(hunted)
    output = "".join((world.base / "out" / name).read_text() for name in world.runs if "short" in name)
    # Key IDs, digests and base64 are public, and may contain anything.
    text = re.sub(r"[A-Za-z0-9+/=]{16,}", "", output)
    for secret in (*short.passphrases.values(), short.requester):
        if len(secret) >= 6:
            assert secret not in text, f"...{text[max(0, text.index(secret) - 80) : text.index(secret)]}"
        assert f'"{secret}"' not in text
        assert f"'{secret}'" not in text


def _check_short_files(hunted: Hunted) -> None:
    """Judged by openssl: the public key in the file, in the request, and in what the module returned."""
    folder = hunted.world.fleet.root("host2") / "etc/keyops"
    (look,) = hunted.world.results("Short look")
    for row, (name, key_id) in zip(look["results"], hunted.short.key_ids.items()):
        path = folder / f"{name}.key"
        opened = _openssl("pkey", "-in", path, "-passin", "stdin", "-pubout", stdin=hunted.short.passphrases[name])
        for pem in (opened, row["public_key"].encode()):
            assert hashlib.sha256(_der(pem)).hexdigest() == key_id
    _openssl("req", "-verify", "-noout", "-in", folder / "short.csr")


def _der(pem: bytes) -> bytes:
    return base64.b64decode(b"".join(line for line in pem.splitlines() if not line.startswith(b"-----")))


def _openssl(*arguments: object, stdin: str = "") -> bytes:
    done = subprocess.run(
        ["openssl", *map(str, arguments)], input=stdin.encode() + b"\n", capture_output=True, check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


_KEYS = {
    "rsa": lambda: rsa.generate_private_key(65537, 2048),
    "ec": lambda: ec.generate_private_key(ec.SECP521R1()),
    "ed25519": ed25519.Ed25519PrivateKey.generate,
    "ml-dsa": mldsa.MLDSA44PrivateKey.generate,
    "ml-kem": mlkem.MLKEM768PrivateKey.generate,
}
_FORMATS = (
    serialization.PrivateFormat.PKCS8,
    serialization.PrivateFormat.TraditionalOpenSSL,
    serialization.PrivateFormat.OpenSSH,
)


@pytest.mark.parametrize("kind", _KEYS)
def test_a_key_is_found_however_it_is_written(kind: str, tmp_path: Path) -> None:
    key = _KEYS[kind]()
    names = {secret.name for secret in key_numbers.secrets_of("key", key)}
    for number, data in enumerate(_spellings(key)):
        hits = search([Haystack("x", b"noise " + data + b" noise")], key_numbers.secrets_of("key", key), tmp_path)
        seen = {hit.secret for hit in hits}
        # OpenSSH's own format of an RSA key leaves dP and dQ out.
        assert seen >= names - {"key: RSA dP", "key: RSA dQ"}, (number, data[:60], names - seen)


def _spellings(key: object) -> Iterator[bytes]:
    is_post_quantum = isinstance(key, (mldsa.MLDSA44PrivateKey, mlkem.MLKEM768PrivateKey))
    forms = _FORMATS[:1] if is_post_quantum else _FORMATS
    pems = []
    for form in forms:
        if form is _FORMATS[1] and isinstance(key, ed25519.Ed25519PrivateKey):
            continue
        pems.append(key.private_bytes(serialization.Encoding.PEM, form, serialization.NoEncryption()))
    for pem in pems:
        der = _der(pem)
        text = base64.b64encode(der).decode()
        yield from (pem, der, json.dumps(pem.decode()).encode(), repr(pem).encode(), base64.b64encode(pem))
        yield json.dumps(json.dumps(pem.decode())).encode()
        yield from (
            der.hex().encode(),
            der.hex().upper().encode(),
            der.hex(":").encode(),
            der[::-1],
            repr(der).encode(),
        )
        yield from ("\n".join(textwrap.wrap(text, width)).encode() for width in (17, 60, 76))
        yield base64.urlsafe_b64encode(b"x" + der)
        yield base64.b64encode(b"yy" + der)
    pkcs8 = pems[0]
    if is_post_quantum:
        yield post_quantum_files.openssl("pkey", stdin=pkcs8)  # the seed with the expanded key
        yield post_quantum_files.openssl("pkey", "-text", "-noout", stdin=pkcs8)
    else:
        yield _openssl("pkey", "-text", "-noout", stdin=pkcs8.decode())
    if isinstance(key, rsa.RSAPrivateKey):
        numbers = key.private_numbers()
        yield f"{numbers.p} {numbers.q} {numbers.d} {numbers.iqmp}".encode()


@pytest.mark.parametrize("text", ["correct horse", f"ab{NASTY}yz"])
def test_a_passphrase_is_found_however_it_is_written(text: str, tmp_path: Path) -> None:
    spellings = [text, json.dumps({"a": text}), json.dumps(json.dumps([text])), repr([text]), text.encode().hex()]
    spellings += [base64.b64encode(b"." * shift + text.encode() + b"..").decode() for shift in range(3)]
    for spelling in spellings:
        hits = search([Haystack("x", spelling.encode())], [Secret("p", text.encode(), "text")], tmp_path)
        assert hits, spelling


def test_a_long_run_of_backslashes_is_searched_as_fast_as_anything(tmp_path: Path) -> None:
    """Other tests leave such files in /tmp; the time for a run grew with its square: hours for this one."""
    run = b"\\" * 1_000_000
    hits = search([Haystack("x", run + b"correct\\\\n horse")], [Secret("p", b"correct horse", "text")], tmp_path)
    assert {hit.place for hit in hits} == {"x"}


@pytest.mark.parametrize("code", [0, 1, 2])
def test_a_file_that_changes_while_it_is_packed_is_no_error(
    code: int, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """tar ends with 1 then, and what it has read is searched; whatever else it ends with is told with its reason."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        member = tarfile.TarInfo("./etc/a")
        member.size = 1
        archive.addfile(member, io.BytesIO(b"x"))
    done = subprocess.CompletedProcess([], code, packed.getvalue(), b"tar: what happened")
    monkeypatch.setattr("leak_hunt.fleet.subprocess.run", lambda *_arguments, **_options: done)
    monkeypatch.setattr(Fleet, "_outer", lambda *_arguments: 1)
    fleet = Fleet("none", 1)
    fleet.folder = tmp_path
    (tmp_path / "hosts" / "host1").mkdir(parents=True)
    (tmp_path / "hosts" / "host1" / "log").write_text("what its sshd said")
    haystacks = fleet._packed("host1", "/upper", "", 0.0)
    if code < 2:
        assert next((item.place, item.data) for item in haystacks) == ("host1 /etc/a", b"x")
    else:
        with pytest.raises(AssertionError, match="ended with 2: tar: what happened"):
            list(haystacks)


def test_nothing_is_found_where_nothing_is(tmp_path: Path) -> None:
    key = rsa.generate_private_key(65537, 2048)
    other = rsa.generate_private_key(65537, 2048)
    public = key.public_key().public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
    secrets = [*key_numbers.secrets_of("key", key), Secret("p", b"correct horse", "text")]
    spellings = [public, b"correct house", *_spellings(other)]
    assert not search([Haystack("x", data) for data in spellings], secrets, tmp_path)
