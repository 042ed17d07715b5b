# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The inputs and results of decrypting one source of many items."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import Source, Tally
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.streamed_output import FileState


@dataclass
class Job:
    """One source, and what comes of it.

    Attributes:
        tally: gets every item.
        keep: is called once, with the states of source and output, before a file gets its name.
        changed: whether something was written, or would be; true also when an error came after it.
        files: of a folder or a volume, the paths of the files that are as they should be.
    """

    source: Source
    keys: Sequence[Decryptor]
    check_mode: bool
    state_dir: str
    tally: Tally
    keep: Callable[[FileState, FileState], object]
    changed: bool = False
    files: set[str] = field(default_factory=set)
