# SPDX-License-Identifier: GPL-3.0-or-later

"""CAs: openssl, PKI engines and ACME servers."""
