---
# The case worker's: signs the request and the summary.
keyops_keys:
  - key: "{{ keys_folder }}/requester.key"
    usage: signature
    algorithm: ec-p256
    request:
      path: "{{ keys_folder }}/requester.csr"
      subject: CN=Case worker
keyops_requester_key: "{{ keys_folder }}/requester.key"
keyops_requester_certificate: "{{ keys_folder }}/requester.pem"

keyops_data_owner: alice@example.com
keyops_reason: Alice has left, case 4712
keyops_data_folder: /srv/cases/4712
# Some of the mail is damaged, or is for another person.
keyops_audit_accepted:
  - id: data-left-encrypted
    place: /srv/cases/4712
    reason: the overview was read
    expires: "{{ '%Y' | strftime }}-12-31"
keyops_data_sources: "{{ mail + files + disk }}"
mail:
  - src: /srv/evidence/mail/maildir
    dest: maildir
  - src: /srv/evidence/mail/archive.mbox
    dest: archive.mbox
disk:
  - src: /srv/evidence/volume.ntfs
    dest: disk
    kind: ntfs
files: >-
  {%- set found = [] -%}
  {%- for number in range(12) -%}
  {%- set name = 'report-%d' % number -%}
  {%- set added = found.append({'src': '/srv/evidence/files/' ~ name ~ ('.p7m' if number % 2 else '.pem'), 'dest': 'files/' ~ name}) -%}
  {%- endfor -%}
  {{ found }}
