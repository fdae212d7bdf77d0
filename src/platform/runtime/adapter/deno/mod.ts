// The runtime interface on Deno. Every runtime imports these files, so they use Deno's API only
// when they are called.
import type { Runtime } from "../../model/runtime.ts";
import { serveHttp } from "./http.ts";
import { denoLibraries } from "./libraries.ts";
import { denoNative } from "./native.ts";
import { denoProcesses, trackChildren } from "./processes.ts";
import { connect, listen } from "./sockets.ts";
import { bindUdp, connectUdp } from "./udp.ts";

type Collector = (options: { type: "major"; execution: "sync"; flavor: Flavor }) => void;
/** The last resort also drops compiled code, and shrinks the heap. */
type Flavor = "regular" | "last-resort";

let collector: Collector | undefined;

function collect(flavor: Flavor): void {
  if (!collector) {
    // V8 adds `gc` only to contexts that are created after the flag was set.
    process.getBuiltinModule("node:v8").setFlagsFromString("--expose-gc");
    collector = process.getBuiltinModule("node:vm").runInNewContext("gc") as Collector;
  }
  collector({ type: "major", execution: "sync", flavor });
}

export function denoRuntime(): Runtime {
  if ("Deno" in globalThis) trackChildren();
  return {
    name: "Deno",
    version: process.versions.deno ?? process.versions.node,
    revision: "",
    collectGarbage: () => collect("regular"),
    releaseMemory: () => collect("last-resort"),
    // V8's thresholds are fixed once it runs.
    scaleJitThresholds: () => undefined,
    listen,
    // Deno has no queue of its own for handshakes.
    orderHandshakes: () => undefined,
    connect,
    bindUdp,
    connectUdp,
    serveHttp,
    ...denoLibraries,
    ...denoNative,
    ...denoProcesses,
  };
}
