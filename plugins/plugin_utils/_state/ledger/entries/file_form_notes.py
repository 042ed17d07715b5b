# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Note how a host's file encodes an archived key, so that recovery writes it alike (docs/formats.md).

Each key has its own series on each host, because the files of one pattern differ, and outlive their application's
pruning only here. A note is an unverified claim. The host that writes the file decides what it may choose
(module_utils/_base/formats/key_file_formats.py).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import partial

from .....module_utils._base.formats import canonical, key_file_formats, paths
from .....module_utils._protocol.common import FileForm
from ...vault import numbered
from ...vault.contract import Vault
from . import notes

_FORMAT = "keyops-file-form/1"
_MEMBERS = ("place", "encoding", "alias", "profile")
#: In characters, for all members together. A larger note might not fit into a vault object.
_MAX_SIZE = 8192


def record(vault: Vault, host: str, forms: Mapping[str, FileForm]) -> None:
    """Store those forms of a host's keys, by key ID, that differ from their last notes."""
    known = read(vault, {key_id: [host] for key_id in forms})
    contents = {
        _name_series(key_id, host): partial(_dump, form)
        for key_id, form in forms.items()
        if _is_new(form, known.get(key_id)) and len("".join(map(str, form.values()))) <= _MAX_SIZE
    }
    if contents:
        numbered.add(vault, paths.file_form, contents)


def _is_new(form: FileForm, known: FileForm | None) -> bool:
    """Return whether a form needs a note. A key without any returns as PKCS#8 in PEM."""
    return form != known if known else form["encoding"] != key_file_formats.PEM


def read(vault: Vault, hosts_by_key: Mapping[str, Iterable[str]]) -> dict[str, FileForm]:
    """Return, by key ID, each key's form on the first of its hosts whose last note is valid."""
    key_ids = {_name_series(key_id, host): key_id for key_id, hosts in hosts_by_key.items() for host in hosts}
    if not key_ids:
        return {}

    series = numbered.read(vault, paths.file_form, key_ids)
    forms: dict[str, FileForm] = {}
    for name, key_id in key_ids.items():
        note = notes.load(series[name][-1], _FORMAT, _MEMBERS) if series[name] else None
        if note:
            form = FileForm(
                place=note["place"], encoding=note["encoding"], alias=note["alias"], profile=note["profile"]
            )
            forms.setdefault(key_id, form)
    return forms


def _name_series(key_id: str, host: str) -> str:
    return canonical.hash_bytes((key_id + notes.hash_host(host)).encode())


def _dump(form: FileForm, _number: int) -> bytes:
    return notes.dump(
        _FORMAT, place=form["place"], encoding=form["encoding"], alias=form["alias"], profile=form["profile"]
    )
