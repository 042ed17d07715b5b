# SPDX-License-Identifier: GPL-3.0-or-later

"""Encrypted mail and files for data recovery."""
