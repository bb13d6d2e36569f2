"""The daemon's side of membership changes: handlers, tasks, the witness, expected votes, names and keys."""
