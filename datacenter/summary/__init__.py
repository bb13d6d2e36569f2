"""Datacenter → Summary: health, capacity, guests and open problems on one page."""
