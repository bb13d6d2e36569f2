# The manual as a site. script/docs builds and serves it.
site_name: Quire
site_dir: build/manual
use_directory_urls: false
hooks:
  - docgen/hooks.py
validation:
  omitted_files: warn
  anchors: warn
  unrecognized_links: warn

theme:
  name: null
  custom_dir: docgen/theme
  include_search_page: true

markdown_extensions:
  - sane_lists
  - pymdownx.highlight:
      use_pygments: false
  - pymdownx.superfences

nav:
  - Home: index.md
  - Tutorial: tutorial.md
  - Tasks:
      - Cluster:
          - tasks/planning.md
          - tasks/from-proxmox.md
          - tasks/installer.md
          - tasks/installation.md
          - tasks/cluster.md
          - tasks/add-node.md
          - tasks/nodes.md
          - tasks/quorum.md
          - tasks/witness-node.md
          - tasks/cluster-links.md
          - tasks/host-checks.md
          - tasks/acceptance-test.md
          - tasks/boot-and-shutdown.md
          - tasks/updates.md
          - tasks/upgrades.md
          - tasks/repository.md
      - Guests:
          - tasks/guests.md
          - tasks/guest-configuration.md
          - tasks/virtual-machines.md
          - tasks/windows.md
          - tasks/containers.md
          - tasks/disks.md
          - tasks/uefi-and-tpm.md
          - tasks/import.md
          - tasks/passthrough.md
          - tasks/migration.md
      - Storage and network:
          - tasks/storage.md
          - tasks/storage-pools.md
          - tasks/full-disk.md
          - tasks/ceph.md
          - tasks/ceph-maintenance.md
          - tasks/host-network.md
          - tasks/networks.md
          - tasks/firewall.md
      - Backup and availability:
          - tasks/backups.md
          - tasks/backup-jobs.md
          - tasks/snapshots.md
          - tasks/replication.md
          - tasks/high-availability.md
          - tasks/rescue.md
      - Administration:
          - tasks/web-ui.md
          - tasks/options.md
          - tasks/users.md
          - tasks/certificates.md
          - tasks/hardening.md
          - tasks/keys.md
          - tasks/reverse-proxies.md
          - tasks/config-files.md
      - Monitoring:
          - tasks/summary.md
          - tasks/activity.md
          - tasks/alerts.md
          - tasks/metrics.md
  - Reference:
      - Interfaces:
          - reference/command-line.md
          - reference/commands.md
          - reference/api.md
          - reference/api-endpoints.md
          - reference/differences.md
          - reference/permissions.md
          - reference/guest-permissions.md
      - Configuration:
          - reference/guest-settings.md
          - reference/cloud-init.md
          - reference/node-options.md
          - reference/answer-file.md
          - reference/files.md
      - About Quire:
          - reference/limits.md
          - reference/tested-platforms.md
          - reference/figures.md
          - reference/comparison.md
          - reference/demo.md
          - Changelog: CHANGELOG.md
          - Security policy: SECURITY.md
  - Troubleshooting:
      - By symptom: troubleshooting.md
  - Internals:
      - internals/architecture.md
      - Contributing: CONTRIBUTING.md
      - internals/contract.md
      - internals/compatibility.md
      - internals/high-availability.md
      - internals/threat-model.md
      - internals/attacks.md
      - internals/ui-components.md
      - internals/benchmarks.md
      - internals/walks.md
      - Design decisions:
          - Overview: decisions/README.md
          - decisions/daemon.md
          - decisions/replica.md
          - decisions/store.md
          - decisions/mount.md
          - decisions/membership.md
          - decisions/access.md
          - decisions/clocks.md
          - decisions/api.md
          - decisions/web-ui.md
          - decisions/monitoring.md
          - decisions/guests.md
          - decisions/cloud-init.md
          - decisions/storage.md
          - decisions/ceph.md
          - decisions/backup.md
          - decisions/high-availability.md
          - decisions/host-network.md
          - decisions/networks.md
          - decisions/packaging.md
          - decisions/installer.md
          - decisions/testing.md
