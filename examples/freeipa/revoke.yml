---
# Revoke a certificate at FreeIPA, for the issuer tasks (docs/reference/certificates.md). This file has not been run.
# It requires the collection freeipa.ansible_freeipa, and the variables ipa_client, ipa_user and ipa_password.

# The certificate has passed through the key's host, which could have chosen another's serial number.
- name: Verify that FreeIPA has issued the certificate
  ansible.builtin.command:
    argv: [openssl, verify, -no-CApath, -no-CAstore, -CAfile, /etc/ipa/ca.crt]
    stdin: "{{ keyops_to_revoke.certificate }}"
  delegate_to: "{{ ipa_client }}"
  changed_when: false

- name: Revoke the certificate
  freeipa.ansible_freeipa.ipacert:
    ipaadmin_principal: "{{ ipa_user }}"
    ipaadmin_password: "{{ ipa_password }}"
    ipaapi_context: client
    state: revoked
    serial_number: "{{ keyops_to_revoke.serial | int(base=16) }}"
    revocation_reason: "{{ keyops_to_revoke.reason }}"
  delegate_to: "{{ ipa_client }}"
