"""What runs containers: `base.py` is the interface, `lxc.py` the real one, `simulated.py` the simulated one."""
