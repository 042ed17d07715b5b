---
# issuer:          the intermediate that has certified the members; web2_issuer overrides it for web2
# copy_is:         the key in verdicts_on_copy that applies to a client with the copy of web2's first key
- name: Check that the members accept each other, and find the copy {{ copy_is }}
  ansible.builtin.command:
    cmd: >-
      {{ ansible_playbook_python | quote }} {{ playbook_dir | quote }}/handshakes.py
      --member web1 {{ addresses.web1 }} {{ issuer }}
      --member web2 {{ addresses.web2 }} {{ web2_issuer | default(issuer) }}
      --client copy.key copy.pem {{ verdicts_on_copy[copy_is].nginx | quote }}
    chdir: "{{ work_folder }}"
  changed_when: false
