// `kubun control-plane`: one control plane of a highly available cluster on this
// machine. `up --control-planes` runs it inside the plane's network namespace.
import { readFileSync } from "node:fs";
import { type PlaneFile, planeFile, planeRunDir } from "../cluster/control-plane/high-availability.ts";
import { startPlane } from "../cluster/control-plane/replica.ts";
import { serveControl } from "../cluster/processes/status-socket.ts";
import { subprocessCommand } from "./subprocess.ts";

export default subprocessCommand({
  name: "control-plane",
  summary: "Runs one replica of a high-availability control plane (used by up --control-planes)",
  index: [0, "index of the control plane replica, from 0", [0, 6]],
  async start({ dir, cluster, index, progress, ended }) {
    const plane = JSON.parse(readFileSync(planeFile(cluster, index), "utf8")) as PlaneFile;
    const running = await startPlane(dir, cluster, plane, progress, ended);
    const control = serveControl(planeRunDir(cluster, plane.index), running.rows);
    return {
      server: `https://${plane.hosts[plane.index]}:${plane.port}`,
      broken: running.broken,
      async stop() {
        control.stop();
        await running.stop();
      },
    };
  },
});
