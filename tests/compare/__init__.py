"""The differential test behind `script/compare`: the same generated steps on Quire and on Proxmox VE."""
