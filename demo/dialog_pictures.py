"""The dialogs that the manual's task pages show, and how to open them in the showcase."""

from __future__ import annotations

from playwright.sync_api import Locator, Page, expect

from demo import pages

# By the name of the screenshot: the page, and the dialog's URL, which is absolute or below the page.
DIALOGS = {
    "add-node": ("/datacenter/cluster", "add-node"),
    "edit-links": ("/datacenter/cluster", "links"),
    "rotate-keys": ("/datacenter/cluster", "keys"),
    "set-up-qdevice": ("/datacenter/cluster", "witness"),
    "update-cluster": ("/datacenter/updates", "start"),
    "upload-release": ("/datacenter/updates", "upload"),
    "reboot-node": ("/nodes/alpha", "actions/reboot"),
    "wake-on-lan": ("/nodes/alpha/options", "edit-wake"),
    "node-role": ("/nodes/alpha/options", "edit-role"),
    "upload-certificate": ("/nodes/alpha/certificates", "upload"),
    "delete-guest": ("/machines/100", "life/remove"),
    "create-container": ("/machines/103", "/create/container"),
    "create-windows-vm": ("/machines/103", "/create/vm"),
    "import-vm": ("/machines/103", "/create/import"),
    "clone-vm": ("/machines/103", "life/clone"),
    "migrate-vm": ("/machines/103", "life/migrate"),
    "back-up-guest": ("/machines/103", "life/backup"),
    "take-snapshot": ("/machines/103", "life/snapshot"),
    "add-disk": ("/machines/103/hardware", "add-disk"),
    "add-efi-disk": ("/machines/103/hardware", "add-efidisk"),
    "enable-ha": ("/machines/104/availability", "add"),
    "add-mapping": ("/datacenter/mappings/dir", "add"),
    "add-ceph-storage": ("/datacenter/storage", "storages/add-rbd"),
    "create-bridge": ("/datacenter/networks", "interfaces/add-bridge"),
    "create-network": ("/datacenter/networks", "vnets/create"),
    "add-firewall-rule": ("/datacenter/firewall", "rules/add"),
    "add-replication-job": ("/datacenter/replication", "copies/add"),
    "edit-option": ("/datacenter/options", "options/edit-next-id"),
    "add-snapshot-schedule": ("/datacenter/snapshots/schedules", "add"),
    "add-user": ("/datacenter/permissions", "users/add"),
    "add-notification-target": ("/datacenter/alerts/targets", "add-ntfy"),
    "edit-config-file": ("/datacenter/config", "edit?path=datacenter.cfg"),
}
CHOICES = {"create-windows-vm": {"ostype": "win11"}}
# A button's URL also has the keys of its row.
OPEN = """(url) => {
  const button = document.querySelector(`[hx-get^="${url}?"]`);
  return htmx.ajax("GET", button?.getAttribute("hx-get") ?? url, {source: "#dialog-slot"});
}"""


def open_dialog(page: Page, site: str, name: str) -> Locator:
    path, url = DIALOGS[name]
    if page.url != site + path:
        page.goto(site + path)
        pages.await_live(page)
    page.evaluate(OPEN, url if url.startswith("/") else f"{path}/{url}")
    dialog = pages.dialog(page)
    expect(dialog, f"the dialog for {name}.png opens").to_be_visible()
    for field, value in CHOICES.get(name, {}).items():
        dialog.locator(f"[name={field}]").select_option(value)
    return dialog
