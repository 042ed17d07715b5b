# SPDX-License-Identifier: GPL-3.0-or-later

"""PKCS#11 tokens and emulated smart cards."""
