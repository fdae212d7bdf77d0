// A seeded history of starts with various flags, variables, saved settings and states of the machine.
// Each start does what its dry run has printed, and `doctor` agrees with both.
//
// @reads src/cluster/plan/ src/cluster/facts/ src/cluster/lifecycle/
import { expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Plan } from "../../../src/cluster/plan/plan.ts";
import { rounds, seed, seeded } from "../../../src/testing/seed.ts";
import { program, type Result, run } from "../support/cluster.ts";

const random = seeded();
const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)]!;
const sometimes = <T>(odds: number, items: readonly T[]): T[] =>
  random() < odds ? [pick(items)] : [];

const variables: readonly Record<string, string>[] = [
  { KUBUN_KUBERNETES_VERSION: "1.32" },
  { KUBUN_KUBERNETES_VERSION: "1.35" },
  { KUBUN_IMAGE_CACHE_SIZE: "10GB" },
  { KUBUN_IMAGE_CACHE_SIZE: "1Gi" },
];

const flagsIn = (dir: string, busyPort: number, version: number): readonly string[] => [
  `--kubernetes-version=1.${version + 1}`,
  `--kubernetes-version=1.${version + 1}`,
  `--kubernetes-version=1.${version - 1}`,
  "--kubernetes-version=latest",
  "--backup-keep=3",
  "--simulated-nodes=1",
  "--secrets-encryption",
  "--cluster-domain=a.test",
  "--apiserver-arg=event-ttl=2h",
  "--apiserver-arg=event-ttl=soon",
  `--port=${busyPort}`,
  `--manifests=${dir}/absent`,
  `--kubeconfig=${dir}/file/config`,
];

test(`a start does the actions of its printed plan, or fails with one of its findings (seed ${seed})`, async () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-plans-"));
  const dataDir = join(dir, "cluster");
  const kubun = (args: string[], env = {}): Promise<Result> =>
    run(
      [
        ...(process.env.KUBUN_PROGRAM ? [process.env.KUBUN_PROGRAM] : program),
        ...args,
        `--data-dir=${dataDir}`,
      ],
      { env },
    );
  await using undo = new AsyncDisposableStack();
  undo.defer(() => rmSync(dir, { recursive: true }));
  undo.defer(async () => void (await kubun(["down", "--purge"])));
  const busy = undo.use(Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } }));
  writeFileSync(join(dir, "file"), "");
  const recordFile = join(dataDir, "cluster.json");
  const observe = () => ({
    record: existsSync(recordFile) ? JSON.parse(readFileSync(recordFile, "utf8")) : undefined,
    copy: statSync(join(dataDir, "before-upgrade.backup"), { throwIfNoEntry: false })?.mtimeMs,
  });

  for (let round = 0; round < rounds(12); round++) {
    for (const flags of sometimes(0.35, [[], [], ["--purge"]])) await kubun(["down", ...flags]);
    const before = observe();
    const { pid, port, kubernetesVersion = "1.35" } = before.record ?? {};
    // Another program takes the port of a stopped cluster.
    using _ =
      port && !pid && random() < 0.5
        ? Bun.listen({ hostname: "127.0.0.1", port, socket: { data() {} } })
        : undefined;
    const choices = flagsIn(
      dir,
      busy.port,
      Number(kubernetesVersion.slice(2)) - (kubernetesVersion === "1.38" ? 1 : 0),
    );
    const flags = [...sometimes(0.7, choices), ...sometimes(0.2, choices)];
    const env = sometimes(0.3, variables)[0] ?? {};
    const up = ["up", "--detach", "--control-plane-only", ...flags];
    const title = `round ${round}: ${JSON.stringify(env)} ${up.join(" ")}`;

    const dryRun = await kubun([...up, "--dry-run"], env);
    if (flags.length === 0 && before.record)
      expect((await kubun(["doctor"], env)).code === 0, title).toBe(dryRun.code === 0);
    const json = await kubun([...up, "--dry-run", "-o", "json"], env);
    expect(observe(), title).toEqual(before);
    const start = await kubun(up, env);
    const after = observe();
    expect(start.code, `${title}\n${start.stderr}`).toBe(dryRun.code);
    if (!json.stdout && process.env.KUBUN_PROGRAM) continue;

    const plan: Plan = JSON.parse(json.stdout);
    if (start.code !== 0) {
      const error = plan.findings.find(({ severity }) => severity === "error")!;
      expect(start.stderr, title).toContain(`kubun: ${error.message}`);
      expect([plan.actions, after], title).toEqual([[], before]);
      continue;
    }
    const isNewProcess = after.record.pid !== pid;
    const done = [
      ...(isNewProcess ? ["reserve"] : []),
      ...(after.copy === before.copy ? [] : ["save-way-back"]),
      isNewProcess ? (pid ? "replace" : "start") : "keep",
    ];
    expect<string[]>(
      plan.actions.map(({ kind }) => kind),
      title,
    ).toEqual(done);
    expect(plan.spec, title).toEqual(JSON.parse((await kubun(["config", "-o", "json"])).stdout));
  }
}, 600_000);

test("the copy from before an upgrade restores the earlier version, and is named where its Secrets matter", async () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-plans-"));
  await using undo = new AsyncDisposableStack();
  undo.defer(() => rmSync(dir, { recursive: true }));
  async function kubun(name: string, command: string, ...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await run([
      ...program,
      ...command.split(" "),
      `--data-dir=${dir}/${name}`,
      ...args,
    ]);
    expect(code, stderr).toBe(0);
    return stdout + stderr;
  }
  for (const name of ["a", "b"]) undo.defer(async () => void (await kubun(name, "down --purge")));
  const file = join(dir, "a/before-upgrade.backup");
  await kubun("a", "up --detach --control-plane-only --port=0 --kubernetes-version=1.36");
  await kubun("a", "kubectl", "create", "secret", "generic", "db", "--from-literal=a=b");
  expect(await kubun("a", "up --detach --kubernetes-version=latest")).toContain(
    "keeps Kubernetes 1.36",
  );
  expect(await kubun("a", "up --detach --kubernetes-version=1.37")).toContain(file);
  expect(await kubun("a", "history forget", "secret/db")).toContain(file);
  expect(await kubun("a", "rotate --grace-period=0")).toContain(file);
  await kubun("a", "down");

  await kubun("b", "restore", file);
  expect(await kubun("b", "up --detach --port=0")).toContain("Kubernetes v1.36");
  expect(await kubun("b", "kubectl", "get", "secrets")).toContain("db");
}, 120_000);
