---
bugfixes:
  - If a key file is not encrypted although its item has a passphrase, the error now first advises ``old_passphrase``,
    which encrypts the file and keeps the key.
  - The role ``rotate`` now names ``keyops_rotate_before`` if that variable has a wrong value. It named a module's option.
  - The summary of the playbook ``request`` now says how to see the request ID and the code, which Ansible hides with
    ``display_ok_hosts=false``.
