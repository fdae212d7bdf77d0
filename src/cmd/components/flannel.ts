// `kubun flannel`: flanneld, with its flags and FLANNELD_… variables.
import { needsRoot } from "../../cluster/model/sudo.ts";
import {
  flannelFlags,
  flannelSettings,
  fromEnvironment,
  unusedFlannelFlags,
} from "../../components/flannel/flags.ts";
import { type LocalFlannel, openFlannel } from "../../components/flannel/open.ts";
import { checkUnused } from "../../components/model/unused-flags.ts";
import { FLANNEL_VERSION } from "../../flannel/version.ts";
import { logger, setVerbosity } from "../../platform/log.ts";
import { type AnyCommand, command } from "../model/flags.ts";
import { runWithHealth } from "./run-component.ts";

export const flannelCommand = (local?: LocalFlannel): AnyCommand =>
  command({
    name: "flannel",
    summary:
      "Runs flanneld, which leases a pod subnet for this host and routes traffic to the pods of other hosts",
    examples: [
      [
        "kubun flannel --kube-subnet-mgr --kubeconfig-file admin.kubeconfig --ip-masq",
        "Take subnets from the Nodes' pod CIDRs; set NODE_NAME to this host's node",
      ],
      [
        "kubun flannel --etcd-endpoints http://10.0.0.1:2379 --iface eth0",
        "Lease a subnet from etcd",
      ],
    ],
    flags: flannelFlags,
    settings: flannelSettings,
    problemsOf: () => [],
    async run(commandLine, _, given) {
      if (commandLine.version) {
        process.stdout.write(`v${FLANNEL_VERSION}\n`);
        return 0;
      }
      const o = fromEnvironment(commandLine, given, process.env);
      setVerbosity(o.v);
      const log = logger("flannel");
      for (const warning of checkUnused(
        unusedFlannelFlags,
        (name) => (o as Record<string, unknown>)[name],
      ))
        log.warn(warning);
      if (process.getuid?.() !== 0)
        throw needsRoot("flannel needs root to change the kernel's routes and tables");
      const { cleanup } = await import("../../flannel/mod.ts");
      if (o.cleanup) {
        await cleanup(o["subnet-file"]);
        return 0;
      }
      await using resources = new AsyncDisposableStack();
      const flannel = await openFlannel(o, resources, local);
      return await runWithHealth(flannel, {
        flag: "healthz-port",
        host: o["healthz-ip"],
        port: o["healthz-port"],
        livenessPaths: ["/healthz", "/livez"],
        metrics: () => flannel.metrics(),
      });
    },
  });

export default flannelCommand();
