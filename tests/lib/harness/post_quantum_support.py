# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Tell tests that also run on the oldest platform whether its cryptography has ML-DSA and ML-KEM."""

from __future__ import annotations

import cryptography

IS_AVAILABLE = int(cryptography.__version__.split(".")[0]) >= 50
