# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse the files of recovery agents. An inventory names the same files for each host, so each is parsed once."""

from __future__ import annotations

import copy
import functools
from pathlib import Path

import yaml


def read(path: Path) -> object:
    """Return the content of a YAML file. The file is read on every call, so no change to it is missed."""
    return copy.deepcopy(parse(path.read_bytes()))


@functools.lru_cache(maxsize=1024)
def parse(content: bytes) -> object:
    """Return a parsed YAML document, which all callers share."""
    return yaml.safe_load(content)
