# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The installed keyops-agent, or the program that KEYOPS_AGENT_EXE names, tested by Python for Windows.

Ansible does not run on Windows, so neither do the other tests' helpers. pytest.ini leaves them out, and makes
pytest import the installed wheel instead of the checkout.
"""

from __future__ import annotations

import ctypes
import importlib.metadata
import os
import shutil
import subprocess
import sysconfig
import tarfile
from collections.abc import Sequence
from pathlib import Path

import pytest
import yaml
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import spoken_code
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.letters import armour
from keyops_agent import directory

PROGRAM = Path(os.environ.get("KEYOPS_AGENT_EXE") or f"{sysconfig.get_path('scripts')}/keyops-agent.exe").resolve()
RECORDING = Path(__file__).parents[1] / "released/subjects/6be15c1.tar.xz"
NAME = "Łucja Müller"
PASSPHRASE = "Grüße aus Łódź im März"


def run(home: Path, *arguments: str | Path, typed: Sequence[str] = (), status: int = 0) -> str:
    """Run the program as a user with this home directory, check its exit status, and return its output."""
    lines = "".join(f"{line}\r\n" for line in typed)
    environment = {**os.environ, "USERPROFILE": str(home)}
    done = subprocess.run(
        [PROGRAM, *arguments], input=lines.encode(), env=environment, capture_output=True, check=False
    )
    output = (done.stdout + done.stderr).decode(errors="replace")
    assert done.returncode == status, output
    assert "Traceback" not in output
    return output


@pytest.fixture(scope="module", autouse=True)
def _desktop() -> None:
    """Start Wine's desktop process. If keyops-agent.exe started it, it would keep that program's pipes open."""
    ctypes.WinDLL("user32").GetDesktopWindow()


@pytest.fixture(scope="module")
def first_home(tmp_path_factory: pytest.TempPathFactory) -> Path:
    home = tmp_path_factory.mktemp("home")
    run(home, "enrol", NAME, typed=[PASSPHRASE, PASSPHRASE])
    return home


@pytest.fixture
def home(first_home: Path, tmp_path: Path) -> Path:
    """Another home, with a copy of the agent's directory. The default copy function crashes Wine 8."""
    return shutil.copytree(first_home, tmp_path / "new home é", copy_function=shutil.copyfile)


def test_the_version_is_that_of_the_wheel(tmp_path: Path) -> None:
    assert importlib.metadata.version("keyops-agent") in run(tmp_path, "--version")


def test_enrolment_writes_the_same_files_as_on_unix(first_home: Path) -> None:
    own = first_home / "keyops" / NAME
    assert yaml.safe_load((own / "agent.yml").read_bytes())["name"] == NAME
    assert len(list(own.glob("*.key"))) == 4
    assert not [path for path in own.iterdir() if b"\r" in path.read_bytes()]
    assert load_pem_private_key((own / "signing.key").read_bytes(), PASSPHRASE.encode())


def test_a_changed_passphrase_replaces_the_old_one(home: Path) -> None:
    new = "żółta łódź płynie über den See"
    run(home, "passphrase", typed=[PASSPHRASE, new, new])
    output = run(home, "check", typed=[PASSPHRASE, new])
    assert "Wrong passphrase" in output
    assert "The 4 keys" in output


def test_renewal_replaces_the_certificate_and_keeps_the_key(home: Path) -> None:
    own = home / "keyops" / NAME
    key = (own / "signing.key").read_bytes()
    certificate = (own / "signing.pem").read_bytes()
    run(home, "renew", typed=[PASSPHRASE])
    assert (own / "signing.key").read_bytes() == key
    assert (own / "signing.pem").read_bytes() != certificate


def test_a_missing_letter_is_named(home: Path) -> None:
    assert "missing.txt" in run(home, "answer", home / "missing.txt", status=1)


def test_a_recorded_letter_is_answered_when_it_is_dropped_on_the_program(tmp_path: Path) -> None:
    with tarfile.open(RECORDING) as archive:
        prefixes = ("./layered-repair/agents/", "./layered-repair/vault/letters/")
        members = [member for member in archive if member.name.startswith(prefixes)]
        archive.extractall(tmp_path, members, filter="data")
    agents = tmp_path / "layered-repair/agents"
    os.renames(agents / "quinn", tmp_path / "keyops/quinn")
    (letter,) = tmp_path.rglob("*.letter.txt")
    letter.write_bytes(letter.read_bytes().replace(b"\n", b"\r\n"))  # as a mail program saves it
    lost, successor, recipient = (directory.read(agents / name).key_ids for name in ("rosa", "sam", "pia"))
    officers_digest = spoken_code.hash_succession(lost[0], successor[0], successor[1], recipient[0])
    digests = [officers_digest, spoken_code.hash_agent(*recipient), spoken_code.hash_agent(*successor)]

    run(tmp_path, letter, typed=[spoken_code.format_code(digest) for digest in digests])

    (reply,) = letter.parent.glob("*.reply.txt")
    assert armour.join_parts(armour.read_parts(armour.REPLY, str(reply))).objects


def test_a_library_that_is_not_for_cards_is_loaded_and_refused(tmp_path: Path) -> None:
    library = Path(os.environ["SYSTEMROOT"], "system32/version.dll").as_posix()
    uri = f"pkcs11:token=card;object=signing?module-path={library}"
    output = run(tmp_path, "enrol", NAME, "--key", "signing", uri, status=1)
    assert "is not a PKCS#11 library" in output
