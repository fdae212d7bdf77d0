// The Kubernetes version that kubun implements, as /version and /metrics report it.
import { family } from "../platform/metrics.ts";

export const version = {
  major: "1",
  minor: "35",
  emulationMajor: "1",
  emulationMinor: "35",
  minCompatibilityMajor: "1",
  minCompatibilityMinor: "34",
  gitVersion: "v1.35.0+kubun",
  gitCommit: "",
  gitTreeState: "clean",
  buildDate: "1970-01-01T00:00:00Z",
  goVersion: "",
  compiler: `bun ${process.versions.bun ?? ""}`.trim(),
  platform: `${process.platform}/${process.arch === "x64" ? "amd64" : process.arch}`,
};

export function buildInfoMetric(): string {
  const { buildDate, compiler, gitCommit, gitTreeState, gitVersion, goVersion, major, minor, platform } = version;
  const git = { git_commit: gitCommit, git_tree_state: gitTreeState, git_version: gitVersion };
  const labels = { build_date: buildDate, compiler, ...git, go_version: goVersion, major, minor, platform };
  return family("kubernetes_build_info", "Always 1, with the component's version in its labels.", "gauge", [[labels, 1]]);
}
