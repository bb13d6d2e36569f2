"""The Networks page: host interfaces, guest networks and the network test."""
