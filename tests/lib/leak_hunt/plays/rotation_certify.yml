---
# As in docs/reference/certificates.md.
- name: Fetch the request
  ansible.builtin.slurp:
    src: "{{ keyops_to_certify.request }}"
  register: leak_request

- name: Sign it
  ansible.builtin.command:
    argv:
      - openssl
      - x509
      - -req
      - -CA
      - "{{ leak_base }}/search/ca.pem.crt"
      - -CAkey
      - "{{ leak_base }}/search/ca.pem"
      - -copy_extensions
      - copy
    stdin: "{{ leak_request.content | b64decode }}"
  delegate_to: localhost
  become: false
  register: leak_issued
  changed_when: true

- name: Put the certificate where it is expected
  ansible.builtin.copy:
    content: "{{ leak_issued.stdout }}\n"
    dest: "{{ keyops_to_certify.certificate }}"
    mode: "0644"
