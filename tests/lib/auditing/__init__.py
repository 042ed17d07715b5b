# SPDX-License-Identifier: GPL-3.0-or-later

"""Input for the audit, and readers of its reports."""
