# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# What an execution environment with this collection needs; ansible-builder reads it (docs/reference/schedule.md).
version: 3
dependencies:
  python: meta/ee-requirements.txt
  system: bindep.txt
