# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

---
bugfixes:
  - apply, rotate - an overdue certificate is renewed whenever its issuer answers. If its key cannot be replaced, the present key gets the certificate,
    and the run fails for the cause.
  - apply, rotate - while the vault does not answer, overdue certificates are renewed for the keys that the controller last saw in good standing.
  - apply - a service is reloaded once if one run gives it both a first key and a renewed one.
minor_changes:
  - apply, rotate - if a due key must not be replaced, the run fails from then on, and renews the certificate once it is overdue. It used to renew the
    certificate at once and fail only that run, so the key could stay unnoticed. The message ``obstructed-switch`` is gone.
