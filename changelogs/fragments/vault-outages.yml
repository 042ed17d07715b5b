---
bugfixes:
  - vault server - a run waits for ``timeout`` only once while the server is down. Later hosts try once, and a success ends the outage.
  - vault server - a retry moves on to the next address of the server's name, so one sealed node no longer fails a run. HashiCorp Vault's statuses 474 and
    530 are retried.
  - vault server - listings use ``GET``, so they pass proxies that reject the method ``LIST``. They no longer ask OpenBao for pages, each of which cost it
    as much as the whole list.
