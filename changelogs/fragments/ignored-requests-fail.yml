---
breaking_changes:
  - >-
    A request that had no effect now fails the run at its end, where it was a warning. This applies to an extension that the CA has left out or changed,
    another ``expires_in`` for an open recovery request, a misspelt attribute in ``keyops_people_columns``, an order with the reason of a finished one
    that may mean a new event, a new ``key_owner`` for a leaver's key, and any object that ``merge`` omits because the copy is not trusted.
    It also applies to a damaged earlier CRL while a CA imports lost revocations, and to revocations that the vault could not note.
    Follow the printed remedy.
  - >-
    Another tool's certificate that lacks an extended key usage of its item is treated like one that lacks a name, so ``apply`` replaces it or fails.
    If the item asks for more than the service needs, correct the item before you upgrade.
  - >-
    A declaration that is not in effect now fails the run at its end, where it was a warning. This applies to unusable ``keyops_expected_heads``,
    a declined handover, a CA's limits that no run can add, another issuer for a self-signed root, and
    people's IDs that are numbers. Follow the printed remedy.
    Quoting an ID with leading zeros changes it, so check under which ID that person's keys are archived.
bugfixes:
  - >-
    A run compares the vault with ``keyops_expected_heads`` even if the controller's state directory cannot be read.
  - >-
    ``merge`` notes the certificates that only a trusted copy's colliding revisions have, so that an incident revokes them.
