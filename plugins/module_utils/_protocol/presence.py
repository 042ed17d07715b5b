# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The step with which key_archive and applied_keys check the key files that only the vault's notes name."""

from __future__ import annotations

from .step import Step

#: The request has paths. The reply has, for each that the host could check, whether it exists.
CHECK_PRESENCE: Step[list[str], dict[str, bool], None] = Step("check_presence")
