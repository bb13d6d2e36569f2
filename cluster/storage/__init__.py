"""Storage definitions and volume operations. Only this package opens images; `node/storage/` is the daemon's side."""
