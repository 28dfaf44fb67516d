# The findings of the pinned Kubernetes and sidecars. `make explore` fails only for other ones.
# Entries that match the same run add up. To append new findings to this file, run:
#   make explore ARGS='-- --write-known=e2e/explore/known-findings.yaml'

- workload: "*"
  faults:
    - CreateVolume:*:delete-workload-and-kill-after
    - CreateVolume:*:delete-workload-and-kill-timeout
  problems: [leak CreateVolume]
  reason: e2e/explore/upstream-bugs.md#a-restarted-provisioner-leaks-the-disk-of-a-deleted-claim

# The pod is the newest object, so its claim is a source. The workload fails, except on bare nodes.
- workload: topology
  faults:
    - CreateVolume:1:delete-sources-and-kill-after
    - CreateVolume:1:delete-sources-and-kill-timeout
  problems: [unreturned-id CreateVolume, leak CreateVolume]
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#a-restarted-provisioner-leaks-the-disk-of-a-deleted-claim

- workload: many
  faults:
    - CreateVolume:*:delete-sources-and-kill-after
    - CreateVolume:*:delete-sources-and-kill-timeout
  problems: [leak CreateVolume]
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#a-restarted-provisioner-leaks-the-disk-of-a-deleted-claim

- workload: restore
  faults: [CreateVolume:2:delete-workload-timeout]
  problems: [leak CreateVolume]
  reason: e2e/explore/upstream-bugs.md#a-canceled-restore-leaks-the-disk

- workload: clone
  faults: [CreateVolume:2:delete-workload-timeout]
  problems: [leak CreateVolume]
  reason: e2e/explore/upstream-bugs.md#a-canceled-restore-leaks-the-disk

- workload: clone
  faults:
    - CreateVolume:2:delete-sources-timeout
    - CreateVolume:2:delete-sources-and-kill-after
    - CreateVolume:2:delete-sources-and-kill-timeout
  problems: [reported stalled/PersistentVolumeClaim-is-bound, unreturned-id CreateVolume]
  reason: e2e/explore/upstream-bugs.md#deleting-the-source-of-an-unfinished-clone-blocks-both-claims

- workload: clone
  faults: [CreateVolume:2:delete-sources-and-kill-before]
  problems: [reported stalled/PersistentVolumeClaim-is-bound]
  reason: e2e/explore/upstream-bugs.md#deleting-the-source-of-an-unfinished-clone-blocks-both-claims

- workload: "*"
  faults: ["CreateVolume:*:timeout-then-refused"]
  problems: [unreturned-id CreateVolume]
  reason: e2e/explore/upstream-bugs.md#final-errors-after-a-timeout

- workload: "*"
  faults: ["NodeStageVolume:*:timeout-then-refused"]
  problems: [leak NodeStageVolume, violation teardown-order]
  reason: e2e/explore/upstream-bugs.md#final-errors-after-a-timeout

- workload: snapshot
  faults: ["CreateSnapshot:*:delete-workload-*", "CreateSnapshot:*:outage"]
  problems:
    - leak CreateSnapshot
    - reported stuck/VolumeSnapshot
    - reported stuck/VolumeSnapshotContent
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#a-snapshot-that-is-deleted-during-creation-remains

- workload: group
  faults: ["CreateVolumeGroupSnapshot:1:delete-workload-*", CreateVolumeGroupSnapshot:1:outage]
  problems:
    - leak CreateVolumeGroupSnapshot
    - leak CreateVolumeGroupSnapshot
    - reported stuck/VolumeGroupSnapshot
    - reported stuck/VolumeGroupSnapshotContent
    - reported stuck/VolumeSnapshot
    - reported stuck/VolumeSnapshot
    - reported stuck/VolumeSnapshotContent
    - reported stuck/VolumeSnapshotContent
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#a-snapshot-that-is-deleted-during-creation-remains

- workload: group
  faults: [snapshot-controller/watch/volumegroupsnapshots:1:delayed-watch]
  problems:
    - leak CreateVolumeGroupSnapshot
    - leak CreateVolumeGroupSnapshot
    - reported stuck/VolumeGroupSnapshotContent
    - reported stuck/VolumeSnapshot
    - reported stuck/VolumeSnapshot
    - reported stuck/VolumeSnapshotContent
    - reported stuck/VolumeSnapshotContent
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#a-group-snapshot-that-is-deleted-as-soon-as-it-is-ready-leaks

- workload: group
  faults:
    - snapshot-controller/watch/volumesnapshots:1:delayed-watch
    - snapshot-controller/watch/volumesnapshotcontents:1:delayed-watch
    # The writes that complete a member or its content.
    - snapshot-controller/patch/volumesnapshot*:*:*-write
    - snapshot-controller/update/volumesnapshot*:*:*-write
  problems:
    - reported stuck/VolumeSnapshot
    - reported stuck/VolumeSnapshot
    - reported stuck/VolumeSnapshotContent
    - reported stuck/VolumeSnapshotContent
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#the-members-of-a-deleted-group-snapshot-stay-terminating

- workload: "*"
  faults: [snapshot-controller/watch/persistentvolumeclaims:1:delayed-watch]
  problems:
    - leak CreateVolume
    - reported stuck/PersistentVolume
    - reported stuck/PersistentVolumeClaim
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#a-short-lived-snapshot-leaves-its-finalizer-on-the-claim

- workload: "*modify"
  faults: [csi-resizer/watch/volumeattributesclasses:1:delayed-watch]
  problems: [reported stalled/PersistentVolumeClaim-is-modified]
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#a-change-to-a-volumeattributesclass-that-is-created-later-stays-pending

- workload: modify
  faults: [csi-resizer/watch/persistentvolumes:1:delayed-watch]
  problems: [reported stalled/PersistentVolumeClaim-is-modified]
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#csi-resizer-drops-a-change-of-volumeattributesclass

- workload: restore
  faults: [CreateVolume:2:outage]
  problems: [unreturned-id CreateVolume]
  reason: e2e/explore/upstream-bugs.md#a-canceled-restore-leaks-the-disk

- workload: clone
  faults: [CreateVolume:2:outage]
  problems: [unreturned-id CreateVolume]
  reason: e2e/explore/upstream-bugs.md#a-canceled-restore-leaks-the-disk

- workload: "*"
  faults: ["CreateSnapshot:*:timeout-then-refused"]
  problems: [unreturned-id CreateSnapshot]
  reason: e2e/explore/upstream-bugs.md#final-errors-after-a-timeout

- workload: group
  faults: [CreateVolumeGroupSnapshot:1:timeout-then-refused]
  problems: [unreturned-id CreateVolumeGroupSnapshot, unreturned-id CreateVolumeGroupSnapshot]
  reason: e2e/explore/upstream-bugs.md#final-errors-after-a-timeout

# The kubelet either unstages and detaches the published volume, or never finishes the pod.
- workload: "*"
  faults: ["NodePublishVolume:*:timeout-then-refused"]
  problems:
    - leak CreateVolume
    - leak ControllerPublishVolume
    - leak NodePublishVolume
    - reported stuck/Pod
    - reported stuck/PersistentVolumeClaim
    - reported stuck/PersistentVolume
    - reported stuck/VolumeAttachment
    - violation teardown-order
    - violation teardown-order
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#final-errors-after-a-timeout

# Only the detach from the old node, and only if it fails without taking effect.
- workload: move
  faults:
    - ControllerUnpublishVolume:1:refused
    - ControllerUnpublishVolume:1:twice
    - ControllerUnpublishVolume:1:four-times
    - ControllerUnpublishVolume:1:aborted
    - ControllerUnpublishVolume:1:not-found
    - ControllerUnpublishVolume:1:failed-precondition
    - ControllerUnpublishVolume:1:hang
    - ControllerUnpublishVolume:1:stop-driver-before
  problems: [warning second-node]
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#a-failed-detach-does-not-delay-the-next-attach

# Whether the volume is really staged depends on the point at which the kubelet dies.
- workload: "*"
  faults:
    - NodeStageVolume:*:delete-workload-and-kill-*
    - NodeUnstageVolume:*:*kill*-before
  problems: [leak NodeStageVolume, violation teardown-order]
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#a-restarted-kubelet-never-unstages-a-volume

- workload: block
  faults:
    - NodePublishVolume:*:delete-workload-and-kill-*
    - NodeUnpublishVolume:*:*kill*
  problems: [leak NodePublishVolume, leak NodeStageVolume, violation teardown-order]
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#a-restarted-kubelet-never-unpublishes-a-raw-block-volume

- workload: controller-cache
  faults: ["*"]
  problems:
    - reported mutated-cache/snapshot-controller/VolumeSnapshotContent
    - reported mutated-cache/snapshot-controller/VolumeGroupSnapshotContent
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#snapshot-controller-modifies-cached-contents

# The detector's panic restarts the controller.
- workload: controller-cache
  faults: ["*"]
  problems: [leak CreateVolumeGroupSnapshot, reported stuck/VolumeGroupSnapshotContent]
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#a-restarted-snapshot-controller-can-leak-a-group-snapshot

# `no-attach` has no finalizer.
- workload: "*"
  faults: [csi-attacher:1:late-metadata]
  problems: [reported lost-metadata/csi-attacher/VolumeAttachment/finalizer]
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#csi-attacher-can-remove-a-new-finalizer-of-another-controller

# Which contents exist depends on the workload.
- workload: "*"
  faults: [csi-snapshotter:1:late-metadata, snapshot-controller:1:late-metadata]
  problems:
    - reported lost-metadata/csi-snapshotter/VolumeSnapshotContent/annotation
    - reported lost-metadata/csi-snapshotter/VolumeGroupSnapshotContent/annotation
    - reported lost-metadata/snapshot-controller/VolumeSnapshotContent/annotation
    - reported lost-metadata/snapshot-controller/VolumeSnapshotContent/finalizer
    - reported lost-metadata/snapshot-controller/VolumeGroupSnapshotContent/annotation
    - reported lost-metadata/snapshot-controller/VolumeGroupSnapshotContent/finalizer
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#snapshot-contents-can-lose-new-annotations-and-finalizers

# The attach to the old node fails until the attacher sees the volume, which makes it uncertain.
- workload: move
  faults: [csi-attacher/watch/persistentvolumes:1:delayed-watch]
  problems: [warning second-node at ControllerPublishVolume]
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#a-failed-detach-does-not-delay-the-next-attach

- workload: topology
  faults: [csi-provisioner/watch/volumeattachments:1:delayed-watch]
  problems: [warning delete-in-use at DeleteVolume]
  intermittent: true
  reason: e2e/explore/upstream-bugs.md#csi-provisioner-can-try-to-delete-an-attached-volume
