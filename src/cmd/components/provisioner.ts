// `kubun provisioner`: provisions volumes of the StorageClass `standard` on a node that `up` did
// not create.

import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import { nodeNameOf } from "../../api/rules/node-name.ts";
import { clusterTransport } from "../../components/model/server-config.ts";
import { setVerbosity } from "../../platform/log.ts";
import { VERSION } from "../../platform/version.ts";
import { command, text, verbosity } from "../model/flags.ts";
import { clientFlags, hostnameOverride } from "../model/shared-flags.ts";
import { runComponent } from "./run-component.ts";

export default command({
  name: "provisioner",
  summary: "Provisions PersistentVolumes for PVCs as directories on this node",
  examples: [
    [
      "kubun kubun-provisioner --kubeconfig admin.kubeconfig --path /srv/volumes",
      "Create volumes under /srv/volumes",
    ],
  ],
  flags: {
    ...clientFlags,
    "hostname-override": hostnameOverride,
    path: text("DIR", "/var/lib/kubun/volumes", "directory in which the volumes are created"),
    v: verbosity,
  },
  async run(o) {
    setVerbosity(o.v);
    const { Provisioner } = await import("../../provisioner/mod.ts");
    const root = resolve(o.path);
    mkdirSync(root, { recursive: true });
    const transport = await clusterTransport(o, `kubun-provisioner/v${VERSION}`);
    return runComponent(
      new Provisioner({ transport, nodeName: o["hostname-override"] || nodeNameOf(), root }),
    );
  },
});
