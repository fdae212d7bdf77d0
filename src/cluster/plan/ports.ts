// Whether the cluster gets its ports and networks on this machine.

import { about, ok, warning } from "../doctor/rules.ts";
import { conflictingListener } from "../machine/listeners.ts";
import { describeListenErrors } from "../machine/namespaces/port-protocol.ts";
import { multiMachineConflict } from "../model/cluster-settings.ts";
import type { Finding } from "../model/finding.ts";
import { clusterSettings } from "../model/node-settings.ts";
import { withSpec } from "../model/spec-values.ts";
import type { Allocation, Observations } from "./facts.ts";
import { remark, summaryOf } from "./findings.ts";
import type { Start } from "./intent.ts";

/** A listener on one of these takes its port on loopback. */
const LOCAL_ADDRESSES = ["127.0.0.1", "0.0.0.0"];

/** For the ports that the user has chosen for the registry and for port mappings. */
export function hostPortProblem(
  { listeners, savedRegistryPort }: Observations["ports"],
  { stored, spec }: Start,
): string | undefined {
  // What is left of the cluster may hold its ports.
  const isActive = stored?.pid !== undefined;
  // The names of its images have the port that the registry once took, so it keeps that.
  const port = spec.registry && (spec.registryPort || savedRegistryPort);
  const mappings = (spec.portMappings ?? []).filter(
    ({ protocol, listenAddress = "127.0.0.1" }) =>
      protocol !== "UDP" && LOCAL_ADDRESSES.includes(listenAddress),
  );
  if (port && port === spec.port)
    return `the registry's port ${port} is the API server's: choose another port with {registry.port}`;
  if (port && mappings.some(({ hostPort }) => hostPort === port))
    return `{nodes.portMappings}: port ${port} is the registry's: choose another hostPort or listenAddress`;
  if (
    port &&
    !(isActive && port === savedRegistryPort) &&
    conflictingListener(port, listeners, false)
  )
    return `the registry's port ${port} is in use: choose another port with {registry.port}`;
  if (isActive) return undefined;
  const byPort = Map.groupBy(listeners, (listener) => listener.port);
  const taken = mappings.filter(({ hostPort = 0, listenAddress }) =>
    conflictingListener(hostPort, byPort.get(hostPort) ?? [], listenAddress === "0.0.0.0"),
  );
  const errors = describeListenErrors(
    Object.fromEntries(taken.map(({ hostPort }) => [hostPort, "EADDRINUSE"])),
  );
  return errors && `{nodes.portMappings}: ${errors}: choose another hostPort or listenAddress`;
}

export function allocationFindings(allocation: Allocation, start: Start): Finding[] {
  const { podCidr, serviceCidr, port, networkNotes, portNotes } = allocation;
  const { stored, request, hasProcess } = start;
  const findingsOf = (subject: string, notes: readonly string[], message: string): Finding[] => {
    // A new cluster only takes what is free. One that exists has clients and neighbours.
    const row = about(subject, stored && notes.length > 0 ? warning(message) : ok(message));
    return [row, ...notes.map((note) => summaryOf([row], remark("note", "Reallocated", note)))];
  };
  const networks = [`pods ${podCidr}, services ${serviceCidr}`, ...networkNotes].join("; ");
  const ownPort = hasProcess
    ? `the cluster runs at ${stored!.server}`
    : `${port || "any port"} is free`;
  return [
    ...findingsOf("networks", networkNotes, networks),
    ...(request.role === "components"
      ? []
      : findingsOf("port", portNotes, portNotes[0] ?? ownPort)),
  ];
}

/** What would cut off machines that have joined: they need the port, and routes to every node. */
export function conflictWithMachines(start: Start): string | undefined {
  const { stored, spec, provider, answers } = start;
  if (!stored || provider.refusals.join) return undefined;
  const { port = spec.port } = answers.networks ?? {};
  if (stored.server && spec.port !== 0 && port !== spec.port)
    return `port ${spec.port} is in use by another process, and the machines that joined connect to it: free it, or set {apiServer.port} and join them to the new URL`;
  const [before, after] = [stored, withSpec(stored, spec)].map((cluster) =>
    multiMachineConflict(clusterSettings(cluster, undefined, cluster.nodes ?? 1)),
  );
  return before ? undefined : after;
}
