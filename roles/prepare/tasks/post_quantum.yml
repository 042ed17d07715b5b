# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Check whether the virtual environment can generate post-quantum keys
  ansible.builtin.command:
    argv: ["{{ keyops_token_python }}", -c, "{{ __keyops_post_quantum_probe }}"]
  register: __keyops_environment_probe
  changed_when: false
  failed_when: false
  check_mode: false

# Before the installation, so that check mode warns too.
- name: Check whether the virtual environment leaves FIPS mode
  ansible.builtin.command:
    argv: >-
      {{ [keyops_token_python, '-c', __keyops_system_fips_probe ~ __keyops_library_fips_probe]
         if __keyops_environment_probe.rc | default(1) == 0 else [keyops_system_python, '-c', __keyops_system_fips_probe] }}
  register: __keyops_leaves_fips
  changed_when: false
  failed_when: false
  check_mode: false

- name: Warn that the virtual environment leaves FIPS mode
  keyops.lifecycle._warn:
    id: environment-leaves-fips
    details:
      python: "{{ keyops_token_python }}"
      environment: "{{ __keyops_token_venv }}"
  when: __keyops_leaves_fips.rc | default(1) == 0

- name: Upgrade cryptography
  when: __keyops_environment_probe.rc | default(1) != 0
  block:
    # A wheel has its own OpenSSL. The distribution's build may have the right version, and yet lack the algorithms.
    - name: Install cryptography from a wheel
      ansible.builtin.include_tasks: wheels.yml
      vars:
        __keyops_pip_arguments: [--force-reinstall, --only-binary, cryptography, "{{ __keyops_post_quantum_library }}"]

    - name: Verify that it can generate post-quantum keys
      ansible.builtin.command:
        argv: ["{{ keyops_token_python }}", -c, "{{ __keyops_post_quantum_probe }}"]
      changed_when: false
  rescue:
    - name: Explain the failure
      keyops.lifecycle._fail:
        failures:
          - msg: >-
              Post-quantum keys need {{ __keyops_post_quantum_library }} in {{ __keyops_token_venv }}:
              {{ ansible_failed_result.stderr_lines | default([]) | last | default(ansible_failed_result.msg) | trim('.') }}.
              Only PyPI's wheels are known to have the algorithms. To continue without them, set keyops_post_quantum to false.
