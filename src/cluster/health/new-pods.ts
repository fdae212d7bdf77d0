// Finds out by dry runs whether admission keeps every new pod from starting. They store nothing.
import type * as core from "../../api/gen/core/v1.ts";
import { condition } from "../../api/rules/conditions.ts";
import { pods } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { type Problem, problem } from "../model/problems.ts";
import { dryRun, samplePod } from "./dry-run.ts";
import { fromCache } from "./probes.ts";

/** The second stands for all namespaces that no tenant's webhook or policy names. */
const namespaces = ["default", "kube-public"];

/** A policy that denies the sample pod may admit the user's, but these faults refuse any. */
const BROKEN =
  /failed calling webhook|failed to configure (policy|binding)|compilation (error|failed)/;
/** A Binding has nothing but a node's name, so that the user cannot adapt it. */
const BINDING_DENIED = /denied request|cannot create resource "pods\/binding"/;

/** The refusal of a request, if every namespace has one for which `counts` holds. */
async function refusedEverywhere(
  request: (namespace: string) => Promise<string | undefined>,
  counts: (refusal: string) => boolean | Promise<boolean> = () => true,
): Promise<string | undefined> {
  let refusal: string | undefined;
  for (const namespace of namespaces) {
    refusal = await request(namespace);
    if (!refusal || !(await counts(refusal))) return undefined;
  }
  return refusal;
}

async function hasFailedBinding(api: ApiTransport): Promise<boolean> {
  const { items } = await api.list<core.Pod>(pods, {
    ...fromCache,
    fieldSelector: "spec.nodeName=",
  });
  return items.some((pod) => condition(pod, "PodScheduled")?.reason === "SchedulerError");
}

/**
 * @param asScheduler the API with the scheduler's identity, to which a policy may reserve Bindings. Without it, they are not tried
 * @param node one that takes new pods
 */
export async function newPodProblems(
  api: ApiTransport,
  asScheduler: ApiTransport | undefined,
  node: string,
): Promise<{ problems: Problem[]; notTested: string[] }> {
  const name = "kubun-status";
  const binding = { metadata: { name }, target: { kind: "Node", name: node } };
  const [ofPod, ofBinding] = await Promise.all([
    refusedEverywhere((namespace) => dryRun(api, { ...pods, namespace }, samplePod)),
    // Admission comes before the API server finds that there is no such pod.
    asScheduler &&
      refusedEverywhere(
        (namespace) =>
          dryRun(asScheduler, { ...pods, namespace, name, subresource: "binding" }, binding),
        // A webhook may deny it only because the pod is missing.
        (refusal) =>
          BROKEN.test(refusal) ||
          BINDING_DENIED.test(refusal) ||
          (refusal.includes("denied the request") && hasFailedBinding(api)),
      ),
  ]);
  const problems = ofBinding ? [problem("PodsRefused", "bound to a node", ofBinding)] : [];
  if (!ofPod) return { problems, notTested: [] };
  return BROKEN.test(ofPod)
    ? { problems: [problem("PodsRefused", "created", ofPod), ...problems], notTested: [] }
    : { problems, notTested: [`whether new pods are admitted: a sample was refused: ${ofPod}`] };
}
