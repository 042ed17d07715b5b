---
all:
  hosts:
    mail1:
      ansible_connection: local
      ansible_python_interpreter: "{{ ansible_playbook_python }}"
      ansible_remote_tmp: "{{ scenario_folder }}/tmp"
      scenario_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_EPHEMERAL_DIRECTORY') }}"
      keys_folder: "{{ scenario_folder }}/keys"
      message: Encrypted before the loss.

      keyops_strict: true
      keyops_testing_dir: "{{ scenario_folder }}/office"
      keyops_testing_ca: true
      keyops_keys:
        - key: "{{ keys_folder }}/mail.key"
          usage: key_agreement
          algorithm: ec-p256
          certificate: "{{ keys_folder }}/mail.pem"
          request: {path: "{{ keys_folder }}/mail.csr", subject: CN=mail.example.com}
        - key: "{{ keys_folder }}/signature.key"
          usage: signature
          algorithm: ec-p256
