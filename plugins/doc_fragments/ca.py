# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The options that name a CA whose key is in a file or on a token."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
options:
  key:
    description: Key reference of the CA's key, a path or a C(pkcs11:) URI.
    type: str
    required: true
  key_passphrase:
    description: Passphrase of O(key) in a file.
    type: str
  key_pin:
    description: User PIN of the token that O(key) is on. It is tried once.
    type: str
  certificate:
    description: >-
      Path of the CA certificate in PEM format, optionally followed by its chain, in order towards the root. These
      certificates, except for a root, are returned with every issued certificate.
    type: path
    required: true
  records:
    description:
      - Directory for the CA's records of issued and revoked certificates, and for its CRL. Each CA key has a
        subdirectory, named after the first 16 digits of its key ID.
      - The default is C(ca-records) in the directory of O(certificate).
      - Give an absolute path. With a relative one, the CA signs no first CRL.
    type: path
  crl_days:
    description: Days from the signing of a CRL to its C(nextUpdate). A new CRL is due after a third of this period.
    type: int
    default: 30
  offline:
    description:
      - Whether the CA's host or key is usually absent.
      - If so, O(crl_days) is V(365) unless you set it, and a new CRL is due at most 60 days before the current one
        expires. The vault keeps a copy of the CA's certificate and CRL.
    type: bool
    default: false
    version_added: 1.3.0
"""
