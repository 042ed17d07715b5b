---
bugfixes:
  - >-
    people - a run that was interrupted while it recovered a person's decryption keys could leave those keys on the station, and later runs without the
    order succeeded and kept them. The next run now removes these keys. Repeat the command of the order to recover them again.
