---
minor_changes:
  - all modules - a result whose messages say what to do also has ``remedies``, with the same steps in a form that a program can follow.
bugfixes:
  - >-
    rotate role, key_rotation_info - a key is due if the vault notes that its certificate is revoked. The role also consults the records of a CA
    on the controller. Before, the run succeeded while services presented that certificate.
  - compromise playbook - no longer succeeds while a service still presents the stolen key because its file was deleted.
  - retire_host playbook - records the retirement before it revokes, so that ``rotate`` does not report success after an interruption.
  - rotate role - no longer succeeds with a successor from an earlier run that is itself due, or whose chain has expired.
  - rotate role - does not activate a certificate that you obtained by hand if its chain has expired.
  - rotate role - says how to go on if a successor can no longer be archived.
  - agents playbook - names the former agents who have shares of a key whose destruction is unfinished.
  - rotate role - no longer splits a decryption key that several hosts share and that the vault does not have yet.
  - rotate role - ``--check`` predicts the failure for a banned or expired key whose new certificate you obtain by hand.
  - compromise - a key whose installed certificate is the stolen key's counts as affected, also if its file is missing, since a service may have loaded it.
  - hold - check mode reports a destruction that has begun, as the real run does.
  - services role - a service that a failed restart has stopped is still started again after a run with a mistyped service name.
  - compromise - also checks the services of a renamed host on which the stolen key's file was deleted.
  - agents playbook - ``--check`` predicts the decision that follows a destruction of old shares, instead of reporting that nothing is left.
  - retire_host - for an encrypted key that ``keyops_keys`` does not list, the refusal says to list it with its passphrase or to move it away.
  - retire_host - ``destroy_unarchived`` also covers the old keys of an item whose own file is gone.
  - provision - a run that removes or replaces a decryption key also records the certificates of the host's other keys in the vault.
  - audit - KL010 no longer advises archiving a key that the signing register has.
  - provision, private_key - ``--check`` reports the alarm for a signing key of which the vault has an archive.
  - request - ``--check`` reports a banned requester's key, and the error says how to replace it.
  - compromise, retire_host - the vault also notes a revocation that the CA has recorded while it withholds its CRL, so that lost records cannot undo it.
  - retire_host - refuses to revoke while a host of which the vault knows no key declares a key file of the same name.
  - recover, restore_host - refuse to restore a key without its passphrase because the path in its item is mistyped.
  - rotate role - no longer splits a shared decryption key that the vault knows only under a host's former name.
  - recover, agents - the error for a request that a banned key has signed says to create a new request, not to rotate.
  - decide, compromise - an unfreeze after a rollback, and an unknown stolen key without a certificate, now have a remedy.
  - audit - KL010 says that the old key of a delivered key needs its own item.
  - restore_host - requests the keys again if the vault lacks or refuses the host's open request, instead of failing until that expires.
  - provision - ``--check`` predicts the failure for a new certificate of a key whose destruction is unfinished.
  - compromise - no longer succeeds without banning anything if a host's second compromise is first reported with ``keyops_rebuilt=true``.
