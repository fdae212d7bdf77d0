// The flags for serving, logs and metrics that components share, with the scheduler of each side.
//
// @long
// @peers upstream
// @reads src/components/serving/ src/components/model/process-flags.ts src/client/delegated-auth.ts

import { afterAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:tls";
import { run } from "../../../src/platform/process.ts";
import { startApiServer } from "../../../src/testing/api-server.ts";
import { testPki } from "../../../src/testing/certificates.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { DEADLINE, eventually } from "../../../src/testing/until.ts";
import { comparedVersion } from "../setup.ts";
import { codeOf, commandOf, get, needsOf, type Side, sides, Workspace } from "./programs.ts";

setDefaultTimeout(2 * DEADLINE);

const proxyPki = testPki();
const api = await startApiServer({
  kubernetesVersion: comparedVersion,
  disabledAdmission: ["ServiceAccount"],
  requestHeaders: {
    clientCa: proxyPki.ca,
    allowedNames: ["front-proxy"],
    usernameHeaders: ["X-User"],
    uidHeaders: [],
    groupHeaders: ["X-Group"],
    extraHeadersPrefix: [],
  },
});
afterAll(() => api[Symbol.asyncDispose]());

const delegated = ["authentication", "authorization"].map(
  (name) => `--${name}-kubeconfig=${api.kubeconfig}`,
);

const schedulerOf = (side: Side, port: number): string[] => [
  ...commandOf(side, "kube-scheduler"),
  ...[`--kubeconfig=${api.kubeconfig}`, "--leader-elect=false"],
  ...(side === "kubun" ? [`--kubernetes-version=${comparedVersion}`] : []),
  ...["--bind-address=127.0.0.1", `--secure-port=${port}`],
];

async function serverCertificate(port: number, servername: string): Promise<string[]> {
  const options = { rejectUnauthorized: false, ALPNProtocols: ["h2"] };
  const socket = connect({ host: "127.0.0.1", port, servername, ...options });
  await once(socket, "secureConnect");
  const found = [String(socket.getPeerCertificate().subject.CN), String(socket.alpnProtocol)];
  socket.destroy();
  return found;
}

test("a scheduler that is newer than its API server names the flag that it needs", async () => {
  await using space = new Workspace();
  await using older = await startApiServer({ kubernetesVersion: "1.34" });
  const flags = [`--kubeconfig=${older.kubeconfig}`, "--kubernetes-version=1.37"];
  const command = [...schedulerOf("kubun", freePort()), ...flags];
  const scheduler = await space.start(command, async () => true);
  await eventually(() => expect(scheduler.log()).toContain("pass --kubernetes-version 1.34"));
});

for (const side of sides)
  describe.skipIf(lacks(...needsOf(side, "kube-scheduler")))(side, () => {
    async function start(space: Workspace, flags: readonly string[], port = freePort()) {
      const url = `https://127.0.0.1:${port}`;
      const scheduler = await space.start([...schedulerOf(side, port), ...flags], `${url}/healthz`);
      return { port, metrics: `${url}/metrics`, scheduler };
    }

    test("the client CA and the front proxy are looked up in the cluster", async () => {
      await using space = new Workspace();
      const { metrics } = await start(space, delegated);
      await eventually(async () => expect(await codeOf(metrics, { client: api.admin })).toBe(200));
      const headers = { "x-user": "a", "x-group": "system:masters" };
      const client = proxyPki.issue("front-proxy");
      await eventually(async () => expect(await codeOf(metrics, { client, headers })).toBe(200));
      expect(await codeOf(metrics, { client: proxyPki.issue("other"), headers })).toBe(401);
      expect(await codeOf(metrics, { headers })).toBe(403);
    });

    test("--authentication-skip-lookup leaves only the --requestheader-… flags", async () => {
      await using space = new Workspace();
      const own = testPki();
      const { metrics } = await start(space, [
        ...[...delegated, "--authentication-skip-lookup", "--requestheader-allowed-names=a"],
        `--requestheader-client-ca-file=${space.file("ca.crt", own.ca)}`,
      ]);
      const headers = { "x-remote-user": "b", "x-remote-group": "system:masters" };
      expect(await codeOf(metrics, { client: own.issue("a"), headers })).toBe(200);
      expect(await codeOf(metrics, { client: own.issue("c"), headers })).toBe(401);
      expect(await codeOf(metrics, { client: own.issue("a", "system:masters") })).not.toBe(200);
      expect(await codeOf(metrics, { client: api.admin })).not.toBe(200);
    });

    test("--requestheader-username-headers and -group-headers replace the default headers", async () => {
      await using space = new Workspace();
      const own = testPki();
      const { metrics } = await start(space, [
        ...[...delegated, "--authentication-skip-lookup"],
        `--requestheader-client-ca-file=${space.file("ca.crt", own.ca)}`,
        ...["--requestheader-username-headers=x-who", "--requestheader-group-headers=x-team"],
      ]);
      const codeWith = (user: string, group: string): Promise<number> =>
        codeOf(metrics, {
          client: own.issue("a"),
          headers: { [user]: "b", [group]: "system:masters" },
        });
      expect(await codeWith("x-who", "x-team")).toBe(200);
      expect(await codeWith("x-who", "x-remote-group")).toBe(403);
      expect(await codeWith("x-remote-user", "x-team")).not.toBe(200);
    });

    test("--requestheader-uid-headers and -extra-headers-prefix reach the authorizer", async () => {
      await using space = new Workspace();
      const reviews: unknown[] = [];
      await using authorizer = Bun.serve({
        hostname: "127.0.0.1",
        port: 0,
        async fetch(request) {
          const review = await request.json();
          reviews.push(review.spec);
          return Response.json({ ...review, status: { allowed: true } });
        },
      });
      const kubeconfig = {
        clusters: [{ name: "a", cluster: { server: authorizer.url.origin } }],
        contexts: [{ name: "a", context: { cluster: "a" } }],
        "current-context": "a",
      };
      const own = testPki();
      const { metrics } = await start(space, [
        ...[`--authentication-kubeconfig=${api.kubeconfig}`, "--authentication-skip-lookup"],
        `--authorization-kubeconfig=${space.file("authorizer", JSON.stringify(kubeconfig))}`,
        `--requestheader-client-ca-file=${space.file("ca.crt", own.ca)}`,
        "--requestheader-uid-headers=x-remote-uid,x-id",
        "--requestheader-extra-headers-prefix=x-more-",
      ]);
      const headers = { "x-remote-user": "b", "x-id": "7", "x-more-team": "red" };
      expect(await codeOf(metrics, { client: own.issue("a"), headers })).toBe(200);
      expect(reviews.at(-1)).toMatchObject({ user: "b", uid: "7", extra: { team: ["red"] } });
    });

    test("--leader-elect-resource-lock takes only leases, and holds one", async () => {
      await using space = new Workspace();
      const flags = ["--leader-elect", `--leader-elect-resource-name=${side}`];
      const other = [...flags, "--leader-elect-resource-lock=endpoints"];
      expect((await run([...schedulerOf(side, freePort()), ...other])).code).not.toBe(0);
      await start(space, [...flags, "--leader-elect-resource-lock=leases"]);
      const lease = `/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/${side}`;
      await eventually(async () => expect((await api.call("GET", lease)).code).toBe(200));
    });

    test("--authentication-tolerate-lookup-failure=false needs the ConfigMap", async () => {
      const { code, stderr } = await run([
        ...schedulerOf(side, freePort()),
        `--authentication-kubeconfig=${await api.kubeconfigFor("nobody")}`,
        "--authentication-tolerate-lookup-failure=false",
      ]);
      expect(code).toBe(1);
      expect(stderr).toMatch(/extension-apiserver-authentication.* is forbidden/);
    });

    test.each([
      ["1h", 403],
      ["0s", 401],
    ])(
      "with --authentication-token-webhook-cache-ttl=%s, a revoked token gets %d",
      async (ttl, code) => {
        await using space = new Workspace();
        const { metrics } = await start(space, [
          ...delegated,
          `--authentication-token-webhook-cache-ttl=${ttl}`,
        ]);
        const accounts = "/api/v1/namespaces/default/serviceaccounts";
        await api.call("POST", accounts, { metadata: { name: "reader" } });
        const { body } = await api.call("POST", `${accounts}/reader/token`, { spec: {} });
        const headers = { authorization: `Bearer ${body.status.token}` };
        expect(await codeOf(metrics, { headers })).toBe(403);
        await api.call("DELETE", `${accounts}/reader`);
        expect(await codeOf(metrics, { headers })).toBe(code);
      },
    );

    test("--tls-sni-cert-key selects a certificate by name, and keeps client certificates", async () => {
      await using space = new Workspace();
      const pki = testPki();
      const [cert, key] = space.pair("default", pki.issue("default"));
      const { port, metrics } = await start(space, [
        ...[...delegated, `--client-ca-file=${space.file("ca.crt", api.ca)}`],
        ...[`--tls-cert-file=${cert}`, `--tls-private-key-file=${key}`],
        `--tls-sni-cert-key=${space.pair("a", pki.issue("a"))}:*.a.test,b.test`,
        `--tls-sni-cert-key=${space.pair("own", pki.issue("own"))}`,
      ]);
      const names = ["x.a.test", "B.test", "localhost", "x.y.a.test"];
      expect(await Promise.all(names.map((name) => serverCertificate(port, name)))).toEqual(
        ["a", "a", "own", "default"].map((name) => [name, "h2"]),
      );
      const tls = { ...api.admin, serverName: "b.test", rejectUnauthorized: false };
      expect((await fetch(metrics, { tls })).status).toBe(200);
    });

    test("--permit-port-sharing lets a second process listen", async () => {
      await using space = new Workspace();
      const { port, scheduler } = await start(space, ["--permit-port-sharing"]);
      const second = await start(space, ["--permit-port-sharing"], port);
      await eventually(() => expect(second.scheduler.log()).toContain("Serving securely"));
      await scheduler.end("SIGKILL");
      await eventually(async () =>
        expect(await codeOf(`https://127.0.0.1:${port}/healthz`)).toBe(200),
      );
    });

    test("without any flag, /metrics is not public", async () => {
      await using space = new Workspace();
      const { metrics } = await start(space, []);
      expect(await codeOf(metrics, {})).toBe(403);
    });

    test("--disabled-metrics and --allow-metric-labels filter /metrics", async () => {
      await using space = new Workspace();
      const { metrics } = await start(space, [
        "--authorization-always-allow-paths=/healthz,/metrics",
        "--disabled-metrics=scheduler_preemption_attempts_total",
        "--allow-metric-labels=scheduler_pending_pods,queue=active,gated",
      ]);
      await eventually(async () => {
        const text = await (await get(metrics)).text();
        expect(text.match(/(?<=^scheduler_pending_pods\{queue=")\w+/gm)?.sort()).toEqual([
          "active",
          "gated",
          "unexpected",
        ]);
        expect(text).not.toContain("scheduler_preemption_attempts_total");
      });
    });

    test("--allow-metric-labels-manifest reads the allowed values from a file", async () => {
      await using space = new Workspace();
      const manifest = space.file("labels", "scheduler_pending_pods,queue: active\n");
      const { metrics } = await start(space, [
        "--authorization-always-allow-paths=/healthz,/metrics",
        `--allow-metric-labels-manifest=${manifest}`,
      ]);
      await eventually(async () => {
        const text = await (await get(metrics)).text();
        const queues = text.match(/(?<=^scheduler_pending_pods\{queue=")\w+/gm);
        expect(queues?.sort()).toEqual(["active", "unexpected"]);
      });
    });

    test("--vmodule raises the verbosity of what it names", async () => {
      await using space = new Workspace();
      const { scheduler } = await start(space, ["--vmodule=none=0,*=5"]);
      const quiet = await start(space, ["--vmodule=none=4"]);
      await api.call("POST", "/api/v1/namespaces/default/pods", {
        metadata: { name: side },
        spec: { containers: [{ name: "a", image: "a" }] },
      });
      await eventually(() => expect(scheduler.log()).toContain(`pod="default/${side}"`));
      expect(quiet.scheduler.log()).not.toMatch(/^I.*pod="default/m);
    });

    test("the values that kubun accepts silently do what it always does", async () => {
      await using space = new Workspace();
      const types = new Set<string | null>();
      await using recorder = Bun.serve({
        hostname: "127.0.0.1",
        port: 0,
        fetch({ headers }) {
          types.add(headers.get("accept")?.split(/[,;]/)[0] ?? null);
          return new Response("", { status: 503 });
        },
      });
      const flags = [
        ...[
          "--profiling=false",
          "--permit-address-sharing",
          "--kube-api-content-type=application/json",
        ],
        "--authorization-always-allow-paths=/*",
      ];
      const { port, scheduler } = await start(space, flags);
      expect(await codeOf(`https://127.0.0.1:${port}/debug/pprof/`)).toBe(404);
      // The server has closed that connection, which keeps its port in TIME_WAIT.
      await scheduler.end("SIGKILL");
      const again = [...schedulerOf(side, port), ...flags, `--master=${recorder.url.origin}`];
      const second = await space.start(again, async () => types.size > 0);
      await eventually(() => expect(second.log()).toContain("Serving securely"));
      expect([...types]).toEqual(["application/json"]);
    });

    test("--logging-format=json writes an object on each line", async () => {
      await using space = new Workspace();
      const { scheduler } = await start(space, ["--logging-format=json"]);
      const entries = scheduler
        .log()
        .split("\n")
        .slice(0, -1)
        .map((line) => JSON.parse(line));
      expect(entries).toContainEqual({
        ts: expect.any(Number),
        caller: expect.any(String),
        msg: expect.stringContaining("Serving securely"),
        v: 0,
      });
    });

    test.each(["text", "json"])("--log-%s-split-stream writes to stdout", async (format) => {
      await using space = new Workspace();
      const port = freePort();
      const onlyStdout = ["sh", "-c", 'exec "$@" 2>/dev/null', "sh"];
      const gate = side === "upstream" ? ["--feature-gates=LoggingAlphaOptions=true"] : [];
      const flags = [`--logging-format=${format}`, `--log-${format}-split-stream`, ...gate];
      const scheduler = await space.start(
        [...onlyStdout, ...schedulerOf(side, port), ...flags],
        `https://127.0.0.1:${port}/healthz`,
      );
      await eventually(() => expect(scheduler.log()).toContain("Serving securely"));
    });

    test("--tls-cipher-suites without RSA key exchange refuses it", async () => {
      await using space = new Workspace();
      const [cert, key] = [`${space.dir}/rsa.crt`, `${space.dir}/rsa.key`];
      const request = "req -x509 -newkey rsa:2048 -noenc -subj /CN=a".split(" ");
      await run(["openssl", ...request, "-out", cert, "-keyout", key]);
      const { port } = await start(space, [
        ...[`--tls-cert-file=${cert}`, `--tls-private-key-file=${key}`],
        "--tls-cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
      ]);
      const client = ["openssl", "s_client", "-tls1_2", "-connect", `127.0.0.1:${port}`, "-cipher"];
      expect((await run([...client, "ECDHE-RSA-AES128-GCM-SHA256"])).code).toBe(0);
      expect((await run([...client, "AES128-GCM-SHA256"])).code).toBe(1);
    });
  });
