"""What libvirt's C library looks like: declarations and nothing else, stated as facts of the installed headers.

Nothing is loaded on import, so that a machine without libvirt hears `Unavailable` on first use and does everything
else. No other module binds libvirt. Next: `libvirt_connection.py`.
"""

from __future__ import annotations

from functools import cache
from typing import Any, NamedTuple

from cluster.errors import Unavailable
from cluster.message import Message

LIBRARY, QEMU_LIBRARY = "libvirt.so.0", "libvirt-qemu.so.0"

# virErrorNumber
NO_DOMAIN, OPERATION_TIMEOUT, AGENT_UNRESPONSIVE, NO_BACKUP = 42, 68, 86, 104
# virDomainCreateFlags, virDomainModificationImpact
START_PAUSED, AFFECT_LIVE = 1, 1
NO_METADATA = 4  # virDomainSnapshotCreateFlags
RESTORE_PAUSED = 4  # virDomainSaveRestoreFlags
# virDomainState
STATES = {1: "running", 2: "running", 3: "paused", 4: "running", 5: "stopped", 6: "stopped", 7: "suspended"}
# virDomainBlockCopyFlags, virDomainBlockJobAbortFlags
COPY_TO_WHAT_IS_THERE, ABORT_PIVOT = 2, 2
BACKUP_REUSE = 1  # virDomainBackupBeginFlags: the scratch files exist
PULL_BANDWIDTH_BYTES = 64  # virDomainBlockPullFlags
PAUSED_IOERROR = 5  # virDomainPausedReason
# virDomainEventID, virDomainEventType
EVENT_LIFECYCLE = 0
STARTED, SUSPENDED, RESUMED, STOPPED, PMSUSPENDED, CRASHED = 2, 3, 4, 5, 7, 8
STARTED_MIGRATED, SUSPENDED_IOERROR = 1, 2
SHUT_OFF_MIGRATED = (5, 4)  # virDomainState, virDomainShutoffReason
XML_MIGRATABLE = 1 << 0 | 1 << 3  # virDomainXMLFlags: with its secrets, and as another libvirt takes it
SAVED_WITH_SECRETS = 1 << 0  # virDomainSaveImageXMLFlags
XML_DEFINED = 1 << 0 | 1 << 1  # with its secrets, and as it starts next
LIST_ACTIVE = 1  # virConnectListAllDomainsFlags
BASELINE_EXPANDED, BASELINE_MIGRATABLE = 1, 2  # virConnectBaselineCPUFlags
COMPARE_EXPLAINED = 1  # virConnectCompareCPUFlags: an incompatible CPU is an error, with the reason
UUID_CHARS = 37
# virDomainMigrateFlags
LIVE, PEER_TO_PEER, UNDEFINE_SOURCE, ARRIVE_PAUSED, WITH_DISKS = 1 << 0, 1 << 1, 1 << 4, 1 << 5, 1 << 6
UNSAFE, ABORT_ON_ERROR, AUTO_CONVERGE = 1 << 9, 1 << 12, 1 << 13
KEEP_NVRAM, KEEP_TPM = 1 << 3, 1 << 6  # virDomainUndefineFlagsValues
JOB_NONE = 0  # virDomainJobType
STOPPED_REASONS = {0: "shutdown", 1: "destroyed", 2: "crashed", 3: "migrated", 4: "saved", 5: "failed", 6: "restored"}
# virDomainStatsTypes: state, processor, balloon, interfaces. The disks can crash QEMU (`libvirt_statistics.py`).
STATS = 1 << 0 | 1 << 1 | 1 << 2 | 1 << 4
STATS_DIRTY_RATE = 1 << 9
# virTypedParameterType → member of the union
MEMBERS = {1: "i", 2: "ui", 3: "l", 4: "ul", 5: "d", 6: "b", 7: "s"}
INT, ULLONG, STRING = 1, 4, 7

DECLARATIONS = """
typedef struct _virConnect *virConnectPtr;
typedef struct _virDomain *virDomainPtr;
typedef struct { char field[80]; int type; union { int i; unsigned int ui; long long l; unsigned long long ul; double d;
                 char b; char *s; } value; } virTypedParameter;
typedef struct { virDomainPtr dom; virTypedParameter *params; int nparams; } virDomainStatsRecord;
typedef void (*virErrorFunc)(void *, void *);
typedef int (*virConnectDomainEventCallback)(virConnectPtr, virDomainPtr, int event, int detail, void *opaque);
int virInitialize(void);
int virGetVersion(unsigned long *library, const char *type, unsigned long *version);
void virSetErrorFunc(void *, virErrorFunc);
int virGetLastErrorCode(void);
const char *virGetLastErrorMessage(void);
void virResetLastError(void);
int virEventRegisterDefaultImpl(void);
int virEventRunDefaultImpl(void);
int virEventAddTimeout(int, void (*)(int, void *), void *, void (*)(void *));
int virEventRemoveTimeout(int);
virConnectPtr virConnectOpen(const char *);
int virConnectRef(virConnectPtr);
int virConnectClose(virConnectPtr);
int virConnectIsAlive(virConnectPtr);
int virConnectSetKeepAlive(virConnectPtr, int interval, unsigned int count);
int virConnectGetLibVersion(virConnectPtr, unsigned long *);
int virConnectGetVersion(virConnectPtr, unsigned long *);
char *virConnectGetDomainCapabilities(virConnectPtr, const char *, const char *, const char *, const char *,
                                      unsigned int);
int virConnectCompareHypervisorCPU(virConnectPtr, const char *, const char *, const char *, const char *, const char *,
                                   unsigned int);
char *virConnectBaselineHypervisorCPU(virConnectPtr, const char *, const char *, const char *, const char *,
                                      const char **, unsigned int, unsigned int);
int virConnectListAllDomains(virConnectPtr, virDomainPtr **, unsigned int);
int virConnectDomainEventRegisterAny(virConnectPtr, virDomainPtr, int, virConnectDomainEventCallback, void *, void *);
int virConnectDomainEventDeregisterAny(virConnectPtr, int);
int virConnectGetAllDomainStats(virConnectPtr, unsigned int, virDomainStatsRecord ***, unsigned int);
void virDomainStatsRecordListFree(virDomainStatsRecord **);
typedef struct { long long rd_req, rd_bytes, wr_req, wr_bytes, errs; } virDomainBlockStatsStruct;
int virDomainBlockStats(virDomainPtr, const char *, virDomainBlockStatsStruct *, size_t);
virDomainPtr virDomainLookupByName(virConnectPtr, const char *);
char *virConnectDomainXMLToNative(virConnectPtr, const char *, const char *, unsigned int);
virDomainPtr virDomainCreateXML(virConnectPtr, const char *, unsigned int);
const char *virDomainGetName(virDomainPtr);
int virDomainGetState(virDomainPtr, int *, int *, unsigned int);
int virDomainFree(virDomainPtr);
int virDomainShutdownFlags(virDomainPtr, unsigned int);
int virDomainDestroy(virDomainPtr);
int virDomainReset(virDomainPtr, unsigned int);
int virDomainSuspend(virDomainPtr);
int virDomainResume(virDomainPtr);
int virDomainSave(virDomainPtr, const char *);
char *virDomainSaveImageGetXMLDesc(virConnectPtr, const char *, unsigned int);
int virDomainRestoreFlags(virConnectPtr, const char *, const char *, unsigned int);
void *virDomainSnapshotCreateXML(virDomainPtr, const char *, unsigned int);
int virDomainSnapshotFree(void *);
int virDomainOpenGraphicsFD(virDomainPtr, unsigned int, unsigned int);
char *virDomainGetXMLDesc(virDomainPtr, unsigned int);
int virDomainAttachDeviceFlags(virDomainPtr, const char *, unsigned int);
int virDomainDetachDeviceFlags(virDomainPtr, const char *, unsigned int);
int virDomainUpdateDeviceFlags(virDomainPtr, const char *, unsigned int);
typedef struct { int type; unsigned long bandwidth; unsigned long long cur; unsigned long long end; }
    virDomainBlockJobInfo;
int virDomainBlockCopy(virDomainPtr, const char *, const char *, virTypedParameter *, int, unsigned int);
int virDomainGetBlockJobInfo(virDomainPtr, const char *, virDomainBlockJobInfo *, unsigned int);
int virDomainBlockJobAbort(virDomainPtr, const char *, unsigned int);
int virDomainBlockPull(virDomainPtr, const char *, unsigned long, unsigned int);
int virDomainBackupBegin(virDomainPtr, const char *, const char *, unsigned int);
char *virDomainBackupGetXMLDesc(virDomainPtr, unsigned int);
char *virConnectGetCapabilities(virConnectPtr);
virConnectPtr virDomainGetConnect(virDomainPtr);
virDomainPtr virDomainDefineXML(virConnectPtr, const char *);
int virDomainUndefineFlags(virDomainPtr, unsigned int);
int virDomainIsActive(virDomainPtr);
int virDomainIsPersistent(virDomainPtr);
int virDomainMigrateToURI3(virDomainPtr, const char *, virTypedParameter *, unsigned int, unsigned int);
int virDomainMigrateSetMaxDowntime(virDomainPtr, unsigned long long, unsigned int);
int virDomainGetJobStats(virDomainPtr, int *, virTypedParameter **, int *, unsigned int);
int virDomainAbortJob(virDomainPtr);
void virTypedParamsFree(virTypedParameter *, int);
int virDomainStartDirtyRateCalc(virDomainPtr, int, unsigned int);
int virDomainListGetStats(virDomainPtr *, unsigned int, virDomainStatsRecord ***, unsigned int);
virDomainPtr virDomainLookupByUUIDString(virConnectPtr, const char *);
int virDomainGetUUIDString(virDomainPtr, char *);
int virDomainGetAutostart(virDomainPtr, int *);
int virDomainSetAutostart(virDomainPtr, int);
int virDomainSetMemoryFlags(virDomainPtr, unsigned long, unsigned int);
int virDomainAddIOThread(virDomainPtr, unsigned int, unsigned int);
void *virSecretDefineXML(virConnectPtr, const char *, unsigned int);
int virSecretSetValue(void *, const unsigned char *, size_t, unsigned int);
int virSecretFree(void *);
void free(void *);
"""

QEMU_DECLARATIONS = """
typedef struct _virDomain *virDomainPtr;
int virDomainQemuMonitorCommand(virDomainPtr, const char *, char **, unsigned int);
char *virDomainQemuAgentCommand(virDomainPtr, const char *, int timeout, unsigned int);
"""


class Libvirt(NamedTuple):
    """The library, its part for QEMU, and how C values are made."""

    main: Any
    qemu: Any
    ffi: Any


@cache
def load() -> Libvirt:
    """Raises Unavailable naming what to install."""
    from cffi import FFI

    ffi = FFI()
    ffi.cdef(DECLARATIONS)
    ffi.cdef(QEMU_DECLARATIONS, override=True)
    try:
        main, qemu = ffi.dlopen(LIBRARY), ffi.dlopen(QEMU_LIBRARY)
    except OSError:
        raise Unavailable(
            Message("This node cannot run VMs: install libvirt-daemon-system and qemu-system-x86.")
        ) from None
    if main.virInitialize() < 0:
        raise Unavailable("The libvirt library failed to initialize.")
    return Libvirt(main, qemu, ffi)
