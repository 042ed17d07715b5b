# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Require that each CSR and certificate has a file of its own. Only a key and its own certificate may share one."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

from ..._base.errors import OptionError


@dataclass(frozen=True)
class Claim:
    """A file that is written for a key, and the option that names it."""

    key: str
    option: str
    path: str


def check(claims: Sequence[Claim], key_files: Iterable[str] = ()) -> None:
    """Raise OptionError unless every claim has an absolute path of its own that is not a key file."""
    for claim in claims:
        if not os.path.isabs(claim.path):
            raise OptionError(f"{claim.option}: {claim.path!r} is not an absolute path")
    for _claim, error in find_conflicts(claims, key_files):
        raise error


def find_conflicts(claims: Sequence[Claim], key_files: Iterable[str]) -> Iterator[tuple[Claim, OptionError]]:
    """Yield each claim whose file is a key file or has another claim, with its error. Symbolic links are followed."""
    real_key_files = set(map(os.path.realpath, key_files))
    real_paths = [os.path.realpath(claim.path) for claim in claims]
    counts = Counter(real_paths)
    for claim, real_path in zip(claims, real_paths):
        is_combined = claim.option == "certificate" and real_path == os.path.realpath(claim.key)
        if real_path in real_key_files and not is_combined:
            yield claim, explain_key_file(claim.option, claim.path)
        elif counts[real_path] > 1:
            yield claim, OptionError(f"{claim.option}: {claim.path} is named twice; give each file a path of its own")


def explain_key_file(option: str, path: str) -> OptionError:
    """Return the error for a CSR or certificate that would be written to a key file."""
    return OptionError(f"{option}: {path} is a key file; give each file a path of its own")
