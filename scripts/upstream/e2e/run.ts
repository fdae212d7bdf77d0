// The part of ../e2e.ts that runs inside the sandbox: it starts the cluster, runs Ginkgo, and judges
// its report.
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "../../../src/platform/process.ts";
import { exceptions } from "./exceptions.ts";
import { ADDRESS, HOSTS_DIRECTORY, serveImages, serveResolver } from "./outside.ts";
import { type Plan, PRIVATE_DIRECTORIES } from "./plan.ts";
import { NFS, OUTSIDE_HOSTS } from "./sets.ts";
import { type GinkgoReport, judge, summary } from "./verdict.ts";

const NAME = "e2e";
const NODES = 3;

const plan: Plan = JSON.parse(process.argv[2]!);
const { dir, out, suite } = plan;
const kubun = join(dir, "bin/kubun");
const kubeconfig = join(dir, "kubeconfig");
const reportFile = join(out, "report.json");

function directory(...names: string[]): string {
  const path = join(dir, ...names);
  mkdirSync(path, { recursive: true });
  return path;
}

async function prepareMachine(): Promise<void> {
  for (const path of PRIVATE_DIRECTORIES) {
    await mustRun(["mount", "--bind", directory("private", path), path]);
  }
  await mustRun(["chmod", "1777", "/tmp"]);
  const layers = `lowerdir=/etc,upperdir=${directory("etc")},workdir=${directory("etc-work")}`;
  await mustRun(["mount", "-t", "overlay", "-o", layers, "overlay", "/etc"]);
  rmSync("/etc/resolv.conf", { force: true });
  writeFileSync("/etc/resolv.conf", `nameserver ${ADDRESS}\n`);
  // As systemd leaves it.
  await mustRun(["mount", "--make-rshared", "/"]);
  directory("bin");
  renameSync(plan.program, kubun);
}

/** Returns the exit code. The output goes to a file of the result. */
async function logged(log: string, command: readonly string[]): Promise<number> {
  const script = 'exec "$@" >"$0" 2>&1';
  return await Bun.spawn(["sh", "-c", script, join(out, log), ...command], { cwd: dir }).exited;
}

function startCommand(): string[] {
  const common = ["--name", NAME, "--kubeconfig", kubeconfig];
  if (!plan.isKind) return [kubun, "up", ...common, "--detach", `--nodes=${NODES}`, ...plan.flags];
  const extraMounts = [{ hostPath: HOSTS_DIRECTORY, containerPath: HOSTS_DIRECTORY }];
  const nodes = Array.from({ length: NODES }, (_, i) => ({
    role: i === 0 ? "control-plane" : "worker",
    extraMounts,
  }));
  const config = join(dir, "kind.json");
  writeFileSync(
    config,
    JSON.stringify({ kind: "Cluster", apiVersion: "kind.x-k8s.io/v1alpha4", nodes }),
  );
  return [kubun, "kind", "create", "cluster", ...common, "--config", config, "--wait=5m"];
}

async function canMountNfs(): Promise<boolean> {
  await Bun.spawn(["sh", "-c", "modprobe -q nfs"], { stderr: "ignore" }).exited;
  return /\bnfs\b/.test(readFileSync("/proc/filesystems", "utf8"));
}

function ginkgoCommand(hasNfs: boolean): string[] {
  const { set, focus, sample, procs, isKind } = plan;
  const focused = focus ?? set.focus;
  return [
    join(suite, "ginkgo"),
    `--procs=${procs}`,
    `--label-filter=${set.labels}`,
    ...(focused ? [`--focus=${focused}`] : []),
    `--skip=${OUTSIDE_HOSTS}`,
    // Each would fail only after minutes.
    ...(hasNfs ? [] : [`--skip=${NFS}`]),
    `--timeout=${sample ?? "24h"}`,
    `--output-dir=${out}`,
    "--json-report=report.json",
    "--no-color",
    "--silence-skips",
    "-v",
    join(suite, "e2e.test"),
    "--",
    `--kubeconfig=${kubeconfig}`,
    `--kubectl-path=${join(suite, "kubectl")}`,
    "--provider=skeleton",
    // kind's control plane takes no pods.
    `--num-nodes=${isKind ? NODES - 1 : NODES}`,
  ];
}

async function run(): Promise<boolean> {
  await prepareMachine();
  const missingImages = new Set<string>();
  using _registry = serveImages(plan.images, (image) => missingImages.add(image));
  using _resolver = await serveResolver();
  if ((await logged("start.log", startCommand())) !== 0) {
    console.error(`The cluster did not start:\n${readFileSync(join(out, "start.log"), "utf8")}`);
    return false;
  }
  if (plan.manifests) {
    const kubectl = [join(suite, "kubectl"), `--kubeconfig=${kubeconfig}`];
    await mustRun([...kubectl, "apply", "--server-side", `--filename=${plan.manifests}`]);
  }
  console.log(`The cluster is up. Follow the specs in ${join(out, "e2e.log")}`);
  rmSync(reportFile, { force: true });
  const hasNfs = await canMountNfs();
  if (!hasNfs) console.log("Leaving out the specs for NFS: this kernel has no NFS client");
  await logged("e2e.log", ginkgoCommand(hasNfs));
  await logged("kubun.log", [kubun, "logs", "--name", NAME]);
  if (!existsSync(reportFile)) {
    console.error(`Ginkgo wrote no report: see ${join(out, "e2e.log")}`);
    return false;
  }
  const [report]: [GinkgoReport] = JSON.parse(readFileSync(reportFile, "utf8"));
  const verdict = judge(report, exceptions, {
    cluster: plan.isKind ? "kind" : "up",
    allowsNoExceptions: plan.set.allowsNoExceptions ?? false,
    isSample: plan.sample !== undefined,
  });
  if (missingImages.size > 0)
    console.log(
      `Images that were asked for, and are not in --images:\n  ${[...missingImages].sort().join("\n  ")}\n`,
    );
  console.log(summary(verdict));
  return verdict.problems.length === 0;
}

process.exitCode = (await run()) ? 0 : 1;
