# SPDX-License-Identifier: GPL-3.0-or-later
---
# For ansible-test: the oldest Python on hosts (docs/reference/supported.md).
modules:
  python_requires: ">=3.9"
