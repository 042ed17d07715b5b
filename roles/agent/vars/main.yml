# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
__keyops_agent_purposes:
  - name: encryption
    key: "{{ keyops_agent_encryption_key }}"
    usage: "{{ keyops_agent_encryption_algorithm.startswith('rsa') | ternary('key_transport', 'key_agreement') }}"
    algorithm: "{{ keyops_agent_encryption_algorithm }}"
  - name: signing
    key: "{{ keyops_agent_signing_key }}"
    usage: signature
    algorithm: "{{ keyops_agent_signing_algorithm }}"
  - name: wrapping
    key: "{{ keyops_agent_wrapping_key }}"
    usage: key_transport
    algorithm: "{{ keyops_agent_wrapping_algorithm }}"

# A key file has a passphrase, and a smart card has a PIN.
__keyops_agent_keys: >-
  {{ __keyops_agent_purposes | selectattr('key') | keyops.lifecycle.agent_keys(keyops_agent, keyops_agent_dir,
     {'passphrase': keyops_agent_passphrase | default(none), 'pin': __keyops_agent_card_pin | default(none, true),
      'accept_findings': keyops_agent_accept_findings}) }}
# The modules' released options take a passphrase only for a key in a file, and a PIN only for one on a smart card.
keyops_agent_on_card: "(?i)pkcs11:"
__keyops_agent_wants_pin: "(?i)pkcs11:(?!.*pin-source=)"
__keyops_agent_key_locations: "{{ __keyops_agent_purposes | map(attribute='key') | list + [keyops_agent_post_quantum_key] }}"
# If no key is in a file, the typed secret is the PIN. Without a terminal it is the string None, which would cost one of the card's
# attempts.
__keyops_agent_card_pin: >-
  {{ keyops_agent_pin | default('' if __keyops_agent_key_locations | select | reject('match', keyops_agent_on_card) | length > 0
                                else keyops_agent_passphrase | default('') | regex_replace('^None$', ''), true) }}
__keyops_agent_signing_passphrase: "{{ omit if keyops_agent_signing_key is match(keyops_agent_on_card) else keyops_agent_passphrase }}"
__keyops_agent_signing_pin: "{{ __keyops_agent_card_pin | default(omit, true) if keyops_agent_signing_key is match(__keyops_agent_wants_pin) else omit }}"
