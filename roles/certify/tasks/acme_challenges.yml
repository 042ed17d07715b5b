# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Brings __keyops_challenges into __keyops_challenge_state, which is present or absent.
- name: Have your tasks change the TXT records
  ansible.builtin.include_tasks: "{{ __keyops_asked.settings.dns_tasks }}"
  vars:
    keyops_dns_challenge:
      state: "{{ __keyops_challenge_state }}"
      records: "{{ __keyops_challenges }}"
  when: "'dns_tasks' in __keyops_asked.settings"

- name: Publish the files
  when: "'webroot' in __keyops_asked.settings and __keyops_challenge_state == 'present'"
  block:
    - name: Look at the webroot
      ansible.builtin.stat:
        path: "{{ __keyops_directory }}"
        follow: true
        get_attributes: false
        get_mime: false
      loop: ["{{ __keyops_asked.settings.webroot }}", "{{ __keyops_challenge_dir }}"]
      loop_control:
        loop_var: __keyops_directory
      register: __keyops_webroot

    - name: Refuse a webroot that does not exist
      ansible.builtin.fail:
        msg: "acme.webroot: {{ __keyops_asked.settings.webroot }} is not a directory on this host. Name the one that the web server serves."
      when: not __keyops_webroot.results[0].stat.isdir | default(false)

    # One that exists keeps its mode.
    - name: Create the directory for challenges
      ansible.builtin.file:
        path: "{{ __keyops_challenge_dir }}"
        state: directory
        mode: "0755"
      when: not __keyops_webroot.results[1].stat.exists

    # acme_order returns no name with a slash or a dot.
    - name: Write the challenges
      ansible.builtin.copy:
        content: "{{ __keyops_challenge.value }}"
        dest: "{{ __keyops_challenge_dir }}/{{ __keyops_challenge.name }}"
        mode: "0644"
      loop: "{{ __keyops_challenges }}"
      loop_control:
        loop_var: __keyops_challenge
        label: "{{ __keyops_challenge.name }}"

- name: Remove the challenges
  ansible.builtin.file:
    path: "{{ __keyops_challenge_dir }}/{{ __keyops_challenge.name }}"
    state: absent
  loop: "{{ __keyops_challenges }}"
  loop_control:
    loop_var: __keyops_challenge
    label: "{{ __keyops_challenge.name }}"
  when: "'webroot' in __keyops_asked.settings and __keyops_challenge_state == 'absent'"
