"""The paths of Proxmox VE's API that concern a cluster, its nodes and who may what: methods, and what each can take.

After a method stand its parameters, those of the path left out. `-` before a method says that this product refuses it
with 501 and a reason. Paths that only list what is below them have no parameters.
"""

from __future__ import annotations

TEXT = """
/ GET
/version GET

/access GET
/access/acl GET
/access/acl PUT path roles users groups tokens propagate delete
/access/domains GET
/access/domains POST realm type comment default tfa
/access/domains/{realm} GET
/access/domains/{realm} PUT comment default tfa digest delete
/access/domains/{realm} DELETE
/access/domains/{realm}/sync POST scope remove-vanished full purge enable-new dry-run
/access/groups GET
/access/groups POST groupid comment
/access/groups/{groupid} GET
/access/groups/{groupid} PUT comment
/access/groups/{groupid} DELETE
/access/openid GET
/access/openid/auth-url POST realm redirect-url
/access/openid/login POST code redirect-url state
/access/password PUT userid password confirmation-password
/access/permissions GET userid path
/access/roles GET
/access/roles POST roleid privs
/access/roles/{roleid} GET
/access/roles/{roleid} PUT privs append
/access/roles/{roleid} DELETE
/access/tfa GET
/access/tfa/{userid} GET
/access/tfa/{userid} POST type description totp value challenge password
/access/tfa/{userid}/{id} GET
/access/tfa/{userid}/{id} PUT description enable password
/access/tfa/{userid}/{id} DELETE password
/access/ticket GET
/access/ticket POST username password realm otp tfa-challenge path privs new-format
/access/users GET enabled full
/access/users POST userid password enable expire firstname lastname email comment keys groups
/access/users/{userid} GET
/access/users/{userid} PUT enable expire firstname lastname email comment keys groups append
/access/users/{userid} DELETE
/access/users/{userid}/tfa GET multiple
/access/users/{userid}/token GET
/access/users/{userid}/token/{tokenid} GET
/access/users/{userid}/token/{tokenid} POST expire privsep comment
/access/users/{userid}/token/{tokenid} PUT expire privsep comment regenerate delete
/access/users/{userid}/token/{tokenid} DELETE
/access/users/{userid}/unlock-tfa PUT
/access/vncticket -POST

/cluster GET
/cluster/acme GET
/cluster/acme/account GET
/cluster/acme/account POST name contact directory tos_url eab-kid eab-hmac-key
/cluster/acme/account/{name} GET
/cluster/acme/account/{name} PUT contact
/cluster/acme/account/{name} DELETE
/cluster/acme/challenge-schema GET
/cluster/acme/directories GET
/cluster/acme/meta GET directory
/cluster/acme/tos GET directory
/cluster/acme/plugins POST id type api data disable nodes validation-delay
/cluster/acme/plugins/{id} GET
/cluster/acme/plugins/{id} PUT api data disable nodes validation-delay delete digest
/cluster/acme/plugins/{id} DELETE
/cluster/acme/plugins GET type
/cluster/backup GET
/cluster/backup POST id schedule enabled repeat-missed comment node storage mode compress prune-backups notes-template protected vmid all exclude pool
/cluster/backup/{id} GET
/cluster/backup/{id} PUT schedule enabled delete storage mode compress prune-backups notes-template protected vmid all exclude pool
/cluster/backup/{id} DELETE
/cluster/backup/{id}/included_volumes GET
/cluster/backup-info GET
/cluster/backup-info/not-backed-up GET
/cluster/bulk-action GET
/cluster/bulk-action/guest GET
/cluster/bulk-action/guest/migrate POST vms max-workers maxworkers target online with-local-disks
/cluster/bulk-action/guest/shutdown POST vms max-workers maxworkers timeout force-stop
/cluster/bulk-action/guest/start POST vms max-workers maxworkers timeout
/cluster/bulk-action/guest/suspend POST vms max-workers maxworkers to-disk statestorage
/cluster/ceph GET
/cluster/ceph/flags GET
/cluster/ceph/status GET
/cluster/config GET
/cluster/config POST clustername link0 link1 link2 link3 link4 link5 link6 link7 nodeid votes token-coefficient
/cluster/config/apiversion GET
/cluster/config/join GET node
/cluster/config/join POST hostname fingerprint password link0 link7 nodeid votes force
/cluster/config/nodes GET
/cluster/config/nodes/{node} POST link0 link7 nodeid votes force new_node_ip apiversion
/cluster/config/nodes/{node} DELETE
/cluster/config/qdevice GET
/cluster/config/totem GET
/cluster/firewall GET
/cluster/firewall/aliases GET
/cluster/firewall/groups GET
/cluster/firewall/ipset GET
/cluster/firewall/macros GET
/cluster/firewall/options GET
/cluster/firewall/refs GET type
/cluster/firewall/rules GET
/cluster/firewall/rules POST action type comment dest digest dport enable icmp-type iface log macro pos proto source sport
/cluster/ha GET
/cluster/ha/groups GET
/cluster/ha/groups POST group type nodes restricted nofailback comment
/cluster/ha/groups/{group} GET
/cluster/ha/groups/{group} PUT nodes restricted nofailback comment delete digest
/cluster/ha/groups/{group} DELETE
/cluster/ha/resources GET type
/cluster/ha/resources POST sid type state max_restart max_relocate failback comment
/cluster/ha/resources/{sid} GET
/cluster/ha/resources/{sid} PUT state max_restart max_relocate failback comment delete digest
/cluster/ha/resources/{sid} DELETE purge
/cluster/ha/resources/{sid}/migrate POST node
/cluster/ha/resources/{sid}/relocate POST node
/cluster/ha/rules GET type resource
/cluster/ha/rules POST rule type resources nodes strict affinity disable comment
/cluster/ha/rules/{rule} GET
/cluster/ha/rules/{rule} PUT type resources nodes strict affinity disable comment delete digest
/cluster/ha/rules/{rule} DELETE
/cluster/ha/status GET
/cluster/ha/status/arm-ha POST
/cluster/ha/status/current GET
/cluster/ha/status/disarm-ha POST resource-mode
/cluster/ha/status/manager_status GET
/cluster/jobs GET
/cluster/jobs/realm-sync GET
/cluster/jobs/realm-sync/{id} GET
/cluster/jobs/realm-sync/{id} POST realm schedule scope enabled enable-new remove-vanished comment
/cluster/jobs/realm-sync/{id} PUT schedule scope enabled enable-new remove-vanished comment delete
/cluster/jobs/realm-sync/{id} DELETE
/cluster/jobs/schedule-analyze GET schedule starttime iterations
/cluster/log GET max
/cluster/mapping GET
/cluster/mapping/dir GET check-node
/cluster/mapping/pci GET check-node
/cluster/mapping/usb GET check-node
/cluster/metrics GET
/cluster/metrics/export GET history local-only node-list start-time
/cluster/metrics/server GET
/cluster/metrics/server/{id} GET
/cluster/metrics/server/{id} POST type server port disable mtu timeout proto path influxdbproto bucket token
/cluster/metrics/server/{id} PUT server port disable mtu timeout proto path influxdbproto bucket token delete digest
/cluster/metrics/server/{id} DELETE
/cluster/nextid GET vmid
/cluster/notifications GET
/cluster/notifications/endpoints GET
/cluster/notifications/matchers GET
/cluster/notifications/targets GET
/cluster/options GET
/cluster/options PUT keyboard language http_proxy console email_from max_workers fencing mac_prefix migration replication ha crs next-id bwlimit u2f webauthn tag-style user-tag-access registered-tags notify description delete
/cluster/qemu GET
/cluster/replication GET
/cluster/replication POST id type target schedule rate disable comment
/cluster/replication/{id} GET
/cluster/replication/{id} PUT schedule rate disable comment delete digest
/cluster/replication/{id} DELETE keep force
/cluster/resources GET type
/cluster/sdn GET
/cluster/sdn PUT lock-token release-lock
/cluster/sdn/controllers GET type pending running
/cluster/sdn/dns GET type
/cluster/sdn/fabrics -GET
/cluster/sdn/ipams GET type
/cluster/sdn/ipams -POST
/cluster/sdn/ipams/{ipam} GET
/cluster/sdn/ipams/{ipam}/status GET
/cluster/sdn/lock POST allow-pending
/cluster/sdn/lock DELETE lock-token force
/cluster/sdn/rollback POST lock-token release-lock
/cluster/sdn/vnets GET pending running
/cluster/sdn/vnets POST vnet zone type alias tag vlanaware isolate-ports lock-token
/cluster/sdn/vnets/{vnet} GET pending running
/cluster/sdn/vnets/{vnet} PUT zone alias tag vlanaware isolate-ports delete digest lock-token
/cluster/sdn/vnets/{vnet} DELETE lock-token
/cluster/sdn/vnets/{vnet}/firewall/rules GET
/cluster/sdn/vnets/{vnet}/ips POST zone ip mac
/cluster/sdn/vnets/{vnet}/ips PUT zone ip mac vmid
/cluster/sdn/vnets/{vnet}/ips DELETE zone ip mac
/cluster/sdn/vnets/{vnet}/subnets GET pending running
/cluster/sdn/vnets/{vnet}/subnets POST subnet type gateway snat dhcp-range dhcp-dns-server dnszoneprefix lock-token
/cluster/sdn/vnets/{vnet}/subnets/{subnet} GET pending running
/cluster/sdn/vnets/{vnet}/subnets/{subnet} PUT gateway snat dhcp-range dhcp-dns-server delete digest lock-token
/cluster/sdn/vnets/{vnet}/subnets/{subnet} DELETE lock-token
/cluster/sdn/zones GET type pending running
/cluster/sdn/zones POST zone type nodes mtu ipam dhcp bridge peers vxlan-port fabric dns dnszone reversedns lock-token
/cluster/sdn/zones/{zone} GET pending running
/cluster/sdn/zones/{zone} PUT nodes mtu ipam dhcp bridge peers vxlan-port delete digest lock-token
/cluster/sdn/zones/{zone} DELETE lock-token
/cluster/status GET
/cluster/tasks GET

/nodes GET
/nodes/{node} GET
/nodes/{node}/aplinfo GET
/nodes/{node}/apt GET
/nodes/{node}/apt/update GET
/nodes/{node}/apt/update POST notify quiet
/nodes/{node}/apt/versions GET
/nodes/{node}/capabilities GET
/nodes/{node}/ceph GET
/nodes/{node}/certificates GET
/nodes/{node}/certificates/info GET
/nodes/{node}/certificates/acme/certificate POST force
/nodes/{node}/certificates/acme/certificate PUT force
/nodes/{node}/certificates/acme/certificate DELETE
/nodes/{node}/certificates/custom POST certificates key force restart
/nodes/{node}/certificates/custom DELETE restart
/nodes/{node}/config GET property
/nodes/{node}/config PUT description wakeonlan acme acmedomain0 delete digest
/nodes/{node}/disks GET
/nodes/{node}/disks/list GET include-partitions skipsmart type
/nodes/{node}/disks/lvmthin POST name device add_storage
/nodes/{node}/disks/smart GET disk healthonly
/nodes/{node}/disks/zfs POST name devices raidlevel ashift compression add_storage
/nodes/{node}/disks/zfs/{name} GET
/nodes/{node}/dns GET
/nodes/{node}/dns PUT search dns1 dns2 dns3
/nodes/{node}/execute -POST
/nodes/{node}/firewall GET
/nodes/{node}/firewall/rules GET
/nodes/{node}/hardware GET
/nodes/{node}/hosts GET
/nodes/{node}/hosts -POST
/nodes/{node}/journal GET since until lastentries startcursor endcursor
/nodes/{node}/lxc GET
/nodes/{node}/lxc POST vmid ostemplate password ssh-public-keys storage unprivileged start pool rootfs mp0 net0 features
/nodes/{node}/lxc/{vmid} DELETE force purge destroy-unreferenced-disks
/nodes/{node}/lxc/{vmid}/clone POST newid hostname full storage pool snapname target description bwlimit
/nodes/{node}/lxc/{vmid}/config GET current snapshot
/nodes/{node}/lxc/{vmid}/config PUT swap delete revert digest
/nodes/{node}/lxc/{vmid}/interfaces GET
/nodes/{node}/lxc/{vmid}/migrate POST target restart online timeout target-storage bwlimit
/nodes/{node}/lxc/{vmid}/move_volume POST volume storage target-vmid target-volume delete digest
/nodes/{node}/lxc/{vmid}/pending GET
/nodes/{node}/lxc/{vmid}/resize PUT disk size digest
/nodes/{node}/lxc/{vmid}/rrddata GET timeframe cf
/nodes/{node}/lxc/{vmid}/snapshot POST snapname description
/nodes/{node}/lxc/{vmid}/status/shutdown POST timeout forceStop
/nodes/{node}/lxc/{vmid}/status/start POST debug
/nodes/{node}/lxc/{vmid}/status/stop POST overrule-shutdown
/nodes/{node}/lxc/{vmid}/template POST
/nodes/{node}/lxc/{vmid}/status/current GET
/nodes/{node}/migrateall POST target vms max-workers maxworkers with-local-disks
/nodes/{node}/netstat GET
/nodes/{node}/network GET type
/nodes/{node}/network POST iface type autostart bridge_ports bridge_vlan_aware cidr gateway mtu slaves bond_mode
/nodes/{node}/network PUT
/nodes/{node}/network/{iface} GET
/nodes/{node}/network/{iface} PUT type delete cidr gateway mtu
/nodes/{node}/qemu GET full
/nodes/{node}/qemu POST vmid name memory cores scsi0 net0 start pool storage
/nodes/{node}/qemu/{vmid} DELETE purge destroy-unreferenced-disks skiplock
/nodes/{node}/qemu/{vmid}/agent/get-fsinfo GET
/nodes/{node}/qemu/{vmid}/agent/get-host-name GET
/nodes/{node}/qemu/{vmid}/agent/get-osinfo GET
/nodes/{node}/qemu/{vmid}/agent/info GET
/nodes/{node}/qemu/{vmid}/agent/network-get-interfaces GET
/nodes/{node}/qemu/{vmid}/agent/ping POST
/nodes/{node}/qemu/{vmid}/clone POST newid name description full storage format pool snapname target bwlimit
/nodes/{node}/qemu/{vmid}/config GET current snapshot
/nodes/{node}/qemu/{vmid}/config PUT memory scsi1 delete revert digest force skiplock
/nodes/{node}/qemu/{vmid}/config POST memory scsi1 delete revert digest force skiplock
/nodes/{node}/qemu/{vmid}/feature GET feature snapname
/nodes/{node}/qemu/{vmid}/move_disk POST disk storage format delete digest target-vmid target-disk target-digest bwlimit
/nodes/{node}/qemu/{vmid}/pending GET
/nodes/{node}/qemu/{vmid}/resize PUT disk size digest skiplock
/nodes/{node}/qemu/{vmid}/rrddata GET timeframe cf
/nodes/{node}/qemu/{vmid}/sendkey PUT key skiplock
/nodes/{node}/qemu/{vmid}/snapshot GET
/nodes/{node}/qemu/{vmid}/snapshot POST snapname description vmstate
/nodes/{node}/qemu/{vmid}/snapshot/{snapname} DELETE force
/nodes/{node}/qemu/{vmid}/snapshot/{snapname}/config GET
/nodes/{node}/qemu/{vmid}/snapshot/{snapname}/config PUT description
/nodes/{node}/qemu/{vmid}/snapshot/{snapname}/rollback POST start
/nodes/{node}/qemu/{vmid}/status/current GET
/nodes/{node}/qemu/{vmid}/status/reboot POST timeout
/nodes/{node}/qemu/{vmid}/status/reset POST skiplock
/nodes/{node}/qemu/{vmid}/status/resume POST nocheck skiplock
/nodes/{node}/qemu/{vmid}/status/shutdown POST timeout forceStop keepActive skiplock
/nodes/{node}/qemu/{vmid}/status/start POST timeout machine force-cpu skiplock
/nodes/{node}/qemu/{vmid}/status/stop POST timeout keepActive overrule-shutdown skiplock
/nodes/{node}/qemu/{vmid}/status/suspend POST todisk statestorage skiplock
/nodes/{node}/qemu/{vmid}/template POST disk
/nodes/{node}/qemu/{vmid}/unlink PUT idlist force
/nodes/{node}/replication GET guest
/nodes/{node}/report GET
/nodes/{node}/rrd -GET
/nodes/{node}/rrddata GET timeframe cf
/nodes/{node}/scan GET
/nodes/{node}/scan/cifs GET server username password domain
/nodes/{node}/scan/lvmthin GET vg
/nodes/{node}/scan/nfs GET server
/nodes/{node}/sdn GET
/nodes/{node}/sdn/zones GET
/nodes/{node}/services GET
/nodes/{node}/services/{service} GET
/nodes/{node}/services/{service}/restart -POST
/nodes/{node}/services/{service}/state GET
/nodes/{node}/spiceshell -POST
/nodes/{node}/startall POST vms force max-workers
/nodes/{node}/status GET
/nodes/{node}/status POST command
/nodes/{node}/stopall POST vms timeout force-stop max-workers
/nodes/{node}/storage GET content enabled format storage target
/nodes/{node}/storage/{storage}/content GET content vmid
/nodes/{node}/storage/{storage}/content POST vmid filename size format
/nodes/{node}/storage/{storage}/content/{volume} GET
/nodes/{node}/storage/{storage}/content/{volume} PUT notes protected
/nodes/{node}/storage/{storage}/content/{volume} DELETE delay
/nodes/{node}/storage/{storage}/rrddata GET timeframe cf
/nodes/{node}/storage/{storage}/status GET
/nodes/{node}/storage/{storage}/upload POST content filename checksum checksum-algorithm
/nodes/{node}/subscription GET
/nodes/{node}/subscription -POST
/nodes/{node}/suspendall POST vms max-workers
/nodes/{node}/syslog GET start limit since until service
/nodes/{node}/tasks GET start limit userfilter typefilter vmid errors source since until statusfilter
/nodes/{node}/tasks/{upid} GET
/nodes/{node}/tasks/{upid} DELETE
/nodes/{node}/tasks/{upid}/log GET start limit download
/nodes/{node}/tasks/{upid}/status GET
/nodes/{node}/termproxy POST cmd
/nodes/{node}/time GET
/nodes/{node}/time PUT timezone
/nodes/{node}/version GET
/nodes/{node}/vncshell -POST
/nodes/{node}/vncwebsocket GET port vncticket
/nodes/{node}/vzdump POST storage mode compress prune-backups notes-template protected vmid all exclude pool
/nodes/{node}/vzdump/defaults GET storage
/nodes/{node}/vzdump/extractconfig GET volume
/nodes/{node}/wakeonlan POST

/pools GET poolid type
/pools POST poolid comment
/pools PUT poolid comment vms storage delete allow-move
/pools DELETE poolid
/pools/{poolid} GET type
/pools/{poolid} PUT comment vms storage delete allow-move
/pools/{poolid} DELETE
/storage GET type
/storage POST storage type path server export content nodes shared disable options prune-backups format
/storage/{storage} GET
/storage/{storage} PUT content nodes disable options delete digest
/storage/{storage} DELETE
"""  # noqa: E501
LINES = [line.split() for line in TEXT.splitlines() if line]
ANSWERED = [(method, path, tuple(given)) for path, method, *given in LINES if not method.startswith("-")]
REFUSED = [(method[1:], path) for path, method, *_ in LINES if method.startswith("-")]
