# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The fixtures in tests/released/state and tests/released/subjects contain every format that their release added."""

from __future__ import annotations

import base64
import contextlib
import json
import re
import sqlite3
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.letters import armour

RELEASED = Path(__file__).parents[1] / "released"
#: These releases precede tests/released/state.
WITHOUT_STATE = {"a03f6f0", "0a87812"}
RELEASES = sorted({path.name.removesuffix(".tar.xz") for path in RELEASED.glob("*.tar.xz")} - WITHOUT_STATE)
#: Only the input of a digest. The fixtures have the resulting codes, which the tests of letters use.
NEVER_STORED = {"keyops-agent-code/1", "keyops-requests-code/1", "keyops-succession-code/1"}
#: Files whose formats have no identifier in plain text.
FILE_PATTERNS = [
    "*/vault/letters/outbox/*.letter.txt",
    "*/replies/*.reply.txt",
    "controller-state/keyops-controller/heads/*/all-*",
    "controller-state/keyops-controller/heads/*/????????????????-*",
    "fleet/ca/ca-records/*/issued/*.pem",
    "fleet/ca/ca-records/*/crl.pem",
    "fleet/ca/ca-records/*/crl.der",
    "fleet/*/state/certificates/*.pem",
    "fleet/*/state/refused/*.pem",
    "home/keyops/*/agent.yml",
]


@pytest.fixture(name="release", scope="module", params=RELEASES)
def _release(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(name="state", scope="module")
def _state(release: str, tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp(release)
    archives = [RELEASED / "state" / f"{release}.tar.xz", *RELEASED.glob(f"subjects/{release}.tar.xz")]
    for archive in archives:
        subprocess.run(["tar", "--extract", "--file", archive, "--directory", directory], check=True)
    return directory


def read_documents(directory: Path) -> Iterator[bytes]:
    """Yield JSON files, letters and vault objects, but not a vault's specification, which names every format."""
    for path in directory.rglob("*.json"):
        yield path.read_bytes()
    for path in directory.rglob("*.jsonl"):
        yield from path.read_bytes().splitlines()
    for path in directory.glob("*/vault/letters/*/*.letter.txt"):
        yield armour.join_parts(armour.read_parts(armour.LETTER, str(path))).header
    for path in directory.rglob("*.db"):
        with contextlib.closing(sqlite3.connect(path)) as database:
            for (content,) in database.execute("SELECT content FROM object"):
                if re.match(b'{"[a-z_A-Z]+":', content or b""):
                    yield content


def read_format(content: bytes) -> str | None:
    document = json.loads(content)
    if isinstance(document, list):  # a station's waiting.json
        return None
    if "payloadType" in document:
        document = json.loads(base64.b64decode(document["payload"]))
    return document.get("format")


def test_every_added_format_is_stored(release: str, state: Path) -> None:
    added = set((RELEASED / "state" / f"{release}.formats").read_text().split())
    stored = {read_format(content) for content in read_documents(state)}
    for index in state.rglob("revoked.index"):
        stored.add(index.read_text().split()[0])
    missing = added - NEVER_STORED - stored
    assert not missing


@pytest.mark.parametrize("pattern", FILE_PATTERNS)
def test_files_without_a_format_identifier_are_stored(state: Path, pattern: str) -> None:
    assert list(state.glob(pattern))
