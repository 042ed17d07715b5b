# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Whether a certificate or CSR is signed by a key. The CA needs the same check, so its code is in module_utils."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.certificate_signature import is_signed_by

__all__ = ["is_signed_by"]
