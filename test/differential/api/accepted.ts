// The differences from kube-apiserver that the test accepts. Each names the kind, the field and both outcomes.
import type { Difference } from "./compare.ts";
import { ANY, type Circumstances, error, matches, object, type Pattern, warning } from "./patterns.ts";

interface Row {
  /** Without it, the test does not compare this. */
  accepts?: readonly Pattern[];
  difference: string;
  reason: string;
  onlyAgainst?: "1.34" | "emulation";
}

const ABSENT = "absent";
const OK = /^20[01]$/;
const INVALID = /^422 /;
/** Rejected too, but without a cause for this field. */
const OTHER_ERRORS = /^422 \(/;
const NULL = /^422 Invalid value: "null"/;
const MANAGERS = "metadata.managedFields";
const GENERATION = "metadata.generation";
const UPDATES = /^(update|merge|strategic|jsonPatch|apply)$/;
const SCALABLE = /^(Deployment|ReplicaSet|StatefulSet|ReplicationController|Widget)$/;
const ALLOCATED = /spec\.(clusterIPs|ipFamil|ports\[\d?\]\.nodePort|healthCheckNodePort)/;
const NOT_ALLOCATED =
  /(Unsupported|Duplicate|Invalid value: \S+ (first value|must not be an IPv4-mapped|must be (empty|a valid|'Require|'Single)|may specify|expected an|failed to allocate|provided port|(\w+ is |this cluster is )?not configured))/;
const since136 = { versions: ["1.36", "1.37", "1.38"] };
const since137 = { versions: ["1.37", "1.38"] };

export const apiDifferences: readonly Row[] = [
  {
    difference: "The text of a cause, the order of causes and their repetitions can differ. Their fields and reasons are the same.",
    reason: "Upstream repeats some errors, and prints values as its Go types.",
  },
  {
    accepts: [error(ANY, ANY, /^422 .*must not have leading 0s/, ANY, { versions: ["1.34", "1.35"] })],
    difference: "IP addresses and CIDRs with leading zeros are rejected in 1.35 too.",
    reason: "Programs disagree on whether they mean octal (CVE-2021-29923). Upstream rejects them from 1.36 on.",
  },
  {
    accepts: [
      object(ANY, MANAGERS, /"i:\d+"/, ANY),
      error(ANY, ANY, ANY, /^500 \(failed to create (manager|typed live).*omits all key fields/),
      object(ANY, /^metadata\.managedFields/, /k:\{\\"type\\":\\"\\"\}/, ANY),
    ],
    difference:
      "If an element of a keyed list has no key, such as a ServiceAccount's `secrets: [{}]`, `managedFields` records it by its index.",
    reason: "Upstream logs an error and discards the `managedFields` of all managers.",
  },
  {
    accepts: [warning("Service", ANY, ANY, ABSENT, { isRejected: true })],
    difference: "A valid Service that asks for an IP address or port that it cannot have gets its warnings with the rejection.",
    reason: "kubun validates before it allocates. Upstream allocates first.",
  },
  {
    accepts: [
      error("Service", ANY, INVALID, new RegExp(`^422 \\(Service \\S+ is invalid: \\[?${ALLOCATED.source}\\S* ${NOT_ALLOCATED.source}`)),
      error("Service", ALLOCATED, OTHER_ERRORS, NOT_ALLOCATED),
    ],
    difference: "A Service that has a wrong cluster IP, IP family or node port, and other errors too, is told of the other errors.",
    reason: "Upstream stops at those, because it allocates before it validates.",
  },
  {
    accepts: [error(/^(PodDisruptionBudget|Event)$/, /^metadata\./, INVALID, /^422 \(\S+ \S+ is invalid: (?!\[?metadata)/)],
    difference: "Errors in the metadata of a new PodDisruptionBudget or Event are listed together with its other errors.",
    reason: "Upstream validates their metadata only if the rest is valid.",
  },
  {
    accepts: [error("Pod", ANY, INVALID, /^422 \(.*(windows|static) pods cannot be resized\)$/, { subresource: "resize" })],
    difference: "A request to resize a static or Windows pod is told of its other errors too.",
    reason: "Upstream finds them, and discards them.",
  },
  {
    accepts: [
      error("PersistentVolumeClaim", "spec", /^422 \(.*resources\[storage\]: Required value/, /^422 Forbidden.*\+\s+"Requests": null/s),
    ],
    difference: "If a bound PVC loses its `resources.requests`, the errors do not also say that its spec is immutable.",
    reason: "Upstream says so if the map is absent, and not if it is empty.",
  },
  {
    accepts: [error("Pod", /^metadata\./, /^422 \(.*may not be added or removed on resize/, INVALID, { subresource: "resize" })],
    difference: "A resize that adds or removes containers is not told of errors in its metadata.",
    reason: "A resize ignores metadata. Upstream validates it only in this case, in which the request fails anyway.",
  },
  {
    accepts: [object("LimitRange", /^metadata\.managedFields/, ANY, ANY, { isUnchanged: true })],
    difference:
      "A write that only spells a LimitRange's quantity differently, such as `1000m` for `1`, changes no owner in `managedFields`.",
    reason: "The stored object is the same. In an atomic list, upstream compares how Go holds the two numbers in memory.",
  },
  {
    accepts: [error("Pod", "dryRun", INVALID, /^500 \(Non-matching dry-run options/, { subresource: "eviction" })],
    difference: "If an Eviction and its URL have different `dryRun` options, an invalid one gets 422 instead of 500.",
    reason: "Clients retry a 500.",
  },
  {
    accepts: [error(/^(Pod|Node)$/, /^(status\.(pod|host)IPs|spec\.podCIDRs)$/, OTHER_ERRORS, /^422 Internal error/)],
    difference: "An invalid address in a list of two has no further cause of the type `InternalError`.",
    reason: "Upstream adds one when it fails to parse the address a second time.",
  },
  {
    accepts: [
      error(
        /^(CustomResourceDefinition|\w+WebhookConfiguration)$/,
        /lientConfig\.service\.name(space)?$/,
        /^422 .*Required value/,
        /^422 .*Required value/,
      ),
    ],
    difference: "If the Service of a webhook lacks its name or namespace, the cause names the field that is missing.",
    reason: "Upstream swaps the two.",
  },
  {
    accepts: [error("PersistentVolume", "nodeAffinity", /^422 Invalid.*immutable/, /^422 \(.*key: Invalid value: ""/)],
    difference: "Removing a key from a PersistentVolume's node affinity also counts as a change of that immutable field.",
    reason: "Upstream takes the empty key for the stable form of any label.",
  },
  {
    accepts: [error("Pod", ANY, INVALID, /^500/, { subresource: "binding" })],
    difference: "An invalid Binding gets 422 instead of 500.",
    reason: "Clients retry a 500.",
  },
  {
    accepts: [error("Service", ANY, INVALID, /^500 .*failed to allocate requested HealthCheck/)],
    difference: "A Service that asks for a `healthCheckNodePort` that it cannot have gets 422 instead of 500.",
    reason: "So it is for other node ports, and clients retry a 500.",
  },
  {
    accepts: [error("ServiceAccount", "", OK, /^500 .*does not contain declared merge key: name/, { verb: "strategic" })],
    difference: "A strategic merge patch can change a ServiceAccount's `secrets` even if a stored entry has no name.",
    reason: "Upstream stores such an entry, and then fails with 500 to merge the list.",
  },
  {
    accepts: [error("Widget", ANY, /^(200|400|409|422)/, /^500 .*invalid group\/version: autoscaling/, { subresource: "scale" })],
    difference: "Server-side apply to a custom resource's `/scale` works in every version of the resource.",
    reason: "Upstream fails with 500 when it tries to convert the Scale to the resource's storage version.",
  },
  {
    accepts: [object(/^(ResourceSlice|EndpointSlice)$/, GENERATION, ANY, ANY, { isUnchanged: true })],
    difference:
      "A write to a ResourceSlice or EndpointSlice that sets only fields of disabled or removed features does not increase its generation.",
    reason: "Nothing changed. Upstream compares before it drops those fields.",
  },
  {
    accepts: [error("Service", ANY, /^404/, /^(201|422)/, { subresource: "status" })],
    difference: "A write to the status of a Service that does not exist gets 404.",
    reason: "Upstream creates the Service, without allocating its IP address.",
  },
  {
    accepts: [
      object(ANY, /^metadata\.(generation|managedFields)/, ANY, ANY, { hasEmpty: true, isUnchanged: true }),
      error("ResourceSlice", /^spec$|attributes\[\]\.\w+$/, ANY, /^422 Invalid value: (\[\]|.*only one of `sharedCounters`)/, {
        hasEmpty: true,
      }),
      error(ANY, /securityContext\.supplementalGroups$/, ANY, /^422 Forbidden: cannot be set for a windows pod/, { hasEmpty: true }),
    ],
    difference: "In an update, an empty list or `caBundle` means the same as none.",
    reason: "Upstream stores both alike, but a few of its checks reject `[]` or count it as a change.",
  },
  {
    accepts: [
      object(SCALABLE, `${MANAGERS}[].time`, ANY, ABSENT, { verb: "get" }),
      object(SCALABLE, MANAGERS, ANY, /\{"f:spec":\{"f:replicas":\{\}\}\}(,"manager":"[^"]*","operation":"Update")?\}/, { verb: "get" }),
    ],
    difference: "A write to `/scale` records its time in `managedFields`, and changes no owner if it leaves the replicas as they are.",
    reason: "Upstream loses the time when it converts the entries to those of the Scale and back, and lists a manager twice.",
  },
  {
    difference: "An update of a new PVC or Job that changes nothing causes no watch event.",
    reason: "Upstream stores some of their defaults only then.",
  },
  {
    accepts: [
      object("TokenReview", /^status\.(authenticated|user\.\w+|audiences)$/, ABSENT, ANY),
      object("TokenReview", "status.error", ANY, ABSENT),
    ],
    difference: "A TokenReview of a token that starts with a space is not authenticated.",
    reason: "Upstream reads it as no token, and reports the user `system:anonymous`.",
  },
  {
    accepts: [error(ANY, /^metadata\.ownerReferences/, INVALID, INVALID)],
    difference: "Errors in owner references name the list, not the element.",
    reason: "1.37 changed them without a feature gate.",
    onlyAgainst: "emulation",
  },
  {
    accepts: [
      error(/^(StorageClass|VolumeAttributesClass|ConfigMap|Secret)$/, /^(parameters|data|binaryData)$/, ANY, /^422 Forbidden/, {
        isUnchanged: true,
      }),
    ],
    difference: "An empty map, or an empty `status.certificate`, always means the same as none.",
    reason: "Upstream returns both alike, but counts the write as a change.",
  },
  {
    accepts: [object("Pod", "status.qosClass", ANY, ANY, { verb: "create", hasStatus: true, versions: ["1.34", "1.35", "1.36"] })],
    difference: "A new pod's `status.qosClass` is computed even if the request has one.",
    reason: "1.35 keeps the request's, whatever the pod's resources are. 1.37 computes it.",
  },
  {
    accepts: [object("TokenReview", /^status\./, ANY, ANY, { hasStatus: true })],
    difference: "The `status` in a request for a TokenReview is ignored.",
    reason: "Upstream returns parts of it if the token is invalid.",
  },
  {
    accepts: [object("ServiceCIDR", /^status\.|\.f:status$/, ABSENT, ANY)],
    difference: "A new ServiceCIDR has no status, whatever the request says.",
    reason: "So it is for other kinds. Upstream 1.35 stores it.",
  },
  {
    accepts: [error("Node", /^status\.declaredFeatures/, ANY, INVALID, { subresource: "status", versions: ["1.35"] })],
    difference: "While `NodeDeclaredFeatures` is off, a write to a Node's status loses `declaredFeatures`.",
    reason: "Upstream drops the field only in writes to the Node itself.",
  },
  {
    accepts: [error("CronJob", /^metadata\.finalizers/, INVALID, ANY, { subresource: "status" })],
    difference: "An invalid finalizer is also rejected in a write to a CronJob's status.",
    reason: "Upstream validates nothing there, and stores it.",
  },
  {
    accepts: [
      error("Service", "metadata.annotations[]", ANY, /^422 .*(CIDR|IP ranges|LoadBalancer)/, { verb: UPDATES }),
      error("Pod", "spec.nodeName", ANY, /^422 Invalid value/, { verb: UPDATES }),
    ],
    difference:
      "A Service that got an invalid annotation through its status, or a pod that was bound to an invalid node name, can still be updated.",
    reason: "kubun rejects only errors that the stored object does not have.",
  },
  {
    accepts: [error("Service", /^spec\.(ports\[\]\.nodePort|healthCheckNodePort)$/, /not in the valid range/, OK)],
    difference: "A node port outside the range is also rejected in a dry run and in an ExternalName Service.",
    reason: "It could never be used. Upstream checks it only when it allocates the port.",
  },
  {
    accepts: [
      object("Service", "spec.internalTrafficPolicy", ABSENT, ANY, { subresource: "status" }),
      object("Service", /\.f:internalTrafficPolicy$/, "{}", ABSENT),
      object("Service", /\.f:spec$/, '{"f:internalTrafficPolicy":{}}', ABSENT),
    ],
    difference: "An ExternalName Service never has an `internalTrafficPolicy`.",
    reason: "Upstream stores it, and hides it in every response but that of `/status`.",
  },
  {
    accepts: [warning(/^Resource/, /^unknown field .*(counters|capacity|attributes)/, ANY, ANY, { verb: "strategic" })],
    difference: "After a strategic merge patch, the path of an unknown field in a map's value includes the map's key.",
    reason: "Upstream includes it for other writes, and omits it here.",
  },
  {
    accepts: [
      error(SCALABLE, /^metadata\./, INVALID, OK, { subresource: "scale" }),
      error("StatefulSet", /^spec/, /updates to statefulset spec for fields/, INVALID),
      error(/SubjectAccessReview$/, /^spec/, INVALID, INVALID),
      object("CSINode", "status", ABSENT, "{}"),
      warning(/^(Pod|ResourceSlice)$/, /^unknown field .*nodeAllocatableResource/, ANY, ANY),
      error(/^(Pod|ResourceSlice)$/, "", OK, /^500 .*nodeAllocatableResource/),
      error(ANY, /(distinctAttribute|\.image\.reference)$/, OK, INVALID),
    ],
    difference: "The validation and types of 1.37.",
    reason: "1.37 changed them without a feature gate.",
    onlyAgainst: "emulation",
  },
  {
    accepts: [warning("ReplicationController", /^spec\.template\./, ANY, ANY, { verb: UPDATES })],
    difference: "An update of a ReplicationController warns about its new pod template.",
    reason: "Upstream warns about the old one: it swaps two arguments.",
  },
  {
    accepts: [
      error(ANY, ANY, /^(20[01]|409|422)/, /^500 \(failed to create typed patch object .*\[\d+\][^\s:]*: field not declared in schema/, {
        verb: "apply",
      }),
    ],
    difference: "In a server-side apply, an unknown field inside an atomic list is handled as in other writes, by `fieldValidation`.",
    reason: "Upstream fails with 500.",
  },
  {
    accepts: [error("Widget", /^(spec|status)\..*\./, OK, NULL, { verb: "apply" })],
    difference: "If a manager of a custom resource stops applying a map's entry whose value is an object, the entry is removed.",
    reason: "Upstream can leave a `null` there, and then rejects the object.",
  },
  {
    accepts: [
      error("Widget", /^(spec|status)/, OK, NULL, { verb: "apply" }),
      error("Widget", "<nil>", OK, /rules were not checked/, { verb: "apply" }),
    ],
    difference:
      "If a manager of a custom resource applies `{}` for a map whose entries it owned, or omits the map, only its entries are removed.",
    reason: "Upstream can turn the map into `null`, and then rejects the object.",
  },
  {
    accepts: [object(ANY, /^metadata\.managedFields.*\b[kv]:.*a(\\u003c|<)b/, ANY, ANY, { versions: ["1.38"] })],
    difference: "In 1.38 too, `<`, `>` and `&` in the keys of `managedFields` are written as `\\u003c` and so on.",
    reason: "Both spellings are the same JSON value, and stored objects have this one. Upstream stops escaping them in 1.38.",
  },
  {
    accepts: [error("Service", "spec.healthCheckNodePort", /^422 \(.*nodePort/, /^422 Invalid value: \d+: must be between/)],
    difference: "A dry run of a Service with too high a `nodePort` has no error for a `healthCheckNodePort` that it did not ask for.",
    reason: "In a dry run, upstream makes one up by counting on from the highest node port.",
  },
  {
    accepts: [
      error("PriorityLevelConfiguration", /^spec\.limited\./, /^422 \(.*spec\.limited: Forbidden/, INVALID, since137),
      error(/^ResourceClaim/, /requests\[\]\.(exactly|firstAvailable)/, /^422 \(.*but multiple fields are set/, INVALID, since137),
    ],
    difference:
      "A field that must not be set gets no further errors for its contents: `limited` in another type of PriorityLevelConfiguration, or `exactly` beside `firstAvailable` in a device request.",
    reason: "So it is upstream until 1.36. From 1.37 on, it adds the errors of those rules that have moved to declarative validation.",
  },
  {
    accepts: [error("Widget", "<nil>", /^422 \(.*metadata\.\S+: (Required value|Too long)/, /rules were not checked/)],
    difference: "A custom resource's CEL rules are evaluated even if its metadata lacks a required field.",
    reason: "Rules can read only the name in the metadata. Upstream skips them, and says so in a further cause.",
  },
  {
    accepts: [
      object("CSINode", /^metadata\.managedFields/, /"before-first-apply".*"f:status":\{\}/, ANY, {
        verb: "apply",
        subresource: "status",
        ...since137,
      }),
    ],
    difference: "The first apply to the status of a CSINode without managers gives its empty `status` to `before-first-apply`.",
    reason: "The field is optional in kubun, because it is absent before 1.37. Owning it causes no conflict.",
  },
  {
    accepts: [object(ANY, `${MANAGERS}[].time`, ABSENT, ANY, { verb: "apply", isUnchanged: true })],
    difference:
      "An apply whose only change is discarded, such as a `status` that is sent to the object itself, records no new time in `managedFields`.",
    reason: "Nothing changed, so kubun writes nothing.",
  },
  {
    accepts: [warning(ANY, /ownerReferences contains duplicate/, ABSENT, ANY, { verb: "update", isRejected: true })],
    difference: "An update of an object that does not exist gets no warning for a repeated owner.",
    reason: "kubun responds with 404 first.",
  },
  {
    accepts: [
      warning(ANY, ANY, /will be considered invalid/, ABSENT, since136),
      warning(ANY, ANY, ABSENT, /non-standard (IP address|CIDR value) \S+ is invalid/, since136),
    ],
    difference: "The warning for a non-standard IP address or CIDR has the wording of 1.35 in every version.",
    reason: "From 1.36 on, upstream calls the value invalid, although it has accepted it.",
  },
  {
    accepts: [
      object("Pod", /\.f:nodeAllocatableResourceClaimStatuses\./, ANY, ANY, { versions: ["1.36"] }),
      object("Event", /\.f:series\./, ANY, ANY, { versions: ["1.38"] }),
    ],
    difference:
      "In `managedFields`, an Event's `series` is not atomic in 1.38, nor is the alpha field `nodeAllocatableResourceClaimStatuses` of a pod in 1.36.",
    reason: "A field has one merge type in kubun, that of the other versions.",
  },
  {
    accepts: [object("Pod", /\.f:httpGet\.f:protocol$/, ABSENT, "{}", { versions: ["1.38"] })],
    difference: "In 1.38, the default `httpGet.protocol` of a new pod has no manager.",
    reason: "It is set only when the pod is created, so that pods from before an upgrade can still be updated.",
  },
  {
    accepts: [
      error("Pod", /^spec\.volumes(\[\](\.name|\.emptyDir\.sizeLimit)?)?$/, /^422 Forbidden.*on resize/, OTHER_ERRORS, {
        subresource: "resize",
        versions: ["1.38"],
      }),
    ],
    difference: "In 1.38, a resize that changes volumes is told so even if it has other errors.",
    reason: "Upstream checks the volumes only if the rest is valid.",
  },
  {
    accepts: [
      error(ANY, ANY, /^422 \(.*NetworkIsolatedPods feature gate is disabled/, /when podNetwork is/),
      error(ANY, /seccompProfile\.oci\.(ref|baseProfile\.localhostProfile)$/, OTHER_ERRORS, INVALID),
    ],
    difference:
      "A pod that is rejected for `podNetwork: Isolated` or an OCI seccomp profile is not also checked against the rules of those alpha features.",
    reason: "kubun does not implement them.",
  },
  {
    accepts: [warning("ResourceSlice", /^unknown field \S*consumesCounters\S*\.consumptionPolicy/, ABSENT, ANY, { versions: ["1.38"] })],
    difference:
      "In 1.38, the counters in a device's `consumesCounters` have the alpha field `consumptionPolicy`, which is dropped, and lack the alpha field `valueFrom`.",
    reason: "They keep the type that they have until 1.37. kubun does not implement `DRASharedConsumableCapacity`.",
  },
  {
    difference: "Descriptions of table columns are worded differently.",
    reason: "kubun does not copy upstream's documentation.",
  },
  {
    accepts: [object("ResourceClaim", /^metadata\.managedFields/, ANY, ANY, { subresource: "status" })],
    difference: "A write to a ResourceClaim's status manages no metadata.",
    reason: "1.34.3 records the metadata that it discards.",
    onlyAgainst: "1.34",
  },
  {
    accepts: [error("ResourceClaim", /^spec\.devices/, /^422 \(.*field is immutable/, INVALID)],
    difference: "A ResourceClaim's changed spec is only reported as immutable.",
    reason: "1.34 also validates it.",
    onlyAgainst: "1.34",
  },
  {
    accepts: [error("CSINode", "spec.drivers", OK, /^422 .*immutable/)],
    difference: "A CSINode's count of allocatable volumes can be changed.",
    reason: "`MutableCSINodeAllocatableCount` is on from 1.35.",
    onlyAgainst: "1.34",
  },
  {
    accepts: [
      error("RuntimeClass", /^scheduling\.tolerations/, INVALID, /^422 (\(.*tolerations\.tolerations|[^(])/),
      error(
        /^(CSINode|VolumeAttachment|DeviceClass|Resource(Slice|Claim\w*))$/,
        /\.(drivers\[\]\.name|attacher|driver)$/,
        /^422 \(.*Required value/,
        /^422 Invalid value: ""/,
      ),
      error(/^ResourceClaim/, /requests\[\]\.(exactly|firstAvailable)/, /^422 \(.*but multiple fields are set/, INVALID),
      error("ResourceSlice", "spec.devices[].attributes[]", /^422 .*exactly one value/, /^422 .*exactly one value/),
      error("ResourceClaim", /^status\.reservedFor\[\]/, /^422 .*Duplicate value/, /^422 .*Duplicate value/),
    ],
    difference: "Some invalid objects are rejected with other causes.",
    reason: "kubun has the causes of later versions.",
    onlyAgainst: "1.34",
  },
  {
    accepts: [object("ServiceAccount", /^(columnDefinitions|rows\[\]\.cells)$/, ANY, ANY, { verb: "table" })],
    difference: "The table of ServiceAccounts has no column of Secrets.",
    reason: "1.35 removed it.",
    onlyAgainst: "1.34",
  },
];

export const isAccepted = (difference: Difference, circumstances: Circumstances): boolean =>
  apiDifferences.some(
    ({ accepts = [], onlyAgainst = circumstances.version }) =>
      onlyAgainst === circumstances.version && accepts.some((pattern) => matches(pattern, difference, circumstances)),
  );
