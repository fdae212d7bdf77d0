// Computes the kubelet URL of a pod's subresource, as upstream's pod strategy does. No I/O.

import { decodeParameters } from "../../api/codec/query.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { lacksKubelet } from "../../api/rules/simulated.ts";
import { badRequest, invalid } from "../../api/status.ts";
import { ErrorList } from "../../api/validation/errors.ts";
import { apiServerOptions, type RequestSettings } from "../model/settings.ts";

export type PodStream = "log" | "exec" | "attach" | "portforward";

export interface KubeletLocation {
  /** "https://10.0.0.1:10250" */
  origin: string;
  /** The node's name, if its tunnel may be used. */
  node?: string | undefined;
  /** Path and query. */
  path: string;
  /** Set by the log option insecureSkipTLSVerifyBackend. */
  insecure?: true;
}

/** Where a node's kubelet listens. Throws a 400 when the node has no address yet, or no kubelet. */
export function kubeletOrigin(node: core.Node, settings?: RequestSettings): string {
  const addressOrder =
    settings?.kubeletPreferredAddressTypes ??
    apiServerOptions.kubeletPreferredAddressTypes.fallback;
  const addresses = node.status?.addresses ?? [];
  const address = addressOrder
    .map((type) => addresses.find((a) => a.type === type)?.address)
    .find(Boolean);
  if (!address)
    throw badRequest(
      `no preferred addresses found; known addresses: [${addresses.map((a) => a.address).join(" ")}]`,
    );
  if (lacksKubelet(node))
    throw badRequest(
      `node ${node.metadata.name} is simulated, and has no kubelet: for a node that runs containers, use 'kubun up --name NAME' or 'kubun run --nodes 1'`,
    );
  const port = node.status?.daemonEndpoints?.kubeletEndpoint?.Port || 10250;
  return `https://${address.includes(":") ? `[${address}]` : address}:${port}`;
}

const names = (list: readonly { name: string }[] | undefined) => (list ?? []).map((c) => c.name);

/** Resolves a request's container. Throws upstream's 400 if it is ambiguous. */
export function containerOf(pod: core.Pod, requested: string | null): string {
  const { initContainers, containers, ephemeralContainers } = pod.spec;
  const all = [initContainers, containers, ephemeralContainers].flatMap(names);
  if (requested) {
    if (!all.includes(requested))
      throw badRequest(`container ${requested} is not valid for pod ${pod.metadata.name}`);
    return requested;
  }
  if (containers.length === 1) return containers[0]!.name;
  throw badRequest(
    `a container name must be specified for pod ${pod.metadata.name}, choose one of: [${all.join(" ")}]`,
  );
}

const logParameters = [
  "follow",
  "previous",
  "timestamps",
  "sinceSeconds",
  "sinceTime",
  "tailLines",
  "limitBytes",
  "stream",
] as const;
const attachParameters = ["stdin", "stdout", "stderr", "tty", "container"] as const;
const connectParameters = {
  attach: attachParameters,
  exec: [...attachParameters, "command"],
  portforward: ["ports"],
} as const;

/** Throws a 422 for options that are not valid. */
export function logQuery(query: URLSearchParams, pod: string): URLSearchParams {
  const options = decodeParameters(query, logParameters);
  const { tailLines, limitBytes, sinceSeconds, sinceTime, stream } = options;
  const errors = new ErrorList();
  errors.nonNegative("tailLines", tailLines);
  if (limitBytes !== undefined && limitBytes < 1)
    errors.invalid("limitBytes", limitBytes, "must be greater than 0");
  if (sinceSeconds !== undefined && sinceTime)
    errors.forbidden("[]", "at most one of `sinceTime` or `sinceSeconds` may be specified");
  else if (sinceSeconds !== undefined && sinceSeconds < 1)
    errors.invalid("sinceSeconds", sinceSeconds, "must be greater than 0");
  // Selecting stdout or stderr is an alpha feature that is off.
  if (stream !== undefined) errors.forbidden("stream", "may not be specified");
  if (errors.list.length > 0) throw invalid({ kind: "PodLogOptions" }, pod, errors.list);
  return new URLSearchParams(
    Object.entries(options).flatMap(([name, value]) =>
      value === false ? [] : [[name, String(value)]],
    ),
  );
}

function streamQuery(query: URLSearchParams, kind: Exclude<PodStream, "log">): URLSearchParams {
  const {
    stdin,
    stdout,
    stderr,
    tty,
    command = [],
    ports = [],
  } = decodeParameters(query, connectParameters[kind]);
  if (kind === "portforward")
    return new URLSearchParams(ports.map((port) => ["port", String(port)]));
  if (!stdin && !stdout && !stderr)
    throw badRequest("you must specify at least 1 of stdin, stdout, stderr");
  if (kind === "exec" && command.length === 0) throw badRequest("command is required");
  const streams = Object.entries({ input: stdin, output: stdout, error: stderr, tty }).flatMap(
    ([name, on]) => (on ? [[name, "1"]] : []),
  );
  return new URLSearchParams([...streams, ...command.map((word) => ["command", word])]);
}

/**
 * Returns undefined for the log of an unscheduled pod, which is empty. Throws 400 for the other
 * streams of such a pod, and for invalid options.
 */
export function podLocation(
  kind: PodStream,
  pod: core.Pod,
  node: core.Node | undefined,
  query: URLSearchParams,
  settings?: RequestSettings,
): KubeletLocation | undefined {
  const options =
    kind === "log" ? logQuery(query, pod.metadata.name ?? "") : streamQuery(query, kind);
  const container = kind === "portforward" ? "" : `/${containerOf(pod, query.get("container"))}`;
  if (!node) {
    if (kind === "log") return undefined;
    throw badRequest(`pod ${pod.metadata.name} does not have a host assigned`);
  }
  const root = { log: "containerLogs", exec: "exec", attach: "attach", portforward: "portForward" }[
    kind
  ];
  const text = options.toString();
  return {
    ...(kind === "log" &&
      decodeParameters(query, ["insecureSkipTLSVerifyBackend"]).insecureSkipTLSVerifyBackend && {
        insecure: true,
      }),
    origin: kubeletOrigin(node, settings),
    node: node.metadata.name,
    path: `/${root}/${pod.metadata.namespace}/${pod.metadata.name}${container}${text ? `?${text}` : ""}`,
  };
}

/** A stream request's options, such as PodExecOptions. */
export const connectOptions = (kind: Exclude<PodStream, "log">, query: URLSearchParams): object =>
  Object.fromEntries(
    Object.entries(decodeParameters(query, connectParameters[kind])).filter(([, value]) => value),
  );
