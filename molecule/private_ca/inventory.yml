---
# The scenario's own variables. The collection's playbooks read only templates/inventory.yml.j2.
all:
  vars:
    scenario_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_EPHEMERAL_DIRECTORY') }}"
    project_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_PROJECT_DIRECTORY') }}"
    work_folder: "{{ scenario_folder }}/work"
    ssh_config: "{{ project_folder }}/.build/fleet-ca/ssh_config"
    addresses:
      web1: "{{ hostvars.host1.ansible_host }}"
      web2: "{{ hostvars.host2.ansible_host }}"
      ca1: "{{ hostvars.host3.ansible_host }}"
      root1: "{{ hostvars.host4.ansible_host }}"
    root_of: {issuing: root, issuing2: root, issuing3: root2}
    # What each verifier reports for the copy of web2's first certificate, by the state of that certificate.
    verdicts_on_copy:
      valid: {nginx: 200 CN=web2.example.com from CN=Example issuing, gnutls: VALID, java: VALID}
      revoked: {nginx: "400 FAILED:certificate revoked", gnutls: REVOKED, java: REVOKED}
      # GnuTLS does not require a CRL, which is why the intermediate must be revoked.
      without_crl: {nginx: "400 FAILED:unable to get certificate CRL", gnutls: VALID, java: UNDETERMINED_REVOCATION_STATUS}
      untrusted: {nginx: "400 FAILED:unable to get certificate CRL", gnutls: SIGNER_NOT_FOUND, java: NO_TRUST_ANCHOR}
  hosts:
    localhost:
      ansible_connection: local
      ansible_python_interpreter: "{{ ansible_playbook_python }}"
      ansible_remote_tmp: "{{ scenario_folder }}/tmp"
  children:
    web:
      vars:
        ansible_become: true
      hosts:
        host1: {peer: web2}
        host2: {peer: web1}
