# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the collection in this process, with ansible-playbook, or on SSH hosts."""
