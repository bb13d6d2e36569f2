"""The replication protocol of the configuration store. It is pure: `Replica.step` takes an event and returns effects.

There is no leader. The engine (corosync) reports each membership, or *view*, and delivers the messages of a view to
all members, including the sender, in one order. A view with a quorum begins an *epoch* (Raft's term). Members choose
the epoch and its log from delivered messages alone, so they choose alike. A *quorum* is a majority of the votes in the
*electorate*: the voters that the log itself records, whether or not they are reachable.

States and messages. Every new view starts at COLLECTING (`view_change.py`):

    phase       sends        continues when
    COLLECTING  State        all States have arrived, or Proceed after a timeout; `sync.choose` picks a log and an epoch
    PROMISING   Promise      a quorum has promised the epoch on disk
    FETCHING                 the missing part of the chosen log, if any, has been downloaded outside the group
    INSTALLING               the chosen log and the epoch's first entry, EpochStart, are flushed
    INSTALLED   Ack          EpochStart is committed, and with it all earlier entries
    ACTIVE      Append, Ack  serves writes (`writes.py`), and linearizable reads with Barrier and Confirm (`reads.py`)
    READ_ONLY   NodeLost     `choose` found no quorum or no safe log; a late State or NodeLost repeats the choice
    OFFLINE                  the engine reports a view
    FAILED                   never: a disk write failed, and the node must reopen its store with a new replica

A write. `_on_proposed` multicasts an Append. On delivery, each member appends it to its log (`_receive_append`),
flushes it, and only then sends an Ack (`_acknowledge`). Each member counts the Acks (`_receive_ack`) and applies the
entry once a quorum has it (`StateMachine.commit`). Only then does the proposer acknowledge the write to its client.

Why an acknowledged write W of epoch E survives any partition or crash:

1. W is on disk on a quorum (`StateMachine.index_to_commit`). Only Acks of the current epoch count, and a member's first
   Ack covers EpochStart, so the logs of that quorum all end in E.
2. A later epoch needs the States of a quorum (`sync.choose`). Quorums intersect, so one of those members has W. It
   stopped acknowledging in E when its view changed, before it sent its State, so that State includes W. A minority can
   neither begin an epoch nor commit further entries in the old one.
3. `choose` picks the log with the highest (epoch, index). If that log ends in E, it is at least as long as that
   member's, in the same order, and contains W. If it ends in a later epoch, it contains W by induction. Every member
   adopts it (`_adopt_log`), so only unacknowledged entries are ever discarded.
4. Epochs increase and are never reused. A quorum promises each on disk before any member installs it
   (`_receive_promise`), and `choose` exceeds the promises in its States. So a stale log cannot outrank W.

Three cases need additional safeguards:

- Gaps. While a view breaks up, the engine may skip messages and deliver later ones, so logs of one epoch can differ.
  The engine sends nothing more in that view, so no Ack covers an entry behind a gap; `_matches_log` is only a second
  check. A node drops the entries for which its own Ack was not delivered (`claimed`). If it crashed or went offline
  first, `forks.safe_sources` keeps the branch that may be committed, or waits, unless a 0.3.0 node takes part.
- Electorate changes. They affect one voter at a time and need a majority of both the old and the new voters
  (`_reconfigure`, `index_to_commit`, `choose`), so quorums still intersect. Exactly half may remove a node that an
  administrator declares lost. That is safe unless the other half is alive and does the same.
- Lost disks. A blank node is no evidence for step 2: the nodes with data must intersect every majority
  (`electorate.covers_committed_entries`). A disk that is rolled back unnoticed is outside the fault model.

An unacknowledged write may commit or not. Its proposer resends it in the next epoch, and its request ID prevents it
from being applied twice (`StateMachine._apply_command`), within 100,000 requests and 24 hours by the proposers' clocks.
"""
