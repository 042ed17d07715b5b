# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""EFS files after the loss of their keys, through ansible-playbook.

Two generations of a user's key and a data recovery agent's key are generated here, archived, and certified by openssl
with what Windows asks for, and nothing more. mkntfs and ntfs-3g make a volume with files for these certificates; the
keys are destroyed. Then a quorum gives back the user's history, of which nothing touches the disk, and the agent's key,
which goes into a file. Every file is compared byte by byte.
"""

from __future__ import annotations

import hashlib
import json
import subprocess
from dataclasses import dataclass, field
from pathlib import Path

import pytest
import yaml
from encrypted_data.efs_image import CIPHERS, EfsFile, build_content, create_image
from hsm import tokens
from leak_hunt import hunter, key_numbers
from leak_hunt.needles import Secret
from plays import host_side, story
from plays.local_play import Controller, task

PAGE = Path(__file__).resolve().parents[3] / "docs/reference/data-recovery.md"
OWNERS = {"anna-2023": "anna", "anna-2025": "anna", "dra": "recovery-desk"}
PURPOSES = {"anna-2023": "msEFS", "anna-2025": "msEFS", "dra": "msEFSRecovery"}


@dataclass
class Case:
    """The story as it was played: folders, the files of the volume by name, and what the tasks returned."""

    folder: Path
    files: dict[str, EfsFile]
    key_ids: dict[str, str]
    sums: list[str]
    first: dict = field(default_factory=dict)
    again: dict = field(default_factory=dict)
    by_agent: dict = field(default_factory=dict)
    key_files: list[str] = field(default_factory=list)
    secrets: list[Secret] = field(default_factory=list, repr=False)

    def row(self, name: str, source: int = 0) -> dict:
        """What a task returned of one source."""
        return getattr(self, name)["results"][source]

    def expect(self, dest: Path, names: set[str]) -> None:
        """Exactly these files are there, byte for byte, with mode 0600 or, sealed, 0400."""
        files = {str(path.relative_to(dest)): path for path in dest.rglob("*") if path.is_file()}
        assert set(files) == names
        for name, path in files.items():
            assert path.read_bytes() == self.files[name].content, name
            assert path.stat().st_mode & 0o177 == 0 and path.parent.stat().st_mode & 0o077 == 0


def sum_of(path: Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest()


def enrol(scene: story.Scene, host: story.Machine, keys: Path) -> None:
    """Generate, archive, and request certificates; a nonsigning key is certified when it is archived."""
    places = {name: {"key": str(keys / f"{name}.key")} for name in OWNERS}
    host.run(
        "private_key",
        keys=[{**item, "usage": "key_transport", "algorithm": "rsa-2048"} for item in places.values()],
    )
    archive(scene, host, keys)
    requests = [
        {**item, "path": str(keys / f"{name}.csr"), "subject": f"CN={name}", "extended_key_usage": [PURPOSES[name]]}
        for name, item in places.items()
    ]
    host.run("csr", keys=requests)


def archive(scene: story.Scene, host: story.Machine, keys: Path) -> None:
    for owner in set(OWNERS.values()):
        owned = [{"key": str(keys / f"{name}.key")} for name in OWNERS if OWNERS[name] == owner]
        host.run("key_archive", keys=owned, key_owner=owner, recovery_groups=scene.groups())


def ask(scene: story.Scene, host: story.Machine, owner: str) -> str:
    """For the owner's whole history, with two approvals; returns the request's ID."""
    about = {"key_owner": owner, "reason": "the profile is lost", **scene.requester(host)}
    request_id = host.run("recovery_request", **about)["request_id"]
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, owner)
    return request_id


def of_the_page(places: dict[str, Path]) -> dict:
    """The task of docs/reference/data-recovery.md, with the places of this test."""
    section = PAGE.read_text().split("\n## EFS files\n")[1]
    text = section.split("```yaml\n")[1].split("```")[0]
    for written, place in places.items():
        assert text.count(written) == 1, written
        text = text.replace(written, str(place))
    (step,) = yaml.safe_load(text)
    return step


def issue(folder: Path, request: Path, certificate: Path) -> None:
    """What an enterprise CA does: it takes over what the request asks for."""
    authority, key = folder / "ca.pem", folder / "ca.key"
    if not authority.exists():
        story.create_key_and_certificate(key, authority, "authority", "EC:P-256", "keyCertSign")
    signed_by = ("-CA", authority, "-CAkey", key, "-copy_extensions", "copy", "-days", "30")
    host_side.openssl("x509", "-req", "-in", request, *signed_by, "-out", certificate)


def files_of(certificates: dict[str, str]) -> list[EfsFile]:
    old, new, agent = ([certificates[name]] for name in ("anna-2023", "anna-2025", "dra"))
    lost = [certificates["lost"]]
    return [
        EfsFile("Users/anna/2023/aes.txt", build_content("aes", 70000), old, agent),
        EfsFile("Users/anna/2023/triple.txt", build_content("triple", 5000), old, agent, "3DES"),
        EfsFile("Users/anna/2023/desx.txt", build_content("desx", 1024), old, cipher="DESX"),
        EfsFile("Users/anna/2025/Übersicht 1.txt", build_content("new", 3333), new, agent),
        EfsFile("Users/anna/2025/both.txt", build_content("both", 700), lost + new, agent),
        EfsFile("Users/anna/2025/none.txt", b"", new),
        EfsFile("Users/anna/2019/lost.txt", build_content("lost", 513), lost),
        EfsFile("Users/anna/plain.txt", b"not encrypted"),
    ]


@pytest.fixture(scope="module", name="case")
def _case(tmp_path_factory: pytest.TempPathFactory) -> Case:
    folder = tmp_path_factory.mktemp("efs")
    scene = story.create_scene(folder)
    host, controller = scene.machine("pc1"), Controller(folder)
    keys, state = host.folder / "keys", {"state_dir": str(host.folder / "state")}
    keys.mkdir(mode=0o700)
    enrol(scene, host, keys)
    for name in OWNERS:
        issue(folder, keys / f"{name}.csr", keys / f"{name}.pem")
    story.create_key_and_certificate(
        folder / "lost.key", folder / "lost.pem", "anna-2019", "RSA:2048", "keyEncipherment"
    )
    certificates = {name: (keys / f"{name}.pem").read_text() for name in OWNERS}
    files = files_of({**certificates, "lost": (folder / "lost.pem").read_text()})
    image, short = folder / "volume.ntfs", folder / "short.ntfs"
    create_image(image, files)
    short.write_bytes(image.read_bytes()[: (3 << 20) + 1000])
    public = [host_side.openssl("x509", "-in", keys / f"{name}.pem", "-noout", "-pubkey") for name in OWNERS]
    ids = [
        hashlib.sha256(host_side.openssl("pkey", "-pubin", "-outform", "DER", stdin=pem)).hexdigest() for pem in public
    ]
    case = Case(folder, {file.path: file for file in files}, dict(zip(OWNERS, ids)), [sum_of(image), sum_of(short)])

    for name in ("anna-2023", "anna-2025"):
        case.secrets += key_numbers.secrets_of(name, key_numbers.load((keys / f"{name}.key").read_bytes(), None))
    archive(scene, host, keys)
    scene.prove_once()
    host.run("private_key", keys=[{"key": str(keys / f"{name}.key"), "state": "absent"} for name in OWNERS])
    case.key_files = [path.name for path in keys.glob("*.key")]

    sealed, open_folder = folder / "case", folder / "by-agent"
    sources = [{"src": str(source), "dest": str(sealed / source.stem)} for source in (image, short)]
    requester = {name: str(value) for name, value in scene.requester(host).items()}
    from_request = task(
        "data_recovery",
        request_id=ask(scene, host, "anna"),
        sources=sources,
        seal={"folder": str(sealed), **requester},
        on_failure="report",
        **state,
    )
    agent_key = folder / "pc1" / "dra.key"
    back = [{"key_id": case.key_ids["dra"], "key": str(agent_key)}]
    host.run("key_recovery", request_id=ask(scene, host, "recovery-desk"), keys=back)
    places = {"/etc/keyops/dra.key": agent_key, "/etc/keyops/dra.pem": keys / "dra.pem"}
    from_file = of_the_page({**places, "/srv/evidence/pc1.ntfs": image, "/srv/cases/4711": open_folder})
    names = ("first", "again", "by_agent")
    tasks = [{**step, "register": name} for step, name in zip((from_request, from_request, from_file), names)]
    returned = "{{ {" + ", ".join(f"'{name}': {name}" for name in names) + "} | to_json }}"
    copied = {"content": returned, "dest": str(folder / "returned.json"), "mode": "0600"}
    controller.run(host, [*tasks, {"name": "note", "ansible.builtin.copy": copied}])
    for name, answer in json.loads((folder / "returned.json").read_text()).items():
        setattr(case, name, answer)
    return case


def for_certificates(case: Case, *names: str) -> set[str]:
    pems = [(case.folder / "pc1" / "keys" / f"{name}.pem").read_text() for name in names]
    return {path for path, file in case.files.items() if set(pems) & {*file.users, *file.agents}}


def test_the_keys_were_destroyed(case: Case) -> None:
    assert case.key_files == []


def test_the_certificates_are_as_windows_wants_them_and_no_more(case: Case) -> None:
    for name, usage in PURPOSES.items():
        text = host_side.openssl(
            "x509", "-in", case.folder / f"pc1/keys/{name}.pem", "-noout", "-ext", "extendedKeyUsage"
        )
        shown = text.decode().split("\n")[1].strip()
        assert shown == {"msEFS": "Microsoft Encrypted File System", "msEFSRecovery": "1.3.6.1.4.1.311.10.3.4.1"}[usage]


def test_the_users_files_come_out_straight_from_the_request(case: Case) -> None:
    opened = for_certificates(case, "anna-2023", "anna-2025")
    case.expect(case.folder / "case/volume", opened)
    row = case.row("first")
    assert row["kind"] == "ntfs" and row["changed"] and row["decrypted"] == len(opened)
    assert row["key_ids"] == {case.key_ids["anna-2023"]: 3, case.key_ids["anna-2025"]: 2}


def test_a_missing_generation_is_told_by_its_certificate(case: Case) -> None:
    (failure,) = case.row("first")["failures"]
    lost = host_side.openssl("x509", "-in", case.folder / "lost.pem", "-outform", "DER")
    assert failure["item"] == "Users/anna/2019/lost.txt" and failure["reason"] == "NoKeyForData"
    assert hashlib.sha1(lost).hexdigest() in failure["detail"]


def test_of_a_truncated_image_comes_what_is_in_it(case: Case) -> None:
    row = case.row("first", 1)
    assert row["items"] == case.row("first")["items"] and row["decrypted"] >= 1
    names = {str(path.relative_to(case.folder / "case/short")) for path in (case.folder / "case/short").rglob("*.txt")}
    assert len(names) == row["decrypted"]
    case.expect(case.folder / "case/short", names)


def test_a_second_run_changes_nothing(case: Case) -> None:
    assert case.first["changed"] and not case.again["changed"]
    assert [row["decrypted"] for row in case.again["results"]] == [row["decrypted"] for row in case.first["results"]]


def test_the_agents_key_opens_what_it_is_for(case: Case) -> None:
    opened = for_certificates(case, "dra")
    # An empty file needs no key.
    case.expect(case.folder / "by-agent", opened | {"Users/anna/2025/none.txt"})
    row = case.row("by_agent")
    assert row["key_ids"] == {case.key_ids["dra"]: len(opened)}
    assert {failure["reason"] for failure in row["failures"]} == {"NoKeyForData"} and row["failed"] == 2


def test_the_users_keys_are_nowhere(case: Case, tmp_path: Path) -> None:
    """Neither in the folder, nor in the vault, in what the plays printed, or in the host's state."""
    assert len(case.secrets) == 12
    assert not hunter.search(hunter.files_below(case.folder, "efs"), case.secrets, tmp_path)
    # The search finds what is there: the agent's key, which went into a file.
    agent = key_numbers.load((case.folder / "pc1/dra.key").read_bytes(), None)
    assert hunter.search(hunter.files_below(case.folder, "efs"), key_numbers.secrets_of("dra", agent), tmp_path)


def test_the_sources_are_untouched(case: Case) -> None:
    assert [sum_of(case.folder / name) for name in ("volume.ntfs", "short.ntfs")] == case.sums


def test_the_sealed_folder_verifies_from_outside(case: Case) -> None:
    command = ["sha256sum", "--check", "--strict", "--quiet", "outputs.sha256"]
    subprocess.run(command, cwd=case.folder / "case", check=True)


def test_a_key_that_stays_on_its_token(tmp_path: Path) -> None:
    """It opens each file's key, and the content is decrypted here."""
    key, certificate, image = (tmp_path / name for name in ("key.pem", "certificate.pem", "volume.ntfs"))
    story.create_key_and_certificate(key, certificate, "anna", "RSA:2048", "keyEncipherment")
    files = [
        EfsFile(f"{cipher}.bin", build_content(cipher, 9000), [certificate.read_text()], cipher=cipher)
        for cipher in CIPHERS
    ]
    create_image(image, files)
    token = tokens.softhsm(tmp_path / "token")
    pins = tokens.new_pins()
    named = ["--token", "card", "--label", "efs", "--id", "01", "--pin", pins["pin"]]
    for command in (
        ["--init-token", "--free", "--label", "card", "--so-pin", pins["so_pin"], "--pin", pins["pin"]],
        ["--import", str(key), *named],
    ):
        assert token.run(["softhsm2-util", *command]).returncode == 0
    key.unlink()
    item = {"key": token.uri("card", object="efs"), "pin": pins["pin"], "passphrase": None}
    source = {"src": str(image), "dest": str(tmp_path / "out"), "kind": "auto", "files": []}
    params = {"keys": [{**item, "certificates": [str(certificate)]}], "sources": [source], "seal": None}
    answer = token.call("data_recovery", **params, state_dir=str(tmp_path / "state"), report=None, request_id=None)
    (row,) = answer["results"]
    assert row["kind"] == "ntfs" and row["decrypted"] == len(CIPHERS) and not row["failed"]
    for file in files:
        assert (tmp_path / "out" / file.path).read_bytes() == file.content
