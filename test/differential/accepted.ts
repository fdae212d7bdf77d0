// The differences from upstream that the differential tests accept. scripts/component-pages.ts
// copies this list into docs/differences.md.
import { allMessages } from "../../src/api/schema.ts";

export type Area = "API server" | "Controllers" | "Scheduler" | "Kubelet";

export interface AcceptedDifference {
  area: Area;
  /** Matches the name that the area's test gives to a difference. Without it, the test does not compare this. */
  matches?: RegExp;
  /** For users, in Markdown: what kubun does differently. */
  difference: string;
  reason: string;
  /** Accepted only against this version of upstream, which kubun cannot run as, or with `--emulated-version`. Such rows are not in the docs. */
  onlyAgainst?: "1.34" | "emulation";
}

/** The names of all fields that are maps, as alternatives of a regular expression. */
const mapFields = [...new Set(allMessages().flatMap(({ fields }) => fields.filter(({ map }) => map).map(({ json }) => json)))].join("|");

const apiServer: readonly Omit<AcceptedDifference, "area">[] = [
  {
    difference: "The text of a cause, the order of causes and their repetitions can differ. Their fields and reasons are the same.",
    reason: "Upstream repeats some errors, and prints values as its Go types.",
  },
  {
    matches: /ours: .*must not have leading 0s/,
    difference: "IP addresses and CIDRs with leading zeros are rejected in 1.35 too.",
    reason: "Programs disagree on whether they mean octal (CVE-2021-29923). Upstream rejects them from 1.36 on.",
  },
  {
    matches:
      /managedFields.*ours: .*"i:\d+"|upstream: "failed to create (manager|typed live).*omits all key fields|managedFields; .*upstream: undefined; steps: .*status\.conditions=\[(.*,)?\{(?![^}]*"type")|managedFields[^;]*; .*steps: .*status\.conditions=\[([^;]*,)?\{(?![^}]*"type")[^;]*$/,
    difference:
      "If an element of a keyed list has no key, such as a ServiceAccount's `secrets: [{}]`, `managedFields` records it by its index.",
    reason: "Upstream logs an error and discards the `managedFields` of all managers.",
  },
  {
    matches: /^Service warning [^;]* \(rejected\); .*upstream: \[\]; steps/,
    difference: "A valid Service that asks for an IP address or port that it cannot have gets its warnings with the rejection.",
    reason: "kubun validates before it allocates. Upstream allocates first.",
  },
  {
    matches:
      /^Service (additional )?cause .*; upstream: "Service \S+ is invalid: \[?spec\.(clusterIPs|ipFamil|ports\[\d\]\.nodePort|healthCheckNodePort)\S* (Unsupported|Duplicate|Invalid value: \S+ (first value|must not be an IPv4-mapped|must be (empty|a valid|'Require|'Single)|may specify|expected an|failed to allocate|provided port|(\w+ is |this cluster is )?not configured))/,
    difference: "A Service that has a wrong cluster IP, IP family or node port, and other errors too, is told of the other errors.",
    reason: "Upstream stops at those, because it allocates before it validates.",
  },
  {
    matches:
      /^(PodDisruptionBudget|Event) (additional )?cause metadata\.\w+[^;]*; ours: "[^;]*is invalid: \[metadata.*; upstream: "\S+ \S+ is invalid: (?!\[?metadata)/,
    difference: "Errors in the metadata of a new PodDisruptionBudget or Event are listed together with its other errors.",
    reason: "Upstream validates their metadata only if the rest is valid.",
  },
  {
    matches: /^Pod additional cause .*; upstream: "Pod \S+ is invalid: \[\]: Forbidden: (windows|static) pods cannot be resized"; /,
    difference: "A request to resize a static or Windows pod is told of its other errors too.",
    reason: "Upstream finds them, and discards them.",
  },
  {
    matches:
      /^PersistentVolumeClaim additional cause spec: FieldValueForbidden; ours: "[^;]*resources\[storage\]: Required value.*\+ +\\"Requests\\": null/,
    difference: "If a bound PVC loses its `resources.requests`, the errors do not also say that its spec is immutable.",
    reason: "Upstream says so if the map is absent, and not if it is empty.",
  },
  {
    matches:
      /^Pod additional cause metadata\.[^;]*; ours: "(?!Pod \S+ is invalid: \[?metadata).*may not be added or removed on resize.*\/resize[^;]* metadata\.[^;]*$/,
    difference: "A resize that adds or removes containers is not told of errors in its metadata.",
    reason: "A resize ignores metadata. Upstream validates it only in this case, in which the request fails anyway.",
  },
  {
    matches: /^LimitRange object \.metadata\.managedFields.*steps: .*; [^;]*"1000m"[^;]*$/,
    difference:
      "A write that only spells a LimitRange's quantity differently, such as `1000m` for `1`, changes no owner in `managedFields`.",
    reason: "The stored object is the same. In an atomic list, upstream compares how Go holds the two numbers in memory.",
  },
  {
    matches: /^Pod status 422\/500 .*; upstream: "Non-matching dry-run options in request and content/,
    difference: "If an Eviction and its URL have different `dryRun` options, an invalid one gets 422 instead of 500.",
    reason: "Clients retry a 500.",
  },
  {
    matches: /^(Pod|Node) additional cause (status\.(pod|host)IPs|spec\.podCIDRs): InternalError;/,
    difference: "An invalid address in a list of two has no further cause of the type `InternalError`.",
    reason: "Upstream adds one when it fails to parse the address a second time.",
  },
  {
    matches:
      /^(CustomResourceDefinition|\w+WebhookConfiguration) (additional )?cause (spec\.conversion\.webhookClientConfig|webhooks\[\]\.clientConfig)\.service\.name(space)?: FieldValueRequired;/,
    difference: "If the Service of a webhook lacks its name or namespace, the cause names the field that is missing.",
    reason: "Upstream swaps the two.",
  },
  {
    matches: /^PersistentVolume additional cause nodeAffinity: FieldValueInvalid;.*(key removed|key="")[^;]*$/,
    difference: "Removing a key from a PersistentVolume's node affinity also counts as a change of that immutable field.",
    reason: "Upstream takes the empty key for the stable form of any label.",
  },
  {
    matches: /^Pod status 422\/500 [^;]*; ours: "Binding .*\/binding[^;]*$/,
    difference: "An invalid Binding gets 422 instead of 500.",
    reason: "Clients retry a 500.",
  },
  {
    matches: /^Service status 422\/500 [^;]*; ours: .*; upstream: "[^;]*failed to allocate requested HealthCheck/,
    difference: "A Service that asks for a `healthCheckNodePort` that it cannot have gets 422 instead of 500.",
    reason: "So it is for other node ports, and clients retry a 500.",
  },
  {
    matches:
      /^ServiceAccount status 200\/500 [^;]*; ours: 200; upstream: "map: [^;]* does not contain declared merge key: name"; steps: .*secrets=\[(.*,)?\{(?![^}]*"name":"[^"]).*; strategic [^;]*secrets[^;]*$/,
    difference: "A strategic merge patch can change a ServiceAccount's `secrets` even if a stored entry has no name.",
    reason: "Upstream stores such an entry, and then fails with 500 to merge the list.",
  },
  {
    matches: /^Widget status (200|400|409|422)\/500 .*request to convert CR to an invalid group\/version: autoscaling/,
    difference: "Server-side apply to a custom resource's `/scale` works in every version of the resource.",
    reason: "Upstream fails with 500 when it tries to convert the Scale to the resource's storage version.",
  },
  {
    matches:
      /^(ResourceSlice|EndpointSlice) object \.metadata\.generation; .*(spec\.(perDevice|sharedCounters|skipNodeOperations|partitionTypeAttribute|devices)|deprecatedTopology)[^;]*$/,
    difference:
      "A write to a ResourceSlice or EndpointSlice that sets only fields of disabled or removed features does not increase its generation.",
    reason: "Nothing changed. Upstream compares before it drops those fields.",
  },
  {
    matches: /^Service status 404\/.*steps: .*\/status[^;]*$/,
    difference: "A write to the status of a Service that does not exist gets 404.",
    reason: "Upstream creates the Service, without allocating its IP address.",
  },
  {
    matches:
      /^\w+ (status 20[01]\/422 |object \.metadata\.(generation|managedFields)).*steps: .*([=:]\[\]|caBundle"?[=:]"")[^;]*$|^\w+WebhookConfiguration object \.metadata\.generation.*caBundle"?[=:]""|^\w+ additional cause \S*spec\.(resources|metadata)\.(?<field>claims|finalizers|ownerReferences): FieldValueForbidden;.*\k<field>"?[=:]\[\]|^\w+ additional cause \S*spec\.ephemeralContainers\[\]\.(?<list>ports|resizePolicy|restartPolicyRules): FieldValueForbidden;.*\k<list>"?[=:]\[\]|^\w+ additional cause \S*spec\.ephemeralContainers\[\]\.resources: FieldValueForbidden; ours: "(?![^;]*\]\.resources: Forbidden).*"resources":\{"claims":\[\]\}|^HorizontalPodAutoscaler additional cause spec\.behavior\.\w+\.policies: FieldValueRequired;.*policies"?[=:]\[\][^;]*$|^ResourceSlice additional cause \S*attributes\[\]\.(?<values>\w+): FieldValueInvalid;.*\k<values>"?[=:]\[\][^;]*$|^Widget watch .*steps: .*apply[^;]* metadata\.finalizers=\[\]|^ResourceSlice additional cause spec: FieldValueInvalid;.*only one of `sharedCounters`.*(sharedCounters|devices)"?[=:]\[\][^;]*$/,
    difference: "In an update, an empty list or `caBundle` means the same as none.",
    reason: "Upstream stores both alike, but a few of its checks reject `[]` or count it as a change.",
  },
  {
    matches:
      /^\w+ object \.metadata\.managedFields(\[\]\.time; ours: "NOW"; upstream: undefined|; .*upstream: .*\{"f:spec":\{"f:replicas":\{\}\}\}(,"manager":"[^"]*","operation":"Update")?\}.*); steps: .*\/scale[^;]*; get$/,
    difference: "A write to `/scale` records its time in `managedFields`, and changes no owner if it leaves the replicas as they are.",
    reason: "Upstream loses the time when it converts the entries to those of the Scale and back, and lists a manager twice.",
  },
  {
    matches: /^\w+Review object \.metadata\.managedFields;/,
    difference: "Responses to TokenReviews and access reviews have no `managedFields`.",
    reason: "Reviews are never stored, and some components send one for each of their own requests.",
  },
  {
    difference: "An update of a new PVC or Job that changes nothing causes no watch event.",
    reason: "Upstream stores some of their defaults only then.",
  },
  {
    matches: /^TokenReview object \.status.*spec\.token=" [^;]*$/,
    difference: "A TokenReview of a token that starts with a space is not authenticated.",
    reason: "Upstream reads it as no token, and reports the user `system:anonymous`.",
  },
  {
    matches: /^\w+ cause metadata\.ownerReferences/,
    difference: "Errors in owner references name the list, not the element.",
    reason: "1.37 changed them without a feature gate.",
    onlyAgainst: "emulation",
  },
  {
    matches: new RegExp(
      String.raw`^\w+ ((status 200/422|additional cause) (parameters|data|binaryData):|object \.metadata\.(generation|managedFields)).*steps: .*\b(${mapFields})"?[=:]\{\}[^;]*$|^CertificateSigningRequest watch .*status\.certificate=""`,
    ),
    difference: "An empty map, or an empty `status.certificate`, always means the same as none.",
    reason: "Upstream returns both alike, but counts the write as a change.",
  },
  {
    matches: /^Pod object \.status\.qosClass;.*steps: create[^;]* status\.qosClass="[^;]*$/,
    difference: "A new pod's `status.qosClass` is computed even if the request has one.",
    reason: "1.35 keeps the request's, whatever the pod's resources are. 1.37 computes it.",
  },
  {
    matches: /^TokenReview object \.status.*steps: .* status\.[^;]*$/,
    difference: "The `status` in a request for a TokenReview is ignored.",
    reason: "Upstream returns parts of it if the token is invalid.",
  },
  {
    matches: /^ServiceCIDR object \.(status|metadata\.managedFields).*steps: .*create [^;]*status\.[^;]*$/,
    difference: "A new ServiceCIDR has no status, whatever the request says.",
    reason: "So it is for other kinds. Upstream 1.35 stores it.",
  },
  {
    matches: /^Node (status 200\/422|additional cause) status\.declaredFeatures.*\/status[^;]*$/,
    difference: "While `NodeDeclaredFeatures` is off, a write to a Node's status loses `declaredFeatures`.",
    reason: "Upstream drops the field only in writes to the Node itself.",
  },
  {
    matches: /^CronJob (status 422\/200|additional cause) metadata\.finalizers.*\/status[^;]*$/,
    difference: "An invalid finalizer is also rejected in a write to a CronJob's status.",
    reason: "Upstream validates nothing there, and stores it.",
  },
  {
    matches:
      /^Service (status 200\/422|additional cause) metadata\.annotations.*\/status[^;]*load-balancer-source-ranges.*; |^Pod (status 200\/422|additional cause) spec\.nodeName.*\/binding[^;]*target.*; /,
    difference:
      "A Service that got an invalid annotation through its status, or a pod that was bound to an invalid node name, can still be updated.",
    reason: "kubun rejects only errors that the stored object does not have.",
  },
  {
    matches: /^Service status 422\/20[01] spec\.(ports\[\]\.nodePort|healthCheckNodePort).*not in the valid range/,
    difference: "A node port outside the range is also rejected in a dry run and in an ExternalName Service.",
    reason: "It could never be used. Upstream checks it only when it allocates the port.",
  },
  {
    matches:
      /^Service object \.spec\.internalTrafficPolicy; ours: undefined; .*\/status[^;]*$|^Service object \.metadata\.managedFields[^;]*f:(internalTrafficPolicy; ours: \{\}|spec; ours: \{"f:internalTrafficPolicy":\{\}\}); upstream: undefined/,
    difference: "An ExternalName Service never has an `internalTrafficPolicy`.",
    reason: "Upstream stores it, and hides it in every response but that of `/status`.",
  },
  {
    matches:
      /^\w+ warning unknown field [^;]*; ours: \["unknown.*; upstream: \["unknown.*strategic [^;]*(counters|capacity|attributes)[^;]*$/,
    difference: "After a strategic merge patch, the path of an unknown field in a map's value includes the map's key.",
    reason: "Upstream includes it for other writes, and omits it here.",
  },
  {
    matches:
      /^\w+ status 422\/200 metadata\..*\/scale[^;]*$|^StatefulSet cause spec[.:].*updates to statefulset spec for fields|^\w*SubjectAccessReview cause spec[.:]|^CSINode object \.status; ours: undefined; upstream: \{\}|^(Pod|ResourceSlice) (warning unknown field|status 200\/500) .*nodeAllocatableResource|^\w+ status 20[01]\/422 [^;]*(distinctAttribute|\.image\.reference):/,
    difference: "The validation and types of 1.37.",
    reason: "1.37 changed them without a feature gate.",
    onlyAgainst: "emulation",
  },
  {
    matches: /^ReplicationController warning spec\.template\..*steps: .*; /,
    difference: "An update of a ReplicationController warns about its new pod template.",
    reason: "Upstream warns about the old one: it swaps two arguments.",
  },
  {
    matches:
      /^\w+ status (20[01]|409|422)\/500 .*upstream: "failed to create typed patch object [^;]*;[^;]*\[\d+\][^\s:]*: field not declared in schema"/,
    difference: "In a server-side apply, an unknown field inside an atomic list is handled as in other writes, by `fieldValidation`.",
    reason: "Upstream fails with 500.",
  },
  {
    matches:
      /^Widget status 200\/422 .*Invalid value: \\"null\\".*steps: .*apply [^;]*:\{\}.*; apply[^;]*$|^Widget status 200\/422 (?<map>[\w.]+)\.(?<key>[\w./-]+): FieldValueTypeInvalid;.*Invalid value: \\"null\\".*steps: .*apply[^;]* \k<map>=\{"\k<key>":.*; apply(?![^;]*"\k<key>":)[^;]*$/,
    difference: "If a manager of a custom resource stops applying a map's entry whose value is an object, the entry is removed.",
    reason: "Upstream can leave a `null` there, and then rejects the object.",
  },
  {
    matches:
      /^Widget status 200\/422 (?<map>[\w.]+): FieldValueTypeInvalid;.*Invalid value: \\"null\\".*steps: .*apply.*; apply[^;]* \k<map>(=\{\}| removed)[^;]*$/,
    difference:
      "If a manager of a custom resource applies `{}` for a map whose entries it owned, or omits the map, only its entries are removed.",
    reason: "Upstream can turn the map into `null`, and then rejects the object.",
  },
  {
    matches: /^\w+ object \.metadata\.managedFields\[\]\.fieldsV1\.[^;]*\b[kv]:[^;]*a(\\u003c|<)b/,
    difference: "In 1.38 too, `<`, `>` and `&` in the keys of `managedFields` are written as `\\u003c` and so on.",
    reason: "Both spellings are the same JSON value, and stored objects have this one. Upstream stops escaping them in 1.38.",
  },
  {
    matches:
      /^Service additional cause spec\.healthCheckNodePort: FieldValueInvalid;.*healthCheckNodePort: Invalid value: \d+: must be between.*dry run(?![^;]*healthCheckNodePort)[^;]*nodePort[^;]*$/,
    difference: "A dry run of a Service with too high a `nodePort` has no error for a `healthCheckNodePort` that it did not ask for.",
    reason: "In a dry run, upstream makes one up by counting on from the highest node port.",
  },
  {
    matches:
      /^PriorityLevelConfiguration additional cause spec\.limited\.[^;]*; ours: "[^;]*spec\.limited: Forbidden|^ResourceClaim(Template)? additional cause \S*requests\[\]\.(exactly|firstAvailable)[^;]*; ours: ".*but multiple fields are set.*; upstream: /,
    difference:
      "A field that must not be set gets no further errors for its contents: `limited` in another type of PriorityLevelConfiguration, or `exactly` beside `firstAvailable` in a device request.",
    reason: "So it is upstream until 1.36. From 1.37 on, it adds the errors of those rules that have moved to declarative validation.",
  },
  {
    matches:
      /^Widget additional cause <nil>: FieldValueInvalid; ours: "[^;]*metadata\.\S+: (Required value|Too long).*; upstream: .*rules were not checked/,
    difference: "A custom resource's CEL rules are evaluated even if its metadata lacks a required field.",
    reason: "Rules can read only the name in the metadata. Upstream skips them, and says so in a further cause.",
  },
  {
    matches: /^CSINode object \.metadata\.managedFields.*; ours: [^;]*"before-first-apply"[^;]*"f:status":\{\}.*apply \/status[^;]*$/,
    difference: "The first apply to the status of a CSINode without managers gives its empty `status` to `before-first-apply`.",
    reason: "The field is optional in kubun, because it is absent before 1.37. Owning it causes no conflict.",
  },
  {
    matches: /^\w+ object \.metadata\.managedFields\[\]\.time; ours: undefined; upstream: "NOW";.*; apply(?! \/)[^;]* status[.=][^;]*$/,
    difference:
      "An apply whose only change is discarded, such as a `status` that is sent to the object itself, records no new time in `managedFields`.",
    reason: "Nothing changed, so kubun writes nothing.",
  },
  {
    matches: /^\w+ warning \.metadata\.ownerReferences contains duplicate[^:]*\(rejected\); ours: \[\];.*; delete.*; update[^;]*$/,
    difference: "An update of an object that does not exist gets no warning for a repeated owner.",
    reason: "kubun responds with 404 first.",
  },
  {
    matches: /^\w+ warning [^;]*; ours: .*will be considered invalid.*; upstream: .*non-standard (IP address|CIDR value) \S+ is invalid/,
    difference: "The warning for a non-standard IP address or CIDR has the wording of 1.35 in every version.",
    reason: "From 1.36 on, upstream calls the value invalid, although it has accepted it.",
  },
  {
    matches:
      /^Pod object \.metadata\.managedFields[^;]*f:nodeAllocatableResourceClaimStatuses\.|^Event object \.metadata\.managedFields[^;]*f:series\./,
    difference:
      "In `managedFields`, an Event's `series` is not atomic in 1.38, nor is the alpha field `nodeAllocatableResourceClaimStatuses` of a pod in 1.36.",
    reason: "A field has one merge type in kubun, that of the other versions.",
  },
  {
    matches: /^Pod object \.metadata\.managedFields[^;]*f:httpGet\.f:protocol; ours: undefined/,
    difference: "In 1.38, the default `httpGet.protocol` of a new pod has no manager.",
    reason: "It is set only when the pod is created, so that pods from before an upgrade can still be updated.",
  },
  {
    matches:
      /^Pod additional cause spec\.volumes(\[\](\.name|\.emptyDir\.sizeLimit)?)?: FieldValueForbidden; ours: "[^;]*on resize.*\/resize[^;]*$/,
    difference: "In 1.38, a resize that changes volumes is told so even if it has other errors.",
    reason: "Upstream checks the volumes only if the rest is valid.",
  },
  {
    matches:
      /^\w+ additional cause .*; ours: ".*NetworkIsolatedPods feature gate is disabled.*; upstream: .*when podNetwork is|^\w+ additional cause \S*seccompProfile\.oci\.(ref|baseProfile\.localhostProfile):/,
    difference:
      "A pod that is rejected for `podNetwork: Isolated` or an OCI seccomp profile is not also checked against the rules of those alpha features.",
    reason: "kubun does not implement them.",
  },
  {
    matches: /^ResourceSlice warning unknown field \S*consumesCounters\S*\.consumptionPolicy/,
    difference:
      "In 1.38, the counters in a device's `consumesCounters` have the alpha field `consumptionPolicy`, which is dropped, and lack the alpha field `valueFrom`.",
    reason: "They keep the type that they have until 1.37. kubun does not implement `DRASharedConsumableCapacity`.",
  },
  {
    difference: "Descriptions of table columns are worded differently.",
    reason: "kubun does not copy upstream's documentation.",
  },
  {
    matches:
      /steps: .*(hostnameOverride|[rR]estartPolicy(Rules)?[="]|fileKeyRef|"?image"?[=:]\{|terminatingReplicas|tolerance|tokenRequests|serviceAccountTokenInSecrets|workloadRef|declaredFeatures|userAnnotations|PreferClose)/,
    difference: "Fields that 1.35 adds, turns on or warns of.",
    reason: "1.34 drops them, or accepts them silently.",
    onlyAgainst: "1.34",
  },
  {
    matches: /^Pod status 422\/201 metadata\.(annotations|labels).*\/binding[^;]*$/,
    difference: "A Binding's labels and annotations are validated.",
    reason: "1.34.3 does not do that.",
    onlyAgainst: "1.34",
  },
  {
    matches: /^ResourceClaim object \.metadata\.managedFields.*\/status[^;]*metadata[^;]*$/,
    difference: "A write to a ResourceClaim's status manages no metadata.",
    reason: "1.34.3 records the metadata that it discards.",
    onlyAgainst: "1.34",
  },
  {
    matches: /^ResourceClaim additional cause spec\.devices[^;]*; ours: "[^;]*field is immutable/,
    difference: "A ResourceClaim's changed spec is only reported as immutable.",
    reason: "1.34 also validates it.",
    onlyAgainst: "1.34",
  },
  {
    matches: /^CSINode status 200\/422 spec\.drivers: .*steps: .*allocatable/,
    difference: "A CSINode's count of allocatable volumes can be changed.",
    reason: "`MutableCSINodeAllocatableCount` is on from 1.35.",
    onlyAgainst: "1.34",
  },
  {
    matches: /^ServiceAccount object \.(columnDefinitions|rows)/,
    difference: "The table of ServiceAccounts has no column of Secrets.",
    reason: "1.35 removed it.",
    onlyAgainst: "1.34",
  },
];

const controllers: readonly Omit<AcceptedDifference, "area">[] = [
  {
    difference: "A DaemonSet's status is updated after every change of a node's labels or taints.",
    reason: "Upstream leaves it stale until a pod has to be created or deleted.",
  },
  {
    difference: "A PodDisruptionBudget's `expectedPods` follows the replicas of a workload even if none of its pods changes.",
    reason: "Upstream recounts only when the budget or one of its pods changes.",
  },
  {
    difference: "A pod that ends while it is not ready leaves its Service's Endpoints and EndpointSlices at once.",
    reason: "Upstream reacts to a pod's readiness and not to its phase, so it lists the pod until something else changes.",
  },
  {
    difference:
      "A Job without a `successPolicy` starts its next pod as soon as one succeeds. If another pod fails the Job within a second, the new pod counts as failed too.",
    reason:
      "Upstream collects all changes of pods for a second, which delays every Job. kubun does so only after a pod that may decide the Job's outcome.",
  },
  {
    difference: "A pod that a Job stops itself, as when it is suspended, never matches a `FailJob` rule of its `podFailurePolicy`.",
    reason: "Upstream fails the Job only if it happens to sync between the pod's exit and its removal.",
  },
  {
    difference: "A ResourceQuota's usage includes an object that is created while the quota is recounted.",
    reason: "Upstream counts from a cache that may lack the object, and stays too low until its next full recount, 5 minutes by default.",
  },
  {
    difference: "In 1.38 too, a ResourceQuota counts a pod's CPU and memory limits even if some of its containers have none.",
    reason: "So it is upstream until 1.37. In 1.38, it charges such a pod no limit at all.",
  },
  {
    difference: "A pod named `web-01` does not belong to the StatefulSet `web` in any version.",
    reason: "Before 1.38, upstream takes it for `web-1`.",
  },
  {
    difference:
      "A `Recreate` Deployment with `revisionHistoryLimit: 0` that is paused while its old pods terminate gets pods of the old ReplicaSet again.",
    reason: "Upstream scales that ReplicaSet up too, but then deletes it as unused, judging by a copy from before. That leaves no pods.",
  },
  {
    difference: "The owners of a StatefulSet's PVCs follow its retention policy at once, even while an ordered set waits for a pod.",
    reason:
      "Upstream stops at the first pod that is not ready, so after a change to `Retain` it can still delete that pod's PVCs and later ones.",
  },
  {
    difference: "A StatefulSet that is being deleted in the foreground gets no new ControllerRevision.",
    reason: "Upstream recreates the one that the garbage collector has just deleted.",
  },
  {
    matches: /^ResourceClaim\.metadata\.ownerReferences\.blockOwnerDeletion$/,
    difference: "A ResourceClaim does not block the deletion of its pod.",
    reason: "So it is since 1.35.",
    onlyAgainst: "1.34",
  },
];

const scheduler: readonly Omit<AcceptedDifference, "area">[] = [
  {
    difference: "After a node is cordoned or tainted, the message of an unschedulable pod can show that sooner.",
    reason: "The message changes only when the pod is tried again, and the two schedulers do not retry after exactly the same events.",
  },
  {
    difference: "A pod whose PVC is deleted while it waits for the volume loses its `nominatedNodeName`.",
    reason: "Upstream means to clear it too, but compares with a copy of the pod from before the nomination, and writes nothing.",
  },
];

/** The name of a difference is "PATH: OURS | UPSTREAM'S", with `undefined` for a value that is absent. */
const kubelet: readonly Omit<AcceptedDifference, "area">[] = [
  {
    matches: /\.annotations\.kubun\.dev\//,
    difference: "Sandboxes and containers have further annotations under `kubun.dev/`.",
    reason: "They hold what upstream keeps in checkpoint files, such as a container's resources and devices.",
  },
  {
    matches: /\.annotations\.kubernetes\.io\/config\.seen: undefined/,
    difference: "Sandboxes lack the annotation `kubernetes.io/config.seen`.",
    reason: "Only upstream's kubelet reads it, for its latency metrics.",
  },
  {
    matches: /\.sidecarPortMappings: .* \| undefined$/,
    difference: "The `hostPort` of a sidecar container is opened.",
    reason: "Upstream's scheduler reserves the port, but its kubelet does not pass it to the runtime.",
  },
  {
    matches: /\.currentResources: "3072,(300000,[\d,]+)" \| "2,\1"$|Statuses\[\w+\]\.resources\.requests\.cpu: 3000000000 \| undefined$/,
    difference:
      "After a resize of the pod's CPU limit, the CPU weight of a container without a CPU request or limit follows the new limit.",
    reason: "Upstream does that when it creates the container, but resets the weight to the minimum when it resizes it.",
  },
  {
    matches:
      /^container\[\w+ [1-9]\]\.(metadata\.attempt: \d \| undefined|annotations\.\S+\.restartCount: "\d" \| "0"|logPath: \S+ \| "\w+\/0\.log")$/,
    difference: "After `RestartAllContainers`, a container's attempt and the name of its log file go on counting.",
    reason: "They stay equal to `restartCount` in the status. Upstream starts them at 0 again, because it has removed the logs.",
  },
  {
    matches: /^status\.initContainerStatuses\[\w+\]\.prunedLastState(\.terminated\.\w+: .+ \| undefined|: undefined \| \{\})$/,
    difference: "An init container that was restarted and has ended again keeps the run before in `lastState`.",
    reason: "Upstream keeps only one ended run of an init container, and loses the state when it removes the other.",
  },
  {
    matches: /\.subPathWithoutImage: undefined/,
    difference: "Only mounts of image volumes have an `imageSubPath`.",
    reason: "Upstream sets it on every mount with a `subPath` if the pod has an image volume. Runtimes ignore it there.",
  },
  {
    matches: /\.hugepageLimits\[\w+\]\.pageSize: undefined/,
    difference: "Containers get no limit of zero for huge page sizes of which the node has no pages.",
    reason: "The limit has no effect, and OCI runtimes refuse it on kernels without the hugetlb controller.",
  },
  {
    matches: /^status\.resources\.limits\.(cpu|memory): undefined|^status\.resources\.limits\.memory: \d+ \| 9223372036854771712/,
    difference: "A running pod's `status.resources` has only the limits that its cgroup enforces.",
    reason: "For a pod without a limit, upstream reports the sum of some containers' limits, or 2^63 bytes on cgroup v1.",
  },
  {
    matches: /\.unified\.memory\.(min|low|high): undefined \| "(0|max)"/,
    difference: "On cgroup v2, `memory.min`, `memory.low` and `memory.high` are not sent with their default values.",
    reason: "A new cgroup has them already.",
  },
  {
    difference: "Resizing a container that is not running also resizes the pod's cgroup, as `status.resources` shows.",
    reason: "A container that starts later must fit in it. Upstream resizes it only for running containers and pod-level resources.",
  },
  {
    difference: "A resize of pod-level resources completes while init containers run.",
    reason: "Upstream reports `PodResizeInProgress` until the pod is initialized.",
  },
  {
    difference: "A pod that has ended shows its allocated resources in `status.resources`.",
    reason: "Upstream shows these or those of its cgroup, depending on timing.",
  },
  {
    difference: "A pod that the kubelet rejected gets no container statuses when it is deleted.",
    reason: "Its containers never existed.",
  },
];

export const acceptedDifferences: readonly AcceptedDifference[] = [
  ...apiServer.map((row) => ({ area: "API server" as const, ...row })),
  ...controllers.map((row) => ({ area: "Controllers" as const, ...row })),
  ...scheduler.map((row) => ({ area: "Scheduler" as const, ...row })),
  ...kubelet.map((row) => ({ area: "Kubelet" as const, ...row })),
];

/** @param upstreamVersion such as "1.35", or "emulation" */
export const isAccepted = (area: Area, name: string, upstreamVersion: string): boolean =>
  acceptedDifferences.some(
    (row) => row.area === area && (row.onlyAgainst ?? upstreamVersion) === upstreamVersion && row.matches?.test(name),
  );
