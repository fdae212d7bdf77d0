// Installs kubun and starts a cluster: see action.yml.
import { mkdirSync, mkdtempSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { setUpKind, usesKind } from "./kind.mjs";
import { emit, fail, input, run } from "./runner.mjs";

const root = join(import.meta.dirname, "../..");
if (process.platform === "win32") fail("kubun runs on Linux and macOS runners");
if (!["true", "false"].includes(input("start"))) fail("start must be true or false");

// Outside the workspace, which later steps may clean or use as a build context.
const dir = mkdtempSync(join(process.env.RUNNER_TEMP, "kubun-"));
const [bin, data] = [join(dir, "bin"), join(dir, "cluster")];
const kubun = join(bin, "kubun");

mkdirSync(bin);
const url = input("url");
if (!url) symlinkSync(join(root, "bin/kubun"), kubun);
const install = url ? [join(root, "release/install.sh"), `--url=${url}`, `--dir=${bin}`] : [join(root, "scripts/run"), "install"];
if (!run(["sh", ...install])) fail("Failed to install kubun");
symlinkSync(kubun, join(bin, "kind"));
emit("PATH", bin);

if (usesKind()) setUpKind(bin);
else if (input("start") === "true") {
  const args = input("args").split(/\s+/).filter(Boolean);
  if (args.some((arg) => /^--(data-dir|name)\b/.test(arg)))
    fail("args must not have --data-dir or --name: the action chooses the directory");
  const needsSudo = process.platform === "linux" && process.getuid() !== 0 && !args.includes("--control-plane-only");
  const command = [...(needsSudo ? ["sudo", "-n"] : []), kubun];
  // Before the start, so that a canceled job is cleaned up too.
  emit("STATE", `cluster=${JSON.stringify({ command, data })}`);
  if (!run([...command, "up", "--detach", `--data-dir=${data}`, ...args])) fail("Failed to start the cluster");
  // --kubeconfig, or a file of --config, may have chosen another than the default.
  const { kubeconfig } = JSON.parse(readFileSync(join(data, "cluster.json"), "utf8"));
  emit("ENV", `KUBECONFIG=${kubeconfig}\nKUBUN_CLUSTER=${data}`);
  emit("OUTPUT", `kubeconfig=${kubeconfig}\ndata-dir=${data}`);
}
