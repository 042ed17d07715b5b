# SPDX-License-Identifier: GPL-3.0-or-later

"""Recovery agents, their letters, and changes of their groups."""
