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

    state_dir = _receipts.choose_state_dir(params["state_dir"])
    report = _read_optional_path(params.get("report"), "report")
    overview = _read_optional_path(params.get("overview"), "overview")
    seal = params.get("seal")
    sealed_directory = None
    if seal is not None:
        sealed_directory = read_path(seal["folder"], "seal.folder")

    task_paths = Places(sources, state_dir, report, overview, sealed_directory)
    _require_apart(_find_read(params, task_paths), _find_written(task_paths))
    return task_paths


def read_path(path: str, option: str) -> str:
    """A path in its one spelling.

    Raises:
        OptionError: it is not absolute.
    """
    if not os.path.isabs(path) or "\0" in path or "\n" in path or ".." in path.split("/"):
        raise OptionError(f"{option}: give an absolute path, without '..'")
    return "/" + os.path.normpath(path).lstrip("/")


def _read_optional_path(path: str | None, option: str) -> str | None:
    """Return the normalized form of a path option, or None if the option is not set."""
    if path is None:
        return None
    return read_path(path, option)


def _find_read(params: Options, task_paths: Places) -> dict[str, str]:
    """Every place that nothing may be written to, with the option that names it."""
    option_by_path = {os.path.normpath(os.path.abspath(task_paths.state_dir)): "state_dir"}
    for option, value in _list_key_options(params):
        if os.path.isabs(value):  # otherwise it is a key on a token, or a certificate as text
            option_by_path[os.path.normpath(value)] = option
    for number, source in enumerate(task_paths.sources):
        option_by_path[source.src] = f"sources[{number}].src"
    return option_by_path


def _list_key_options(params: Options) -> list[tuple[str, str]]:
    """Return the name and value of each option that specifies a key or a certificate."""
    keys = params.get("keys") or ()
    options = [(f"keys[{number}]", item["key"]) for number, item in enumerate(keys)]
    for number, item in enumerate(keys):
        for path in item["certificates"]:
            options.append((f"keys[{number}].certificates", path))

    seal = params.get("seal")
    if seal:
        options.append(("seal.signing_key", seal["signing_key"]))
        options.append(("seal.signing_certificate", seal["signing_certificate"]))
    return options


def _find_written(task_paths: Places) -> dict[str, str]:
    outputs = [(f"sources[{number}].dest", source.dest) for number, source in enumerate(task_paths.sources)]
    if task_paths.report:
        outputs.append(("report", task_paths.report))
    if task_paths.overview:
        outputs.append(("overview", task_paths.overview))
    if task_paths.folder:
        for name in sealed_names.ALL:
            outputs.append(("seal: one of its lists", os.path.join(task_paths.folder, name)))

    option_by_path: dict[str, str] = {}
    for option, path in outputs:
        if path in option_by_path:
            raise OptionError(f"{option}: {path} is also the path of {option_by_path[path]}; give another path")
        option_by_path[path] = option
    return option_by_path


def _require_apart(inputs: dict[str, str], outputs: dict[str, str]) -> None:
    _require_outside(inputs, outputs)
    _require_outside(outputs, inputs)
    _require_outside(outputs, outputs)


def _require_outside(option_by_path: dict[str, str], others: dict[str, str]) -> None:
    """Raise OptionError if a path equals, or is inside, a path in ``others``. No entry is compared with itself."""
    for path, option in option_by_path.items():
        for ancestor in _list_ancestors(path):
            is_same_entry = option_by_path is others and ancestor == path
            if is_same_entry or ancestor not in others:
                continue
            relation = "is also" if ancestor == path else f"is inside {ancestor}, which is"
            raise OptionError(
                f"{option}: {path} {relation} {others[ancestor]}; an output must not overlap an input or another "
                "output, so give another path"
            )


def _list_ancestors(path: str) -> Iterator[str]:
    """The path, and all folders above it."""
    while path not in ("/", ""):
        yield path
        path = os.path.dirname(path)
