"""The failure simulator: which partition keeps quorum when nodes or links fail."""
