# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys, certificates and containers that tests use as input."""
