// The Node authorizer (k8s.io/kubernetes/plugin/pkg/auth/authorizer/node): a kubelet may read only
// objects related to its own node and the pods bound to that node. Its writes are further limited
// by the NodeRestriction admission plugin, which can inspect the request body.
//
// Upstream keeps a graph of all pods and what they refer to. Here the node's few pods are scanned
// instead, so there is no graph to go stale.
import type * as certificates from "../../api/gen/certificates/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import type * as storage from "../../api/gen/storage/v1.ts";
import {
  configMapsOf,
  pvcNamesOf,
  resourceClaimsOf,
  secretsOf,
  volumeSecretsOf,
} from "../../api/rules/pod-references.ts";
import { isMirrorPod } from "../../api/rules/pods.ts";
import type { Attributes, Decision } from "../model/request.ts";
import { nodeNameOfUser } from "./node-identity.ts";
import { rulesAllow } from "./rbac.ts";

/** The watch cache lookups that relate objects to nodes. */
export interface NodeSource {
  podsOn(node: string): Iterable<core.Pod>;
  pod(namespace: string, name: string): core.Pod | undefined;
  volume(name: string): core.PersistentVolume | undefined;
  volumes(): Iterable<core.PersistentVolume>;
  attachment(name: string): storage.VolumeAttachment | undefined;
  slice(name: string): resource.ResourceSlice | undefined;
  certificateRequest(
    namespace: string,
    name: string,
  ): certificates.PodCertificateRequest | undefined;
}

/** True if the request is allowed, or else the reason for the denial. */
type Verdict = true | string;

interface NodeRequest {
  readonly node: string;
  readonly verb: string;
  /**
   * A SubjectAccessReview can set this for a cluster-scoped resource, which then matches no object.
   */
  readonly namespace: string;
  readonly name: string;
  readonly subresource: string;
  /** Whether the request's field selector requires this field to equal the node's name. */
  selectsOwnNodeBy(field: string): boolean;
}

const LEASE_NAMESPACE = "kube-node-lease";
const readVerbs = ["get", "list", "watch"];
const ownVerbs = ["get", "create", "update", "patch", "delete"];

export class NodeAuthorizer {
  readonly #source: NodeSource;
  readonly #rules: readonly rbac.PolicyRule[];
  readonly #readsAccounts: boolean;
  readonly #resources: ReadonlyMap<string, (q: NodeRequest) => Verdict>;

  /**
   * @param rules permissions of all nodes, for resources that are not tied to a node
   * @param readsAccounts whether kubelets may read the service accounts of their pods
   * @param requestsCertificates whether the gate PodCertificateRequest is on
   */
  constructor(
    source: NodeSource,
    rules: readonly rbac.PolicyRule[],
    readsAccounts = true,
    requestsCertificates = true,
  ) {
    this.#source = source;
    this.#rules = rules;
    this.#readsAccounts = readsAccounts;
    const used = (names: (pod: core.Pod) => ReadonlySet<string>) => (q: NodeRequest) =>
      this.#isUsed(q, names);
    this.#resources = new Map<string, (q: NodeRequest) => Verdict>([
      [
        "/secrets",
        (q) =>
          requireSingleRead(q) ??
          this.#requireRelationship(q, used(secretsOf)(q) || this.#isSecretOfVolume(q)),
      ],
      [
        "/configmaps",
        (q) => requireSingleRead(q) ?? this.#requireRelationship(q, used(configMapsOf)(q)),
      ],
      [
        "/persistentvolumeclaims",
        (q) =>
          (q.subresource === "status" ? requireUpdate(q) : requireGet(q)) ??
          this.#requireRelationship(q, used(pvcNamesOf)(q)),
      ],
      [
        "/persistentvolumes",
        (q) =>
          requireGet(q) ??
          this.#requireRelationship(
            q,
            !q.namespace && this.#isClaimed(this.#source.volume(q.name), q.node),
          ),
      ],
      [
        "resource.k8s.io/resourceclaims",
        (q) => requireGet(q) ?? this.#requireRelationship(q, used(resourceClaimsOf)(q)),
      ],
      [
        "storage.k8s.io/volumeattachments",
        (q) =>
          requireGet(q) ??
          this.#requireRelationship(
            q,
            !q.namespace && this.#source.attachment(q.name)?.spec.nodeName === q.node,
          ),
      ],
      ["/serviceaccounts", (q) => this.#authorizeServiceAccount(q)],
      ["coordination.k8s.io/leases", authorizeLease],
      ["storage.k8s.io/csinodes", authorizeCsiNode],
      ["resource.k8s.io/resourceslices", (q) => this.#authorizeResourceSlice(q)],
      ["/nodes", authorizeNode],
      ["/pods", (q) => this.#authorizePod(q)],
      [
        "certificates.k8s.io/podcertificaterequests",
        (q) => (requestsCertificates ? this.#authorizeCertificateRequest(q) : ""),
      ],
    ]);
  }

  authorize(a: Attributes): Decision {
    const node = nodeNameOfUser(a.user);
    if (node === undefined) return { allowed: false, reason: "" };
    if (node === "")
      return { allowed: false, reason: `unknown node for user ${JSON.stringify(a.user.name)}` };
    const r = a.resource;
    const authorizeResource = r && this.#resources.get(`${r.group}/${r.resource}`);
    if (!authorizeResource) return { allowed: rulesAllow(this.#rules, a), reason: "" };
    const { namespace = "", name = "", subresource = "", fieldSelector = [] } = r;
    const selectsOwnNodeBy = (field: string) =>
      fieldSelector.some((f) => f.field === field && f.operator === "=" && f.value === node);
    const verdict = authorizeResource({
      node,
      verb: a.verb,
      namespace,
      name,
      subresource,
      selectsOwnNodeBy,
    });
    return verdict === true ? { allowed: true, reason: "" } : { allowed: false, reason: verdict };
  }

  #requireRelationship({ node, name }: NodeRequest, found: boolean): Verdict {
    if (!name) return "No Object name found";
    return found || `no relationship found between node '${node}' and this object`;
  }

  /**
   * Whether a pod of the node refers to the object. References from mirror pods grant no access.
   */
  #isUsed(
    { node, namespace, name }: NodeRequest,
    names: (pod: core.Pod) => ReadonlySet<string>,
  ): boolean {
    for (const pod of this.#source.podsOn(node))
      if (pod.metadata.namespace === namespace && !isMirrorPod(pod) && names(pod).has(name))
        return true;
    return false;
  }

  #isSecretOfVolume({ node, namespace, name }: NodeRequest): boolean {
    for (const volume of this.#source.volumes())
      if (
        volumeSecretsOf(volume).some((s) => s.name === name && s.namespace === namespace) &&
        this.#isClaimed(volume, node)
      )
        return true;
    return false;
  }

  #isClaimed(volume: core.PersistentVolume | undefined, node: string): boolean {
    const { namespace, name } = volume?.spec.claimRef ?? {};
    if (!name) return false;
    for (const pod of this.#source.podsOn(node))
      if (pod.metadata.namespace === namespace && !isMirrorPod(pod) && pvcNamesOf(pod).has(name))
        return true;
    return false;
  }

  #authorizeServiceAccount(q: NodeRequest): Verdict {
    const found = () => this.#isUsed(q, ({ spec }) => new Set([spec.serviceAccountName ?? ""]));
    if (q.verb === "get" && q.subresource === "") {
      if (!this.#readsAccounts) return "not allowed to get service accounts";
      return requireSingleRead(q) ?? this.#requireRelationship(q, found());
    }
    if (q.verb !== "create" || !q.name)
      return "can only create tokens for individual service accounts";
    if (q.subresource !== "token") return "can only create token subresource of serviceaccount";
    return this.#requireRelationship(q, found());
  }

  #authorizeResourceSlice(q: NodeRequest): Verdict {
    if (q.subresource) return "cannot authorize ResourceSlice subresources";
    switch (q.verb) {
      case "create":
        return true;
      case "get":
      case "update":
      case "patch":
      case "delete":
        return this.#requireRelationship(
          q,
          !q.namespace && this.#source.slice(q.name)?.spec.nodeName === q.node,
        );
      case "watch":
      case "list":
      case "deletecollection":
        return (
          q.selectsOwnNodeBy("spec.nodeName") ||
          "can only list/watch/deletecollection resourceslices with nodeName field selector"
        );
      default:
        return "only the following verbs are allowed for a ResourceSlice: get, watch, list, create, update, patch, delete, deletecollection";
    }
  }

  #authorizeCertificateRequest(q: NodeRequest): Verdict {
    if (q.subresource)
      return "nodes may not access the status subresource of PodCertificateRequests";
    if (q.verb === "create") return true;
    if (q.verb === "get")
      return this.#requireRelationship(
        q,
        this.#source.certificateRequest(q.namespace, q.name)?.spec.nodeName === q.node,
      );
    if (!readVerbs.includes(q.verb)) return `nodes may not ${q.verb} podcertificaterequests`;
    return (
      q.selectsOwnNodeBy("spec.nodeName") ||
      "can only list/watch podcertificaterequests with nodeName field selector"
    );
  }

  #authorizePod(q: NodeRequest): Verdict {
    const { verb, subresource, name } = q;
    const isOwn = () =>
      this.#requireRelationship(q, this.#source.pod(q.namespace, name)?.spec.nodeName === q.node);
    if (subresource === "status") return verb === "update" || verb === "patch" || "";
    if (subresource === "eviction") return verb === "create" || "";
    if (subresource) return "";
    if (verb === "get") return isOwn();
    if (verb === "list" || verb === "watch") {
      if (q.selectsOwnNodeBy("spec.nodeName")) return true;
      return name ? isOwn() : "can only list/watch pods with spec.nodeName field selector";
    }
    // The kubelet needs these verbs to manage mirror pods.
    return verb === "create" || verb === "delete" || "";
  }
}

/** The denial reason, unless the request is a get of one object. */
function requireGet({ verb, subresource }: NodeRequest): string | undefined {
  if (verb !== "get") return "can only get individual resources of this type";
  return subresource ? "cannot get subresource" : undefined;
}

/** The denial reason, unless the request reads a single namespaced object. */
function requireSingleRead({ verb, subresource, namespace }: NodeRequest): string | undefined {
  if (!readVerbs.includes(verb)) return "can only read resources of this type";
  if (subresource) return "cannot read subresource";
  return namespace ? undefined : "can only read namespaced object of this type";
}

const requireUpdate = ({ verb }: NodeRequest): string | undefined =>
  verb === "update" || verb === "patch" ? undefined : "can only get/update/patch this type";

function authorizeLease({ node, verb, namespace, name }: NodeRequest): Verdict {
  if (!ownVerbs.includes(verb))
    return "can only get, create, update, patch, or delete a node lease";
  if (namespace !== LEASE_NAMESPACE)
    return `can only access leases in the ${JSON.stringify(LEASE_NAMESPACE)} system namespace`;
  // NodeRestriction checks the name on create.
  return (
    verb === "create" ||
    name === node ||
    "can only access node lease with the same name as the requesting node"
  );
}

function authorizeCsiNode({ node, verb, subresource, name }: NodeRequest): Verdict {
  if (!ownVerbs.includes(verb)) return "can only get, create, update, patch, or delete a CSINode";
  if (subresource) return "cannot authorize CSINode subresources";
  return (
    verb === "create" ||
    name === node ||
    "can only access CSINode with the same name as the requesting node"
  );
}

function authorizeNode({ node, verb, subresource, name }: NodeRequest): Verdict {
  if (subresource === "status") return verb === "update" || verb === "patch" || "";
  if (subresource) return "";
  if (verb === "create" || verb === "update" || verb === "patch") return true;
  if (!readVerbs.includes(verb)) return "";
  if (name === node) return true;
  return name
    ? `node '${node}' cannot read '${name}', only its own Node object`
    : `node '${node}' cannot read all nodes, only its own Node object`;
}
