# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The exceptions of filters, tests and lookups. ansible-core 2.19 has one class, and 2.23 deprecates its old names."""

from __future__ import annotations

from ansible import errors

if hasattr(errors, "AnsibleTemplatePluginError"):
    FilterFailed = errors.AnsibleTemplatePluginError
    LookupFailed = errors.AnsibleTemplatePluginError
else:
    FilterFailed = errors.AnsibleFilterError
    LookupFailed = errors.AnsibleLookupError
