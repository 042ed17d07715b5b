# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
argument_specs:
  main:
    short_description: Create a throwaway vault and recovery agents for a test
    description:
      - Creates a SQLite vault and two agents in a directory on the controller, even in check mode, and sets C(keyops_vault),
        C(keyops_recovery_groups) and C(keyops_reason) for the hosts of the play. A host with C(ansible_connection=local) gets its
        C(keyops_state_dir) in that directory.
      - The role rejects a host whose inventory has a vault, a host that has archived keys in another vault, and a vault that it
        did not create.
    options:
      keyops_testing_dir: &dir
        description:
          - Directory on the controller for the vault and the agents' keys. It must be new, or created by this role.
          - The default is in the scenario's ephemeral directory, which Molecule removes with the hosts. Outside Molecule it is
            required.
        type: path
      keyops_testing_ca:
        description:
          - Whether to create a throwaway CA, and set C(keyops_issuer) to it. It issues certificates for 45 days.
          - Its own certificate is C(ca.pem) in O(keyops_testing_dir).
        type: bool
        default: false
        version_added: 1.1.0
  approve:
    short_description: Let the agents of the throwaway vault approve a host's recovery requests
    description:
      - Both agents approve the recovery requests, one for each key owner, that the role C(recovery) or the playbook C(request) last
        created for the host in the same run.
    options:
      keyops_testing_dir: *dir
