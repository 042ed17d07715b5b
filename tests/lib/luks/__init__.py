# SPDX-License-Identifier: GPL-3.0-or-later

"""LUKS images and their archived keys."""
