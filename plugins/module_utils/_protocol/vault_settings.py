# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and result rows of vault_settings, which runs on the controller."""

from __future__ import annotations

from typing import Any, TypedDict


class SettingItem(TypedDict):
    """An item of ``settings``."""

    path: str
    data: dict[str, Any] | None
    secret: list[str]
    state: str
    any_will_do: bool
    at_least: bool


class Options(TypedDict):
    """The options of vault_settings."""

    settings: list[SettingItem]
    secret_id_of: str | None
    readme: bool


class Row(TypedDict):
    """The outcome for one setting, or for the README."""

    path: str
    changed: bool
    existed: bool
    #: The names of the fields that differed.
    fields: list[str]
