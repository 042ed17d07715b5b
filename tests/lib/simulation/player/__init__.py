# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the collection's own playbooks in this process, so that the simulation has no copy of what they decide.

Only the parts of Ansible that these playbooks use exist here; any other keyword, module or filter is an error.
test_simulation.py compares the results with those of ``ansible-playbook``.
"""
