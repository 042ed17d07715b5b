# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
galaxy_info:
  author: keyops.lifecycle maintainers
  description: Archive the nonsigning keys of a host
  license: GPL-3.0-or-later
  min_ansible_version: "2.22"
  platforms:
    - name: Debian
      versions:
        - bookworm
dependencies: []
