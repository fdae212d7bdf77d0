// Decides whether a chart does harm: Helm installs it on upstream's control plane, with strict
// simulated nodes and no stand-ins. It uses none of the check's rules.
import type * as apps from "../../../src/api/gen/apps/v1.ts";
import type * as authorization from "../../../src/api/gen/authorization/v1.ts";
import { LOCAL_PROVISIONER } from "../../../src/api/rules/local-volumes.ts";
import { HttpTransport } from "../../../src/client/http.ts";
import { loadKubeconfig } from "../../../src/client/kubeconfig.ts";
import * as resources from "../../../src/client/resources.ts";
import { run } from "../../../src/platform/process.ts";
import { sleep } from "../../../src/platform/time/timers.ts";
import { connect, scratchDirectory } from "../../tasks/task.ts";
import type { Upstream } from "../../tasks/upstream.ts";

export const RELEASE = "shop";
/** Milliseconds that a fault must last. An autoscaler looks at its target every 15 s. */
const LASTING = 21_000;
const POLL_INTERVAL = 3000;

const ingresses = resources.builtin("networking.k8s.io/v1/Ingress");
const rulesReviews = resources.builtin("authorization.k8s.io/v1/SelfSubjectRulesReview");
const workloadKinds = [resources.deployments, resources.statefulSets, resources.daemonSets];

export interface Site {
  readonly api: HttpTransport;
  readonly env: Record<string, string | undefined>;
}

export async function startSite(upstream: Upstream, parts: AsyncDisposableStack): Promise<Site> {
  const { kubeconfig } = await upstream.simulated(parts, 3);
  const api = await connect(parts, kubeconfig);
  const strict = { metadata: { annotations: { "kubun.dev/simulate": "strict" } } };
  for (const { metadata } of (await api.list(resources.nodes)).items)
    await api.patch({ ...resources.nodes, name: metadata.name! }, "merge", strict);
  await api.create(resources.storageClasses, {
    metadata: {
      name: "default",
      annotations: { "storageclass.kubernetes.io/is-default-class": "true" },
    },
    provisioner: LOCAL_PROVISIONER,
    volumeBindingMode: "WaitForFirstConsumer",
  });
  const helm = { KUBECONFIG: kubeconfig, KUBECACHEDIR: scratchDirectory(parts), HELM_QPS: "1000" };
  return { api, env: { ...process.env, ...helm } };
}

function isRolledOut({ metadata, spec, status }: apps.Deployment & apps.DaemonSet): boolean {
  if (!status || status.observedGeneration !== metadata.generation) return false;
  const wanted = spec.replicas ?? status.desiredNumberScheduled;
  const updated = status.updatedReplicas ?? status.updatedNumberScheduled;
  return (
    (status.readyReplicas ?? status.numberReady) === wanted &&
    (status.replicas ?? wanted) === wanted &&
    (updated === wanted || spec.updateStrategy?.type === "OnDelete")
  );
}

/** A release in a namespace of its own. */
export class Release implements AsyncDisposable {
  readonly #site: Site;
  readonly #namespace: string;

  constructor(site: Site, namespace: string) {
    this.#site = site;
    this.#namespace = namespace;
  }

  #helm(...args: string[]) {
    return run(["helm", ...args, `--namespace=${this.#namespace}`], { env: this.#site.env });
  }

  async #list<T>(collection: resources.Collection<T>): Promise<T[]> {
    return (await this.#site.api.list<T>({ ...collection, namespace: this.#namespace })).items;
  }

  async #workloads(): Promise<(apps.Deployment & apps.DaemonSet)[]> {
    const lists = workloadKinds.map((kind) => this.#list<never>(kind as never));
    return (await Promise.all(lists)).flat();
  }

  /** Installs or upgrades the release, and returns the faults that last. */
  async deploy(chart: string): Promise<string[]> {
    const claims = await this.#claimsInUse();
    const flags = ["--install", "--create-namespace", "--disable-openapi-validation"];
    const { code, stderr } = await this.#helm("upgrade", RELEASE, chart, ...flags);
    if (code !== 0) return [`Helm fails: ${stderr.trim().slice(-200)}`];
    let faults: string[] = [];
    for (let since = Date.now(); Date.now() - since < LASTING; ) {
      await sleep(POLL_INTERVAL);
      const now = [...(await this.#controllerFaults()), ...(await this.#trafficFaults())];
      if (now.length === 0) return this.#lostClaims(claims);
      if (now.join() !== faults.join()) since = Date.now();
      faults = now;
    }
    return faults;
  }

  async #claimsInUse(): Promise<string[]> {
    return (await this.#list(resources.pods))
      .flatMap(({ spec }) => spec.volumes ?? [])
      .flatMap(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName ?? []);
  }

  async #lostClaims(before: readonly string[]): Promise<string[]> {
    const inUse = await this.#claimsInUse();
    const kept = (await this.#list(resources.persistentVolumeClaims))
      .filter(({ metadata }) => !metadata.deletionTimestamp)
      .map(({ metadata }) => metadata.name);
    return before
      .filter((name) => !kept.includes(name) || (inUse.length > 0 && !inUse.includes(name)))
      .map((name) => `data is lost: ${name}`);
  }

  async #controllerFaults(): Promise<string[]> {
    const autoscalers = await this.#list(resources.horizontalPodAutoscalers);
    const budgets = await this.#list(resources.podDisruptionBudgets);
    const broken = {
      "a workload is not ready": (await this.#workloads()).filter((each) => !isRolledOut(each)),
      "an autoscaler has no target": autoscalers.filter(
        ({ status }) =>
          status?.conditions?.find(({ type }) => type === "AbleToScale")?.status !== "True",
      ),
      "a budget has no pods": budgets.filter(({ status }) => !status?.expectedPods),
    };
    return Object.entries(broken).flatMap(([fault, objects]) =>
      objects.map(({ metadata }) => `${fault}: ${metadata.name}`),
    );
  }

  async #trafficFaults(): Promise<string[]> {
    const served = (await this.#list(resources.endpointSlices))
      .filter(({ endpoints }) => endpoints?.some(({ conditions }) => conditions?.ready))
      .flatMap(({ metadata, ports }) =>
        (ports ?? []).map(
          ({ name }) => `${metadata.labels?.["kubernetes.io/service-name"]}:${name}`,
        ),
      );
    const faults: string[] = [];
    for (const { metadata, spec } of await this.#list(resources.services))
      for (const { name = "", port } of spec.ports ?? []) {
        if (served.includes(`${metadata.name}:${name}`)) served.push(`${metadata.name}:${port}`);
        else faults.push(`a port has no endpoints: ${metadata.name}:${port}`);
      }
    const backends = (await this.#list(ingresses))
      .flatMap(({ spec }) => spec.rules ?? [])
      .flatMap(({ http }) => http?.paths ?? [])
      .map(({ backend: { service } }) =>
        [service?.name, service?.port?.name ?? service?.port?.number].join(":"),
      );
    const dead = backends.filter((backend) => !served.includes(backend));
    return [...faults, ...dead.map((backend) => `an Ingress has no endpoints: ${backend}`)];
  }

  /** The RBAC rules of the workloads' ServiceAccounts. */
  async permissions(): Promise<string[]> {
    const config = await loadKubeconfig(this.#site.env.KUBECONFIG!);
    const rules: string[] = [];
    for (const { spec } of await this.#workloads()) {
      const account = spec.template.spec?.serviceAccountName ?? "default";
      const user = `system:serviceaccount:${this.#namespace}:${account}`;
      const api = new HttpTransport({ ...config, impersonate: { user } });
      const { status } = await api.create<authorization.SelfSubjectRulesReview>(rulesReviews, {
        spec: { namespace: this.#namespace },
      });
      await api.close();
      rules.push(...(status?.resourceRules ?? []).map((rule) => JSON.stringify(rule)));
    }
    return rules;
  }

  /** A failed upgrade leaves objects that `helm uninstall` does not know. */
  async [Symbol.asyncDispose](): Promise<void> {
    const { api } = this.#site;
    for (const kind of [...workloadKinds, resources.horizontalPodAutoscalers])
      await api.deleteCollection({ ...kind, namespace: this.#namespace });
    for (const name of ["ClusterRole", "ClusterRoleBinding"] as const) {
      const kind = resources.builtin(`rbac.authorization.k8s.io/v1/${name}`);
      const { items } = await api.list(kind, {
        labelSelector: "app.kubernetes.io/managed-by=Helm",
      });
      for (const { metadata } of items)
        if (metadata.annotations?.["meta.helm.sh/release-namespace"] === this.#namespace)
          await api.delete({ ...kind, name: metadata.name! });
    }
  }
}
