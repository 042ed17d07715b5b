# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The options of provisioned_keys: those of the modules that it runs, each list under its own name."""

from __future__ import annotations

from . import csr, key_archive, key_certificate, key_services, private_key


def _rename_option(fragment: type, name: str) -> str:
    """Return a doc fragment's YAML with its option ``keys`` renamed to ``name`` and made optional."""
    text = str(fragment.DOCUMENTATION).replace("\n  keys:", f"\n  {name}:", 1).replace("O(keys", f"O({name}")
    return text.replace("\n    required: true\n    suboptions:", "\n    default: []\n    suboptions:", 1)


class ModuleDocFragment:
    # With types, because ansible-test reads plain assignments without running them.
    DOCUMENTATION: str = _rename_option(private_key.ModuleDocFragment, "generate")
    ARCHIVE: str = _rename_option(key_archive.ModuleDocFragment, "archive")
    REQUEST: str = _rename_option(csr.ModuleDocFragment, "request")
    CERTIFY: str = _rename_option(key_certificate.ModuleDocFragment, "certify")
    SERVE: str = _rename_option(key_services.ModuleDocFragment, "serve")
