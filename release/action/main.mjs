// Installs kubun and starts a cluster, or runs a check: see action.yml.
import { mkdirSync, mkdtempSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { installKubun } from "./install.mjs";
import { setUpKind, usesKind } from "./kind.mjs";
import { asRoot, emit, fail, input, run } from "./runner.mjs";

if (process.platform === "win32") fail("kubun runs on Linux and macOS runners");
if (!["", "true", "false"].includes(input("start"))) fail("start must be true or false");

// Outside the workspace, which later steps may clean or use as a build context.
const dir = mkdtempSync(join(process.env.RUNNER_TEMP, "kubun-"));
const [bin, data] = [join(dir, "bin"), join(dir, "cluster")];
const kubun = join(bin, "kubun");

mkdirSync(bin);
installKubun(bin);
symlinkSync(kubun, join(bin, "kind"));
emit("PATH", bin);

if (input("check")) {
  if (input("args") || usesKind()) fail("check starts no cluster, so it takes no inputs for one");
  // The check prints its own annotations.
  if (!run([kubun, "check", ...input("check").split(/\s+/)])) process.exit(1);
} else if (usesKind()) setUpKind(bin);
else if (input("start") !== "false") {
  const args = input("args").split(/\s+/).filter(Boolean);
  if (args.some((arg) => /^--(data-dir|name)\b/.test(arg)))
    fail("args must not have --data-dir or --name: the action chooses the directory");
  const needsRoot = process.platform === "linux" && !args.includes("--control-plane-only");
  const command = needsRoot ? asRoot([kubun]) : [kubun];
  // Before the start, so that a canceled job is cleaned up too.
  emit("STATE", `cluster=${JSON.stringify({ command, data })}`);
  if (!run([...command, "up", "--detach", `--data-dir=${data}`, ...args]))
    fail("Failed to start the cluster");
  // --kubeconfig, or a file of --config, may have chosen another than the default.
  const { kubeconfig } = JSON.parse(readFileSync(join(data, "cluster.json"), "utf8"));
  emit("ENV", `KUBECONFIG=${kubeconfig}\nKUBUN_CLUSTER=${data}`);
  emit("OUTPUT", `kubeconfig=${kubeconfig}\ndata-dir=${data}`);
}
