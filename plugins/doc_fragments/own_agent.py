# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A recovery agent's name and keys, on their own machine. The signing key is in options.SIGNING_KEY."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
options:
  agent:
    description: The agent's name in the recovery groups.
    type: str
    required: true
  encryption_key:
    description: >-
      Key reference of the agent's encryption key on this machine, a path or the C(pkcs11:) URI of a key on a smart
      card. A key on a card never leaves it.
    type: str
    required: true
  encryption_key_passphrase:
    description: Passphrase of O(encryption_key) in a file.
    type: str
  encryption_key_pin:
    description: >-
      User PIN of the smart card that holds O(encryption_key), unless the URI has C(pin-source). The module tries the
      PIN only once, and logs in to each card only once.
    type: str
  wrapping_key:
    description: >-
      Key reference of the agent's wrapping key on this machine, which must match their
      O(keyops.lifecycle.key_archive#module:recovery_groups[].agents[].wrapping_certificate). Needed for keys that were
      archived from a token.
    type: str
  wrapping_key_passphrase:
    description: Passphrase of O(wrapping_key) in a file.
    type: str
  wrapping_key_pin:
    description: >-
      User PIN of the smart card that holds O(wrapping_key), unless the URI has C(pin-source). The module tries the PIN
      only once, and logs in to each card only once.
    type: str
  post_quantum_key:
    description: >-
      Path of the agent's ML-KEM key, which must match their
      O(keyops.lifecycle.key_archive#module:recovery_groups[].agents[].post_quantum_certificate). Needed for shares that
      have the post-quantum layer. The default is C(post-quantum.key)
      in the directory of O(encryption_key).
    type: path
  post_quantum_key_passphrase:
    description: Passphrase of O(post_quantum_key). The default is O(encryption_key_passphrase).
    type: str
"""
