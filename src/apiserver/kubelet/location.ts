// Where on which kubelet a pod's subresource is, as upstream's pod strategy
// works it out. A pure function of the objects and the query.
import type * as core from "../../api/gen/core/v1.ts";
import { FAKE_NODE_ANNOTATION } from "../../api/rules/well-known.ts";
import { badRequest, invalid } from "../../api/status.ts";

export type PodStream = "log" | "exec" | "attach" | "portforward";

export interface KubeletLocation {
  /** "https://10.0.0.1:10250" */
  origin: string;
  /** Its name, if the kubelet may be reached through its tunnel. */
  node?: string | undefined;
  /** Path and query. */
  path: string;
  /** Whoever asks for a log takes it also from a kubelet whose certificate is not in order. */
  insecure?: true;
}

const addressOrder = ["InternalIP", "Hostname", "InternalDNS", "ExternalIP", "ExternalDNS"];

/** Where a node's kubelet listens. Throws a 400 when the node has no address yet, or no kubelet. */
export function kubeletOrigin(node: core.Node): string {
  const addresses = node.status?.addresses ?? [];
  const address = addressOrder.map((type) => addresses.find((a) => a.type === type)?.address).find(Boolean);
  if (!address) throw badRequest(`no preferred addresses found; known addresses: [${addresses.map((a) => a.address).join(" ")}]`);
  // Its name would go to the machine's DNS server. KWOK's nodes that have an IP address are served there.
  if (address === node.metadata.name && node.metadata.annotations?.[FAKE_NODE_ANNOTATION] !== undefined)
    throw badRequest(`node ${address} is simulated, and has no kubelet`);
  const port = node.status?.daemonEndpoints?.kubeletEndpoint?.Port || 10250;
  return `https://${address.includes(":") ? `[${address}]` : address}:${port}`;
}

const names = (list: readonly { name: string }[] | undefined) => (list ?? []).map((c) => c.name);

/** The container that a request means. Throws a 400 in upstream's words when that is not clear. */
export function containerOf(pod: core.Pod, asked: string | null): string {
  const all = {
    containers: names(pod.spec.containers),
    init: names(pod.spec.initContainers),
    ephemeral: names(pod.spec.ephemeralContainers),
  };
  if (asked) {
    if (![...all.containers, ...all.init, ...all.ephemeral].includes(asked))
      throw badRequest(`container ${asked} is not valid for pod ${pod.metadata.name}`);
    return asked;
  }
  if (all.containers.length === 1) return all.containers[0]!;
  let message = `a container name must be specified for pod ${pod.metadata.name}, choose one of: [${all.containers.join(" ")}]`;
  if (all.init.length > 0) message += ` or one of the init containers: [${all.init.join(" ")}]`;
  if (all.ephemeral.length > 0) message += ` or one of the ephemeral containers: [${all.ephemeral.join(" ")}]`;
  throw badRequest(message);
}

const logOptions = ["follow", "previous", "timestamps", "sinceSeconds", "sinceTime", "tailLines", "limitBytes"];
const numbers: Record<string, number> = { sinceSeconds: 1, tailLines: 0, limitBytes: 1 };
/** The API's names of streams, and the kubelet's. */
const streams: Record<string, string> = { stdin: "input", stdout: "output", stderr: "error", tty: "tty" };
const on = (value: string | null) => value !== null && value !== "false" && value !== "0";

function logQuery(query: URLSearchParams, pod: string): URLSearchParams {
  // Alpha, and off: the log has both.
  if (query.has("stream"))
    throw invalid({ kind: "PodLogOptions" }, pod, [
      { reason: "FieldValueForbidden", field: "stream", message: "Forbidden: may not be specified" },
    ]);
  const out = new URLSearchParams();
  for (const key of logOptions) {
    const value = query.get(key);
    if (value === null || value === "") continue;
    if (key in numbers && !(Number.isInteger(Number(value)) && Number(value) >= numbers[key]!)) {
      throw badRequest(`PodLogOptions "" is invalid: ${key}: Invalid value: ${value}: must be greater than or equal to ${numbers[key]}`);
    }
    out.set(key, value);
  }
  if (out.has("sinceSeconds") && out.has("sinceTime")) throw badRequest("at most one of `sinceTime` or `sinceSeconds` may be specified");
  return out;
}

function streamQuery(query: URLSearchParams, kind: PodStream): URLSearchParams {
  const out = new URLSearchParams();
  for (const [api, kubelet] of Object.entries(streams)) if (on(query.get(api))) out.set(kubelet, "1");
  if (![...out.keys()].some((k) => k !== "tty")) throw badRequest("you must specify at least 1 of stdin, stdout, stderr");
  if (kind === "exec") {
    const command = query.getAll("command");
    if (command.length === 0) throw badRequest("command is required");
    for (const word of command) out.append("command", word);
  }
  return out;
}

/**
 * Undefined for the log of a pod that has no node yet, which is empty; throws a
 * 400 for the other streams of such a pod, and for options that make no sense.
 */
export function podLocation(
  kind: PodStream,
  pod: core.Pod,
  node: core.Node | undefined,
  query: URLSearchParams,
): KubeletLocation | undefined {
  const container = kind === "portforward" ? "" : `/${containerOf(pod, query.get("container"))}`;
  const options =
    kind === "log"
      ? logQuery(query, pod.metadata.name ?? "")
      : kind === "portforward"
        ? new URLSearchParams(query.getAll("ports").map((p) => ["port", p]))
        : streamQuery(query, kind);
  if (!node) {
    if (kind === "log") return undefined;
    throw badRequest(`pod ${pod.metadata.name} does not have a host assigned`);
  }
  const root = { log: "containerLogs", exec: "exec", attach: "attach", portforward: "portForward" }[kind];
  const text = options.toString();
  return {
    ...(kind === "log" && on(query.get("insecureSkipTLSVerifyBackend")) && { insecure: true }),
    origin: kubeletOrigin(node),
    node: node.metadata.name,
    path: `/${root}/${pod.metadata.namespace}/${pod.metadata.name}${container}${text ? `?${text}` : ""}`,
  };
}

/** What a request for a stream asks for, as the fields of upstream's options: PodExecOptions and the like. */
export function connectOptions(kind: PodStream, query: URLSearchParams): object {
  if (kind === "portforward")
    return {
      ports: query
        .getAll("ports")
        .flatMap((p) => p.split(","))
        .map(Number),
    };
  const container = query.get("container");
  return {
    ...Object.fromEntries(Object.keys(streams).flatMap((name) => (on(query.get(name)) ? [[name, true]] : []))),
    ...(container && { container }),
    ...(kind === "exec" && { command: query.getAll("command") }),
  };
}
