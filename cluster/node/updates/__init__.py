"""Package updates of this node, and its part in rolling updates."""
