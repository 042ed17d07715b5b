---
# Request a TLS certificate from FreeIPA, for the issuer tasks (docs/reference/certificates.md). This file has not been run.
# It requires the collection freeipa.ansible_freeipa, and the variables ipa_client, ipa_user, ipa_password and ipa_service.

- name: Read the CSR
  ansible.builtin.slurp:
    src: "{{ keyops_to_certify.request }}"
  register: ipa_csr

# Delegated, so that the key's host never gets the password.
- name: Request the certificate
  freeipa.ansible_freeipa.ipacert:
    ipaadmin_principal: "{{ ipa_user }}"
    ipaadmin_password: "{{ ipa_password }}"
    ipaapi_context: client
    state: requested
    csr: "{{ ipa_csr.content | b64decode }}"
    principal: "{{ ipa_service }}"
    chain: true
  delegate_to: "{{ ipa_client }}"
  register: ipa_reply

- name: Write the certificate and its chain
  ansible.builtin.copy:
    content: "{{ ipa_reply.certificate.certificate | join }}"
    dest: "{{ keyops_to_certify.certificate }}"
    mode: "0644"
