// Finds out by dry runs whether admission refuses a write that every new pod needs. They store nothing.
import type * as core from "../../api/gen/core/v1.ts";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { condition } from "../../api/rules/conditions.ts";
import { labelSelectorAsSelector } from "../../api/rules/selectors.ts";
import { endpointSlices, namespaces, pods, serviceAccounts } from "../../client/resources.ts";
import type { ApiTransport, Target } from "../../client/transport.ts";
import { type Problem, problem } from "../model/problems.ts";
import { dryRun, refusalOf, samplePod } from "./dry-run.ts";
import { fromCache } from "./probes.ts";
import { findRefuser } from "./refuser.ts";

/** Returns the API with a component's identity, to which a policy may reserve a write. */
export type Impersonate = (user: string, groups?: string[]) => ApiTransport;

const SCHEDULER = "system:kube-scheduler";
const SLICE_CONTROLLER = "system:serviceaccount:kube-system:endpointslice-controller";
const MANAGED_BY = "endpointslice.kubernetes.io/managed-by";
const SLICE_MANAGER = "endpointslice-controller.k8s.io";
const NAME = "kubun-status";

/** The second stands for all namespaces that no tenant's webhook or policy names. */
const sampleNamespaces = ["default", "kube-public"];
/** Policies usually exempt it, so its objects say nothing about a user's. */
const NOT_SYSTEM = "metadata.namespace!=kube-system";
const MAX_COPIES = 5;

/** A policy that denies a sample may admit the user's object, but these faults refuse any. */
const BROKEN =
  /failed calling webhook|failed to configure (policy|binding)|compilation (error|failed)/;
/** A Binding has nothing but a node's name, so that the user cannot adapt it. */
const BINDING_DENIED = /denied request|cannot create resource "pods\/binding"/;

/** Admission comes before the API server finds that a Binding has no pod. */
const ADMITTED = /^pods "kubun-status" not found$/;

const sampleSlice: discovery.EndpointSlice = {
  metadata: {
    generateName: `${NAME}-`,
    labels: {
      "kubernetes.io/service-name": NAME,
      [MANAGED_BY]: SLICE_MANAGER,
    },
  },
  addressType: "IPv4",
  endpoints: [],
};

async function hasFailedBinding(api: ApiTransport): Promise<boolean> {
  const { items } = await api.list<core.Pod>(pods, {
    ...fromCache,
    fieldSelector: "spec.nodeName=",
  });
  return items.some((pod) => condition(pod, "PodScheduled")?.reason === "SchedulerError");
}

/** The refusal of a sample, if every namespace has one. */
async function refusedEverywhere(
  sender: ApiTransport,
  target: Target,
  sample: object,
): Promise<string | undefined> {
  let refusal: string | undefined;
  for (const namespace of sampleNamespaces) {
    refusal = await dryRun(sender, { ...target, namespace }, sample);
    if (!refusal || ADMITTED.test(refusal)) return undefined;
  }
  return refusal;
}

class NewPodCheck {
  readonly problems: Problem[] = [];
  readonly notTested: string[] = [];
  readonly #api: ApiTransport;

  constructor(api: ApiTransport) {
    this.#api = api;
  }

  async creation(): Promise<void> {
    const refusal = await refusedEverywhere(this.#api, pods, samplePod);
    if (!refusal) return;
    if (await this.#refusesAny(refusal, () => this.#admitsCopy(this.#api, pods)))
      this.#refuse("created", refusal);
    else this.notTested.push(`whether new pods are admitted: a sample was refused: ${refusal}`);
  }

  async binding(scheduler: ApiTransport, node: string): Promise<void> {
    const refusal = await refusedEverywhere(
      scheduler,
      { ...pods, name: NAME, subresource: "binding" },
      { metadata: { name: NAME }, target: { kind: "Node", name: node } },
    );
    if (!refusal) return;
    // A webhook may deny it only because the pod is missing.
    const isDenied = refusal.includes("denied the request")
      ? await hasFailedBinding(this.#api)
      : BINDING_DENIED.test(refusal);
    if (isDenied || BROKEN.test(refusal)) this.#refuse("bound to a node", refusal);
  }

  async token(): Promise<void> {
    const target = { ...serviceAccounts, name: "default", subresource: "token" };
    const refusal = await refusedEverywhere(this.#api, target, { spec: { audiences: [] } });
    // A webhook may reserve tokens for kubelets.
    if (refusal && (await this.#refusesAny(refusal, async () => true)))
      this.#refuse("given a service account token", refusal);
  }

  /** A dry run can update only a pod that exists. */
  async status(as: Impersonate): Promise<void> {
    const fieldSelector = `${NOT_SYSTEM},spec.nodeName!=,status.phase!=Succeeded,status.phase!=Failed`;
    const [pod] = (await this.#api.list<core.Pod>(pods, { fieldSelector, limit: 1 })).items;
    if (!pod) return;
    const kubelet = as(`system:node:${pod.spec.nodeName}`, ["system:nodes"]);
    const patch = { status: { phase: "Running", message: NAME } };
    await this.#update(
      "reported as running",
      kubelet,
      { ...pods, subresource: "status" },
      pod,
      patch,
    );
  }

  async endpoints(controller: ApiTransport): Promise<void> {
    const step = "added to a Service";
    const refusal = await refusedEverywhere(controller, endpointSlices, sampleSlice);
    const admitsCopy = () => this.#admitsCopy(controller, endpointSlices);
    if (refusal && (await this.#refusesAny(refusal, admitsCopy, true)))
      return this.#refuse(step, refusal);
    const options = {
      fieldSelector: NOT_SYSTEM,
      labelSelector: `${MANAGED_BY}=${SLICE_MANAGER}`,
      limit: 1,
    };
    const [slice] = (await this.#api.list(endpointSlices, options)).items;
    const patch = { metadata: { annotations: { [NAME]: "" } } };
    if (slice) await this.#update(step, controller, endpointSlices, slice, patch);
  }

  #refuse(step: string, refusal: string): void {
    this.problems.push(problem("PodsRefused", step, refusal));
  }

  /**
   * Whether what has refused a sample would refuse the user's object too.
   * @param admitsOther asked about a webhook, whose rules are unknown
   * @param isRealSender whether the sample came from the identity that sends the real objects
   */
  async #refusesAny(
    refusal: string,
    admitsOther: () => Promise<boolean>,
    isRealSender = false,
  ): Promise<boolean> {
    if (BROKEN.test(refusal)) return true;
    const refuser = await findRefuser(this.#api, refusal);
    if (!refuser || refuser.readsObject || (refuser.readsUser && !isRealSender)) return false;
    return !refuser.isWebhook || !(await admitsOther());
  }

  /** Tries the newest objects of several namespaces, since those have met the rules last. */
  async #admitsCopy(sender: ApiTransport, target: Target): Promise<boolean> {
    const { items } = await this.#api.list(target, { ...fromCache, fieldSelector: NOT_SYSTEM });
    const createdAt = ({ metadata }: KubeObject): string => metadata.creationTimestamp ?? "";
    const byAge = items.toSorted((a, b) => createdAt(b).localeCompare(createdAt(a)));
    const refusals = Map.groupBy(byAge, ({ metadata }) => metadata.namespace)
      .values()
      .take(MAX_COPIES)
      .map(([newest]) => {
        const { namespace, labels, annotations } = newest!.metadata;
        const metadata = { generateName: `${NAME}-`, labels, annotations };
        return dryRun(sender, { ...target, namespace }, { ...newest, metadata });
      });
    return (await Promise.all(refusals)).some((refusal) => !refusal?.includes("webhook"));
  }

  async #update(
    step: string,
    sender: ApiTransport,
    target: Target,
    { metadata: { namespace, name } }: KubeObject,
    patch: object,
  ): Promise<void> {
    const refusal = await refusalOf(
      sender.patch({ ...target, namespace, name: name! }, "merge", patch, { dryRun: true }),
    );
    const refuser = refusal ? await findRefuser(this.#api, refusal) : undefined;
    if (!refusal || !refuser) return;
    const samples = await Promise.all(
      sampleNamespaces.map((each) => this.#api.get({ ...namespaces, name: each }, fromCache)),
    );
    const selectsAll = refuser.namespaceSelectors.every((selector) =>
      samples.every(({ metadata }) => labelSelectorAsSelector(selector).matches(metadata.labels)),
    );
    if (selectsAll && !refuser.readsNamespace && !refuser.readsObject) this.#refuse(step, refusal);
    // A broken webhook has a warning already.
    else if (!BROKEN.test(refusal))
      this.problems.push(
        problem("AdmissionFailing", `admission in the namespace ${namespace}`, refusal),
      );
  }
}

/**
 * @param as without it, the components' writes are not tried
 * @param node one that takes new pods
 */
export async function newPodProblems(
  api: ApiTransport,
  as: Impersonate | undefined,
  node: string,
): Promise<{ problems: Problem[]; notTested: string[] }> {
  const check = new NewPodCheck(api);
  await Promise.all([
    check.creation(),
    check.token(),
    ...(as
      ? [
          check.binding(as(SCHEDULER), node),
          check.status(as),
          check.endpoints(as(SLICE_CONTROLLER)),
        ]
      : []),
  ]);
  return { problems: check.problems, notTested: check.notTested };
}
