// `kubun calico node`: calico/node for a host of any cluster. It runs address detection, BGP,
// tunnels, outgoing NAT and Felix.

import { healthAddressOf, servesHealth } from "../../calico/node/environment.ts";
import { needsRoot } from "../../cluster/model/sudo.ts";
import type { LocalCalico } from "../../components/calico/open.ts";
import { handleProbe, healthFlags, isProbe, runProbes } from "../../components/calico/probes.ts";
import { cleanupFlag, healthPort } from "../../components/model/client-flags.ts";
import { setVerbosity } from "../../platform/log.ts";
import { type AnyCommand, bool, command, text, UsageError, verbosity } from "../model/flags.ts";
import { calicoNodeFlags } from "../model/shared-flags.ts";
import { metricsAddress, runWithHealth } from "./run-component.ts";

export const calicoNodeCommand = (local?: LocalCalico): AnyCommand =>
  command({
    name: "calico node",
    summary:
      "Runs Calico on a node of any cluster: pod routes, overlay tunnels, outgoing NAT and network policies",
    examples: [
      [
        "kubun calico node --kubeconfig admin.kubeconfig --node-name node-1",
        "Run Calico for the node node-1",
      ],
      [
        "ETCD_ENDPOINTS=http://10.0.0.1:2379 kubun calico node",
        "Run Calico on etcd, without Kubernetes",
      ],
    ],
    flags: {
      ...calicoNodeFlags,
      interface: text(
        "NAME",
        "",
        "network interface that leads to the other nodes (default: the one with the node's InternalIP)",
      ),
      "metrics-port": healthPort(9091, "calico-node's /metrics, /healthz and /readyz"),
      ...healthFlags,
      shutdown: bool(
        false,
        "exit with 0, for the DaemonSet's preStop hook; routes outlast a restart",
      ),
      cleanup: cleanupFlag,
      v: verbosity,
    },
    async run(o) {
      setVerbosity(o.v);
      if (o.shutdown) return 0;
      if (isProbe(o)) {
        const failure = await runProbes(o, process.env);
        if (failure) process.stdout.write(`${failure}\n`);
        return failure ? 1 : 0;
      }
      if (process.getuid?.() !== 0)
        throw needsRoot("calico node needs root to change the kernel's routes and tables");
      const calico = await import("../../components/calico/open.ts");
      if (o.cleanup) return calico.cleanUpCalicoNode(o);
      await using resources = new AsyncDisposableStack();
      const { component, bgpReport, ...pages } = await calico.openCalicoNode(o, resources, local);
      const health = { bgpReport, notReady: () => component.notReady() };
      const probes = {
        ...healthAddressOf(process.env),
        flag: "felix-live",
        handler: (request: Request) => handleProbe(health, request),
        onListenError(error: unknown): never {
          throw new UsageError(`FELIX_HEALTHPORT: ${(error as Error).message}`);
        },
      };
      const ports = servesHealth(process.env) ? [probes] : [];
      return await runWithHealth(component, { ...metricsAddress(o), ...pages }, ...ports);
    },
  });

export default calicoNodeCommand();
