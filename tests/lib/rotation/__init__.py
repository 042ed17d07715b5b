# SPDX-License-Identifier: GPL-3.0-or-later

"""Hosts whose keys are rotated and removed, and scheduled jobs."""
