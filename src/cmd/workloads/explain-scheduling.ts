// `kubun explain-scheduling POD`: explains which node a pod gets, or why it gets none.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { templatePaths } from "../../api/rules/references/objects.ts";
import { StatusError } from "../../api/status.ts";
import { nearestVersion } from "../../api/version.ts";
import { HttpTransport } from "../../client/http.ts";
import { pods } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { knownClusters } from "../../cluster/catalog/catalog.ts";
import { splitArgument } from "../../components/model/arguments.ts";
import { parseConfig } from "../../components/model/component-config.ts";
import { repeated } from "../../components/model/parse-flags.ts";
import { configureScheduler } from "../../components/scheduler/flags.ts";
import { loadPlugins, pluginFlag } from "../../components/scheduler/scheduler-plugins.ts";
import { schedulerConfig } from "../../components/scheduler/upstream.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { formatColumns } from "../../platform/text-table.ts";
import type { Explanation } from "../../scheduler/explain.ts";
import type { SchedulerOptions } from "../../scheduler/scheduler.ts";
import { anyClusterConfig } from "../model/api-config.ts";
import { clusterFlags } from "../model/find-cluster.ts";
import { findPods } from "../model/find-pod.ts";
import { command, optionalText, UsageError } from "../model/flags.ts";
import { clusterKubeconfigFlag, output } from "../model/shared-flags.ts";
import { tableColumns } from "../model/table-columns.ts";
import { explainInServer, type Subject } from "./explain-in-server.ts";

/** What matters here of a pod, a workload of any kind, or a list of them. */
interface Manifest {
  apiVersion?: string;
  kind?: string;
  metadata?: coreV1.Pod["metadata"];
  spec?: {
    template?: coreV1.PodTemplateSpec;
    jobTemplate?: Manifest;
    volumeClaimTemplates?: unknown[];
  };
  items?: (Manifest | null)[];
}

function templateOf(manifest: Manifest): coreV1.PodTemplateSpec | undefined {
  if (manifest.kind === "Pod") return manifest as coreV1.Pod;
  return (manifest.spec?.jobTemplate ?? manifest).spec?.template;
}

/** Returns each pod in a file, and the pod template of each workload. */
async function fromFile(
  file: string,
  objectName: string | undefined,
  defaultNamespace: string,
): Promise<Subject[]> {
  const invalid = (why: string) => new UsageError(`-f ${file}: ${why}`);
  let documents: (Manifest | null)[];
  try {
    const { parseDocuments } = await import("../../api/config/documents.ts");
    documents = parseDocuments(readTextFile(file === "-" ? 0 : file), {
      allowDuplicates: true,
    }) as typeof documents;
  } catch (error) {
    throw invalid((error as Error).message);
  }
  return documents
    .flatMap((document) => document?.items ?? [document])
    .flatMap((manifest) => {
      const template = manifest && templateOf(manifest);
      const { name = "pod", namespace = defaultNamespace } = manifest?.metadata ?? {};
      if (name !== (objectName ?? name)) return [];
      const path =
        templatePaths[`${manifest?.apiVersion?.split("/").at(-2) ?? ""}/${manifest?.kind}`];
      if (path && !template) throw invalid(`${manifest!.kind} ${name} has no ${path}`);
      if (!template) return [];
      if (manifest.kind === "DaemonSet")
        warn(`DaemonSet ${name} needs a pod on each of its nodes, and this explains only one`);
      if (manifest.spec?.volumeClaimTemplates?.length)
        warn(`the claims of ${manifest.kind} ${name} do not exist yet, so they are left out`);
      return [fromTemplate(template, name, namespace)];
    });
}

/** Of a workload's pods, one that waits for a node is the one in question. */
async function fromCluster(api: ApiTransport, word: string, namespace: string): Promise<Subject> {
  const found = await findPods(api, word, namespace);
  const pod = found.pods.find(({ spec }) => !spec.nodeName) ?? found.pods[0];
  return pod
    ? { pod, exists: true }
    : fromTemplate(found.template!, word.split("/")[1]!, namespace);
}

function fromTemplate(
  { metadata, spec }: coreV1.PodTemplateSpec,
  name: string,
  namespace: string,
): Subject {
  const { name: _, resourceVersion: __, uid: ___, ...rest } = metadata ?? {};
  const pod = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { ...rest, generateName: `${name}-`, namespace },
    spec: spec!,
  } as const;
  return { pod, exists: false };
}

/** For another API server than kubun's, or another configuration. It downloads all pods. */
async function explainHere(
  api: ApiTransport,
  { pod, exists }: Subject,
  options: Pick<SchedulerOptions, "configuration" | "plugins">,
): Promise<Explanation> {
  // In a dry run, the API server only applies defaults and admission.
  const target = { ...pods, namespace: pod.metadata.namespace };
  const admitted = exists
    ? pod
    : await api.create<coreV1.Pod>(target, pod, { dryRun: true, fieldValidation: "Strict" });
  const { explainPod } = await import("../../scheduler/explain-pod.ts");
  const { gitVersion } = (await api.raw("/version")) as { gitVersion: string };
  return explainPod(admitted, {
    ...options,
    kubernetesVersion: nearestVersion(gitVersion),
    // Only an API server with the gate keeps the field.
    featureGates: admitted.spec.schedulingGroup ? { GenericWorkload: true } : {},
    transport: api,
  });
}

const warn = (text: string): void => void process.stderr.write(`kubun: warning: ${text}\n`);

/** A pod that the API server does not admit must not keep the others from being explained. */
function reportRefusal(error: unknown): undefined {
  if (!(error instanceof StatusError)) throw error;
  process.stderr.write(`kubun: ${error.message}\n`);
}

/** The configuration that `up` gave the scheduler, if the server is a cluster of this machine. */
async function savedConfiguration(server: string): Promise<SchedulerOptions["configuration"]> {
  const { cluster, path = "." } =
    knownClusters().find((each) => each.state === "running" && each.cluster?.server === server) ??
    {};
  if (!cluster) return {};
  const args = cluster.schedulerArgs ?? [];
  // Under sudo, loading them would run another user's code as root.
  if (args.some((argument) => splitArgument(argument)[0] === "plugin")) {
    warn("the scheduler has plugins, which are left out: pass its --config and --plugin");
    return {};
  }
  const options = {
    args,
    cluster,
    dir: { path, ignoredEdits: cluster.ignoredEdits },
    warn: () => undefined,
  };
  try {
    return (await configureScheduler(cluster.schedulerConfig, options)).configuration;
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    warn(`the scheduler's configuration is left out: ${error.message}\nPass it with --config.`);
    return {};
  }
}

/** Why the scheduler last found no node for the pod. */
const refusalOf = ({ spec, status }: coreV1.Pod): string | undefined =>
  spec.nodeName
    ? undefined
    : status?.conditions?.find(
        ({ type, reason }) => type === "PodScheduled" && reason === "Unschedulable",
      )?.message;

function formatExplanation(e: Explanation): string {
  const feasible = e.nodes.filter((n) => n.total !== undefined);
  const best = feasible[0]?.total;
  const ties = feasible.filter((n) => n.total === best).map((n) => n.name);
  const summary = e.nowhere
    ? `fits no node: ${e.nowhere}`
    : feasible.length === 0
      ? `fits none of ${e.nodes.length} nodes`
      : `fits ${feasible.length} of ${e.nodes.length} nodes; the best is ${ties.slice(0, 3).join(" or ")}${ties.length > 3 ? ` or one of ${ties.length - 3} more` : ""}`;
  const plugins = Object.keys(e.weights);
  const headings = plugins.map(
    (name) => `${name}${e.weights[name] === 1 ? "" : ` ×${e.weights[name]}`}`,
  );
  const rows = e.nodes.map((n) => [
    n.current ? `${n.name} (current)` : n.name,
    String(n.total ?? "-"),
    ...plugins.map((plugin) => String(n.scores[plugin] ?? "-")),
    n.refused.map((r) => `${r.plugin}: ${r.reason}`).join("; "),
  ]);
  return `${e.pod}: ${summary}\n\n${formatColumns([[...tableColumns.explainScheduling, ...headings, "REJECTED BY"], ...rows])}\n`;
}

export default command({
  name: "explain-scheduling",
  examples: [
    ["kubun explain-scheduling web -n shop", "Show why a pod is pending, or how each node scores"],
    ["kubun explain-scheduling deployment/web", "Explain a pod of a workload, a pending one first"],
    [
      "kubun explain-scheduling -f deployment.yaml",
      "Check where a workload's pods would fit before applying it",
    ],
  ],
  usage: "[[NAMESPACE/]POD | KIND/NAME]",
  maxArguments: 1,
  flags: {
    ...clusterFlags,
    kubeconfig: clusterKubeconfigFlag,
    namespace: {
      ...optionalText("NAME", "namespace of the pod (default: that of the context)"),
      short: "n",
    },
    filename: {
      ...repeated(
        "FILE",
        "file with pods or workloads to explain, instead of a pod in the cluster; - for standard input; may be repeated",
      ),
      short: "f",
    },
    config: optionalText(
      "FILE",
      "the scheduler's KubeSchedulerConfiguration file (default: the one that was given to 'up')",
    ),
    plugin: pluginFlag,
    output,
  },
  async run(o, [word]) {
    // Accept NAMESPACE/NAME, the form that this command and `status` print.
    const [, podNamespace, name = word] = /^([^/]+)\/([^/]+)$/.exec(word ?? "") ?? [];
    if (name === undefined && o.filename.length === 0)
      throw new UsageError(
        "explain-scheduling needs a pod: kubun explain-scheduling web, or -f FILE",
      );
    const config = await anyClusterConfig(o.kubeconfig, o);
    const api = new HttpTransport(config);
    const namespace = o.namespace ?? (config.namespace || "default");
    const subjects = o.filename.length > 0 ? [] : [await fromCluster(api, word!, namespace)];
    for (const file of o.filename)
      subjects.push(...(await fromFile(file, name, podNamespace ?? namespace)));
    if (subjects.length === 0)
      throw new UsageError(
        `-f ${o.filename.join(", ")}: it contains no pod${name === undefined ? "" : ` or workload ${name}`}`,
      );
    const configuration = o.config
      ? await parseConfig(o.config, schedulerConfig)
      : await savedConfiguration(config.server);
    try {
      const plugins = await loadPlugins(o.plugin);
      const isDefault = plugins.length === 0 && Object.keys(configuration ?? {}).length === 0;
      let exitCode = 0;
      let separator = "";
      for (const subject of subjects) {
        const explanation =
          (isDefault && (await explainInServer(api, subject))) ||
          (await explainHere(api, subject, { configuration, plugins }).catch(reportRefusal));
        if (!explanation) {
          exitCode = 1;
          continue;
        }
        process.stdout.write(
          o.output === "json"
            ? `${JSON.stringify(explanation, null, 2)}\n`
            : separator + formatExplanation(explanation),
        );
        separator = "\n";
        const refusal = subject.exists && refusalOf(subject.pod);
        if (explanation.nodes.every((n) => n.total === undefined)) exitCode = 1;
        else if (refusal && !o.config)
          warn(
            `the scheduler's last attempt failed: ${refusal}\nIf the pod stays Pending, pass the scheduler's --config and --plugin.`,
          );
      }
      return exitCode;
    } finally {
      api.close();
    }
  },
});
