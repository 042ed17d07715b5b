# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the tests: tiers, prerequisites, seeds and deprecations."""
