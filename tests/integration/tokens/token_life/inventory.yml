---
# The life of keys on a token. What differs between tokens comes from outside: `library`, `pin`, and whether keys that the
# token makes can be archived (`gives_out`).
all:
  vars:
    ansible_connection: local
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    keyops_strict: true
    keyops_vault: {path: "{{ folder }}/vault.db", create: true}
    keyops_state_dir: "{{ folder }}/{{ inventory_hostname }}/state"
  hosts:
    station:
      token: "pkcs11:token=ops"
      from: "?module-path={{ library }}"
      keyops_receipts: "{{ folder }}/receipts"
      keyops_issuer: {authority: {key: "{{ folder }}/ca.key", certificate: "{{ folder }}/ca.pem"}}
      keyops_recovery_groups:
        - name: office
          threshold: 2
          agents:
            - "{{ lookup('ansible.builtin.file', folder ~ '/anna/agent.yml') | from_yaml }}"
            - "{{ lookup('ansible.builtin.file', folder ~ '/ben/agent.yml') | from_yaml }}"
      keyops_keys:
        # Archived before it goes into the token.
        - key: "{{ folder }}/station/mail.key"
          usage: key_transport
          algorithm: rsa-2048
          request: {path: "{{ folder }}/station/mail.csr", subject: CN=Dora}
        # Made by the token.
        - key: "{{ token }};object=sign{{ from }}"
          pin: "{{ pin }}"
          usage: signature
          lost: "{{ if_lost | default('fail') }}"
          request: {path: "{{ folder }}/station/sign.csr", subject: CN=Dora}
        - key: "{{ token }};object=agree{{ from }}"
          pin: "{{ pin }}"
          usage: key_agreement
          algorithm: ec-p256
          archive: "{{ gives_out }}"
          lost: "{{ if_lost | default('fail') }}"
          extractable: true  # when it is recovered, or it could not be rotated
          request: {path: "{{ folder }}/station/agree.csr", subject: CN=Dora}
      keyops_exports:
        - dest: "{{ token }};object=mail{{ from }}"
          format: token
          pin: "{{ pin }}"
          keys: [{key: "{{ folder }}/station/mail.key", certificate: "{{ folder }}/station/mail.pem"}]
