// `kubun check`: installs, upgrades, drains and uninstalls an input on temporary clusters.
// plan/, judge/ and report/ are pure, and run/ is their shell. Start at run/check.ts.

export { type CheckControls, runCheck } from "./run/check.ts";
export type { CheckCluster } from "./run/cluster.ts";
