"""All of Ceph's endpoints."""

from datacenter.api.ceph import daemons, general, operations, osds, pools, summary

ENDPOINTS = (
    *general.ENDPOINTS,
    *summary.ENDPOINTS,
    *daemons.ENDPOINTS,
    *osds.ENDPOINTS,
    *pools.ENDPOINTS,
    *operations.ENDPOINTS,
)
