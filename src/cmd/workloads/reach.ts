// `kubun reach POD POD:PORT`: whether policies let one pod reach another.

import { optionalText } from "../../api/options/option.ts";
import {
  type Connection,
  POLICIES_IN_ETCD,
  type PodName,
  type Reachability,
  withoutVerdict,
} from "../../api/rules/connection.ts";
import { parseAddress } from "../../api/rules/ip.ts";
import { StatusError } from "../../api/status.ts";
import { datastoreSettings, usesEtcd } from "../../calico/datastore/settings.ts";
import { HttpTransport } from "../../client/http.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { isOwnAddress } from "../../cluster/machine/address.ts";
import { anyClusterConfig } from "../model/api-config.ts";
import { clusterFlags } from "../model/find-cluster.ts";
import { findPods } from "../model/find-pod.ts";
import { choice, command, UsageError } from "../model/flags.ts";
import { clusterKubeconfigFlag } from "../model/shared-flags.ts";

/** One end of a connection, and its name in the output. */
interface End<T> {
  value: T;
  label: string;
}

interface CheckedPair extends Reachability {
  from: string;
  to: string;
}

/** Resolves "[NAMESPACE/]POD" or "KIND/NAME" to at least one pod. */
async function podsNamed(
  api: ApiTransport,
  word: string,
  namespace: string,
): Promise<End<PodName>[]> {
  const [first = "", second, more] = word.split("/");
  if (first === "" || second === "" || more !== undefined)
    throw new UsageError(`${JSON.stringify(word)} is not a pod: use NAME or NAMESPACE/NAME`);
  const { pods, template } = await findPods(api, word, namespace).catch((error: unknown) => {
    const isService = second !== undefined && ["svc", "service", "services"].includes(first);
    if (!(error instanceof UsageError) || !(isService || parseAddress(word))) throw error;
    throw new UsageError(
      isService
        ? `${word} is not a pod: give the Service's cluster IP`
        : `${word} is an address, and the source must be a pod. For other machines, see "Another machine cannot connect" in the troubleshooting guide`,
    );
  });
  if (pods.length === 0) throw new UsageError(`found no pod of ${word}`);
  const started = pods.filter(({ status }) => status?.podIP);
  return (started.length > 0 ? started : pods.slice(0, 1)).map(({ metadata }) => ({
    value: { namespace: metadata.namespace!, name: metadata.name! },
    label: template ? metadata.name! : word,
  }));
}

/** Each pair costs a read of all policies. */
const MAX_PAIRS = 64;

/** All pairs, or if there are too many, enough for every item to be in one. */
function pairsOf<A, B>(left: readonly A[], right: readonly B[]): [A, B][] {
  if (left.length * right.length <= MAX_PAIRS)
    return left.flatMap((a) => right.map((b): [A, B] => [a, b]));
  // The offset keeps the pods of one workload from being paired with themselves.
  return Array.from({ length: Math.max(left.length, right.length) }, (_, i) => [
    left[i % left.length]!,
    right[(i + 1) % right.length]!,
  ]);
}

/** 1 is a denial, and 2 a usage error. */
const CANNOT_TELL = 3;

/** Only kubun's API server can say whether its own etcd holds Calico's data. */
async function blindSpotOf(
  api: HttpTransport,
  { to, ...rest }: Connection,
): Promise<string | undefined> {
  if (usesEtcd(datastoreSettings(process.env))) return POLICIES_IN_ETCD;
  const request = { ...rest, ...(typeof to === "string" ? { ip: to } : { pod: to }) };
  const answer = await api
    .post("/kubun.cluster.v1.Cluster/ExplainReachability", request)
    .catch(() => undefined);
  return (answer as Reachability | undefined)?.unknown;
}

async function verdictOf(api: HttpTransport, connection: Connection): Promise<Reachability> {
  const { reachability } = await import("../../calico/felix/reachability.ts");
  const { to } = connection;
  const seen = await reachability(api, connection, typeof to === "string" && isOwnAddress(to));
  return withoutVerdict(seen, seen.unknown ?? (await blindSpotOf(api, connection)));
}

/** A failed request must not get the exit code of a denial. */
function reportFailure(error: Error): undefined {
  if (error instanceof UsageError) throw error;
  if (error instanceof StatusError && (error.code === 400 || error.code === 404))
    throw new UsageError(error.message);
  process.stderr.write(`kubun: ${error.message}\n`);
}

export default command({
  name: "reach",
  summary:
    "Shows whether network policies allow traffic from one pod to another, and which rule decides",
  examples: [
    [
      "kubun reach client web:80",
      "Check whether the pod client can connect to port 80 of the pod web",
    ],
    ["kubun reach shop/client db/postgres-0:5432", "Check across namespaces"],
    ["kubun reach deployment/web statefulset/db:5432", "Check the pods of two workloads"],
  ],
  usage: "[NAMESPACE/]POD [NAMESPACE/]POD:PORT",
  maxArguments: 2,
  flags: {
    ...clusterFlags,
    kubeconfig: clusterKubeconfigFlag,
    namespace: {
      ...optionalText(
        "NAME",
        "namespace of pods that are named without one (default: that of the context)",
      ),
      short: "n",
    },
    protocol: choice(["TCP", "UDP", "SCTP"], "TCP", "protocol of the connection"),
  },
  async run(o, args) {
    const [source, target] = args;
    const [, destination = "", port = ""] = /^(.+):([^:]+)$/.exec(target ?? "") ?? [];
    if (args.length !== 2 || destination === "")
      throw new UsageError(
        "reach needs two pods, the second with a port: kubun reach client web:80",
      );
    const address = destination.replace(/^\[(.*)\]$/, "$1");
    const config = await anyClusterConfig(o.kubeconfig, o);
    const namespace = o.namespace ?? (config.namespace || "default");
    const api = new HttpTransport(config);
    const protocol = o.protocol as Connection["protocol"];
    const ask = async (): Promise<CheckedPair[]> => {
      const sources = await podsNamed(api, source!, namespace);
      const destinations: End<Connection["to"]>[] = parseAddress(address)
        ? [{ value: address, label: destination }]
        : await podsNamed(api, destination, namespace);
      const checked: CheckedPair[] = [];
      for (const [from, to] of pairsOf(sources, destinations)) {
        const result = await verdictOf(api, { from: from.value, to: to.value, protocol, port });
        checked.push({ ...result, from: from.label, to: to.label });
      }
      return checked;
    };
    const pairs = await ask().catch(reportFailure);
    if (!pairs) return CANNOT_TELL;
    const verdict =
      pairs.find(({ allowed, unknown }) => !allowed && !unknown) ??
      pairs.find(({ unknown }) => unknown) ??
      pairs.find(({ from, to }) => from !== to) ??
      pairs[0]!;
    const attempt = `reach ${target} over ${o.protocol}`;
    if (verdict.unknown) {
      process.stdout.write(`cannot tell whether ${source} may ${attempt}: ${verdict.unknown}\n`);
      return CANNOT_TELL;
    }
    process.stdout.write(
      `${source} ${verdict.allowed ? "may" : "may not"} ${attempt}\negress of ${verdict.from}: ${verdict.egress}\ningress of ${verdict.to}: ${verdict.ingress}\n`,
    );
    if (pairs.length > 1)
      process.stdout.write(
        `${pairs.filter(({ allowed }) => allowed).length} of ${pairs.length} checked pairs of pods are allowed\n`,
      );
    return verdict.allowed ? 0 : 1;
  },
});
