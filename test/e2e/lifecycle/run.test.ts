// `kubun run`, `kubun envtest`, and the commands for faults and the clock.
//
// @on-deno a command gets a cluster|envtest's API server deletes namespaces

import { afterEach, beforeEach, expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isReady } from "../../../src/api/rules/conditions.ts";
import { Client } from "../../../src/client/client.ts";
import { HttpTransport } from "../../../src/client/http.ts";
import { builtin } from "../../../src/client/resources.ts";
import { encodeValues } from "../../../src/cluster/model/spec-values.ts";
import { withRunDefaults } from "../../../src/cmd/cluster/run/flags.ts";
import { generateEcKeys, privatePem } from "../../../src/platform/crypto/certificate.ts";
import { identifyProcess } from "../../../src/platform/process.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { eventually } from "../../../src/testing/until.ts";
import { kubun, program, run, until } from "../support/cluster.ts";

let dir: string;
let env: Record<string, string>;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "kubun-test-"));
  env = { TMPDIR: join(dir, "tmp"), KUBUN_HOME: join(dir, "home"), KUBUN: program.join(" ") };
  mkdirSync(env.TMPDIR!);
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const leftovers = (): string[] =>
  readdirSync(env.TMPDIR!).filter((name) => name.startsWith("kubun"));

/** Starts `kubun run` with a command that waits, and resolves once that runs. */
async function startWaiting(script = "") {
  const command = `${script}\necho $$ $KUBUN_CLUSTER >started.tmp; mv started.tmp started; while sleep 0.2; do :; done`;
  const child = Bun.spawn([...program, "run", "--", "sh", "-c", command], {
    cwd: dir,
    env: { ...process.env, ...env },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const [pid, dataDir] = (
    await until("the command", () => readFileSync(join(dir, "started"), "utf8"))
  )
    .trim()
    .split(" ");
  const cluster = JSON.parse(readFileSync(join(dataDir!, "cluster.json"), "utf8")) as {
    pid: number;
  };
  return { child, pids: [Number(pid), cluster.pid] };
}

test("a command gets a cluster, its input, faults and the clock; its failure is passed on and leaves artifacts", async () => {
  const script = `
    kubectl create -f - >&2
    kubectl create secret generic password --from-literal=key=hunter2 >&2
    kubectl wait pod/web --for=condition=Ready --timeout=2m >&2
    test "$($KUBUN clock advance 2m)" \\> "$(date -u -d '1 minute' +%FT%T)"
    $KUBUN fault add error --code 403 --message 'not today' --verb list
    kubectl get pods 2>&1 || $KUBUN fault list
    exit 3`;
  const stdin = JSON.stringify({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "web" },
    spec: { containers: [{ name: "a", image: "a" }] },
  });
  const { code, stdout, stderr } = await kubun(
    ["run", "--keep-on-failure=kept", "--", "sh", "-ec", script],
    { cwd: dir, env, stdin },
  );
  expect(code, stderr).toBe(3);
  expect(stdout).toMatch(/^1\nError from server \(Forbidden\): not today\nID .*\n1 +error +1 /);
  expect(leftovers()).toEqual([]);

  const kept = join(dir, "kept", readdirSync(join(dir, "kept"))[0]!);
  const read = (name: string) => readFileSync(join(kept, name), "utf8");
  expect(readdirSync(kept).sort()).toEqual(["causes.txt", "events.txt", "logs", "objects"]);
  expect(read("events.txt")).toMatch(/Scheduled +pod\/web/);
  expect(read("objects/pods.yaml")).toContain("\nkind: Pod\n");
  expect(read("objects/secrets.yaml")).toContain("key: REDACTED");
});

test("a failed command is followed by the causes, which are also the first artifact", async () => {
  const script = `
    kubectl create deployment web --image=a
    kubectl patch deployment web -p '{"spec": {"template": {"spec": {"containers": [{"name": "a", "envFrom": [{"secretRef": {"name": "db"}}]}]}}}}'
    until kubectl get pods | grep -q CreateContainerConfigError; do sleep 0.1; done
    $KUBUN fault add error --verb list
    exit $0`;
  const runUntil = (code: string) =>
    kubun(["run", "--keep-on-failure=kept", "--", "sh", "-ec", script, code], { cwd: dir, env });
  expect((await runUntil("0")).stderr).not.toContain("Deployment");
  const { stderr } = await runUntil("1");
  const kept = join(dir, "kept", readdirSync(join(dir, "kept"))[0]!);
  const causes = readFileSync(join(kept, readdirSync(kept).sort()[0]!), "utf8");
  expect(causes).toMatch(/do not serve:\nDeployment default\/web .*secret "db" not found/s);
  expect(stderr).toContain(`kubun: ${causes}`);
});

test("the keeper terminates a command whose PID kubun run did not live to send", async () => {
  const keeper = Bun.spawn([...program, "run", "--keeper"], {
    env: { ...process.env, ...env },
    stdin: "pipe",
  });
  const request = encodeValues(withRunDefaults({ port: 0 }, false));
  const options = { detach: true, verbosity: 0 };
  keeper.stdin.write(`${JSON.stringify({ request, options, underSudo: [] })}\n`);
  const { value } = await keeper.stdout.getReader().read();
  const { dataDir } = JSON.parse(new TextDecoder().decode(value));
  const sleepOn = (cluster: string) =>
    Bun.spawn(["sleep", "1000"], { env: { ...process.env, KUBUN_CLUSTER: cluster } });
  await using command = sleepOn(dataDir);
  await using other = sleepOn(`${dataDir}2`);
  await keeper.stdin.end();
  await keeper.exited;
  await command.exited;
  expect([command.signalCode, other.signalCode]).toEqual(["SIGTERM", null]);
  expect(leftovers()).toEqual([]);
});

test("after kill -9, the command is terminated and the cluster deleted", async () => {
  const { child, pids } = await startWaiting();
  child.kill("SIGKILL");
  await until(
    "the cleanup",
    () => leftovers().length === 0 && pids.every((pid) => !identifyProcess(pid)),
  );
  await eventually(async () =>
    expect((await kubun(["list", "-o", "json"], { env })).stdout.trim()).toBe("[]"),
  );
});

test("a signal reaches the command, which still has its cluster", async () => {
  const { child } = await startWaiting("trap 'kubectl get nodes -o name; exit 7' TERM");
  child.kill("SIGTERM");
  expect([await child.exited, await new Response(child.stdout).text(), leftovers()]).toEqual([
    7,
    "node/simulated-0\n",
    [],
  ]);
});

test("a command that does not exist and flags that do not work start nothing", async () => {
  expect(await kubun(["run", "--", "no-such-command"], { env })).toMatchObject({
    code: 127,
    stderr: "kubun: no-such-command: command not found\n",
  });
  const { code, stderr } = await kubun(["run", "--manifests=missing", "--", "touch", "ran"], {
    cwd: dir,
    env,
  });
  expect([code, existsSync(join(dir, "ran")), leftovers()]).toEqual([2, false, []]);
  expect(stderr).toContain("no such directory");
});

/** Starts envtest's two programs as controller-runtime does. */
async function startEnvtest(mode: string, programs: AsyncDisposableStack): Promise<Client> {
  const assets = (await kubun(["envtest"], { env })).stdout.trim();
  const [etcd, port] = [`http://127.0.0.1:${freePort()}`, freePort()];
  writeFileSync(join(dir, "sa.key"), privatePem(generateEcKeys().privateKey));
  writeFileSync(join(dir, "tokens.csv"), "secret,admin,1,system:masters\n");
  const start = (name: string, ...args: string[]) =>
    programs.use(
      Bun.spawn([join(assets, name), ...args], {
        cwd: dir,
        env: { ...process.env, ...env, KUBUN_ENVTEST: mode },
        stderr: "ignore",
      }),
    );
  start(
    "etcd",
    "--listen-peer-urls=http://localhost:0",
    `--data-dir=etcd-${mode}`,
    `--listen-client-urls=${etcd}`,
    `--advertise-client-urls=${etcd}`,
  );
  start(
    "kube-apiserver",
    ...[
      `--etcd-servers=${etcd}`,
      `--secure-port=${port}`,
      "--bind-address=127.0.0.1",
      "--cert-dir=certs",
      "--token-auth-file=tokens.csv",
    ],
    ...["--service-account-issuer=https://test", "--service-account-signing-key-file=sa.key"],
  );
  return new Client(
    new HttpTransport({
      server: `https://127.0.0.1:${port}`,
      token: "secret",
      insecureSkipTlsVerify: true,
    }),
    "test",
  );
}

test("with KUBUN_ENVTEST=full, a pod with a PVC becomes ready", async () => {
  await using programs = new AsyncDisposableStack();
  const pods = (await startEnvtest("full", programs)).in(builtin("v1/Pod"), "default");
  const volumeClaimTemplate = {
    spec: { accessModes: ["ReadWriteOnce" as const], resources: { requests: { storage: "1Gi" } } },
  };
  const spec = {
    containers: [{ name: "a", image: "a" }],
    volumes: [{ name: "data", ephemeral: { volumeClaimTemplate } }],
  };
  await until("the API server", () => pods.create({ metadata: { name: "db" }, spec }));
  await until("the pod is ready", async () => isReady(await pods.get("db")));
});

test("envtest's API server deletes namespaces with KUBUN_ENVTEST=gc, and runs no workloads", async () => {
  await using programs = new AsyncDisposableStack();
  const client = await startEnvtest("gc", programs);
  const namespaces = client.in(builtin("v1/Namespace"));
  await until("the API server", () => namespaces.create({ metadata: { name: "team" }, spec: {} }));
  await client.in(builtin("v1/ConfigMap"), "team").create({ metadata: { name: "settings" } });
  await namespaces.delete("team");
  await until("the namespace's end", async () =>
    (await namespaces.list()).items.every(({ metadata }) => metadata.name !== "team"),
  );
  expect((await client.in(builtin("v1/Node")).list()).items).toEqual([]);
});

test.each(["etcd", "kube-apiserver"])(
  "envtest's %s lists the same flags as kubun's",
  async (name) => {
    const assets = (await kubun(["envtest"], { env })).stdout.trim();
    const flagsIn = (help: string) => help.match(/^ {2,6}--[\w-]+/gm);
    const flags = flagsIn((await run([join(assets, name), "--help"])).stdout);
    expect(flags?.length).toBeGreaterThan(20);
    expect(flags).toEqual(flagsIn((await kubun([name, "--help"], { env })).stdout));
  },
);

test("envtest does not overwrite another kube-apiserver", async () => {
  writeFileSync(join(dir, "kube-apiserver"), "upstream's");
  expect((await kubun(["envtest", "--dir", dir], { env })).code).toBe(2);
  expect(readFileSync(join(dir, "kube-apiserver"), "utf8")).toBe("upstream's");
});

test("envtest names --dir if it cannot write to the home directory", async () => {
  const { code, stderr } = await run([
    "env",
    "-u",
    "KUBUN_HOME",
    "-u",
    "XDG_CACHE_HOME",
    "-u",
    "SUDO_UID",
    "HOME=/sys",
    ...program,
    "envtest",
  ]);
  expect(stderr).toMatch(/cannot write to \/sys\/\.cache\/.*--dir/);
  expect(code).toBe(2);
});
