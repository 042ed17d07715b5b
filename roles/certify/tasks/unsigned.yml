# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

---
- name: Report the CSRs that were not signed
  block:
    - name: Fail for the keys without a certificate
      ansible.builtin.fail:
        msg: "No certificate for {{ __keyops_unsigned | join('; ') }}"
  always:
    - name: Forget them, for a play that runs the role again
      ansible.builtin.set_fact:
        __keyops_unsigned: []
