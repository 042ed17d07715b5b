# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Resolve the destinations of data_recovery sources against a directory."""

from __future__ import annotations

DOCUMENTATION = r"""
name: sources_below
short_description: "Internal: Resolve the destinations of data_recovery sources against a directory"
version_added: 1.0.0
description:
  - Returns the sources, with the directory prepended to each relative C(dest).
author: keyops.lifecycle maintainers (@keyops)
positional: folder
options:
  _input:
    description: A list like C(keyops_data_sources).
    type: list
    elements: dict
    required: true
  folder:
    description: Path of the directory.
    type: str
    required: true
"""

EXAMPLES = r"""
- name: Decrypt into one directory
  keyops.lifecycle.data_recovery:
    sources: "{{ keyops_data_sources | keyops.lifecycle.sources_below('/srv/case-4712') }}"
    keys:
      - key: /etc/keyops/mail.key
"""

RETURN = r"""
_value:
  description: The list for the option C(sources) of M(keyops.lifecycle.data_recovery).
  type: list
  elements: dict
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any


def sources_below(sources: Sequence[Mapping[str, Any]], folder: str) -> list[dict[str, Any]]:
    """Return the option ``sources`` of the module data_recovery, with ``folder`` prepended to each ``dest`` path."""
    return [{**source, "dest": f"{folder}/{source['dest']}"} for source in sources]


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"sources_below": sources_below}
