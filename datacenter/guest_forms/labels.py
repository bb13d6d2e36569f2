"""Readable names of config values that several pages show."""

from __future__ import annotations

from django.utils.translation import gettext_noop as _

VM_OS_TYPES = {
    "l26": "Linux",
    "l24": "Linux 2.4",
    "win11": "Windows 11/2022/2025",
    "win10": "Windows 10/2016/2019",
    "win8": "Windows 8/2012",
    "win7": "Windows 7/2008 R2",
    "wvista": "Windows Vista",
    "w2k8": "Windows Server 2008",
    "w2k3": "Windows Server 2003",
    "wxp": "Windows XP",
    "w2k": "Windows 2000",
    "solaris": "Solaris",
    "other": _("Other"),
}
CONTAINER_OS_TYPES = {
    "alpine": "Alpine Linux",
    "archlinux": "Arch Linux",
    "centos": "CentOS",
    "debian": "Debian",
    "devuan": "Devuan",
    "fedora": "Fedora",
    "gentoo": "Gentoo",
    "nixos": "NixOS",
    "opensuse": "openSUSE",
    "redhat": "Red Hat",
    "ubuntu": "Ubuntu",
    "unmanaged": _("Unmanaged"),
}
OS_TYPES = VM_OS_TYPES | CONTAINER_OS_TYPES
