# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A rotation's state files are written in one form, and are read in the older forms too (docs/formats.md)."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation import replaced_keys, served_notes

KEY = "/etc/shop/tls.key"
KEY_ID = "a" * 64


@pytest.mark.parametrize(("version", "omitted"), [(3, []), (2, ["actions"])])
def test_served_note_of_an_earlier_format_is_read(tmp_path: Path, version: int, omitted: list[str]) -> None:
    note = served_notes.ServedNote(KEY_ID, "b" * 64, pending=True, running=("nginx",))
    served_notes.write(str(tmp_path), KEY, note)
    (path,) = tmp_path.glob("served/*.json")
    stored = json.loads(path.read_bytes())
    assert stored["format"] == "keyops-served/4"
    for name in ("seen", "finding", "first_installed", "instances", "announced", *omitted):
        del stored[name]

    path.write_bytes(canonical.dumps({**stored, "format": f"keyops-served/{version}"}))

    assert served_notes.read(str(tmp_path), KEY) == note


def test_replaced_key_without_the_controllers_time_has_the_hosts_time(tmp_path: Path) -> None:
    replaced_keys.add(str(tmp_path), KEY, KEY_ID, present=())
    path = Path(replaced_keys.get_state_file_path(str(tmp_path), KEY))
    stored = json.loads(path.read_bytes())
    (entry,) = stored["replaced"]
    assert entry.pop("controller_since") == entry["since"]

    path.write_bytes(canonical.dumps(stored))

    assert replaced_keys.read(str(tmp_path), KEY) == {KEY_ID: replaced_keys.Replacement(entry["since"], entry["since"])}
