# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""docs/break-glass.md, literally: its commands open what the product sealed, with openssl, sqlite3 and ssss-combine.

The agents' keys and the archived keys are made by openssl, which also says whether the right key came out. The steps
for a vault server are run by test_openbao_migrate.py.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import sqlite3
import subprocess
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from hsm import token_scene
from manual.break_glass import PAGES, STEPS, StepFailed, Terminal
from plays import story as story_lib

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import KeyFacts, PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import groups, seal_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import identity, pkcs8
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive import new_archives
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import sqlite, sqlite_file

CURVES = {"p256": "P-256", "p384": "P-384", "p521": "P-521"}

#: The archived key's kind and usage.
KEYS = {"rsa": "key_transport", "p256": "key_agreement", "x25519": "key_agreement"}
#: name, threshold, kinds of the agents' keys. In the record they stand in this order.
GROUPS = (("admins", 2, ("rsa", "p256", "p384")), ("all", 3, ("rsa", "p521", "p256")), ("alone", 1, ("p384", "rsa")))


@dataclass
class Story:
    """A vault that the product filled, and the private keys of agents and owners as openssl made them."""

    folder: Path
    vault: Path
    agent_keys: dict[tuple[str, int], Path] = field(default_factory=dict)
    key_files: dict[str, Path] = field(default_factory=dict)
    key_ids: dict[str, str] = field(default_factory=dict)
    opened: sqlite.SqliteVault | None = None


def _openssl(*arguments: object) -> bytes:
    return subprocess.run(["openssl", *map(str, arguments)], capture_output=True, check=True).stdout


def _key(path: Path, kind: str) -> Path:
    options = {"rsa": ("RSA", "rsa_keygen_bits:2048"), "x25519": ("X25519", None)}
    algorithm, option = options.get(kind) or ("EC", f"ec_paramgen_curve:{CURVES[kind]}")
    _openssl("genpkey", "-algorithm", algorithm, *(("-pkeyopt", option) if option else ()), "-out", path)
    return path


def _certificate(key: Path) -> str:
    subject = f"/O=Break Glass/CN={key.stem}"
    return _openssl("req", "-x509", "-new", "-key", key, "-subj", subject, "-days", "30").decode()


def _groups(story: Story) -> tuple:
    options = []
    for name, threshold, kinds in GROUPS:
        agents = []
        for place, kind in enumerate(kinds, start=1):
            encryption = _key(story.folder / f"{name}-{place}-encryption.key", kind)
            signing = _key(story.folder / f"{name}-{place}-signing.key", "p256")
            story.agent_keys[name, place] = encryption
            certificates = {
                "encryption_certificate": _certificate(encryption),
                "signing_certificate": _certificate(signing),
            }
            agents.append({"name": f"agent {place}", **certificates})
        options.append({"name": name, "threshold": threshold, "agents": agents})
    return groups.parse_groups(options, 1, times.now())


@pytest.fixture(name="story", scope="module")
def _story(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Story]:
    folder = tmp_path_factory.mktemp("break-glass")
    story = Story(folder, folder / "vault" / "vault.db")
    sqlite_file.create(str(story.vault))
    recovery_groups = _groups(story)
    vault = sqlite.SqliteVault(str(story.vault))
    for kind, usage in KEYS.items():
        path = story.key_files[kind] = _key(folder / f"{kind}.pem", kind)
        public_key = _openssl("pkey", "-in", path, "-pubout", "-outform", "DER")
        info = pkcs8.parse(_openssl("pkcs8", "-topk8", "-nocrypt", "-in", path, "-outform", "DER"))
        content = pkcs8.encode(pkcs8.bind_usage(info, usage))
        facts = KeyFacts(
            identity.key_id(public_key), identity.read_algorithm_name(public_key), public_key, usage, "pkcs8"
        )
        story.key_ids[kind] = facts.key_id
        for _revision in (1, 2):
            sealed = seal_key.seal(PrivateKey(content, facts), usage, "Zoë's mail", recovery_groups)
            vault.create(new_archives.build_vault_objects(sealed))
            story_lib.add_record(
                vault, new_archives.build_record(sealed, facts, host="mail1", place="/etc/ssl/private/mail.pem")
            )
    # Not closed: a vault that is in use has its newest rows in the write-ahead log.
    story.opened = vault
    yield story
    vault.close()


@pytest.fixture(name="terminal")
def _terminal(story: Story, tmp_path: Path) -> Iterator[Terminal]:
    with contextlib.closing(Terminal(tmp_path, VAULT=story.vault)) as terminal:
        yield terminal


def _take(terminal: Terminal, key_id: str, revision: int = 1, group: int = 0) -> str:
    return terminal.run("take", KEY_ID=key_id, REVISION=revision, GROUP=group)


def _check_modes(folder: Path) -> None:
    for path in folder.iterdir():
        assert path.stat().st_mode & 0o077 == 0, path.name


QUORUMS = [
    *(("rsa", "admins", (1, 2)), ("p256", "admins", (3, 1)), ("rsa", "admins", (3, 2))),
    *(("x25519", "all", (2, 3, 1)), ("rsa", "alone", (1,)), ("p256", "alone", (2,))),
]


@pytest.mark.full(except_first=3)
@pytest.mark.parametrize(("quorum", "shell"), list(zip(QUORUMS, itertools.cycle(("bash", "sh")))), ids=str)
def test_the_page_opens_a_key(quorum: tuple[str, str, tuple], shell: str, story: Story, tmp_path: Path) -> None:
    key, group, places = quorum
    number = [name for name, _threshold, _kinds in GROUPS].index(group)
    with contextlib.closing(Terminal(tmp_path, shell=shell, VAULT=story.vault)) as terminal:
        terminal.run("list")
        _take(terminal, story.key_ids[key], 2, number)
        for place in places:
            output = terminal.run("open share", PLACE=place, AGENT_KEY=story.agent_keys[group, place])
            assert output == f"share {place} is genuine. It opens a key of: Zoë's mail\n"
        terminal.run("open key")
        assert terminal.run("check key") == f"key.pem is the key {story.key_ids[key]}\n"
        private = [_openssl("pkey", "-in", path) for path in (terminal.folder / "key.pem", story.key_files[key])]
        assert private[0] == private[1]
        _check_modes(terminal.folder)


def test_all_keys_are_listed_with_what_the_next_step_needs(story: Story, terminal: Terminal) -> None:
    rows = [
        dict(line.strip().split(" = ", 1) for line in row.splitlines()) for row in terminal.run("list").split("\n\n")
    ]
    assert len(rows) == len(KEYS) * 2 * len(GROUPS)
    assert {row["KEY_ID"] for row in rows} == set(story.key_ids.values())
    assert [row["REVISION"] for row in rows[:6]] == ["2", "2", "2", "1", "1", "1"]
    first = {"owner": "Zoë's mail", "from": "mail1:/etc/ssl/private/mail.pem", "GROUP": "0"}
    assert first.items() <= rows[0].items()
    assert (rows[0]["needs"], rows[0]["agents"]) == ("2 of group admins", "1 agent 1, 2 agent 2, 3 agent 3")


def test_the_vault_is_not_touched_and_its_log_comes_along(story: Story, terminal: Terminal) -> None:
    files = sorted(story.vault.parent.iterdir())
    assert story.vault.with_name("vault.db-wal") in files
    before = [(path.read_bytes(), path.stat().st_mtime_ns) for path in files]
    terminal.run("list")
    assert sorted(story.vault.parent.iterdir()) == files
    assert [(path.read_bytes(), path.stat().st_mtime_ns) for path in files] == before


def test_each_key_gets_a_folder_of_its_own(story: Story, terminal: Terminal) -> None:
    terminal.run("list")
    folders = []
    for key_id in story.key_ids.values():
        _take(terminal, key_id)
        folders.append(terminal.folder)
        assert json.loads((terminal.folder / "record.json").read_bytes())["key_id"] == key_id
    assert len(set(folders)) == len(KEYS)


@pytest.fixture(name="token_story", scope="module")
def _token_story(tmp_path_factory: pytest.TempPathFactory) -> tuple[Story, dict[str, bytes]]:
    """Keys that were archived from SoftHSM, and such as other tokens wrap them: label to DER public key."""
    scene = story_lib.Scene(tmp_path_factory.mktemp("tokens"))
    scene.agents = token_scene.create_wrapping_agents(scene.folder / "agents")
    host = token_scene.Host(scene, "mail1", ("ops",))
    made = host.make(
        {"algorithm": "rsa-2048", "usage": "key_transport", "label": "rsa"},
        {"algorithm": "ec-p256", "usage": "key_agreement", "label": "ec"},
    )
    keys = [host.key("rsa"), host.key("ec")]
    host.machine.run("key_archive", keys=keys, key_owner="Zoë's mail", recovery_groups=scene.groups())
    public = dict(zip(("rsa", "ec"), made))
    for wrapping in ("aes-kw", "aes-kw-pkcs7", "aes-cbc-pad"):
        public[wrapping] = token_scene.archive_as_another_token(scene, wrapping)
    story = Story(scene.folder, scene.vault_path)
    for place, agent in enumerate(scene.agents, start=1):
        story.agent_keys["office", place] = agent.folder / "encryption.key"
        story.agent_keys["wrapping", place] = agent.folder / "wrapping.key"
    return story, public


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("label", ["rsa", "ec", "aes-kw", "aes-kw-pkcs7", "aes-cbc-pad"])
def test_the_page_opens_a_key_from_a_token(label: str, token_story: tuple, tmp_path: Path) -> None:
    story, public = token_story
    key_id = identity.key_id(public[label])
    with contextlib.closing(Terminal(tmp_path, VAULT=story.vault)) as terminal:
        terminal.run("list")
        _take(terminal, key_id)
        for place in (3, 1):
            terminal.run("open share", PLACE=place, AGENT_KEY=story.agent_keys["office", place])
        with pytest.raises(StepFailed):
            terminal.run("open session key", WRAPPING_KEY=story.agent_keys["wrapping", 2])
        terminal.run("open session key", WRAPPING_KEY=story.agent_keys["wrapping", 1])
        terminal.run("open key")
        session_key = terminal.folder / "session-key"
        genuine = session_key.read_text()
        session_key.write_text("0" * 64)
        with pytest.raises(StepFailed):
            terminal.run("unwrap")
        session_key.write_text(genuine)
        terminal.run("open key")
        terminal.run("unwrap")
        terminal.run("check key")
        assert _openssl("pkey", "-in", terminal.folder / "key.pem", "-pubout", "-outform", "DER") == public[label]
        _check_modes(terminal.folder)
        # A share that was edited does not prove its session key.
        share = terminal.folder / "share-1.txt"
        share.write_text(share.read_text().replace("key-owner: ", "key-owner: another "))
        with pytest.raises(StepFailed):
            terminal.run("open session key")


def test_one_agent_of_two_opens_nothing(story: Story, terminal: Terminal) -> None:
    terminal.run("list")
    _take(terminal, story.key_ids["rsa"])
    terminal.run("open share", PLACE=1, AGENT_KEY=story.agent_keys["admins", 1])
    with pytest.raises(StepFailed):
        terminal.run("open key")
    with pytest.raises(StepFailed):
        terminal.run("open share", PLACE=2, AGENT_KEY=story.agent_keys["admins", 1])
    assert not (terminal.folder / "share-2.txt").exists()
    # A cheat: the threshold is lowered, so that the share's last line is taken for the key-encryption key.
    share = terminal.folder / "share-1.txt"
    share.write_text(share.read_text().replace("threshold: 2", "threshold: 1"))
    with pytest.raises(StepFailed):
        terminal.run("open key")


@pytest.fixture(name="opened", scope="module")
def _opened(story: Story, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Terminal]:
    """A shell in which every step for a key of the group ``admins`` was done."""
    with contextlib.closing(Terminal(tmp_path_factory.mktemp("opened"), VAULT=story.vault)) as terminal:
        terminal.run("list")
        _take(terminal, story.key_ids["p256"])
        for place in (2, 1):
            terminal.run("open share", PLACE=place, AGENT_KEY=story.agent_keys["admins", place])
        terminal.run("open key")
        terminal.run("check key")
        yield terminal


def _another_owner(record: bytes) -> bytes:
    return record.replace("Zoë".encode(), b"Joe")


def _last_digit(text: bytes) -> bytes:
    return text[:-2] + (b"0" if text[-2:-1] != b"0" else b"1") + b"\n"


def _short(share: bytes) -> bytes:
    return share[:-2] + b"\n"


def _empty(_content: bytes) -> bytes:
    return b""


def _with_another_private_half(key: bytes) -> bytes:
    """The public half stays, and ``openssl pkey -pubout`` shows it."""
    start = key.index(b"\x04\x20") + 2
    return key[: start + 31] + bytes([key[start + 31] ^ 1]) + key[start + 32 :]


@pytest.mark.parametrize(
    ("step", "file", "change"),
    [
        *(("open share", "share-1.der", change) for change in (_last_digit, _empty)),
        *(("open share", "record.json", change) for change in (_another_owner, _empty)),
        *(("open key", "share-1.txt", change) for change in (_last_digit, _short, _empty)),
        *(("open key", "sealed.der", change) for change in (_last_digit, _empty)),
        *(("check key", "key.der", change) for change in (_with_another_private_half, _last_digit, _empty)),
    ],
)
def test_a_step_with_a_wrong_file_says_stop(
    step: str, file: str, change: Callable[[bytes], bytes], opened: Terminal
) -> None:
    path = opened.folder / file
    kept = {path: path.read_bytes() for path in opened.folder.iterdir()}
    changed = change(kept[path])
    assert changed != kept[path]
    path.write_bytes(changed)
    try:
        with pytest.raises(StepFailed):
            opened.run(step)
    finally:
        for original, content in kept.items():
            original.write_bytes(content)


@pytest.mark.parametrize(
    ("step", "variable", "value"),
    [
        *(("list", "VAULT", value) for value in ("", "/nowhere", "/bin/sh")),
        *(("take", name, value) for name in ("KEY_ID", "REVISION", "GROUP") for value in ("", "9")),
        *(("open share", "PLACE", value) for value in ("", "2", "7")),
        ("open share", "AGENT_KEY", "/nowhere"),
        *(("check key", "KEY_ID", value) for value in ("", "0" * 64)),
    ],
)
def test_a_step_with_a_wrong_variable_says_stop(
    step: str, variable: str, value: str, story: Story, terminal: Terminal
) -> None:
    terminal.run("list")
    _take(terminal, story.key_ids["p256"])
    terminal.run("open share", PLACE=1, AGENT_KEY=story.agent_keys["admins", 1])
    with pytest.raises(StepFailed):
        terminal.run(step, **{variable: value})


def _copy(story: Story, path: Path) -> sqlite3.Connection:
    """A copy of the vault in which everything can be changed."""
    copy = sqlite3.connect(path)
    with contextlib.closing(sqlite3.connect(story.vault)) as vault:
        vault.backup(copy)
    for (trigger,) in copy.execute("SELECT name FROM sqlite_master WHERE type = 'trigger'").fetchall():
        copy.execute(f"DROP TRIGGER {trigger}")
    return copy


def test_a_share_that_is_missing_is_named_and_the_others_taken(
    story: Story, terminal: Terminal, tmp_path: Path
) -> None:
    """They open the key; without the sealed key nothing does."""
    vault, key_id = tmp_path / "missing.db", story.key_ids["rsa"]
    with contextlib.closing(_copy(story, vault)) as copy:
        row = copy.execute("SELECT content FROM object WHERE path = ?", (f"records/{key_id}/2",)).fetchone()
        record = json.loads(row[0])
        first = record["groups"][0]["agents"][0]
        copy.execute("DELETE FROM object WHERE path = ?", (f"shares/{first['agent_id']}/{first['share']}",))
        copy.commit()
        terminal.run("list", VAULT=vault)
        assert "not in the vault: the share of agent 1\n" in _take(terminal, key_id, 2)
        for place in (2, 3):
            terminal.run("open share", PLACE=place, AGENT_KEY=story.agent_keys["admins", place])
        terminal.run("open key")
        terminal.run("check key")
        copy.execute("DELETE FROM object WHERE path = ?", (f"sealed/{record['sealed_key']}",))
        copy.commit()
    terminal.run("list")
    with pytest.raises(StepFailed):
        _take(terminal, key_id, 2)


def test_records_that_are_none_hide_no_other(story: Story, terminal: Terminal, tmp_path: Path) -> None:
    vault, key_id = tmp_path / "forged.db", story.key_ids["rsa"]
    with contextlib.closing(_copy(story, vault)) as copy:
        junk = ("no JSON", "[]", "7", '{"groups":7}', '{"groups":["x"]}', '{"groups":[{"agents":["x\\u001b[2J",7]}]}')
        forged = [(f"records/{key_id}/{number}", text.encode()) for number, text in enumerate(junk, start=3)]
        copy.executemany("INSERT INTO object (path, content) VALUES (?, ?)", forged)
        copy.commit()
    listed = terminal.run("list", VAULT=vault)
    assert listed.count("owner = Zoë's mail") == len(KEYS) * 2 * len(GROUPS) and "\033" not in listed


def test_every_shell_block_of_the_pages_has_a_name() -> None:
    assert sum(page.read_text().count("```sh\n") for page in PAGES) == len(STEPS)
