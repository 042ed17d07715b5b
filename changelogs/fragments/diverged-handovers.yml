---
bugfixes:
  - >-
    vault_merge - skips handovers and takeovers for revisions that the vault lacks. After a restore from backup, they could give a successor or a
    whole new group shares that do not decrypt the key, which was then unrecoverable once the old shares were destroyed. If you have merged a copy
    with a change of agents into a restored vault, keep that copy and the backup. Before agents approve the destruction of old shares, have each run
    ``prove`` with a ``keyops_proof_sample`` of at least their number of shares.
