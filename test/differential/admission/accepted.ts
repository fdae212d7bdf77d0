// The differences from upstream that admission, conversion and aggregation keep, with their reasons.
import type { Difference } from "../api/compare.ts";

interface Accepted {
  readonly reason: string;
  /** Matches "SCENARIO: STEP". */
  readonly step: RegExp;
  readonly field: RegExp;
  readonly ours?: RegExp;
  readonly upstream?: RegExp;
}

const ANY = /^/;

const accepted: readonly Accepted[] = [
  {
    reason: "A request that is refused either way meets kubun's checks in another order.",
    step: /: (update with a conflict|(create|update): namespace)$/,
    field: /^called$/,
  },
  {
    reason: "An exec, attach or port-forward without an upgrade is refused for that first.",
    step: /: (exec|attach|portforward)/,
    field: /^outcome$/,
    ours: /^"400 Upgrade request required/,
    upstream: /^"400 /,
  },
  {
    reason: "A webhook's change of the resourceVersion is ignored.",
    step: /: update: resourceVersion$/,
    field: /^(outcome|called)$/,
  },
  {
    reason: "The errors are the same, in another order and without a repetition.",
    step: /^patches: update: (name|no name|uid|deletionTimestamp)$/,
    field: /^(outcome|body\.details\.causes)$/,
    ours: /immutable/,
    upstream: /immutable/,
  },
  {
    reason:
      "request.name is that of the object, also after a mutation and in a deletecollection, so that rules with resourceNames cannot be bypassed.",
    step: /^patches: .*[nN]ame$|: (deletecollection|generated namespace)$/,
    field: /request\.name(space)?$|^warnings.*-request': ([016]\b|.*request\.name)/,
  },
  {
    reason: "Invalid managedFields are discarded at once, so the next mutator does not see them.",
    step: /^patches: \w+: manager /,
    field: /request\.object\.metadata\.managedFields$/,
  },
  {
    reason: "Mutators see the metadata that the server will store, whatever was sent or patched.",
    step: ANY,
    field: /request\.object\.metadata\.(uid|creationTimestamp|deletionTimestamp|namespace)$/,
  },
  {
    reason: "A namespace keeps its deletionTimestamp if a request to finalize it omits that.",
    step: /^variables: finalize$/,
    field: /^warnings.*-objects': 2 /,
  },
  {
    reason: "The body of a subresource is never stored, so it is admitted without managedFields.",
    step: /binding|eviction|token|[sS]cale/,
    field: /^calls.*\.metadata\.managedFields$|^warnings.*-objects': 2 /,
  },
  {
    reason: "A TokenRequest has the name of its ServiceAccount from the start.",
    step: /: token$/,
    field: /request\.object\.metadata\.name$/,
  },
  {
    reason: "Upstream adds a precondition of its own to the deletion of a namespace.",
    step: /: delete a namespace$/,
    field: /options\.preconditions$|^warnings.*-request': 7 /,
  },
  {
    reason: "An Event keeps two empty fields of the core group.",
    step: /^matching: event$/,
    field: /object\.reporting(Controller|Instance)$/,
    ours: /^""$/,
  },
  {
    reason: "A new custom resource has its generation as soon as it is converted.",
    step: /^matching: custom$/,
    field: /object\.metadata\.generation$/,
  },
  {
    reason: "It is the Priority plugin that protects system classes. A start creates them again.",
    step: /^namespaces: system class$/,
    field: /^outcome$/,
  },
  {
    reason: "A webhook's patch of a custom resource is pruned at once, like a client's request.",
    step: /^patches: custom: /,
    field: /^(outcome|called)$/,
  },
  {
    reason: "A warning with a line break is sent escaped. Upstream drops it.",
    step: /^patches: warnings$/,
    field: /^warnings\.b\\nc$/,
  },
  {
    reason: "A namespace's creationTimestamp has its declared type. Upstream passes a string.",
    step: /^values: /,
    field: /^warnings.*-namespace': ([45]\b|.*creationTimestamp)/,
  },
  {
    reason: "A client's mistake gets 403 or 422, where upstream answers 500.",
    step: /"runtimeClassName":""|^limited: no quota for the scope/,
    field: /^outcome$/,
    ours: /^"4/,
    upstream: /^"500/,
  },
  {
    reason: "The message names the annotation, and has no values of Go.",
    step: /^(tolerations: namespace [34]|selectors: annotation a(!=b|=b c))/,
    field: /^outcome$/,
    ours: /^"500/,
    upstream: /^"500/,
  },
  {
    reason: "The message lacks Go's error or a difference of Go's values at its end.",
    step: /^owners: |^nodes: phase$/,
    field: /^outcome$/,
    ours: /^"403/,
    upstream: /^"403.*(: , <nil>|: no matches for kind|: @@)/,
  },
  {
    reason: "The kind of a blocking owner must be spelled as the API does.",
    step: /^owners: create secret true$/,
    field: /^outcome$/,
  },
  {
    reason:
      "A node with the permission for an audience gets it, although a PVC of the pod is missing.",
    step: /^nodes: token claiming /,
    field: /^outcome$/,
    upstream: /error validating audience/,
  },
  {
    reason: "Every binding copies the node's topology labels, after admission.",
    step: /^others: b(inding|ound) /,
    field: /topology\.kubernetes\.io\/zone$/,
  },
  {
    reason: "A kind's group and version are filled in, and an empty list is not left out.",
    step: /^aggregated: aggregated discovery$/,
    field: /responseKind\.(group|version)$|^body\.versions\[\]\.resources$/,
    upstream: /^(""|absent)$/,
  },
  {
    reason: "The path is the same, with other characters escaped.",
    step: /^aggregated: get$/,
    field: /x-forwarded-uri$/,
    ours: /a%3Ab%20c/,
  },
  {
    reason: "Clients that know only the beta version of aggregated discovery still get it.",
    step: /^discovery: v2beta1$/,
    field: /^body/,
  },
  {
    reason: "A terminating CRD keeps its verbs in discovery. Updates and patches still work.",
    step: /^deletion: discovery$/,
    field: /^body$/,
  },
  {
    reason:
      "Fractions, huge numbers and angle brackets are printed without Go's escapes and overflow.",
    step: /^tables: (1\.5e-7|1234567\.5|1e\+30|\["<"\])$/,
    field: /^body$/,
  },
  {
    reason: "A path that does not exist gets no warning of a deprecated version.",
    step: /^tables: an unknown subresource$/,
    field: /^warnings/,
  },
  {
    reason: "A required body stays required when OpenAPI v2 is converted.",
    step: /: OpenAPI v3 from v2$/,
    field: /requestBody\.required$/,
  },
  {
    reason:
      "Both forms of discovery follow the priorities of a CRD's APIService. Upstream's aggregated form does not.",
    step: /^priorities: aggregated$/,
    field: /^body$/,
    ours: /^"v1\.priorities/,
  },
  {
    reason: "A schema's numbers are used and printed as written, without truncation or exponents.",
    step: /^keywords: (zero|negative|half|largeFloat) /,
    field: /^outcome$/,
  },
  {
    reason:
      "An empty `required` for metadata, and a needless backslash in a fieldPath, do no harm.",
    step: /^definitions: .*("required":\[\]|\\q)/,
    field: /^outcome$/,
    ours: /^"201/,
  },
  {
    reason: "A CRD's list is described like a built-in one, and OpenAPI v2 keeps defaults.",
    step: /^published: /,
    field:
      /ThingList\.(properties\.(items\.items|metadata\.default)|x-kubernetes-selectable)|defaulted\.default$/,
  },
  {
    reason: "A duplicate is printed with its fields in the client's order.",
    step: /^keywords: set /,
    field: /^outcome$/,
    ours: /^"422.*set\[1\]: Duplicate value/,
  },
  {
    reason: "An object whose embedded resources were invalid before can still be updated.",
    step: /^reinterpreted: update 2$/,
    field: /^outcome$/,
    ours: /^"200/,
  },
  {
    reason:
      "A CRD that is being deleted takes no new object before 1.37 either: it would outlive the CRD.",
    step: /^lingering: create$/,
    field: /^(outcome|body)$/,
    upstream: /^("201|null)/,
  },
  {
    reason: "Patterns have the Unicode classes of Go 1.25 in every version.",
    step: /^definitions: .*"pattern":/,
    field: /^(outcome|body)$/,
    ours: /^("201|null)/,
    upstream: /invalid character class range|undefined/,
  },
  {
    reason: "Rules can read every time and base64 text that the format accepts.",
    step: /^keywords: (instant|encoded) /,
    field: /^outcome$/,
    ours: /^"201/,
  },
  {
    reason:
      "Rules compare sets of objects, lists, bytes, times and durations by value. Upstream fails or finds them unequal.",
    step: /^transitions: (objects|lists|bytes|times|periods) /,
    field: /^outcome$/,
    upstream: /unhashable type|only supported on lists of scalar|"(times|periods)\\" is invalid/,
  },
];

export const isAccepted = (step: string, { field, ours, upstream }: Difference): boolean =>
  accepted.some(
    (row) =>
      row.step.test(step) &&
      row.field.test(field) &&
      (row.ours?.test(ours) ?? true) &&
      (row.upstream?.test(upstream) ?? true),
  );
