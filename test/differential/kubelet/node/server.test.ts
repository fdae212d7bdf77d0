// The answers of the kubelet API, also to requests that are wrong or forbidden.
//
// @peers upstream
// @long
// @reads src/kubelet/server/ src/kubelet/cri/log-format.ts
import { expect } from "bun:test";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { isNotFound } from "../../../../src/api/status.ts";
import { eventually, until } from "../../../../src/testing/until.ts";
import type { Side } from "../kubelets.ts";
import { podTarget, type Subject, testBoth } from "./both.ts";

/** The file has a network namespace of its own. */
const PORT = 10_250;
const LOGS = "/containerLogs/default/p/c";

/** Returns the status code and the body of "METHOD PATH". */
type Ask = (request: string, init?: BunFetchRequestInit) => Promise<string>;

async function serve({ server, dir, start }: Subject): Promise<[Side, Ask]> {
  const pair = server.pki.leaf({ name: "kubelet", commonName: "kubelet", hosts: ["127.0.0.1"] });
  const file = (name: string, text: string): string => {
    writeFileSync(join(dir, name), text);
    return join(dir, name);
  };
  const side = await start(
    {},
    {
      ours: { serving: { host: "127.0.0.1", port: PORT, tls: { ...pair, clientCa: server.ca } } },
      upstream: {
        enableServer: true,
        address: "127.0.0.1",
        port: PORT,
        tlsCertFile: file("cert", pair.cert),
        tlsPrivateKeyFile: file("key", pair.key),
        authentication: { x509: { clientCAFile: file("ca", server.ca) } },
      },
    },
  );
  const ask: Ask = async (request, init) => {
    const [method, path] = request.split(" ");
    const tls = { ca: server.ca, ...server.admin };
    const response = await fetch(`https://127.0.0.1:${PORT}${path}`, { method, tls, ...init });
    return `${response.status} ${await response.text()}`;
  };
  await eventually(() => ask("GET /healthz"));
  return [side, ask];
}

function writeLog({ runtime }: Side, uid: string, text: string): void {
  const { logPath } = runtime.containersOf(uid)[0]!.status;
  mkdirSync(dirname(logPath), { recursive: true });
  writeFileSync(logPath, text);
}

testBoth("nodes/proxy does not grant statistics, metrics and the node's logs", async (subject) => {
  const { server } = subject;
  const [, ask] = await serve(subject);
  const apiGroup = "rbac.authorization.k8s.io";
  const metadata = { name: "proxy" };
  await server.call("POST", `/apis/${apiGroup}/v1/clusterroles`, {
    metadata,
    rules: [{ apiGroups: [""], resources: ["nodes/proxy"], verbs: ["get"] }],
  });
  await server.call("POST", `/apis/${apiGroup}/v1/clusterrolebindings`, {
    metadata,
    roleRef: { apiGroup, kind: "ClusterRole", name: "proxy" },
    subjects: [{ kind: "User", name: "u" }],
  });
  const tls = { ca: server.ca, ...server.pki.leaf({ name: "u", commonName: "u" }) };
  for (const path of ["/pods", "/configz", "/runningpods/"])
    expect(await ask(`GET ${path}`, { tls })).toStartWith("200 ");
  const subresources = { "/stats/summary": "stats", "/%6detrics": "metrics", "/logs/": "log" };
  for (const [path, subresource] of Object.entries(subresources))
    expect(await ask(`GET ${path}`, { tls })).toBe(
      `403 Forbidden (user=u, verb=get, resource=nodes, subresource(s)=[${subresource}])\n`,
    );
});

testBoth("wrong requests get their errors", async (subject) => {
  const [, ask] = await serve(subject);
  await subject.run({ name: "p" });
  const answers = {
    "GET /%zz": "400 400 Bad Request",
    "GET /pods/x": "404 404: Page Not Found",
    [`GET ${LOGS}/x`]: "404 404: Page Not Found",
    [`GET ${LOGS}?stream=x`]: "422 ",
    "GET /exec/default": "404 404: Page Not Found",
    "GET /exec/default/p/c": "400 you must specify at least 1 of stdin, stdout, stderr",
    "GET /exec/default/x/c?output=1": "404 pod does not exist",
    "GET /exec/default/p/x?output=1": '500 container not found ("x")',
    "GET /portForward/default/p/other-uid": "404 pod not found",
    "POST /run/default/p/c?cmd=false": "500 command 'false' exited with 1: ",
  };
  for (const [request, answer] of Object.entries(answers))
    expect(`${request}: ${await ask(request)}`).toStartWith(`${request}: ${answer}`);
  const headers = {
    connection: "Upgrade",
    upgrade: "websocket",
    "sec-websocket-version": "13",
    "sec-websocket-key": btoa("sixteen bytes..."),
  };
  for (const query of ["", "?port=", "?port=x", "?port=0", "?port=70000"])
    expect(await ask(`GET /portForward/default/p${query}`, { headers })).toMatch(/^400 .*port/);
});

testBoth("timestamps have one width, and Docker's log format is read", async (subject) => {
  const [side, ask] = await serve(subject);
  const { uid } = (await subject.run({ name: "p" })).metadata;
  writeLog(
    side,
    uid!,
    "2026-01-02T03:04:05.12Z stdout F a\n2026-01-02T05:04:06+02:00 stderr F b\n",
  );
  expect(await ask(`GET ${LOGS}?timestamps=true`)).toBe(
    "200 2026-01-02T03:04:05.120000000Z a\n2026-01-02T05:04:06.000000000+02:00 b\n",
  );
  expect(await ask(`GET ${LOGS}?tail=1&tailLines=2`)).toBe("200 b\n");
  const record = (log: string): string =>
    `${JSON.stringify({ log, stream: "stdout", time: "2026-01-02T03:04:05Z" })}\n`;
  writeLog(side, uid!, ["a", "b\n", "c\n"].map(record).join(""));
  expect(await ask(`GET ${LOGS}`)).toBe("200 ab\nc\n");
  expect(await ask(`GET ${LOGS}?tailLines=1`)).toBe("200 c\n");
});

testBoth("a name means the new pod while one that was deleted by force stops", async (subject) => {
  const [side, ask] = await serve(subject);
  const lifecycle = { preStop: { sleep: { seconds: 600 } } };
  const containers = [{ name: "c", image: "app:1", lifecycle }];
  const old = await subject.run({ name: "p" }, { containers, terminationGracePeriodSeconds: 600 });
  writeLog(side, old.metadata.uid!, "2026-01-02T03:04:05Z stdout F old\n");
  await subject.api.delete(podTarget("p"), { gracePeriodSeconds: 0 });
  await until("its deletion", () => subject.pod("p").then(() => false, isNotFound));
  const { uid } = (await subject.run({ name: "p" })).metadata;
  writeLog(side, uid!, "2026-01-02T03:04:05Z stdout F new\n");
  expect(await ask(`GET ${LOGS}`)).toBe("200 new\n");
  expect(await ask("GET /pods")).not.toContain(old.metadata.uid!);
});

testBoth("/healthz has the check device-plugin", async (subject) => {
  const [, ask] = await serve(subject);
  await eventually(async () =>
    expect(await ask("GET /healthz?verbose")).toBe(
      "200 [+]ping ok\n[+]log ok\n[+]syncloop ok\n[+]device-plugin ok\nhealthz check passed\n",
    ),
  );
  expect(await ask("GET /healthz/device-plugin")).toBe("200 ok");
});
