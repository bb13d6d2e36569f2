"""The node shell."""
