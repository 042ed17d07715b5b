---
- name: Try what must be refused
  hosts: alpha
  gather_facts: false
  vars:
    foreign: "{{ host_folder }}/foreign"
    two_keys:
      - key: "{{ keys_folder }}/archived.key"
        usage: key_agreement
        algorithm: ec-p256
      - key: "{{ keys_folder }}/loose.key"
        usage: key_agreement
        algorithm: ec-p256
  module_defaults:
    group/keyops.lifecycle.all:
      state_dir: "{{ keyops_state_dir }}"
    group/keyops.lifecycle.policy:
      policy: null  # these refusals need no policy
    group/keyops.lifecycle.vault:
      vault: "{{ keyops_vault }}"
  tasks:
    - name: Make keys with other tools
      ansible.builtin.shell:
        cmd: |
          set -eu
          umask 077
          mkdir -p {{ foreign }}
          cd {{ foreign }}
          for name in unknown declared accepted; do
              openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out $name.key
          done
          ssh-keygen -q -t ecdsa -N '' -f openssh.key
          openssl req -x509 -newkey rsa:2048 -noenc -keyout certified.key -out certified.pem -subj /CN=certified \
              -addext keyUsage=critical,digitalSignature,keyEncipherment
        creates: "{{ foreign }}/certified.pem"

    - name: Archive a signing key under a false name
      keyops.lifecycle.key_archive:
        key_owner: alpha
        recovery_groups: "{{ keyops_recovery_groups }}"
        keys:
          - key: "{{ keys_folder }}/signature.key"
            usage: key_agreement
            accept_declared_usage: true
      register: mislabelled
      failed_when: mislabelled.error_class | default('') != 'SigningUsageRefused'

    - name: Archive one good key among bad ones
      keyops.lifecycle.key_archive:
        key_owner: alpha
        recovery_groups: "{{ keyops_recovery_groups }}"
        on_refusal: skip
        keys:
          - key: "{{ foreign }}/accepted.key"
            usage: key_agreement
            accept_declared_usage: true
          - key: "{{ foreign }}/unknown.key"
          - key: "{{ foreign }}/declared.key"
            usage: key_agreement
          - key: "{{ foreign }}/openssh.key"
            usage: key_agreement
            accept_declared_usage: true
          - key: "{{ foreign }}/certified.key"
            usage: key_transport
            accept_declared_usage: true
          - key: "{{ keys_folder }}/authority.key"
            usage: key_transport
            accept_declared_usage: true
          - key: "{{ keys_folder }}/web.key"
      register: skipped

    - name: Every bad key must be refused for its own reason
      ansible.builtin.assert:
        that:
          - skipped.results | map(attribute='state') == ['archived'] + ['refused'] * 6
          - skipped.results[1:] | map(attribute='refusal.class') == expected
        fail_msg: "{{ skipped | to_nice_yaml }}"
        quiet: true
      vars:
        expected:
          - UnknownUsageRefused
          - DeclaredUsageOnlyRefused
          - OpenSshKeyRefused
          - SigningCertificateRefused
          - SigningUsageRefused
          - SigningOnlyTypeRefused

    - name: Make two keys that nobody needs
      keyops.lifecycle.private_key:
        keys: "{{ two_keys }}"

    - name: Archive one of them
      keyops.lifecycle.key_archive:
        key_owner: alpha
        recovery_groups: "{{ keyops_recovery_groups }}"
        keys:
          - key: "{{ keys_folder }}/archived.key"

    - name: Request a certificate for the other one
      keyops.lifecycle.csr:
        keys:
          - key: "{{ keys_folder }}/loose.key"
            path: "{{ keys_folder }}/loose.csr"
            subject: CN=loose
      register: uncertified
      failed_when: uncertified.error_class | default('') != 'NotArchivedRefused'

    - name: Remove both
      keyops.lifecycle.private_key:
        keys: "{{ two_keys | map('combine', {'state': 'absent'}) }}"
      register: unremoved
      failed_when: unremoved.error_class | default('') != 'NotArchivedRefused'

    - name: Remove the archived one before the agents have proven their keys
      keyops.lifecycle.private_key:
        keys: "{{ two_keys[:1] | map('combine', {'state': 'absent'}) }}"
      register: unproven
      failed_when: "'removal-before-proof' not in unproven.msg | default('')"

    - name: Give it up
      keyops.lifecycle.private_key:
        keys: "{{ two_keys[:1] | map('combine', {'state': 'absent', 'destroy_unarchived': true}) }}"
      register: removed

    - name: Change the algorithm of a key
      keyops.lifecycle.private_key:
        keys:
          - key: "{{ keys_folder }}/loose.key"
            usage: key_agreement
            algorithm: ec-p384
      register: unchanged
      failed_when: unchanged.error_class | default('') != 'KeyExists'

    - name: Make a key that a policy forbids
      keyops.lifecycle.private_key:
        keys:
          - key: "{{ keys_folder }}/forbidden.key"
            usage: key_agreement
            algorithm: x448
        policy:
          extends: nist-sp800-57
      register: forbidden
      failed_when: forbidden.error_class | default('') != 'PolicyRefused'

    - name: Request a certificate that a policy forbids
      keyops.lifecycle.csr:
        keys:
          - key: "{{ keys_folder }}/signature.key"
            path: "{{ keys_folder }}/forbidden.csr"
            subject: CN=alpha
        policy:
          extends: cabf-smime
      register: no_purpose
      failed_when: no_purpose.error_class | default('') != 'PolicyRefused'

    - name: See what is left
      keyops.lifecycle.private_key_info:
        search:
          paths: ["{{ keys_folder }}"]
      register: found

    - name: Only the archived key must be gone
      ansible.builtin.assert:
        that:
          - removed is changed
          - removed.results[0].action == 'removed'
          - (keys_folder ~ '/archived.key') not in found.results | map(attribute='key')
          - (keys_folder ~ '/loose.key') in found.results | map(attribute='key')
          - (keys_folder ~ '/forbidden.key') not in found.results | map(attribute='key')
          - (keys_folder ~ '/forbidden.csr') is not file
          - keyops_keys | select('keyops.lifecycle.archivable') | map(attribute='key') | length == 4
          - (found.results[0].public_key | keyops.lifecycle.key_id) == found.results[0].key_id
          - found.results | selectattr('key', 'eq', keys_folder ~ '/loose.key') | map(attribute='algorithm') == ['ec-p256']
        fail_msg: "{{ found | to_nice_yaml }}"
        quiet: true

- name: See what the vault has
  hosts: alpha
  gather_facts: false
  module_defaults:
    group/keyops.lifecycle.vault:
      vault: "{{ keyops_vault }}"
  tasks:
    - name: Look up what the vault has
      keyops.lifecycle.key_archive_info:
      register: archive

    - name: No refused key may be in the vault
      ansible.builtin.assert:
        that:
          - skipped.results[0].key_id in archive.results | map(attribute='key_id')
          - skipped.results[1:] | map(attribute='key_id') | intersect(archive.results | map(attribute='key_id')) == []
        quiet: true
