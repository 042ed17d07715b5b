# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Simulate years of a fleet in one process, and check every promise after every step (CONTRIBUTING.md, "Simulation").

``history`` draws, replays and shrinks lists of ``steps``. Each step acts on the ``world`` through a ``Simulation``, which
runs the real playbooks with ``player`` and then ``checks`` them against the ``ledger``, its own record of what happened.
"""
