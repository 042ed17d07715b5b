# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The inputs and results of decrypting one streamed source: a mailbox, a large file, a directory or a volume."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from .decryption.cms.decryptor import Decryptor
from .decryption.item_outcomes import Source, Tally
from .decryption.streamed_output import FileState


@dataclass
class SourceJob:
    """One source to decrypt, and the results that the decryption adds.

    Attributes:
        tally: Receives the outcome of every item.
        record_outcome: Records the outcome. It is called once, with the file states of the source and the output,
            before an output file is moved to its final path.
        changed: Whether anything was written, or would be in check mode, even if an error followed.
        output_paths: For a directory or a volume, the paths of the output files that are up to date.
    """

    source: Source
    keys: Sequence[Decryptor]
    check_mode: bool
    state_dir: str
    tally: Tally
    record_outcome: Callable[[FileState, FileState], object]
    changed: bool = False
    output_paths: set[str] = field(default_factory=set)
