# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Simulate years of a fleet in one process, and check every promise after every step (README.md).

``history`` draws, replays and shrinks lists of ``steps``. Each step acts on the ``world`` through the ``runner``, which
runs the real playbooks with the ``player``. The ``checks`` compare each run with the ``ledger``, the simulation's own
record of what has happened.
"""
