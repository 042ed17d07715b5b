---
bugfixes:
  - people - with several stations, the one whose list has the person carries out an order. Another station no longer blocks it, or fails because of it.
  - >-
    people - a file of old keys serves all of a person's open orders, and has the keys that were delivered while the order was open. For those, the agents
    approve a new request.
  - people, status, agents - the agents are no longer asked to approve an order that a departure or a later order has withdrawn.
