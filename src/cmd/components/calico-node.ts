// `kubun calico node`: calico/node for a host of any cluster. It runs address detection, BGP,
// tunnels, outgoing NAT and Felix.

import { needsRoot } from "../../cluster/model/sudo.ts";
import type { LocalCalico } from "../../components/calico/open.ts";
import { cleanupFlag, healthPort } from "../../components/model/client-flags.ts";
import { setVerbosity } from "../../platform/log.ts";
import { type AnyCommand, command, text, verbosity } from "../model/flags.ts";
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
      cleanup: cleanupFlag,
      v: verbosity,
    },
    async run(o) {
      setVerbosity(o.v);
      if (process.getuid?.() !== 0)
        throw needsRoot("calico node needs root to change the kernel's routes and tables");
      const calico = await import("../../components/calico/open.ts");
      if (o.cleanup) return calico.cleanUpCalicoNode();
      await using resources = new AsyncDisposableStack();
      const { component, ...pages } = await calico.openCalicoNode(o, resources, local);
      return await runWithHealth(component, { ...metricsAddress(o), ...pages });
    },
  });

export default calicoNodeCommand();
