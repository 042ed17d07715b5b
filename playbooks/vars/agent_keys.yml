# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

---
# The keys of the agent who runs this playbook on their own machine.
ansible_python_interpreter: "{{ ansible_playbook_python }}"
ansible_become: false  # overrides the inventory's variable, which the keyword does not
# The directory in which enrol has generated the keys.
__keyops_agent_dir: "{{ keyops_agent_dir | default(lookup('ansible.builtin.env', 'HOME') ~ '/keyops/' ~ keyops_agent) }}"
# enrol records in this file which keys are on a smart card.
__keyops_recorded_keys: >-
  {{ (lookup('ansible.builtin.file', __keyops_agent_dir ~ '/places.yml') | from_yaml) if (__keyops_agent_dir ~ '/places.yml') is file else {} }}
# A directory that came from another computer has its key files under another path than the recorded one.
__keyops_missing_key_files: >-
  {{ __keyops_recorded_keys | dict2items | selectattr('value', 'match', '/|[A-Za-z]:') | rejectattr('value', 'exists') | list }}
__keyops_moved_key_files: >-
  {{ [__keyops_agent_dir] | product(__keyops_missing_key_files | map(attribute='value') | map('win_basename')) | map('path_join') | list }}
__keyops_enrolled: >-
  {{ __keyops_recorded_keys | combine(dict(__keyops_missing_key_files | map(attribute='key') | zip(__keyops_moved_key_files) | selectattr(1, 'file'))) }}
__keyops_own_encryption_key: >-
  {{ keyops_agent_encryption_key | default(__keyops_enrolled.keyops_agent_encryption_key | default(__keyops_agent_dir ~ '/encryption.key')) }}
__keyops_own_signing_key: >-
  {{ keyops_agent_signing_key | default(__keyops_enrolled.keyops_agent_signing_key | default(__keyops_agent_dir ~ '/signing.key')) }}
__keyops_own_post_quantum_key: "{{ keyops_agent_post_quantum_key | default(__keyops_enrolled.keyops_agent_post_quantum_key | default('')) }}"
# The modules' released options take a passphrase only for a key in a file, and a PIN only for one on a smart card.
__keyops_on_card: "(?i)pkcs11:"
__keyops_wants_pin: "(?i)pkcs11:(?!.*pin-source=)"
__keyops_in_file: "{{ keyops_agent_passphrase | default(omit, true) }}"
# Without a terminal, a prompt yields the string None. Used as a PIN, it would cost one of the card's attempts.
__keyops_in_card: "{{ keyops_agent_pin | default(keyops_agent_passphrase | default('') | regex_replace('^None$', ''), true) | default(omit, true) }}"
__keyops_wrapping: >-
  {{ keyops_agent_wrapping_key
     | default(__keyops_enrolled.keyops_agent_wrapping_key
               | default((__keyops_agent_dir ~ '/wrapping.key') if (__keyops_agent_dir ~ '/wrapping.key') is file else '')) }}
__keyops_encryption_passphrase: "{{ omit if __keyops_own_encryption_key is match(__keyops_on_card) else __keyops_in_file }}"
__keyops_encryption_pin: "{{ __keyops_in_card if __keyops_own_encryption_key is match(__keyops_wants_pin) else omit }}"
__keyops_signing_passphrase: "{{ omit if __keyops_own_signing_key is match(__keyops_on_card) else __keyops_in_file }}"
__keyops_signing_pin: "{{ __keyops_in_card if __keyops_own_signing_key is match(__keyops_wants_pin) else omit }}"
__keyops_wrapping_passphrase: "{{ __keyops_in_file if __keyops_wrapping and __keyops_wrapping is not match(__keyops_on_card) else omit }}"
__keyops_wrapping_pin: "{{ __keyops_in_card if __keyops_wrapping is match(__keyops_wants_pin) else omit }}"
# The message after each step that signs a statement for other people.
__keyops_next_step: >-
  {{ (' If ' ~ keyops_vault.path ~ ' is a copy of the vault, pass it to the next agent, and finally to the administrator for the playbook merge: '
      ~ 'only this copy has what you signed.') if keyops_vault.path is defined else '' }}
