---
minor_changes:
  - >-
    hsm_info - the new option ``rehearse`` takes test keys through generation, a CSR, rotation, archiving and recovery
    on your own device, and reports what works and with which options. It never runs in check mode or an audit.
