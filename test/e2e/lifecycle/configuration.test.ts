// What `up` can be configured with, from its flags and from a ClusterSpec file.
//
// @slow-variants containerd

import { expect, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { exportJWK, SignJWT } from "jose";
import type * as core from "../../../src/api/gen/core/v1.ts";
import { testPki } from "../../../src/testing/certificates.ts";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { TestCluster, until } from "../support/cluster.ts";
import { TestNetwork } from "../support/hosts.ts";
import { BOX, buildBox } from "../support/images.ts";
import { Admin, buildBoxOn, webPod } from "../support/joined.ts";
import { OwnMachine } from "../support/own-machine.ts";

/** An OIDC issuer on loopback, and an ID token of jane from it. */
async function startIssuer() {
  const pki = testPki();
  const keys = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const jwk = { ...(await exportJWK(keys.publicKey)), kid: "k", alg: "ES256", use: "sig" };
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: pki.issue("issuer"),
    fetch: (request): Response =>
      Response.json(
        request.url.endsWith("/keys") ? { keys: [jwk] } : { issuer: url, jwks_uri: `${url}/keys` },
      ),
  });
  const url: string = `https://localhost:${server.port}`;
  const token = await new SignJWT({ sub: "jane", iss: url, aud: "kubun" })
    .setProtectedHeader({ alg: "ES256", kid: "k" })
    .setExpirationTime("10m")
    .sign(keys.privateKey);
  return { url, ca: pki.ca, token, [Symbol.asyncDispose]: () => server.stop(true) };
}

const POLICY =
  "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata, resources: [{resources: [secrets]}]}]}";

async function succeed(cluster: TestCluster, args: string[], cwd?: string): Promise<string> {
  const { code, stdout, stderr } = await cluster.kubun([...args, `--data-dir=${cluster.dataDir}`], {
    cwd,
  });
  if (code !== 0) throw new Error(`${args.join(" ")}: exit code ${code}\n${stdout}${stderr}`);
  return stdout + stderr;
}

const PASSWORD = "correct horse";

/** Whether the last write of the only Secret in etcd's log is encrypted. */
function isEncrypted({ dataDir }: TestCluster): boolean {
  const wal = join(dataDir, "etcd/wal");
  const log = readdirSync(wal)
    .sort()
    .map((file) => readFileSync(join(wal, file), "latin1"))
    .join("");
  expect(log).toContain(btoa(PASSWORD));
  return log.lastIndexOf("k8s:enc:secretbox:") > log.lastIndexOf(btoa(PASSWORD));
}

test("an existing cluster gets audit, OIDC, encryption and another name from one command, and keeps them", async () => {
  await using issuer = await startIssuer();
  await using cluster = await TestCluster.up(["--control-plane-only"]);
  const { dir, dataDir } = cluster;
  await cluster.kubectl(["create", "secret", "generic", "old", `--from-literal=a=${PASSWORD}`]);
  expect(isEncrypted(cluster)).toBe(false);
  writeFileSync(join(dir, "policy.yaml"), POLICY);
  writeFileSync(join(dir, "issuer.crt"), issuer.ca);
  const args = [
    ...["audit-policy-file=policy.yaml", "audit-log-path=data/log/audit.log"],
    ...[
      `oidc-issuer-url=${issuer.url}`,
      "oidc-client-id=kubun",
      "oidc-ca-file=issuer.crt",
      "oidc-signing-algs=ES256",
      "oidc-username-prefix=oidc:",
    ],
  ];
  const up = [
    "up",
    "--detach",
    "--secrets-encryption",
    "--tls-san=api.example.test",
    ...args.map((arg) => `--apiserver-arg=${arg}`),
  ];
  expect(await succeed(cluster, up, dir)).toContain("restarting the control plane");
  expect(isEncrypted(cluster)).toBe(true);

  writeFileSync(join(dir, "printed.yaml"), await succeed(cluster, ["config"]));
  expect(await succeed(cluster, ["up", "--config", join(dir, "printed.yaml")])).toContain(
    "already running",
  );

  await succeed(cluster, ["down"]);
  renameSync(join(dataDir, "pki/encryption.json"), join(dir, "key"));
  await expect(succeed(cluster, ["up", "--detach"])).rejects.toThrow(
    "Secrets can't be read without its key",
  );
  renameSync(join(dir, "key"), join(dataDir, "pki/encryption.json"));
  rmSync(join(dir, "policy.yaml"));
  expect(await succeed(cluster, ["up", "--detach", "--secrets-encryption=false"], "/")).toContain(
    "policy.yaml is missing; using the copy",
  );
  expect(isEncrypted(cluster)).toBe(false);
  expect(
    await cluster.kubectl([
      "--tls-server-name=api.example.test",
      "get",
      "secret",
      "old",
      "-o",
      "jsonpath={.data.a}",
    ]),
  ).toBe(btoa(PASSWORD));

  const asJane = () =>
    fetch(`${cluster.state.server}/api/v1/secrets`, {
      headers: { authorization: `Bearer ${issuer.token}` },
      tls: { ca: readFileSync(join(dataDir, "pki/ca.crt"), "utf8") },
    });
  await until("jane to be known, and refused", async () => (await asJane()).status === 403);
  await until("her request in the audit log", () =>
    readFileSync(join(dataDir, "log/audit.log"), "utf8").includes('"username":"oidc:jane"'),
  );
});

const SPEC = `apiVersion: kubun.dev/v1alpha1
kind: ClusterSpec
networking: { network: none }
apiServer: { bindAddress: local }
nodes: { count: 2, name: box, ip: 198.51.100.2, labels: { tier: edge }, taints: ["spare:PreferNoSchedule"] }
kubelet:
  config: { maxPods: 33 }
proxy:
  args: { metrics-bind-address: "127.0.0.1:10300" }
scheduler:
  config: { profiles: [{ schedulerName: other }] }
addons: { disable: [dns, provisioner], manifests: manifests }
`;

const POD = `{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {schedulerName: other, nodeSelector: {kubernetes.io/hostname: box},
  terminationGracePeriodSeconds: 0, containers: [{name: a, image: "${BOX}", command: [sleep, "600"]}]}}`;

test("a ClusterSpec configures every node, which waits for the user's CNI plugin", async () => {
  await using machine = await OwnMachine.boot();
  const dir = mkdtempSync(join(tmpdir(), "kubun-e2e-"));
  mkdirSync(join(dir, "manifests"));
  writeFileSync(join(dir, "cluster.yaml"), SPEC);
  writeFileSync(join(dir, "manifests/pod.yaml"), "kind: [");
  await using cluster = await TestCluster.up([`--config=${join(dir, "cluster.yaml")}`], {
    machine,
    dir,
  });
  expect(await cluster.start()).toContain("Nodes are NotReady until you install a CNI plugin");
  expect((await cluster.kubun(["status", `--data-dir=${cluster.dataDir}`])).stdout).toContain(
    "manifests/pod.yaml: ",
  );

  const nodes = await until("both kubelets to report", async () => {
    const { items } = await cluster.json<{ items: core.Node[] }>([
      "get",
      "nodes",
      "-l",
      "tier=edge",
    ]);
    return items.every(({ status }) => status?.capacity?.pods === "33") && items;
  });
  expect(
    nodes.map(({ metadata, spec }) => [
      metadata.name,
      spec.taints?.some(({ key }) => key === "spare"),
    ]),
  ).toEqual([
    ["box", true],
    ["box-2", true],
  ]);
  expect(nodes[0]!.status?.addresses).toContainEqual({
    type: "InternalIP",
    address: machine.address,
  });
  expect(await cluster.kubectl(["get", "services,storageclasses", "-A", "-o", "name"])).not.toMatch(
    /kube-dns|storageclass/,
  );
  const listening = await machine.ok(["ss", "-Hltn"]);
  expect(listening).toContain("127.0.0.1:10300");
  expect(listening).toContain("127.0.0.1:6443");
  expect(listening).not.toMatch(/(0\.0\.0\.0|\*|198\.51\.100\.2):6443/);

  const ipam = {
    type: "host-local",
    dataDir: join(dir, "ipam"),
    subnet: nodes[0]!.spec.podCIDR,
    routes: [{ dst: "0.0.0.0/0" }],
  };
  const plugins = [{ type: "bridge", bridge: "cni0", isGateway: true, ipam }];
  mkdirSync(join(cluster.dataDir, "node/cni/net.d"), { recursive: true });
  writeFileSync(
    join(cluster.dataDir, "node/cni/net.d/10-own.conflist"),
    JSON.stringify({ cniVersion: "1.0.0", name: "own", plugins }),
  );
  await buildBox(cluster);
  writeFileSync(join(dir, "manifests/pod.yaml"), POD);
  await until("the pod of the manifest", async () =>
    (await cluster.tryKubectl(["get", "pod", "a"])).stdout.includes("Running"),
  );
  await cluster.kubectl([
    "exec",
    "a",
    "--",
    "sh",
    "-c",
    "nc -w 5 $KUBERNETES_SERVICE_HOST 443 </dev/null",
  ]);
});

test.skipIf(lacks(exhaustive))(
  "in test:all, a worker machine gets the cluster's kubelet settings below its own, and reaches a first node with --node-ip",
  async () => {
    await using network = await TestNetwork.create();
    const [one, two] = [await network.host("one"), await network.host("two")];
    const config = {
      apiVersion: "kubelet.config.k8s.io/v1beta1",
      kind: "KubeletConfiguration",
      maxPods: 33,
      kubeReserved: { cpu: "1m" },
    };
    writeFileSync(join(one.dir, "kubelet.json"), JSON.stringify(config));
    await one.sh(
      `kubun up --name dev --detach --node-ip ${one.address} --kubelet-arg config=${one.dir}/kubelet.json`,
    );
    rmSync(join(one.dir, "kubelet.json"));
    const admin = new Admin(one);
    await two.sh(
      `${await admin.joinLine()} --kubelet-arg max-pods=44 --node-label tier=edge --node-taint spare:PreferNoSchedule`,
    );
    const fields =
      "{range .items[*]}{.status.capacity.pods} {.status.allocatable.cpu} {.metadata.labels.tier} {.spec.taints[0].key};{end}";
    expect(await admin.kubectl("get", "nodes", "-o", `jsonpath=${fields}`)).toMatch(
      /^33 \d*999m {2};44 \d*999m edge spare;$/,
    );
    await Promise.all([buildBoxOn(one), buildBoxOn(two)]);
    await admin.apply(webPod("one", "one"), webPod("two", "two"));
    await admin.untilPodsReady();
    const urlOf = async (pod: string) =>
      `http://${await admin.kubectl("get", "pod", pod, "-o", "jsonpath={.status.podIP}")}:8080`;
    expect([
      await admin.fetchFrom("one", await urlOf("two")),
      await admin.fetchFrom("two", await urlOf("one")),
    ]).toEqual([["two"], ["one"]]);
  },
);
