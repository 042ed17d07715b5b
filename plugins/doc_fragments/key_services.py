# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The option keys of key_services, which provisioned_keys shares."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
options:
  keys:
    description: The keys.
    type: list
    elements: dict
    required: true
    suboptions:
      key:
        description: Key reference. A key on a token is identified only by its certificate.
        type: str
        required: true
      passphrase:
        description: Passphrase of the key file, or password of the keystore.
        type: str
      certificate:
        description: Absolute path of the certificate, followed by its chain. It may be the key's own file.
        type: path
      leaf:
        description: Absolute path for a copy of the certificate without its chain.
        type: path
      chain:
        description:
          - Absolute path for a copy of the chain without the leaf certificate.
          - If O(keys[].certificate) contains no chain, the chain in this file is kept as long as it matches the
            certificate's issuer.
        type: path
      fullchain:
        description: Absolute path for a copy of the certificate followed by its chain.
        type: path
      reload:
        description: Names of the services to reload. They are only returned in the results.
        type: list
        elements: str
        default: []
      restart:
        description: Names of the services to restart. They are only returned in the results.
        type: list
        elements: str
        default: []
"""
