"""The adapter for NetworkManager."""
