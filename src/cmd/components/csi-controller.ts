import { clusterTransport } from "../../components/model/server-config.ts";
import { setVerbosity } from "../../platform/log.ts";
import { VERSION } from "../../platform/version.ts";
import { command, text, verbosity } from "../model/flags.ts";
import { clientFlags } from "../model/shared-flags.ts";
import { runComponent } from "./run-component.ts";

export default command({
  name: "csi-controller",
  examples: [
    [
      "kubun csi-controller --kubeconfig admin.kubeconfig --csi-address /run/csi/socket",
      "Act as the external provisioner, attacher and resizer of a CSI driver",
    ],
  ],
  flags: {
    ...clientFlags,
    "csi-address": text("FILE", "/run/csi/socket", "Unix socket of the CSI driver"),
    v: verbosity,
  },
  async run(o) {
    setVerbosity(o.v);
    const { CsiController } = await import("../../provisioner/csi/mod.ts");
    const transport = await clusterTransport(o, `csi-controller/v${VERSION}`);
    return runComponent(
      new CsiController({ transport, endpoint: o["csi-address"].replace(/^unix:(\/\/)?/, "") }),
    );
  },
});
