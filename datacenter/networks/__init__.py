"""The Networks page: the bridges of all nodes."""
