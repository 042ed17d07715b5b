---
# The scenario's own variables. The collection's playbooks read only templates/inventory.yml.j2.
all:
  vars:
    project_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_PROJECT_DIRECTORY') }}"
    scenario_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_EPHEMERAL_DIRECTORY') }}"
    work_folder: "{{ scenario_folder }}/work"
    office: ["{{ ansible_playbook_python }}", "{{ project_folder }}/molecule/people/office.py", "{{ work_folder }}"]
    ssh_config: "{{ project_folder }}/.build/fleet-people/ssh_config"
    # The rows of the list.
    anna: anna,Anna Berg,anna.berg@example.com,
    anna_married: anna,Anna Öztürk,anna.oeztuerk@example.com,
    ben: ben,Ben Cole,ben@example.com,
    ben_left: ben,Ben Cole,ben@example.com,2020-01-31
    cara: cara,Cara Diaz,cara@example.com,
    dev: dev,Dev Rao,dev@example.com,
    eva: eva,Eva Falk,eva@example.com,
    orders: >-
      -e keyops_people_lost_device=anna.oeztuerk@example.com -e keyops_people_new_device=dev -e keyops_people_resend=eva
      -e keyops_reason=ticket-17
  hosts:
    localhost:
      ansible_connection: local
      ansible_python_interpreter: "{{ ansible_playbook_python }}"
      ansible_remote_tmp: "{{ scenario_folder }}/tmp"
