"""The Ceph cluster that Quire deploys: its files, maps, plans and safety rules. Pure."""
