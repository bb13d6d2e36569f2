"""Starts, stops and supervises this node's guests."""
