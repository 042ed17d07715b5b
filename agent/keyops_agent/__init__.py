# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""keyops-agent, the command-line program of a recovery agent. It runs the collection's own code without Ansible.

The wheel has that code below ``_bundled``, which only this process puts on its path. The bundled code therefore never
shadows an installed collection, and an installed collection never replaces it.
"""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "_bundled"))
