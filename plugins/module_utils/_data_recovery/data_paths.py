# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the input and output paths of a data_recovery task, and check that they do not overlap.

An output is never a source, a key, a certificate, a checksum list or summary of the sealed directory, a part of the
state directory or another output. No output contains any of these or is inside one. The reports count as outputs.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from .._base import receipt_files
from .._base.errors import OptionError
from .._protocol.data_recovery import Options
from .decryption.item_outcomes import Source
from .decryption.sealed import sealed_names


@dataclass(frozen=True)
class TaskPaths:
    """The normalized absolute paths of a task.

    Attributes:
        sources: The sources, each with its output path.
        state_dir: The host's state directory.
        report: The JSON report with one line per item, if requested.
        overview: The human-readable overview, if requested.
        sealed_directory: The directory to seal with a signed summary, if requested.
    """

    sources: Sequence[Source]
    state_dir: str
    report: str | None = None
    overview: str | None = None
    sealed_directory: str | None = None


def read_task_paths(params: Options) -> TaskPaths:
    """Validate and return the input, output, report and state paths in the options of the module data_recovery.

    Raises:
        OptionError: A path is not absolute, or an output overlaps an input or another output.
    """
    sources = []
    for number, item in enumerate(params["sources"]):
        src = normalize_path(item["src"], f"sources[{number}].src")
        dest = normalize_path(item["dest"], f"sources[{number}].dest")
        files = tuple(item.get("files") or ())
        if files and item["kind"] != "ntfs":
            raise OptionError(f"sources[{number}].files: applies only to an NTFS volume; set kind: ntfs")
        sources.append(Source(src, dest, item["kind"], files))

    state_dir = receipt_files.choose_state_dir(params["state_dir"])
    report = _normalize_optional_path(params.get("report"), "report")
    overview = _normalize_optional_path(params.get("overview"), "overview")
    seal = params.get("seal")
    sealed_directory = None
    if seal is not None:
        sealed_directory = normalize_path(seal["folder"], "seal.folder")

    task_paths = TaskPaths(sources, state_dir, report, overview, sealed_directory)
    _require_no_overlap(_map_inputs(params, task_paths), _map_outputs(task_paths))
    return task_paths


def normalize_path(path: str, option: str) -> str:
    """Validate the path in the module option ``option``, and return it without ``.`` parts and redundant slashes.

    Raises:
        OptionError: The path is not absolute, or contains ``..``, a null character or a line break.
    """
    if not os.path.isabs(path) or "\0" in path or "\n" in path or ".." in path.split("/"):
        raise OptionError(f"{option}: give an absolute path, without '..'")
    return "/" + os.path.normpath(path).lstrip("/")


def _normalize_optional_path(path: str | None, option: str) -> str | None:
    """Validate an option's absolute path, and return it without ``.`` parts and redundant slashes; None if unset."""
    if path is None:
        return None
    return normalize_path(path, option)


def _map_inputs(params: Options, task_paths: TaskPaths) -> dict[str, str]:
    """Map each input path, to which nothing may be written, to the name of its option."""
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


def _map_outputs(task_paths: TaskPaths) -> dict[str, str]:
    """Map each output path to the name of its option, and raise OptionError if two outputs have the same path."""
    outputs = [(f"sources[{number}].dest", source.dest) for number, source in enumerate(task_paths.sources)]
    if task_paths.report:
        outputs.append(("report", task_paths.report))
    if task_paths.overview:
        outputs.append(("overview", task_paths.overview))
    if task_paths.sealed_directory:
        for name in sealed_names.ALL:
            outputs.append(("seal: one of its lists", os.path.join(task_paths.sealed_directory, name)))

    option_by_path: dict[str, str] = {}
    for option, path in outputs:
        if path in option_by_path:
            raise OptionError(f"{option}: {path} is also the path of {option_by_path[path]}; give another path")
        option_by_path[path] = option
    return option_by_path


def _require_no_overlap(inputs: dict[str, str], outputs: dict[str, str]) -> None:
    """Raise OptionError if an output overlaps an input or another output. Both arguments map paths to option names."""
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
    """Yield the path and all of its parent directories except the root."""
    while path not in ("/", ""):
        yield path
        path = os.path.dirname(path)
