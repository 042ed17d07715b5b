# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The codec writes the bytes that a release wrote, and accepts no other shape."""

from __future__ import annotations

import contextlib
import importlib
import json
import sqlite3
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FormatError, UnknownVersion
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import codec

for _file in Path(codec.__file__).parent.glob("*.py"):
    importlib.import_module(f"{codec.__package__}.{_file.stem}")
KINDS = {kind.PAYLOAD_TYPE: kind for kind in codec.Statement.__subclasses__()}
ARCHIVES = sorted(Path(__file__).parents[5].glob("released/statements/*.tar.xz"))


@pytest.fixture(scope="module", params=ARCHIVES, ids=lambda path: path.name.partition(".")[0])
def stored(request, tmp_path_factory):
    """Type and payload of each statement in the release's vaults."""
    directory = tmp_path_factory.mktemp("released")
    subprocess.run(["tar", "--extract", "--file", str(request.param), "--directory", str(directory)], check=True)
    found = []
    for path in directory.rglob("*.db"):
        with contextlib.closing(sqlite3.connect(path)) as database:
            for name, content in database.execute("SELECT path, content FROM object"):
                if name.rpartition("/")[0] == "signing":  # the register, without the notes below it
                    content = canonical.decode_base64(json.loads(content)["proof"])
                if content.startswith(b'{"payload":'):
                    envelope = json.loads(content)
                    found.append((KINDS[envelope["payloadType"]], canonical.decode_base64(envelope["payload"])))
                elif name.startswith("events/"):
                    found.append((KINDS["application/vnd.keyops.event.v1+json"], content))
    return found


def test_stored_statements_are_written_again_byte_for_byte(stored):
    absent = {"destruction", "recovered-data", "answer"}  # two are files, and no release has written the third
    assert {kind.FORMAT for kind in set(KINDS.values()) - dict(stored).keys()} == absent
    for kind, payload in stored:
        statement = kind.parse(payload)
        if b'"keyops-handover/2"' in payload:
            statement = replace(statement, is_layered=True)
        assert statement.dump() == payload


def list_misshapen(value):
    """The value with one member missing, added or of another type, at any depth."""
    yield from (other for other in (None, True, 7, "x", [], {}) if other.__class__ is not value.__class__)
    if isinstance(value, dict):
        yield {**value, "more": 1}
        for name, member in value.items():
            yield {other: item for other, item in value.items() if other != name}
            yield from ({**value, name: changed} for changed in list_misshapen(member))
    elif isinstance(value, list) and value:
        yield from ([changed, *value[1:]] for changed in list_misshapen(value[0]))


def test_no_other_shape_is_accepted(stored):
    largest = {json.loads(item[1])["format"]: item for item in sorted(stored, key=lambda item: len(item[1]))}
    for kind, payload in largest.values():
        value = json.loads(payload)
        with pytest.raises(UnknownVersion):
            kind.parse(canonical.dumps({**value, "format": f"keyops-{kind.FORMAT}/{kind.LATEST + 1}"}))
        for changed in list_misshapen(value):
            with pytest.raises(FormatError):
                kind.parse(canonical.dumps(changed))
