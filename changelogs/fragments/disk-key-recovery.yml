---
minor_changes:
  - vault role - the archiver may see which disk keys were requested and that an approval exists, but not its content. Run the playbook ``vault``
    again before you use ``keyops_disks`` with a vault server.
  - request, recover - ``keyops_request_disk`` and ``keyops_request_destination`` recover the disk key of a host that does not boot to another host.
    The options of ``recovery_request`` are ``disk`` and ``destination``.
