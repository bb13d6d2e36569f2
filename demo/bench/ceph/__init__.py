"""A Ceph cluster that Quire deploys and operates, beside Ceph's own commands: `script/bench storage`."""
