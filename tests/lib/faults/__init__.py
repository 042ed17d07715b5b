# SPDX-License-Identifier: GPL-3.0-or-later

"""Kill processes, cut connections and corrupt objects, and inspect what is left."""
