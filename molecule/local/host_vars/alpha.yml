---
# What others encrypt to this host before it loses its keys: messages to its certificates, and agreements with its keys.
messages: [mail, protected, files]
agreements: [tunnel]
keyops_keys:
  - key: "{{ keys_folder }}/mail.key"
    usage: key_transport
    algorithm: rsa-3072
    mode: "0640"
    group: "{{ lookup('ansible.builtin.pipe', 'id -gn') }}"
    request:
      path: "{{ keys_folder }}/mail.csr"
      subject: CN=mail.example.com
      subject_alt_name: ["email:office@example.com"]
      extended_key_usage: [emailProtection]
  - key: "{{ keys_folder }}/protected.key"
    usage: key_transport
    algorithm: rsa-2048
    passphrase: "{{ passphrase }}"
    request:
      path: "{{ keys_folder }}/protected.csr"
      subject:
        O: Example
        CN: protected
  - key: "{{ keys_folder }}/files.key"
    usage: key_agreement
    algorithm: ec-p256
    request:
      path: "{{ keys_folder }}/files.csr"
      subject: CN=files.example.com
  - key: "{{ keys_folder }}/tunnel.key"
    usage: key_agreement
    algorithm: x25519
  - key: "{{ keys_folder }}/signature.key"
    usage: signature
    algorithm: ec-p384
    request:
      path: "{{ keys_folder }}/signature.csr"
      subject: CN=alpha
  - key: "{{ keys_folder }}/authority.key"
    usage: certificate_signing
    algorithm: rsa-2048
    request:
      path: "{{ keys_folder }}/authority.csr"
      subject: CN=authority
      certificate_authority: true
  - key: "{{ keys_folder }}/web.key"
    usage: authentication
    algorithm: ed25519
    request:
      path: "{{ keys_folder }}/web.csr"
      subject_alt_name: ["DNS:www.example.com"]
      extended_key_usage: [serverAuth]
