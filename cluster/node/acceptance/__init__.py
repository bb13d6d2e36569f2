"""The acceptance test: one node leads it, and every node runs its own steps and deletes its own leftovers."""
