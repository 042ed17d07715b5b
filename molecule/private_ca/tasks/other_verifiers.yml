---
# copy_is:  the key in verdicts_on_copy that applies to the copy of web2's first certificate
- name: Fetch the members' files
  ansible.builtin.fetch:
    src: /etc/nginx/tls/{{ item.1 }}
    dest: "{{ work_folder }}/{{ item.0 }}/{{ item.1 }}"
    flat: true
  delegate_to: "{{ item.0 }}"
  become: true
  loop: "{{ groups.web | product(['roots.pem', 'crls.pem', 'peer.pem']) | list }}"
  changed_when: false

- name: Check that GnuTLS and Java accept both members with the files of each, and find the copy {{ copy_is }}
  ansible.builtin.command:
    argv:
      - "{{ ansible_playbook_python }}"
      - "{{ project_folder }}/tests/lib/issuers/other_verifiers.py"
      - "{{ item }}/roots.pem"
      - "{{ item }}/crls.pem"
      - host1/peer.pem
      - host2/peer.pem
      - copy.pem
    chdir: "{{ work_folder }}"
  vars:
    expected:
      gnutls: [VALID, VALID, "{{ verdicts_on_copy[copy_is].gnutls }}"]
      java: [VALID, VALID, "{{ verdicts_on_copy[copy_is].java }}"]
  loop: "{{ groups.web }}"
  register: verified
  changed_when: false
  failed_when: verified.rc != 0 or verified.stdout | from_json != expected
