// Proxies, resolvers and kubeconfigs as the machines of companies and laptops have them.
//
// @long
// @reads src/platform/runtime/ src/dns/ src/cluster/addons/dns.ts
// @reads src/cluster/addons/dns-program.ts src/cluster/credentials/kubeconfig/
import { describe, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { program, TestCluster, until } from "../support/cluster.ts";
import { OwnMachine } from "../support/own-machine.ts";

/** Logs the first line of each request in /run/proxy.log, and refuses all of them. */
const PROXY = `
const { appendFileSync, writeFileSync } = require("node:fs");
writeFileSync("/run/proxy.log", "");
const data = (socket, bytes) => {
  appendFileSync("/run/proxy.log", bytes.toString().split("\\r\\n")[0] + "\\n");
  socket.end("HTTP/1.1 503 No\\r\\nContent-Length: 0\\r\\nConnection: close\\r\\n\\r\\n");
};
Bun.listen({ hostname: "127.0.0.1", port: 3128, socket: { data } });
console.log("serves");
`;

/**
 * Answers every question for an IPv4 address with the last argument, at the address of the one
 * before.
 */
const RESOLVER = `
const { decode, encode } = require("dns-packet");
const [host, address] = process.argv.slice(-2);
const data = (socket, message, port, from) => {
  const { id, questions } = decode(message);
  const answers = questions.filter((q) => q.type === "A").map(({ name }) => ({ type: "A", name, ttl: 60, data: address }));
  socket.send(encode({ type: "response", id, questions, answers }), port, from);
};
await Bun.udpSocket({ hostname: host, port: 53, socket: { data } });
console.log("serves");
`;

const pod = (name: string, more: object = {}) =>
  JSON.stringify({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name },
    spec: {
      runtimeClassName: "bun",
      terminationGracePeriodSeconds: 0,
      containers: [
        {
          name: "c",
          image: "kubun.dev/bun",
          args: [
            "-e",
            "console.log('here'); Bun.serve({ port: 8080, fetch: () => new Response('page') })",
          ],
          ...more,
        },
      ],
    },
  });

describe("surroundings", () => {
  test("a proxy is used for external images, and for nothing within the cluster", async () => {
    await using machine = await OwnMachine.boot();
    await machine.serve([process.execPath, "-e", PROXY]);
    const names = ["HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY"].flatMap((name) => [
      name,
      name.toLowerCase(),
    ]);
    // NO_PROXY as people have it: it says nothing of pods.
    const environment = [
      ...names.map((name) => `${name}=http://127.0.0.1:3128`),
      "NO_PROXY=.corp.test,localhost",
    ];
    await using cluster = await TestCluster.up([], {
      machine,
      program: ["env", ...environment, ...program],
    });
    const httpGet = { path: "/", port: 8080 };
    const probes = { readinessProbe: { httpGet, periodSeconds: 1 }, livenessProbe: { httpGet } };
    await cluster.kubectl(["create", "-f", "-"], { stdin: pod("web", probes) });
    await cluster.kubectl(["wait", "--for=condition=Ready", "pod/web", "--timeout=100s"]);
    // A hook runs once, and its own container may not listen yet.
    const host = await cluster.kubectl(["get", "pod", "web", "-o", "jsonpath={.status.podIP}"]);
    await cluster.kubectl(["create", "-f", "-"], {
      stdin: pod("hooked", { lifecycle: { postStart: { httpGet: { ...httpGet, host } } } }),
    });
    await cluster.kubectl(["wait", "--for=condition=Ready", "pod/hooked", "--timeout=100s"]);
    expect(await cluster.kubectl(["logs", "web"])).toBe("here\n");
    expect(await cluster.kubectl(["exec", "web", "--", "bun", "-e", "console.log('ran')"])).toBe(
      "ran\n",
    );
    expect(
      await cluster.kubectl(["get", "--raw", "/api/v1/namespaces/default/pods/web:8080/proxy/"]),
    ).toBe("page");
    expect(await machine.ok(["cat", "/run/proxy.log"])).toBe("");
    await cluster.kubectl(["run", "outside", "--image=registry.test/some/image:1"]);
    await cluster.kubectl(["run", "local", "--image=127.0.0.1:5000/some/image:1"]);
    await cluster.kubectl(["run", "near", "--image=registry.corp.test/some/image:1"]);
    const waiting = [
      "get",
      "pods",
      "-o",
      "jsonpath={.items[*].status.containerStatuses[*].state.waiting.reason}",
    ];
    await until(
      "all pulls to fail",
      async () =>
        (await cluster.kubectl(waiting)).split(" ").filter((r) => /Pull/.test(r)).length === 3,
    );
    const asked = (await machine.ok(["cat", "/run/proxy.log"])).trim().split("\n");
    expect(new Set(asked)).toEqual(new Set(["CONNECT registry.test:443 HTTP/1.1"]));
  });

  test("pods get answers from whatever resolvers the machine has at the time", async () => {
    await using machine = await OwnMachine.boot();
    const shell = (script: string) => machine.ok(["sh", "-c", script]);
    const link = async () =>
      /inet6 (fe80::[^/]+)\/64 scope link \n/.exec(
        await machine.ok(["ip", "-6", "addr", "show", "dev", "eth0"]),
      )?.[1];
    const zoned = `${await until("an address of eth0's link", link)}%eth0`;
    await machine.serve([process.execPath, "-e", RESOLVER, "::1", "203.0.113.1"]);
    await machine.serve([process.execPath, "-e", RESOLVER, zoned, "203.0.113.2"]);
    await shell("touch /run/resolv.conf; mount --bind /run/resolv.conf /etc/resolv.conf");
    await using cluster = await TestCluster.up([], { machine });
    await cluster.kubectl(["create", "-f", "-"], { stdin: pod("client") });
    await cluster.kubectl(["wait", "--for=condition=Ready", "pod/client", "--timeout=100s"]);
    const lookUp =
      "console.log(await require('node:dns').promises.resolve4('www.example.test').catch((e) => e.code))";
    const answer = () => cluster.kubectl(["exec", "client", "--", "bun", "-e", lookUp]);
    expect(await answer()).toContain("SERVFAIL");
    // No server listens on the first of the two.
    for (const [servers, address] of [
      ["198.51.100.9 ::1", "203.0.113.1"],
      [zoned, "203.0.113.2"],
    ] as const) {
      await shell(`printf 'nameserver %s\\n' ${servers} > /etc/resolv.conf`);
      await until(`the answer of ${servers}`, async () => (await answer()).includes(address));
    }
  });

  test("clusters stand beside others in a kubeconfig, and leave it when they are deleted", async () => {
    await using machine = await OwnMachine.boot();
    const dir = mkdtempSync(join(tmpdir(), "kubun-kubeconfig-"));
    const file = join(dir, "config");
    const theirs =
      "apiVersion: v1\nkind: Config\ncontexts:\n- name: prod # not mine\n  context:\n    cluster: prod\n";
    writeFileSync(file, theirs);
    try {
      await using one = await TestCluster.up(["--control-plane-only"], { machine });
      {
        await using two = await TestCluster.up(["--control-plane-only", "--port=0"], { machine });
        const env = { KUBECONFIG: `${one.kubeconfig}:${two.kubeconfig}` };
        const names = (await one.kubectl(["config", "get-contexts", "-o", "name"], { env }))
          .trim()
          .split("\n");
        expect(names).toHaveLength(2);
        const uid = ["get", "namespace", "kube-system", "-o", "jsonpath={.metadata.uid}"];
        const uids = await Promise.all(
          names.map((name) => one.kubectl(["--context", name, ...uid], { env })),
        );
        expect(new Set(uids)).toEqual(new Set([await one.kubectl(uid), await two.kubectl(uid)]));
        // Both run already: this only writes them to one more file.
        for (const cluster of [one, two])
          await cluster.kubun([
            "up",
            "--detach",
            `--data-dir=${cluster.dataDir}`,
            `--kubeconfig=${file}`,
          ]);
        const all = await one.kubectl(["config", "get-contexts", "-o", "name"], {
          env: { KUBECONFIG: file },
        });
        expect(all.trim().split("\n").sort()).toEqual([...names, "prod"].sort());
        expect(await one.kubectl(uid, { env: { KUBECONFIG: file } })).toBe(await two.kubectl(uid));
      }
      const left = await one.kubectl(["config", "get-contexts", "-o", "name"], {
        env: { KUBECONFIG: file },
      });
      expect(left.trim().split("\n")).toHaveLength(2);
      expect(readFileSync(file, "utf8")).toContain("- name: prod # not mine\n");
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  });
});
