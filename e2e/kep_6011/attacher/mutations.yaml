# Changes to a copy of mockdriver/sidecar. mutations.py describes the keys.

# Registration

no-topology-keys:
  fails: [test_entry]
  edits: {reconciler: {"sorted(topology)": "[]"}}
removes-input:
  fails: [test_input_remains]
  edits: {reconciler: {'{"drivers": list': '{"driverRegistrations": None, "drivers": list'}}
no-labels:
  fails: [test_labels, test_workflow]
  edits: {reconciler: {"await self._label_node(csinode, topology)": pass}}
equal-label-collides:
  fails: [test_labels]
  edits: {reconciler: {"labels.get(key, value) != value": key in labels}}
crashes-without-topology:
  fails: [test_no_topology]
  crashes: true
  edits: {reconciler: {"topology = dict(": 'assert info.HasField("accessible_topology"); topology = dict('}}
no-success-event:
  fails: [test_success_event]
  edits: {reconciler: {"self._events.updated(csinode, message)": pass}}
ignores-gate:
  fails: [test_feature_gate]
  flags: [--feature-gates=CSIControllerGetNodeInfo=true]
takes-any-registration:
  fails: [test_other_drivers]
  edits: {reconciler: {"== driver_name)": '== driver_name or field == "driverRegistrations")'}}
drops-other-entries:
  fails: [test_other_drivers]
  edits: {reconciler: {"list(drivers.values())": "[entry]"}}
looks-up-completed-entries:
  fails: [test_startup, "test_completed_entry[no-period]"]
  edits:
    work_queue:
      "_Node(name, node_id, pending)": "_Node(name, node_id, pending, refresh_due=True)"
      "if pending:": "if pending or node.refresh_due:"
caches-responses:
  fails: [test_registering_again]
  edits:
    reconciler:
      "await self._plugin.node_info(node_id)": "vars(self).setdefault(node, await self._plugin.node_info(node_id))"
placeholder-entry:
  fails: [test_publish_needs_entry]
  edits: {reconciler: {"self._events.failed(csinode, str(error))": "await self._write_entry(csinode, registration)"}}
drops-metadata:
  fails: [test_metadata_stays]
  edits: {reconciler: {'patch = {"spec"': 'patch = {"metadata": {"ownerReferences": None}, "spec"'}}

# Failed registrations

no-failure-event:
  fails: [test_failure_event]
  edits: {reconciler: {"self._events.failed(csinode, str(error))": pass}}
ignores-capabilities:
  fails: [test_no_get_node_info, test_no_publish_unpublish]
  edits: {csi_plugin: {"await self._check_capabilities()": pass}}
never-retries:
  fails: [test_retry]
  edits: {work_queue: {"not (node.pending or unavailable)": "not unavailable"}}
gives-up:
  fails: [test_long_outage]
  edits: {work_queue: {"if error is None or": "if error is None or node.backoff == self._max_backoff or"}}
no-backoff:
  fails: [test_backoff]
  edits: {work_queue: {"call_later(delay, self._retry": "call_later(0.02, self._retry"}}
constant-backoff:
  fails: [test_backoff]
  edits: {work_queue: {"2 * node.backoff": node.backoff}}
no-collision-check:
  fails: [test_label_collision]
  edits: {reconciler: {"labels.get(key, value) != value": "False"}}
labels-after-entry:
  fails: ["test_failed_write[nodes]"]
  edits:
    reconciler:
      "await self._label_node(csinode, topology)": pass
      'message = "no volume limit"': 'await self._label_node(csinode, topology); message = ""'
forgets-failed-write:
  fails: ["test_failed_write[csinodes]"]
  edits: {work_queue: {"if error is None or": "if error is None or isinstance(error, ApiError) or"}}
no-timeout:
  fails: [test_hung_registration]
  edits: {csi_plugin: {"timeout=self._timeout": timeout=None}}

# CSINode changes during a lookup

no-resource-version:
  fails: ["test_unregistration[registration]", "test_rollback[registration]"]
  edits: {kubernetes: {" | precondition": ""}}
refresh-writes-over-conflict:
  fails: ["test_conflict[reactive]", "test_unregistration[periodic]"]
  edits:
    reconciler:
      "published = {": "csinode = await self._kubernetes.get(CSI_NODES, node) if entry else csinode; published = {"
crashes-without-node:
  fails: [test_deleted_node]
  crashes: true
  edits: {reconciler: {"if node is None:": "if False:"}}

# Volume classification

subtracts-own-volumes:
  fails: [test_formula]
  edits: {reconciler: {"published, managed)": "published, set())"}}
subtracts-lengths:
  fails: [test_unlisted_volume, test_no_list]
  edits: {reconciler: {"min(limit,": "min(info.max_volumes_per_node - len(published) + len(managed),"}}
writes-zero-limit:
  fails: [test_zero_limit]
  edits: {reconciler: {"None if limit is None": '{"count": 0} if limit is None'}}
negative-count:
  fails: [test_no_free_slot]
  edits: {reconciler: {"min(limit,": "min(info.max_volumes_per_node - len(published - managed),"}}
subtracts-duplicates:
  fails: [test_duplicate_ids]
  edits: {reconciler: {"min(limit,": "min(limit + len(published) - len(info.published_volumes),"}}
overflows:
  fails: [test_huge_limit]
  edits: {reconciler: {"min(limit, _MAX_COUNT)": "limit % 2**32"}}
attachments-of-all-nodes:
  fails: [test_other_node]
  edits: {attachments: {"yield managed": "managed.update(id for _, id in self._references); yield managed"}}
attachments-of-all-drivers:
  fails: [test_other_attacher]
  edits: {attachments: {'item["spec"]["attacher"] != self._driver_name': "False"}}
ignores-inline-specs:
  fails: [test_inline_volume]
  edits: {attachments: {'_volume_id(source["inlineVolumeSpec"])': None}}
does-not-wait-for-caches:
  fails: [test_after_restart]
  edits:
    attachments:
      "await event.wait()": pass
      "self.interruptions != interruptions or not self.synced.is_set()": "False"

# Race mitigation

only-attached-volumes:
  fails: [test_uncertain_attach]
  edits:
    app: {"self._attachments.record(node, volume_id)": pass}
    attachments: {"!= self._driver_name:": '!= self._driver_name or not item["status"]["attached"]:'}
ignores-terminating-attachments:
  fails: [test_failed_detach]
  edits:
    attachments:
      "!= self._driver_name:\n            return": '!= self._driver_name or "deletionTimestamp" in item["metadata"]: return self.deleted(name)'
no-recording:
  fails: ["test_attach_during_lookup[finished]", test_attach_and_detach]
  edits: {attachments: {"yield managed": "yield set(managed)"}}
lists-only-afterwards:
  fails: [test_detach_during_lookup, test_detach_began_earlier]
  edits: {attachments: {"yield managed": "yield managed; managed &= set(self._records.on_node(node))"}}
exhaustion-ends-recording:
  fails: [test_overlapping_lookups]
  edits:
    app: {"self._refreshes.add(task)": "self._refreshes.add(task); self._attachments.ended = True"}
    attachments:
      "yield managed": 'before = set(managed); yield managed; managed &= before if vars(self).pop("ended", False) else managed'
never-forgets:
  fails: [test_recording_ends]
  edits: {attachments: {"self._records.forget(node, volume_id)": pass}}

# Refresh after RESOURCE_EXHAUSTED

error-before-refresh:
  fails: [test_refresh_before_error]
  edits: {proxy: {"_SECONDS = 5.0": "_SECONDS = 0"}}
second-error-does-not-wait:
  fails: [test_simultaneous_exhaustion]
  edits: {work_queue: {"\"\"\"\n        if self._period and": "\"\"\"\n        if not self._nodes[name].lock.locked() and"}}
refreshes-once:
  fails: [test_repeated_exhaustion]
  edits: {app: {"names_of(node_id)))": "names_of(node_id))); self._queue.set_period(None)"}}
failure-hides-error:
  fails: ["test_failed_reactive_refresh[error]"]
  edits:
    proxy:
      "await context.abort(error.code(),": "await context.abort(grpc.StatusCode.INTERNAL if self._observer._events._recent_failures else error.code(),"
failure-clears-count:
  fails: ["test_failed_reactive_refresh[error]", test_failed_periodic_refresh]
  edits: {reconciler: {"str(error))": 'str(error)); await self._write_entry(csinode, entry | {"allocatable": None})'}}
refreshes-after-any-error:
  fails: [test_other_attach_results]
  edits: {proxy: {" and error.code() is grpc.StatusCode.RESOURCE_EXHAUSTED": ""}}
reacts-without-period:
  fails: ["test_no_period[unset]"]
  edits: {work_queue: {"\"\"\"\n        if self._period and": "\"\"\"\n        if"}}

# Periodic refresh

no-jitter:
  fails: [test_intervals]
  edits: {work_queue: {"_JITTER = 0.2": "_JITTER = 0"}}
double-period:
  fails: [test_intervals]
  edits: {work_queue: {"1 - _JITTER, 1 + _JITTER": "2 - _JITTER, 2 + _JITTER"}}
no-random-offset:
  fails: [test_first_refresh]
  edits: {work_queue: {"self._random.uniform(earliest, latest)": "1"}}
keeps-old-limit:
  fails: [test_count_follows]
  edits: {reconciler: {"== allocatable:": "== allocatable or limit is None:"}}
refreshes-labels:
  fails: [test_topology_stays]
  edits: {reconciler: {"published = {": "await self._label_node(csinode, dict(info.accessible_topology.segments)); published = {"}}
schedules-only-own-entries:
  fails: [test_preserved_entry]
  edits: {work_queue: {"elif node.timer is None:": "elif False:"}}
# Server-side apply cannot remove a field that another manager wrote.
keeps-count-of-kubelet:
  fails: ["test_preserved_count[unset]"]
  edits:
    reconciler:
      "self._kubernetes.patch(CSI_NODES, csinode, patch)": &server-side-apply >-
        self._kubernetes._request("PATCH", CSI_NODES, csinode["metadata"]["name"],
        headers={"Content-Type": "application/apply-patch+yaml"},
        params={"fieldManager": "attacher", "force": "true"},
        json={"apiVersion": CSI_NODES.version, "kind": "CSINode",
        "metadata": {key: csinode["metadata"][key] for key in ("name", "uid", "resourceVersion")},
        "spec": {"drivers": [{key: value for key, value in entry.items() if value}]}})
applies-without-force:
  fails: ["test_preserved_count[raised]", "test_preserved_count[zero]"]
  edits:
    reconciler:
      "self._kubernetes.patch(CSI_NODES, csinode, patch)": *server-side-apply
      '"force": "true"': '"force": "false"'
    work_queue: {"name, reason)": "name, reason); return None"}
refreshes-traditional-nodes:
  fails: [test_no_registration, test_recreated_without_attach]
  edits: {reconciler: {".get(field) or []": '.get(field) or csinode["spec"].get("drivers") or []'}}
keeps-period:
  fails: ["test_period_changes[recreated]"]
  edits: {triggers: {"self._queue.set_period(None)": pass}}
keeps-first-period:
  fails: [test_new_period_value]
  edits: {work_queue: {"seconds != self._period": "bool(seconds) != bool(self._period)"}}

# Other triggers after a failure

failure-stops-periodic-refresh:
  fails: [test_periodic_refresh_recovers]
  edits:
    work_queue:
      <<: &remember-failure
        "self._random = random": "self._random = random; self._failed = False"
        "name, reason)": "name, reason); self._failed = True"
        "name, error)": "name, error); self._failed = True"
      "if self._period:": "if self._period and not self._failed:"
failure-stops-reactive-refresh:
  fails: [test_reactive_refresh_recovers]
  edits:
    work_queue:
      <<: *remember-failure
      "if node.refresh_due:": "if node.refresh_due and not self._failed:"
failure-stops-registration:
  fails: [test_registration_recovers]
  edits:
    work_queue:
      <<: *remember-failure
      "if pending:": "if pending and self._failed: node.cancel_timer()\n        elif pending:"

# Choices that the KEP allows. Every test must pass with them.

# Update, events.k8s.io, other Events, unsorted keys, one worker and client-go's default backoff.
lawful-update:
  edits:
    app:
      "range(self._settings.workers)": range(1)
      "settings.retry_interval_start": "0.005"
      "settings.retry_interval_max": "1000"
    reconciler:
      "self._kubernetes.patch(CSI_NODES, csinode, patch)": >-
        self._kubernetes._request("PUT", CSI_NODES, csinode["metadata"]["name"],
        json=csinode | {"spec": csinode["spec"] | patch["spec"]})
      "sorted(topology)": "sorted(topology, reverse=True)"
      "self._events.failed(csinode, str(error))": >-
        isinstance(error, ApiError) or "collision" in str(error) or self._events.failed(csinode, "error")
    kubernetes: {'"v1", "events", "default"': '"events.k8s.io/v1", "events", "kube-system"'}
    events:
      CSINodeInfoUpdateFailed: LookupFailed
      '"involvedObject":': '"regarding":'
      '"message":': '"note":'
      '"source": {"component": "node-info-sidecar"}': '"reportingController": "example.com/attacher"'
      '"seconds"': '"microseconds"'
      '"firstTimestamp"': '"eventTime"'
      '"lastTimestamp": now': '"reportingInstance": "one"'
      '"count": 1': '"action": "Lookup"'

# The choices of upstream's attacher: server-side apply, CSINodeRegistered, a jitter of 4%, retried
# refreshes, no new lookup after a conflict until the next event, nodes spread evenly, and a lookup
# timeout of one minute. Unlike upstream, it removes a count with a merge patch.
lawful-apply:
  edits:
    csi_plugin: {"timeout=self._timeout": timeout=60}
    reconciler:
      "self._kubernetes.patch(CSI_NODES, csinode, patch)": *server-side-apply
      "if value}]}})": 'if value}]}}) if entry["allocatable"] else await self._kubernetes.patch(CSI_NODES, csinode, patch)'
    events: {'"CSINodeInfoUpdated"': '"CSINodeInfoUpdated" if csinode["spec"].get("drivers") else "CSINodeRegistered"'}
    work_queue:
      "1 - _JITTER, 1 + _JITTER": "1, 1.04"
      " or not (node.pending or unavailable)": ""
      "name, reason)": "name, reason); return None"
      "                    self._schedule_refresh(node, 0, 1)": "                    self._schedule_refresh(node, *[list(self._nodes).index(node.name) / len(self._nodes)] * 2)"
