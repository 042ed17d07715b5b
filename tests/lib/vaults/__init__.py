# SPDX-License-Identifier: GPL-3.0-or-later

"""Real vault servers, and the contract of every vault backend."""
