# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of vault_revocation."""

from __future__ import annotations

from ..modules.vault_revocation import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.vault_actions import VaultServerAction
from ..plugin_utils._tasks.vault_revocation import run


class ActionModule(VaultServerAction):
    """Revoke certificates with the PKI secrets engine of a vault server."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.REVOCATION,))
    process = staticmethod(run)
