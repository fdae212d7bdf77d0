// `kubun calico node`: calico/node for a host of any cluster. It runs address detection, BGP,
// tunnels, outgoing NAT and Felix.

import { needsRoot } from "../../cluster/model/sudo.ts";
import type { LocalCalico } from "../../components/calico/open.ts";
import { cleanupFlag } from "../../components/model/client-flags.ts";
import { setVerbosity } from "../../platform/log.ts";
import { type AnyCommand, command, integer, text, verbosity } from "../model/flags.ts";
import { calicoNodeFlags } from "../model/shared-flags.ts";
import { runWithHealth } from "./run-component.ts";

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
      "metrics-port": integer(
        "N",
        9091,
        "port of calico-node's /metrics, /healthz and /readyz; 0 disables them",
        [0, 65_535],
      ),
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
      const address = { flag: "metrics-port", host: o["metrics-host"], port: o["metrics-port"] };
      return await runWithHealth(component, { ...address, ...pages });
    },
  });

export default calicoNodeCommand();
