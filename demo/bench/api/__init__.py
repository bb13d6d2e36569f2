"""`script/bench api`: the calls that monitoring tools and scripts make, beside Proxmox VE and an earlier release."""
