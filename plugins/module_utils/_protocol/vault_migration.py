# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and result rows of vault_migration, which runs on the controller."""

from __future__ import annotations

from typing import TypedDict


class Options(TypedDict):
    """Empty: ``source`` and ``destination`` are vault options, which the action opens and removes."""


class Row(TypedDict):
    """The numbers of objects under one prefix."""

    prefix: str
    objects: int
    copied: int
    destroyed: int
