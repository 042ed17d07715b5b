---
# The issuer of the rotation (docs/reference/certificates.md): tasks that have one certificate issued by the scenario's CA.
- name: Fetch the request
  ansible.builtin.slurp:
    src: "{{ keyops_to_certify.request }}"
  register: request

- name: Sign it
  ansible.builtin.command:
    argv:
      - openssl
      - x509
      - -req
      - -CA
      - "{{ scenario_folder }}/ca/ca.pem"
      - -CAkey
      - "{{ scenario_folder }}/ca/ca.pem"
      - -copy_extensions
      - copy
    stdin: "{{ request.content | b64decode }}"
  delegate_to: localhost
  become: false
  register: issued
  changed_when: true

- name: Put the certificate where it is expected
  ansible.builtin.copy:
    content: "{{ issued.stdout }}\n"
    dest: "{{ keyops_to_certify.certificate }}"
    mode: "0644"
