# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Back up an OpenBao cluster as openbao.md describes: save a Raft snapshot, and restore it into a new cluster.

    openbao_snapshot.py save DIRECTORY FILE                                  from the cluster in DIRECTORY
    openbao_snapshot.py restore DIRECTORY FILE OLD-DIRECTORY [AUDIT-FILE]    into a new cluster in DIRECTORY

A restored cluster has the keys and tokens of the old one, so the unseal key and root token are copied from
OLD-DIRECTORY. The snapshot is restored while only one node runs: a second node that had not yet caught up with the new
cluster could not be unsealed afterwards.
"""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from vaults.openbao_cluster import Cluster, wait


def bao(cluster: Cluster, *arguments: str) -> None:
    """Run the ``bao`` command against the leader, with the root token."""
    leader = cluster.leader()
    assert leader, "there is no leader"
    environment = {"BAO_ADDR": leader.url, "BAO_CACERT": str(cluster.ca_cert), "BAO_TOKEN": cluster.root_token}
    subprocess.run(["bao", *arguments], check=True, env={**os.environ, **environment})


def restore(cluster: Cluster, snapshot: Path, old: Path) -> None:
    """Start a new cluster and restore a snapshot into it; ``old`` is the directory of the original cluster."""
    cluster.up(3, running=1)
    bao(cluster, "operator", "raft", "snapshot", "restore", "-force", str(snapshot))
    for name in ("unseal-key", "root-token"):
        (cluster.folder / name).write_text((old / name).read_text())
    # The node's own keys cannot decrypt the restored storage, so it seals itself.
    wait(lambda: cluster.leader() is None, "the cluster does not take the snapshot's keys")
    cluster.unseal(cluster.nodes[0])
    cluster.wait_ready()
    cluster.up()


def main() -> None:
    """Save or restore a snapshot, as given on the command line."""
    if len(sys.argv) < 4 or sys.argv[1] not in ("save", "restore"):
        sys.exit(__doc__)
    audit = Path(sys.argv[5]).resolve() if len(sys.argv) > 5 else None
    cluster = Cluster(Path(sys.argv[2]), audit=audit)
    snapshot = Path(sys.argv[3])
    if sys.argv[1] == "save":
        bao(cluster, "operator", "raft", "snapshot", "save", str(snapshot))
    else:
        restore(cluster, snapshot, Path(sys.argv[4]))


if __name__ == "__main__":
    main()
