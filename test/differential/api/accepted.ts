// The differences from kube-apiserver that the test accepts. Each names the kind, the field and
// both outcomes.

import type { Row } from "../row.ts";
import type { Difference } from "./compare.ts";
import {
  type Circumstances,
  error,
  form,
  matches,
  object,
  type Pattern,
  warning,
  wording,
} from "./patterns.ts";

const ABSENT = "absent";
const OK = /^20[01]$/;
const INVALID = /^422 /;
/** Rejected too, but without a cause for this field. */
const OTHER_ERRORS = /^422 \(/;
const SPELLED = /^(ConfigMap|Widget)$/;
const WITH_CEL =
  /^(CustomResourceDefinition|DeviceClass|ResourceClaim\w*|\w+AdmissionPolicy|\w+WebhookConfiguration)$/;
const POD_SPEC_KINDS =
  "Pod|PodTemplate|ReplicationController|ReplicaSet|Deployment|StatefulSet|DaemonSet|Job|CronJob";
const withPodSpec = new RegExp(`^(${POD_SPEC_KINDS})$`);
const withAddresses = new RegExp(
  `^(${POD_SPEC_KINDS}|Service|Endpoints|EndpointSlice|Node|NetworkPolicy|Ingress)$`,
);
const withOptionalKeys = new RegExp(
  `^(${POD_SPEC_KINDS}|ServiceAccount|Widget|FlowSchema|PriorityLevelConfiguration)$`,
);
/** For what the generic registry does with the metadata of every kind. */
const WITH_METADATA = /^[A-Z]\w+$/;
/** For a row that the exact wording of an outcome confines. */
const ANY_FIELD = /^/;
const BUILT_IN = /^(?!Widget$)/;
const PRESENT = /^(?!absent$)/;
const UNKNOWN_FIELD = /^(absent$|unknown field)/;
const NUMBER = /^\d+$/;
const TIME = /^"\d{4}-/;
/** The entries of `managedFields`, or a part of one. */
const OWNERSHIP = /^(absent$|\{\}$|\[?\{"|")/;
const OK_OR_OTHER_ERRORS = /^(20[01]$|422 \()/;
const MANAGERS = "metadata.managedFields";
const BOTH_GROUPS = /(?=.*"apiVersion":"v1")(?=.*"apiVersion":"events\.k8s\.io)/;
const GENERATION = "metadata.generation";
const UPDATES = /^(update|merge|strategic|jsonPatch|apply)$/;
const SCALABLE = /^(Deployment|ReplicaSet|StatefulSet|ReplicationController|Widget)$/;
const ALLOCATED = /spec\.(clusterIPs|ipFamil|ports\[\d?\]\.nodePort|healthCheckNodePort)/;
const NOT_ALLOCATED =
  /(Unsupported|Duplicate|Invalid value: \S+ (first value|must not be an IPv4-mapped|must be (empty|a valid|'Require|'Single)|may specify|expected an|failed to allocate|provided port|(\w+ is |this cluster is )?not configured))/;
const until134 = { versions: ["1.33", "1.34"] };
const until135 = { versions: ["1.33", "1.34", "1.35"] };
const since137 = { versions: ["1.37", "1.38"] };

const apiDifferences: readonly Row<Pattern>[] = [
  {
    difference:
      "The value that a cause shows, the order of causes and their repetitions can differ. Their fields, reasons and explanations are the same.",
    reason: "Upstream repeats some errors, and prints values as its Go types.",
  },
  {
    accepts: [
      error(BUILT_IN, ANY_FIELD, /^422 .*cannot be stored exactly/, /^/),
      wording(BUILT_IN, ANY_FIELD, /cannot be stored exactly/, /^/),
    ],
    difference:
      "An `int64` field of a built-in kind refuses an integer beyond ±2^53 that a double cannot hold, except the largest int64. Custom resources and raw JSON are exact.",
    reason:
      "These fields are durations, IDs and counters, which kubun computes with as JavaScript numbers.",
  },
  {
    accepts: [
      error(
        WITH_METADATA,
        ANY_FIELD,
        /^4(00|22) .*cannot unmarshal number -?\d{10,} into Go .* of type int(32|64)\)?$/,
        /^(20[01]|40[39]|422)/,
        {
          verb: /^(strategic|apply)$/,
        },
      ),
    ],
    difference:
      "An integer that does not fit its field is rejected in a strategic merge patch and an apply too, as in every other write.",
    reason: "Upstream keeps the low bits there, so `replicas: 4294967296` scales to 0.",
  },
  {
    accepts: [
      error(
        withAddresses,
        ANY_FIELD,
        /^422 .*must not have leading 0s/,
        /^(20[01]|409|422)/,
        until135,
      ),
      wording(
        withAddresses,
        /ips?\b|cidr|addresses|ranges|except|nameservers/i,
        /must not have leading 0s/,
        /^(absent|Invalid value)/,
        until135,
      ),
    ],
    difference: "IP addresses and CIDRs with leading zeros are rejected before 1.36 too.",
    reason:
      "Programs disagree on whether they mean octal (CVE-2021-29923). Upstream rejects them from 1.36 on.",
  },
  {
    accepts: [
      object(withOptionalKeys, MANAGERS, /"i:\d+"/, OWNERSHIP),
      // An applied empty name is a key, but is not stored.
      object("ServiceAccount", MANAGERS, /"f:secrets":\{.*"k:\{\\"name\\":\\"\\"\}"/, ABSENT),
      object(
        "ServiceAccount",
        MANAGERS,
        /k:\{\\"name\\":\\"\\"\}/,
        /k:\{\\"name\\":\\"\\"\}/,
        since137,
      ),
      object(/^(FlowSchema|PriorityLevelConfiguration)$/, MANAGERS, OWNERSHIP, ABSENT, {
        hasStatus: true,
      }),
      error(
        withOptionalKeys,
        ANY_FIELD,
        /^(200|409|422)/,
        /^500 \(failed to create (manager|typed live).*omits (all )?key field/,
      ),
      object(
        /^(FlowSchema|PriorityLevelConfiguration)$/,
        /^metadata\.managedFields/,
        /k:\{\\"type\\":\\"\\"\}/,
        OWNERSHIP,
      ),
    ],
    difference:
      "If an element of a keyed list has no key, such as a ServiceAccount's `secrets: [{}]`, `managedFields` records it by its index.",
    reason: "Upstream logs an error and discards the `managedFields` of all managers.",
  },
  {
    accepts: [
      warning("Service", /^(spec|metadata|annotation)/, PRESENT, ABSENT, { isRejected: true }),
    ],
    difference:
      "A valid Service that asks for an IP address or port that it cannot have gets its warnings with the rejection.",
    reason: "kubun validates before it allocates. Upstream allocates first.",
  },
  {
    accepts: [
      error(
        "Service",
        /^(spec|metadata)/,
        INVALID,
        new RegExp(
          `^422 \\(Service \\S+ is invalid: \\[?${ALLOCATED.source}\\S* ${NOT_ALLOCATED.source}`,
        ),
      ),
      wording("Service", ALLOCATED, /may not change once set/, ABSENT),
      error("Service", ALLOCATED, OTHER_ERRORS, NOT_ALLOCATED),
    ],
    difference:
      "A Service that has a wrong cluster IP, IP family or node port, and other errors too, is told of the other errors.",
    reason: "Upstream stops at those, because it allocates before it validates.",
  },
  {
    accepts: [
      wording(
        "Service",
        "spec.clusterIPs",
        /does not match the current range: .*not in the valid range/,
        /current range$|not in the valid range/,
      ),
    ],
    difference:
      "The error for a cluster IP outside the Service CIDRs has both of upstream's wordings.",
    reason: "Only the one of its dry runs names the valid range.",
  },
  {
    accepts: [
      error(
        /^(PodDisruptionBudget|Event)$/,
        /^metadata\./,
        INVALID,
        /^422 \(\S+ \S+ is invalid: (?!\[?metadata)/,
      ),
    ],
    difference:
      "Errors in the metadata of a new PodDisruptionBudget or Event are listed together with its other errors.",
    reason: "Upstream validates their metadata only if the rest is valid.",
  },
  {
    accepts: [
      error("Pod", /^spec/, INVALID, /^422 \(.*(windows|static) pods cannot be resized\)$/, {
        subresource: "resize",
      }),
    ],
    difference: "A request to resize a static or Windows pod is told of its other errors too.",
    reason: "Upstream finds them, and discards them.",
  },
  {
    accepts: [
      error(
        "PersistentVolumeClaim",
        "spec",
        /^422 \(.*resources\[storage\]: Required value/,
        /^422 Forbidden.*\+\s+"Requests": null/s,
      ),
    ],
    difference:
      "If a bound PVC loses its `resources.requests`, the errors do not also say that its spec is immutable.",
    reason: "Upstream says so if the map is absent, and not if it is empty.",
  },
  {
    accepts: [
      error("Pod", /^metadata\./, /^422 \(.*may not be added or removed on resize/, INVALID, {
        subresource: "resize",
      }),
    ],
    difference: "A resize that adds or removes containers is not told of errors in its metadata.",
    reason:
      "A resize ignores metadata. Upstream validates it only in this case, in which the request fails anyway.",
  },
  {
    accepts: [
      object("LimitRange", /^metadata\.managedFields/, OWNERSHIP, OWNERSHIP, { isUnchanged: true }),
    ],
    difference:
      "A write that only spells a LimitRange's quantity differently, such as `1000m` for `1`, changes no owner in `managedFields`.",
    reason:
      "The stored object is the same. In an atomic list, upstream compares how Go holds the two numbers in memory.",
  },
  {
    accepts: [
      error("Pod", /^(propagationPolicy|dryRun)$/, INVALID, /^409 .*in the precondition/, {
        subresource: "eviction",
      }),
    ],
    difference:
      "An Eviction with invalid options and a failed precondition gets 422 instead of 409.",
    reason: "No retry can make it succeed.",
  },
  {
    accepts: [
      error(
        "Pod",
        "spec",
        /^422 Forbidden: only cpu and memory/,
        /^422 \(.*Limit must be set for non overcommitable/,
        {
          subresource: "resize",
        },
      ),
    ],
    difference:
      "A resize that adds a request for an extended resource is also told that only CPU and memory can change.",
    reason: "Upstream rejects it only for its missing limit.",
  },
  {
    accepts: [
      error("Pod", "dryRun", INVALID, /^500 \(Non-matching dry-run options/, {
        subresource: "eviction",
      }),
    ],
    difference:
      "If an Eviction and its URL have different `dryRun` options, an invalid one gets 422 instead of 500.",
    reason: "Clients retry a 500.",
  },
  {
    accepts: [
      error(
        /^(Pod|Node)$/,
        /^(status\.(pod|host)IPs|spec\.podCIDRs)$/,
        OTHER_ERRORS,
        /^422 Internal error/,
      ),
    ],
    difference:
      "An invalid address in a list of two has no further cause of the type `InternalError`.",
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
    difference:
      "If the Service of a webhook lacks its name or namespace, the cause names the field that is missing.",
    reason: "Upstream swaps the two.",
  },
  {
    accepts: [
      error(
        "PersistentVolume",
        "nodeAffinity",
        /^422 Invalid.*immutable/,
        /^422 \(.*key: Invalid value: ""/,
      ),
    ],
    difference:
      "Removing a key from a PersistentVolume's node affinity also counts as a change of that immutable field.",
    reason: "Upstream takes the empty key for the stable form of any label.",
  },
  {
    accepts: [
      error(/^(Job|CronJob)$/, /^(spec|metadata)\./, INVALID, "500 (the server reset the stream)"),
    ],
    difference: "An Indexed Job with a `successPolicy` and without `completions` gets 422.",
    reason: "Upstream's validation panics, and the client gets no response.",
  },
  {
    accepts: [
      object(
        "CustomResourceDefinition",
        /\.f:conversion\.f:webhook$/,
        ABSENT,
        '{".":{},"f:conversionReviewVersions":{}}',
        {
          hasEmpty: true,
        },
      ),
    ],
    difference: "A CRD's conversion `webhook` that has only an empty list has no manager.",
    reason: "Upstream records one, although it does not store the field either.",
  },
  {
    accepts: [error("Pod", /^($|target|metadata)/, INVALID, /^500/, { subresource: "binding" })],
    difference: "An invalid Binding gets 422 instead of 500.",
    reason: "Clients retry a 500.",
  },
  {
    accepts: [
      error("Pod", /^metadata\.annotations/, /^422 (?!.*32bit integer$)/, /^(201|404|409)/, {
        subresource: "binding",
        ...until134,
      }),
    ],
    difference:
      "Before 1.35 too, a Binding's annotations are validated as a pod's, except for the deletion cost.",
    reason:
      "Upstream stores an invalid one, and then rejects every update of the pod. A new AppArmor annotation would bypass admission.",
  },
  {
    accepts: [
      error(
        "Service",
        /^($|spec|metadata)/,
        INVALID,
        /^500 .*failed to allocate requested HealthCheck/,
      ),
    ],
    difference:
      "A Service that asks for a `healthCheckNodePort` that it cannot have gets 422 instead of 500.",
    reason: "So it is for other node ports, and clients retry a 500.",
  },
  {
    accepts: [
      error("ServiceAccount", "", OK, /^500 .*does not contain declared merge key: name/, {
        verb: "strategic",
      }),
    ],
    difference:
      "A strategic merge patch can change a ServiceAccount's `secrets` even if a stored entry has no name.",
    reason: "Upstream stores such an entry, and then fails with 500 to merge the list.",
  },
  {
    accepts: [
      error(
        "Widget",
        /^$|spec|<nil>/,
        /^(200|400|409|422)/,
        /^500 .*invalid group\/version: autoscaling/,
        { subresource: "scale" },
      ),
    ],
    difference:
      "Server-side apply to a custom resource's `/scale` works in every version of the resource.",
    reason:
      "Upstream fails with 500 when it tries to convert the Scale to the resource's storage version.",
  },
  {
    accepts: [
      object(/^(ResourceSlice|EndpointSlice)$/, GENERATION, NUMBER, NUMBER, { isUnchanged: true }),
    ],
    difference:
      "A write to a ResourceSlice or EndpointSlice that sets only fields of disabled or removed features does not increase its generation.",
    reason: "Nothing changed. Upstream compares before it drops those fields.",
  },
  {
    accepts: [
      error("Service", /^($|spec|metadata|status)/, /^404/, /^(201|422)/, {
        subresource: "status",
      }),
    ],
    difference: "A write to the status of a Service that does not exist gets 404.",
    reason: "Upstream creates the Service, without allocating its IP address.",
  },
  {
    accepts: [
      error(
        "ResourceSlice",
        /^spec$|attributes\[\]\.\w+$/,
        OK_OR_OTHER_ERRORS,
        /^422 Invalid value: (\[\]|.*only one of `sharedCounters`)/,
        {
          hasEmpty: true,
        },
      ),
    ],
    difference: "A ResourceSlice's empty list counts as unset.",
    reason:
      "Nothing is stored for it. Upstream rejects it in the request, but accepts the object that it would store.",
  },
  {
    difference: "An update of a new PVC or Job that changes nothing causes no watch event.",
    reason: "Upstream stores some of their defaults only then.",
  },
  {
    accepts: [
      object(/^\w+WebhookConfiguration$/, GENERATION, NUMBER, NUMBER, {
        hasEmpty: false,
        isUnchanged: true,
      }),
    ],
    difference:
      "An update that only changes a CSR's `certificate` or a webhook's `caBundle` between `\"\"` and absent causes no watch event and no new generation.",
    reason: "Upstream stores the empty value, but omits it from the JSON of the object.",
  },
  {
    accepts: [object("ResourceSlice", GENERATION, NUMBER, NUMBER, { isUnchanged: true })],
    difference:
      "An update of a ResourceSlice that only sets fields of disabled features causes no new generation.",
    reason: "Upstream compares the specs before it drops those fields.",
  },
  {
    accepts: [
      object("Event", MANAGERS, BOTH_GROUPS, new RegExp(`^(?!${BOTH_GROUPS.source})`)),
      object("Event", MANAGERS, /^\[/, ABSENT, { isUnchanged: true }),
    ],
    difference: "An Event keeps the managers that wrote it through the other API group.",
    reason: "Upstream cannot convert their fields between the groups, and forgets them.",
  },
  {
    accepts: [
      object(/^Resource(Claim\w*|Slice)$/, MANAGERS, OWNERSHIP, /v1beta/, {
        hasEmpty: true,
        isUnchanged: true,
      }),
    ],
    difference:
      "An update that only adds an empty list inside an atomic one takes it from the managers of other API versions too.",
    reason:
      "Upstream takes it only from those of the same version, because its conversion drops the empty list.",
  },
  {
    accepts: [
      object("TokenReview", /^status\.(authenticated|user\.\w+|audiences)$/, ABSENT, PRESENT),
      object("TokenReview", "status.error", PRESENT, ABSENT),
    ],
    difference: "A TokenReview of a token that starts with a space is not authenticated.",
    reason: "Upstream reads it as no token, and reports the user `system:anonymous`.",
  },
  {
    accepts: [error(WITH_METADATA, /^metadata\.ownerReferences/, INVALID, INVALID)],
    difference: "Errors in owner references name the list, not the element.",
    reason: "1.37 changed them without a feature gate.",
    onlyAgainst: "emulation",
  },
  {
    accepts: [
      object("Pod", "status.qosClass", /^"(Guaranteed|Burstable|BestEffort)"$/, /^"/, {
        verb: "create",
        hasStatus: true,
        versions: ["1.33", "1.34", "1.35", "1.36"],
      }),
    ],
    difference: "A new pod's `status.qosClass` is computed even if the request has one.",
    reason: "1.35 keeps the request's, whatever the pod's resources are. 1.37 computes it.",
  },
  {
    accepts: [object("TokenReview", /^status\./, /^(absent|\{\})$/, PRESENT, { hasStatus: true })],
    difference: "The `status` in a request for a TokenReview is ignored.",
    reason: "Upstream returns parts of it if the token is invalid.",
  },
  {
    accepts: [object("ServiceCIDR", /^status\.|\.f:status$/, ABSENT, PRESENT)],
    difference: "A new ServiceCIDR has no status, whatever the request says.",
    reason: "So it is for other kinds. Upstream 1.35 stores it.",
  },
  {
    accepts: [
      error("Node", /^status\.declaredFeatures/, OK_OR_OTHER_ERRORS, INVALID, {
        subresource: "status",
        versions: ["1.35"],
      }),
    ],
    difference:
      "While `NodeDeclaredFeatures` is off, a write to a Node's status loses `declaredFeatures`.",
    reason: "Upstream drops the field only in writes to the Node itself.",
  },
  {
    accepts: [
      error("CronJob", /^metadata\.finalizers/, INVALID, OK_OR_OTHER_ERRORS, {
        subresource: "status",
      }),
    ],
    difference: "An invalid finalizer is also rejected in a write to a CronJob's status.",
    reason: "Upstream validates nothing there, and stores it.",
  },
  {
    accepts: [
      error(
        "Service",
        "metadata.annotations[]",
        OK_OR_OTHER_ERRORS,
        /^422 .*(CIDR|IP ranges|LoadBalancer|must match annotations)/,
        {
          verb: UPDATES,
        },
      ),
      error("Node", "metadata.nodeSwapStatus.capacity", OK_OR_OTHER_ERRORS, /^422 Invalid value/, {
        verb: UPDATES,
      }),
      error("Pod", "spec.nodeName", OK_OR_OTHER_ERRORS, /^422 Invalid value/, { verb: UPDATES }),
    ],
    difference:
      "A Service or Node that got an invalid annotation or swap capacity through its status, or a pod that was bound to an invalid node name, can still be updated.",
    reason: "kubun rejects only errors that the stored object does not have.",
  },
  {
    accepts: [
      error(
        "Service",
        /^spec\.(ports\[\]\.nodePort|healthCheckNodePort)$/,
        /not in the valid range/,
        OK,
      ),
    ],
    difference:
      "A node port outside the range is also rejected in a dry run and in an ExternalName Service.",
    reason: "It could never be used. Upstream checks it only when it allocates the port.",
  },
  {
    accepts: [
      object("Service", "spec.internalTrafficPolicy", ABSENT, PRESENT, { subresource: "status" }),
      object(
        "Service",
        MANAGERS,
        /"fieldsV1":\{"f:spec":\{"f:internalTrafficPolicy":\{\}\}\}/,
        /^(?!.*internalTrafficPolicy).*"f:externalName"/,
      ),
      object("Service", /\.f:internalTrafficPolicy$/, "{}", ABSENT),
      object("Service", /\.f:spec$/, '{"f:internalTrafficPolicy":{}}', ABSENT),
    ],
    difference: "An ExternalName Service never has an `internalTrafficPolicy`.",
    reason: "Upstream stores it, and hides it in every response but that of `/status`.",
  },
  {
    accepts: [
      warning(
        /^Resource/,
        /^unknown field .*(counters|capacity|attributes)/,
        UNKNOWN_FIELD,
        UNKNOWN_FIELD,
        { verb: "strategic" },
      ),
    ],
    difference:
      "After a strategic merge patch, the path of an unknown field in a map's value includes the map's key.",
    reason: "Upstream includes it for other writes, and omits it here.",
  },
  {
    accepts: [
      error(SCALABLE, /^metadata\./, INVALID, OK, { subresource: "scale" }),
      error("StatefulSet", /^spec/, /updates to statefulset spec for fields/, INVALID),
      error(/SubjectAccessReview$/, /^spec/, INVALID, INVALID),
      object("CSINode", "status", ABSENT, "{}"),
      warning(
        /^(Pod|ResourceSlice)$/,
        /^unknown field .*nodeAllocatableResource/,
        UNKNOWN_FIELD,
        UNKNOWN_FIELD,
      ),
      error(/^(Pod|ResourceSlice)$/, "", OK, /^500 .*nodeAllocatableResource/),
      error(
        new RegExp(`^(${POD_SPEC_KINDS}|ResourceClaim\\w*)$`),
        /(distinctAttribute|\.image\.reference)$/,
        OK,
        INVALID,
      ),
    ],
    difference: "The validation and types of 1.37.",
    reason: "1.37 changed them without a feature gate.",
    onlyAgainst: "emulation",
  },
  {
    accepts: [
      warning("ReplicationController", /^spec\.template\./, /^(absent|spec)/, /^(absent|spec)/, {
        verb: UPDATES,
      }),
    ],
    difference: "An update of a ReplicationController warns about its new pod template.",
    reason: "Upstream warns about the old one: it swaps two arguments.",
  },
  {
    accepts: [
      object(
        WITH_METADATA,
        /^metadata\.managedFields.*\b[kv]:.*a(\\u003c|<)b/,
        OWNERSHIP,
        OWNERSHIP,
        { versions: ["1.38"] },
      ),
    ],
    difference:
      "In 1.38 too, `<`, `>` and `&` in the keys of `managedFields` are written as `\\u003c` and so on.",
    reason:
      "Both spellings are the same JSON value, and stored objects have this one. Upstream stops escaping them in 1.38.",
  },
  {
    accepts: [
      error(
        "Service",
        "spec.healthCheckNodePort",
        /^422 \(.*nodePort/,
        /^422 Invalid value: \d+: must be between/,
      ),
    ],
    difference:
      "A dry run of a Service with too high a `nodePort` has no error for a `healthCheckNodePort` that it did not ask for.",
    reason: "In a dry run, upstream makes one up by counting on from the highest node port.",
  },
  {
    accepts: [
      error(
        "PriorityLevelConfiguration",
        /^spec\.limited\./,
        /^422 \(.*spec\.limited: Forbidden/,
        INVALID,
        since137,
      ),
      error(
        /^ResourceClaim/,
        /requests\[\]\.(exactly|firstAvailable)/,
        /^422 \(.*but multiple fields are set/,
        INVALID,
        since137,
      ),
    ],
    difference:
      "A field that must not be set gets no further errors for its contents: `limited` in another type of PriorityLevelConfiguration, or `exactly` beside `firstAvailable` in a device request.",
    reason:
      "So it is upstream until 1.36. From 1.37 on, it adds the errors of those rules that have moved to declarative validation.",
  },
  {
    accepts: [
      error(
        "Widget",
        "<nil>",
        /^422 \(.*metadata\.\S+: (Required value|Too long)/,
        /rules were not checked/,
      ),
    ],
    difference:
      "A custom resource's CEL rules are evaluated even if its metadata lacks a required field.",
    reason:
      "Rules can read only the name in the metadata. Upstream skips them, and says so in a further cause.",
  },
  {
    accepts: [
      object(
        "CSINode",
        /^metadata\.managedFields/,
        /"before-first-apply".*"f:status":\{\}/,
        OWNERSHIP,
        {
          verb: "apply",
          subresource: "status",
          ...since137,
        },
      ),
    ],
    difference:
      "The first apply to the status of a CSINode without managers gives its empty `status` to `before-first-apply`.",
    reason:
      "The field is optional in kubun, because it is absent before 1.37. Owning it causes no conflict.",
  },
  {
    accepts: [
      object(WITH_METADATA, `${MANAGERS}[].time`, ABSENT, TIME, {
        verb: "apply",
        isUnchanged: true,
      }),
    ],
    difference:
      "An apply whose only change is discarded, such as a `status` that is sent to the object itself, records no new time in `managedFields`.",
    reason: "Nothing changed, so kubun writes nothing.",
  },
  {
    accepts: [
      object(WITH_METADATA, "metadata.finalizers[]", PRESENT, PRESENT, {
        verb: "strategic",
        hadRepeatedFinalizer: true,
      }),
    ],
    difference:
      "After a strategic merge patch of an object that has a finalizer twice, the finalizers can have another order.",
    reason: "Their order means nothing, and upstream's then depends on the capacity of a Go slice.",
  },
  {
    accepts: [object(WITH_METADATA, "metadata.resourceVersion", ABSENT, '"1"', { verb: "update" })],
    difference: "The dry run of an update that creates an object returns no resourceVersion.",
    reason: "No dry run of a create does. Upstream repeats the one that the request had.",
  },
  {
    accepts: [
      warning(WITH_METADATA, /ownerReferences contains duplicate/, ABSENT, PRESENT, {
        verb: "update",
        isRejected: true,
      }),
    ],
    difference: "An update of an object that does not exist gets no warning for a repeated owner.",
    reason: "kubun responds with 404 first.",
  },
  {
    accepts: [
      object("Pod", /\.f:nodeAllocatableResourceClaimStatuses\./, OWNERSHIP, OWNERSHIP, {
        versions: ["1.36"],
      }),
      object("Event", /\.f:series\./, OWNERSHIP, OWNERSHIP, { versions: ["1.38"] }),
    ],
    difference:
      "In `managedFields`, an Event's `series` is not atomic in 1.38, nor is the alpha field `nodeAllocatableResourceClaimStatuses` of a pod in 1.36.",
    reason: "A field has one merge type in kubun, that of the other versions.",
  },
  {
    accepts: [object("Pod", /\.f:httpGet\.f:protocol$/, ABSENT, "{}", { versions: ["1.38"] })],
    difference: "In 1.38, the default `httpGet.protocol` of a new pod has no manager.",
    reason:
      "It is set only when the pod is created, so that pods from before an upgrade can still be updated.",
  },
  {
    accepts: [
      error(
        "Pod",
        /^spec\.volumes(\[\](\.name|\.emptyDir\.sizeLimit)?)?$/,
        /^422 Forbidden.*on resize/,
        OTHER_ERRORS,
        {
          subresource: "resize",
          versions: ["1.38"],
        },
      ),
    ],
    difference: "In 1.38, a resize that changes volumes is told so even if it has other errors.",
    reason: "Upstream checks the volumes only if the rest is valid.",
  },
  {
    accepts: [
      error(
        withPodSpec,
        /spec\./,
        /^422 \(.*NetworkIsolatedPods feature gate is disabled/,
        /when podNetwork is/,
      ),
      error(
        withPodSpec,
        /seccompProfile\.oci\.(ref|baseProfile\.localhostProfile)$/,
        OTHER_ERRORS,
        INVALID,
      ),
    ],
    difference:
      "A pod that is rejected for `podNetwork: Isolated` or an OCI seccomp profile is not also checked against the rules of those alpha features.",
    reason: "kubun does not implement them.",
  },
  {
    accepts: [
      warning(
        "ResourceSlice",
        /^unknown field \S*consumesCounters\S*\.consumptionPolicy/,
        ABSENT,
        PRESENT,
        { versions: ["1.38"] },
      ),
    ],
    difference:
      "In 1.38, the counters in a device's `consumesCounters` have the alpha field `consumptionPolicy`, which is dropped, and lack the alpha field `valueFrom`.",
    reason:
      "They keep the type that they have until 1.37. kubun does not implement `DRASharedConsumableCapacity`.",
  },
  {
    accepts: [
      form(SPELLED, "", /^(406|415) /, /^(400|406|415|422|500) /),
      form(SPELLED, "", /^(400|422) /, /^(406|415) /),
    ],
    difference:
      "A request with an unsupported media type and a second fault can be told of the other one.",
    reason:
      "The order of upstream's checks depends on the verb, and on whether the resource is a custom one.",
  },
  {
    accepts: [error("Widget", "", /^405 \(the server does not allow/, /^405 \( is not supported/)],
    difference:
      "The 405 for `OPTIONS` on a custom resource has the message that it has for built-in kinds.",
    reason: "Upstream's message lacks its first word.",
  },
  {
    difference: "The 403 for an unknown WebSocket subprotocol lists the supported ones.",
    reason: "Upstream's has no body.",
  },
  {
    difference:
      "Over WebSocket subprotocols before v5, an exec with a TTY and without stdin delivers its output.",
    reason: "Upstream with containerd 1.7 loses the output in most calls, but not in all.",
  },
  {
    accepts: [
      form(SPELLED, "", /^40[346] /, /^(200|40[03-6]) /, { hasOddSegment: true }),
      error(SPELLED, "", /^40[34] /, /^40[34] /, { hasOddSegment: true }),
    ],
    difference:
      "A path with an empty segment, a dot segment or too many segments gets 403 or 404, where upstream may give the other, 400, or the object.",
    reason:
      "kubun never guesses which resource such a path means. Upstream ignores extra slashes at the end, so `DELETE …/configmaps//` deletes the collection.",
  },
  {
    accepts: [form(SPELLED, "", /^(200|400|404|406|422) /, /^405 /, { verb: "head" })],
    difference:
      "`HEAD` is answered as `GET`, `Accept: application/*` gets JSON, and media types are case-insensitive.",
    reason: "HTTP defines them so. Upstream answers with 405, 406 or 415.",
  },
  {
    difference:
      "A `dryRun` parameter, or the selector of a deletion, is rejected if it has a `;` or an invalid escape.",
    reason: "Upstream ignores it, and so writes the object or deletes the whole collection.",
  },
  {
    difference:
      "The JSON keys in `fieldsV1`, tables, errors and discovery documents can have another order.",
    reason:
      "Those of objects have upstream's. Sorting a pod's `fieldsV1` shows a client nothing: it is a set.",
  },
  {
    difference:
      "CEL's `==` also compares computed quantities, sets with whole and fractional numbers, and objects with untyped fields.",
    reason: "Upstream fails, or finds equal values different.",
  },
  {
    accepts: [
      object("Widget", MANAGERS, OWNERSHIP, ABSENT, {
        verb: "patch",
        hasListAsString: true,
        versions: ["1.33", "1.34", "1.35", "1.36"],
      }),
    ],
    difference:
      "A custom resource keeps its `managedFields` if a write puts a list into a string field that has a `format`.",
    reason:
      "Validation lets the list pass in both. Upstream 1.36 and earlier then discard the `managedFields` of all managers, which [was fixed](https://github.com/kubernetes/kubernetes/pull/136949) later.",
  },
  {
    difference:
      "If a CRD has many rules of unbounded cost, other ones can be named as the four most expensive.",
    reason: "Each of them also has an error of its own.",
  },
  {
    accepts: [
      wording("Secret", /^(patch)?$/, /contents redacted|expected \w+, got [^&]/, /map\[|\{/),
    ],
    difference: "The error of a patch or an apply does not quote a Secret's values.",
    reason: "Such errors end up in logs and in the output of CI jobs.",
  },
  {
    accepts: [wording(WITH_CEL, /xpression$|\.rule$/, /Syntax error/, /Syntax error/)],
    difference: "A syntax error in a CEL expression can be described in other words.",
    reason: "Upstream's come from the error recovery of its generated parser.",
  },
  {
    accepts: [
      error("Node", "", /^400 \(no preferred addresses/, /^500 \(no preferred addresses/),
      error(WITH_METADATA, "", /^400 .*DeleteOptions/, /^500 \(couldn't get version/),
    ],
    difference:
      "The proxy of a node without addresses, and a deletion with a malformed body, get 400.",
    reason: "Clients retry a 500.",
  },
  {
    accepts: [
      error("Service", "", /^404 \(endpoints "/, /^404 \(services "/),
      error(/RoleBinding$/, "", /^404 \((cluster)?roles\./, /^404 \((cluster)?rolebindings\./),
    ],
    difference: "The 404 for a Service's Endpoints, or for a binding's role, names that resource.",
    reason: "Upstream names the request's resource, which exists.",
  },
  {
    accepts: [
      error(WITH_METADATA, "", /^400 /, /^404 /, { verb: /^(merge|strategic|jsonPatch|apply)$/ }),
      error(WITH_METADATA, "", /^400 \(the name(space)? of/, /^409 .*uid mismatch/),
      error(/Role(Binding)?$/, /^(metadata.*)?$/, /^(409|422) /, /^40[34] /),
      error("Widget", "", /^405 \((update|patch) is not/, /^(400|406|415) /),
      error("Widget", "", /^400 /, /^415 /, { verb: "strategic" }),
      error("Service", "", /^404 /, /^403 .*cannot create/, { subresource: "status" }),
    ],
    difference:
      "A request with two faults, such as a malformed patch for an absent object, can be told of the other one.",
    reason: "kubun checks the request before it reads objects or calls admission.",
  },
  {
    accepts: [
      error("Widget", /^(metadata\.name)?$/, /^400 \(the name of/, /^(201|4..|500)/, {
        verb: "create",
      }),
    ],
    difference: "A `POST` to the path of a custom resource can create only that object.",
    reason: "It is authorized for that name. Upstream creates whichever the body names.",
  },
  {
    accepts: [
      object(WITH_METADATA, /^metadata\.deletion\w+$/, ABSENT, PRESENT, {
        verb: /^(apply|update)$/,
      }),
      object(WITH_METADATA, /^metadata\.managedFields/, /^(?!.*f:deletion)/, /f:deletion/),
      object(WITH_METADATA, /\.f:deletion\w+$/, ABSENT, "{}"),
    ],
    difference:
      "An apply or update cannot create an object that is being deleted, and no manager owns `deletionTimestamp`.",
    reason: "Only a deletion sets those fields. Upstream's other writes discard them too.",
  },
  {
    accepts: [
      object(
        "DaemonSet",
        /^rows\[\]\.object\.metadata\.annotations/,
        /template\.generation/,
        ABSENT,
      ),
    ],
    difference:
      "The status of a ResourceClaim or DeviceTaintRule has a table, and the row of a DaemonSet has all its annotations.",
    reason: "So it is for other kinds.",
  },
  {
    accepts: [
      error("Pod", "", /^403 .*cannot create resource/, /^403 .*is forbidden: \)$/, {
        subresource: /^(exec|attach|portforward)$/,
      }),
    ],
    difference: "The 403 for a stream that lacks the verb `create` says so.",
    reason: "Upstream gives no reason.",
  },
  {
    difference:
      "From 1.37 on too, the error of a conversion webhook does not call the object corrupt.",
    reason:
      "The object is intact, and readable once the webhook works. It can be deleted as a corrupt one all the same.",
  },
  {
    difference:
      "The OpenAPI types of a Job's alpha scheduling fields are in `scheduling.v1` before 1.38 too.",
    reason: "Only their names differ.",
  },
  {
    accepts: [
      error(
        /^ResourceClaim/,
        /\.requests\[\]\.(exactly\.)?(allocationMode|deviceClassName|selectors|tolerations)/,
        /^422 /,
        /^422 /,
        since137,
      ),
    ],
    difference: "The errors of a device request in `v1beta1` name the fields of `v1`.",
    reason: "So do upstream's, except from 1.37 on for the rules of declarative validation.",
  },
  {
    accepts: [object("Widget", "spec.policy", '"Keep"', ABSENT)],
    difference:
      "The response to a write that removes the last finalizer has the storage version's defaults.",
    reason: "So has the response to every other write.",
  },
  {
    accepts: [
      error("Pod", /^(target\.name)?$/, /^(201|4\d\d)/, /^400 \(name in URL does not match/),
      error("Pod", "", "204", /^(406|500) /, { subresource: "log" }),
      error(
        "Widget",
        /^(metadata\.resourceVersion)?$/,
        /^(200|4\d\d)/,
        /^500 .*invalid group\/version/,
        { subresource: "scale" },
      ),
    ],
    difference:
      "An Eviction or Binding may omit its name, a log ignores `Accept`, and every apply to a custom resource's scale is handled.",
    reason: "Their meaning is clear. Upstream fails.",
  },
  {
    accepts: [warning("Endpoints", /is deprecated/, PRESENT, ABSENT, { isRejected: true })],
    difference: "A 403 for a deprecated resource has its warning.",
    reason: "Other errors have it in both.",
  },
  {
    accepts: [
      object(WITH_METADATA, /metadata\.deletionGracePeriodSeconds$/, ABSENT, "0", {
        verb: "apply",
      }),
    ],
    difference: "An apply that creates an object drops its `deletionGracePeriodSeconds: 0`.",
    reason: "The object is not being deleted, and a POST drops the field in both.",
  },
  {
    accepts: [
      error(
        /^(Cluster)?Role(Binding)?$/,
        "",
        /^403 .*cannot create/,
        /^403 .*attempting to grant/,
        {
          verb: "update",
        },
      ),
    ],
    difference:
      "A PUT that would create an RBAC object, by a user who may neither create it nor grant its permissions, is refused for the former.",
    reason: "Both refuse it with 403. Upstream checks for escalation first.",
  },
  {
    accepts: [
      object(
        "DaemonSet",
        /annotations\.deprecated\.daemonset\.template\.generation$/,
        '"1"',
        ABSENT,
        {
          verb: "apply",
        },
      ),
    ],
    difference:
      "The metadata-only response to an apply to a DaemonSet can have the annotation of its template's generation.",
    reason: "The whole object has it in both.",
  },
  {
    difference: "The error that refuses a pod's update lists the changed fields by their paths.",
    reason: "Upstream prints a diff of its Go types.",
  },
  {
    difference: "Descriptions of table columns are worded differently.",
    reason: "kubun does not copy upstream's documentation.",
  },
];

export const isAccepted = (difference: Difference, circumstances: Circumstances): boolean =>
  apiDifferences.some(
    ({ accepts = [], onlyAgainst = circumstances.version }) =>
      onlyAgainst === circumstances.version &&
      accepts.some((pattern) => matches(pattern, difference, circumstances)),
  );
