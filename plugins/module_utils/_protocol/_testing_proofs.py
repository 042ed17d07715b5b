# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of _testing_proofs."""

from __future__ import annotations

from typing import TypedDict


class Options(TypedDict):
    """The module's options."""

    agents: list[str]
