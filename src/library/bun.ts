// `import { Cluster } from "kubun"` on Bun. The control plane loads with the
// library, so that its load time does not count against the first test's timeout.
import "./in-process.ts";

export * from "./mod.ts";
