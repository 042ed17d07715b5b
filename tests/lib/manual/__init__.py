# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the commands that the documentation shows."""
