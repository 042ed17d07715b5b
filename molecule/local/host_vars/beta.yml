---
# Two groups can give these keys back, each alone.
keyops_recovery_groups:
  - name: security-office
    threshold: 2
    agents: "{{ agent_1_and_2 + [agent_3] }}"
  - name: escrow
    threshold: 2
    agents: "{{ agent_1_and_2 }}"
keyops_key_owner: files@example.com
keyops_keys:
  - key: "{{ keys_folder }}/files.key"
    usage: key_agreement
    algorithm: ec-p521
    passphrase: "{{ passphrase }}"
    request:
      path: "{{ keys_folder }}/files.csr"
      subject: CN=files.example.com
  - key: "{{ keys_folder }}/link.key"
    usage: key_agreement
    algorithm: x448
  - key: "{{ keys_folder }}/scratch.key"
    usage: key_agreement
    algorithm: ec-p256
    archive: false
  - key: "{{ keys_folder }}/seal.key"
    usage: signature
    algorithm: ed448
  - key: "{{ keys_folder }}/login.key"
    usage: authentication
    algorithm: ec-p256
    passphrase: "{{ passphrase }}"
    request:
      path: "{{ keys_folder }}/login.csr"
      subject: CN=beta
      extended_key_usage: [clientAuth]
