# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The places of a task of data_recovery: what it reads and what it writes, and that they lie apart.

An output is never a source, a key, a certificate, a list of the sealed folder, part of the state folder or another
output, and none of them lies in another: the report is an output like those of the sources.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import Source
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.sealed import sealed_names
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.data_recovery import Options


@dataclass(frozen=True)
class Places:
    """Absolute paths, each in its one spelling.

    Attributes:
        sources: with their outputs.
        state_dir: where the host's state is.
        report: the file that gets a line for every item, or None.
        overview: the file for people, or None.
        folder: the one that is sealed, or None.
    """

    sources: Sequence[Source]
    state_dir: str
    report: str | None = None
    overview: str | None = None
    folder: str | None = None


def read(params: Options) -> Places:
    """The options that name places.

    Raises:
        OptionError: a path is not absolute, or an output lies in what is read or in another output.
    """
    sources = []
    for number, item in enumerate(params["sources"]):
        src = read_path(item["src"], f"sources[{number}].src")
        dest = read_path(item["dest"], f"sources[{number}].dest")
        files = tuple(item.get("files") or ())
        if files and item["kind"] != "ntfs":
            raise OptionError(f"sources[{number}].files: applies only to an NTFS volume; set kind: ntfs")
        sources.append(Source(src, dest, item["kind"], files))
    report = params.get("report")
    overview = params.get("overview")
    seal = params.get("seal")
    places = Places(
        sources,
        _receipts.choose_state_dir(params["state_dir"]),
        None if report is None else read_path(report, "report"),
        None if overview is None else read_path(overview, "overview"),
        None if seal is None else read_path(seal["folder"], "seal.folder"),
    )
    _require_apart(_find_read(params, places), _find_written(places))
    return places


def read_path(path: str, option: str) -> str:
    """A path in its one spelling.

    Raises:
        OptionError: it is not absolute.
    """
    if not os.path.isabs(path) or "\0" in path or "\n" in path or ".." in path.split("/"):
        raise OptionError(f"{option}: give an absolute path, without '..'")
    return "/" + os.path.normpath(path).lstrip("/")


def _find_read(params: Options, places: Places) -> dict[str, str]:
    """Every place that nothing may be written to, with the option that names it."""
    places_ = {os.path.normpath(os.path.abspath(places.state_dir)): "state_dir"}
    named = [(f"keys[{number}]", item["key"]) for number, item in enumerate(params.get("keys") or ())]
    for number, item in enumerate(params.get("keys") or ()):
        named += [(f"keys[{number}].certificates", path) for path in item["certificates"]]
    seal = params.get("seal")
    if seal:
        named.append(("seal.signing_key", seal["signing_key"]))
        named.append(("seal.signing_certificate", seal["signing_certificate"]))
    # A key on a token, and a certificate as text, are no files.
    places_.update((os.path.normpath(path), option) for option, path in named if os.path.isabs(path))
    places_.update((source.src, f"sources[{number}].src") for number, source in enumerate(places.sources))
    return places_


def _find_written(places: Places) -> dict[str, str]:
    named = [(f"sources[{number}].dest", source.dest) for number, source in enumerate(places.sources)]
    named += [(name, path) for name, path in (("report", places.report), ("overview", places.overview)) if path]
    if places.folder:
        named += [("seal: one of its lists", os.path.join(places.folder, name)) for name in sealed_names.ALL]
    options: dict[str, str] = {}
    for option, path in named:
        if path in options:
            raise OptionError(f"{option}: {path} is also the path of {options[path]}; give another path")
        options[path] = option
    return options


def _require_apart(read_from: dict[str, str], written_to: dict[str, str]) -> None:
    for inner, others in ((read_from, written_to), (written_to, read_from), (written_to, written_to)):
        for path, option in inner.items():
            for above in _list_ancestors(path):
                if above in others and not (inner is others and above == path):
                    how = "is also" if above == path else f"is inside {above}, which is"
                    raise OptionError(
                        f"{option}: {path} {how} {others[above]}; an output must not overlap an input or another "
                        "output, so give another path"
                    )


def _list_ancestors(path: str) -> Iterator[str]:
    """The path, and all folders above it."""
    while path not in ("/", ""):
        yield path
        path = os.path.dirname(path)
