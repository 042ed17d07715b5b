---
breaking_changes:
  - >-
    people - a row that keeps none of its addresses and no word of its name is not applied, because its ``id`` may
    have passed to another person, who could then get the former one's keys. Give a new person a new ``id``. If it is
    the same person, run once with ``keyops_people_confirm``.
  - >-
    people - the run fails at its end while a delivered client certificate still logs in with a person's former ``upn``,
    which may pass to another person. That includes changes before the upgrade. Once the person has imported the new file,
    run the printed command with ``keyops_people_confirm``, which revokes the certificate.
