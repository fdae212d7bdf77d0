// Tests that a failed join names its cause, and that a machine behind NAT is still usable.
//
// @long
// @reads src/cluster/join/ src/cluster/credentials/tokens/ src/cmd/cluster/join.ts
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { fakeClocks } from "../../../scripts/tests/debian.ts";
import { issueCertificate } from "../../../src/platform/crypto/certificate.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { until } from "../support/cluster.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { Admin, buildBoxOn, webPod } from "../support/joined.ts";

let network: TestNetwork;
let first: TestHost;
let remote: TestHost;
let admin: Admin;
let line: string;

beforeAll(async () => {
  network = await TestNetwork.create();
  [first, remote] = await Promise.all([
    network.host("first"),
    network.host("remote", { subnet: 1, behindNat: true }),
  ]);
  admin = new Admin(first);
  await first.sh("kubun up --name test --detach");
  line = await admin.joinLine();
});

afterAll(() => network?.[Symbol.asyncDispose]());

/**
 * Returns the error of a join that must fail. It must leave nothing on its machine, and no Node.
 */
async function refusal(command: string): Promise<string> {
  const { code, stderr } = await remote.run(["sh", "-c", command]);
  expect(code, stderr).not.toBe(0);
  expect(
    await remote.sh(
      "ls /var/lib /run /sys/class/net; nft list tables; cat /proc/sys/net/ipv4/ip_forward",
    ),
  ).not.toMatch(/kubun|kb-|^1$/m);
  expect(await admin.kubectl("get", "nodes", "-o", "name")).toBe("node/first");
  return stderr;
}

test("an expired token", async () => {
  const short = await admin.joinLine("--ttl 1s");
  await until(
    "the token to expire",
    async () => (await first.sh("kubun token list")).trim().split("\n").length === 2,
  );
  expect(await refusal(short)).toMatch(/the token \w{6} expired at 20/);
});

test("a revoked token", async () => {
  const revoked = await admin.joinLine("--description spare");
  const [, id] = /^(\w{6}) .* spare/m.exec(await first.sh("kubun token list"))!;
  await first.sh(`kubun token revoke ${id}`);
  expect(await refusal(revoked)).toContain(`the token ${id} was revoked`);
});

test("the token of a cluster with another CA", async () => {
  expect(await refusal(line.replace(/[0-9a-f]{64}/, "0".repeat(64)))).toContain(
    "is not the one that the token pins",
  );
});

test("the name of an existing node", async () => {
  expect(await refusal(`${line} --node-name first`)).toContain(
    "the cluster already has a node named first",
  );
});

test.skipIf(lacks(["libfaketime", fakeClocks.some(existsSync)]))("a skewed clock", async () => {
  const skewed = `LD_PRELOAD=${fakeClocks.find(existsSync)} FAKETIME=-3h DONT_FAKE_MONOTONIC=1 ${line}`;
  expect(await refusal(skewed)).toContain(
    "this machine's clock is 3 hours behind the API server's",
  );
});

test("a blocked API port", async () => {
  await first.sh(
    `nft 'add table ip block; add chain ip block in { type filter hook input priority 0; }; add rule ip block in iif eth0 tcp dport 6443 reject'`,
  );
  expect(await refusal(line)).toContain("no firewall blocks TCP port 6443");
  await first.sh("nft delete table ip block");
});

test("a node that fails to start", async () => {
  // An `ip` that refuses to create the bridge.
  await remote.sh(
    `printf '#!/bin/sh\\ncase "$*" in *batch*) in=$(cat); case "$in" in *"link add kb-"*) echo broken >&2; exit 1;; esac; echo "$in" | PATH=\${PATH#*:} ip "$@"; exit;; esac\\nPATH=\${PATH#*:} exec ip "$@"' >../bin/ip; chmod +x ../bin/ip`,
  );
  expect(await refusal(line).finally(() => remote.sh("rm ../bin/ip"))).toContain("broken");
});

test("behind NAT, the join names the overlay's and the kubelet's ports, and logs, exec and port-forward work", async () => {
  const printed = await remote.sh(`${line} --node-label disk=ssd`);
  expect(printed).toContain("the overlay needs UDP port 8472");
  expect(printed).toContain(`a firewall or NAT blocks TCP ${remote.address}:10250`);
  await buildBoxOn(remote);
  await admin.apply(webPod("web", "remote"));
  await admin.untilPodsReady();
  expect(await until("the log", () => admin.kubectl("logs", "web"))).toBe("serving");
  expect(await admin.kubectl("exec", "web", "--", "cat", "/www/large")).toHaveLength(1_000_000);
  // The pod prints its line before it listens.
  await eventually(async () =>
    expect(
      await admin.kubectl("get", "--raw", "/api/v1/namespaces/default/pods/web:8080/proxy/"),
    ).toBe("web"),
  );
  const forward =
    "kubectl port-forward web 8080 >/dev/null & curl -sS --retry 60 --retry-delay 1 --retry-connrefused 127.0.0.1:8080; kill $!";
  expect(await first.sh(forward)).toBe("web\n");
  // More at once than the node keeps idle.
  const requests = Array.from(
    { length: 8 },
    () => 'kubectl exec web -- sleep 1 & pids="$pids $!"',
  ).join("\n");
  await first.sh(`${requests}\nfor pid in $pids; do wait $pid; done`);
  expect(await admin.kubectl("get", "nodes", "-l", "disk=ssd", "-o", "name")).toBe("node/remote");
});

test("the API server calls a webhook behind NAT", async () => {
  const validity = {
    notBefore: new Date(Date.now() - 3_600_000),
    notAfter: new Date(Date.now() + 3_600_000),
  };
  const ca = issueCertificate({ commonName: "hook-ca", isCa: true, ...validity });
  const tls = issueCertificate(
    { commonName: "hook", hosts: ["hook.default.svc"], usages: ["serverAuth"], ...validity },
    ca,
  );
  const server = `Bun.serve({ port: 8443, tls: ${JSON.stringify(tls)}, async fetch(request) {
    const { request: { uid }, ...review } = await request.json();
    return Response.json({ ...review, response: { uid, allowed: false, status: { message: "refused on " + process.env.HOSTNAME } } });
  } })`;
  const containers = [
    { name: "hook", image: "kubun.dev/bun", imagePullPolicy: "IfNotPresent", args: ["-e", server] },
  ];
  const hook = {
    name: "hook.kubun.dev",
    clientConfig: { service: { namespace: "default", name: "hook" }, caBundle: btoa(ca.cert) },
    rules: [
      { operations: ["CREATE"], apiGroups: [""], apiVersions: ["v1"], resources: ["secrets"] },
    ],
    admissionReviewVersions: ["v1"],
    sideEffects: "None",
  };
  await admin.apply(
    webPod("hook", "remote", { runtimeClassName: "bun", containers }),
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "hook" },
      spec: { selector: { app: "hook" }, ports: [{ port: 443, targetPort: 8443 }] },
    },
    {
      apiVersion: "admissionregistration.k8s.io/v1",
      kind: "ValidatingWebhookConfiguration",
      metadata: { name: "hook" },
      webhooks: [hook],
    },
  );
  await admin.untilPodsReady();
  await until("the webhook's answer", async () =>
    (await first.run(["kubectl", "create", "secret", "generic", "a"])).stderr.includes(
      "refused on hook",
    ),
  );
});

test("a worker holds three certificates of its own, and neither a CA key nor the token", async () => {
  const secret = /--token \w+\.(\w+)/.exec(line)![1];
  const found = await remote.sh(
    `cd /var/lib/kubun/join; grep -rlE 'PRIVATE KEY|${secret}' cluster.json log node/pki /proc/[0-9]*/environ | sort`,
  );
  expect(found).toBe(
    ["agent-client", "kubelet-client", "kubelet-server"]
      .map((name) => `node/pki/${name}.pem\n`)
      .join(""),
  );
  // cat fails for a process that exits after the shell has listed it.
  const commandLines = await remote.sh("cat /proc/[0-9]*/cmdline || true");
  expect(commandLines).toContain("--detached-child");
  expect(commandLines).not.toContain(secret!);
});
