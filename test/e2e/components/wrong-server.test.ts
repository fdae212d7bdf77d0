// Gives each component a wrong port, CA or credential, and reads its log at the default verbosity.
//
// @long
// @reads src/client/leaderelection.ts src/client/informer.ts src/client/etcd/ src/platform/failure-log.ts src/platform/http/request-error.ts
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { TestCsiDriver } from "../../../src/testing/csi-driver.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { eventually } from "../../../src/testing/until.ts";
import { ok, program, TestCluster } from "../support/cluster.ts";
import { ComponentProcess } from "../support/component-process.ts";

let cluster: TestCluster;
let servers: ComponentProcess[] = [];
let ports: Record<"api" | "etcd" | "closed", number>;
let driver: TestCsiDriver;
let runs = 0;

const file = (name: string): string => join(cluster.dir, name);
const pki = (name: string): string => join(cluster.dataDir, "pki", name);

/** @param line its $DIR is the test's directory */
function start(line: string): ComponentProcess {
  const command = [
    "env",
    "NODE_NAME=a",
    ...program,
    ...line.replaceAll("$DIR", cluster.dir).split(" "),
  ];
  const started = new ComponentProcess({ name: line, command, probes: [] }, file(`${runs++}.log`));
  started.start();
  return started;
}

async function expectLine(line: string, port: number, cause: RegExp): Promise<void> {
  const component = start(line);
  try {
    await eventually(() => expect(component.log()).toMatch(cause));
    expect(component.log()).toContain(`127.0.0.1:${port}`);
  } finally {
    await component.end("SIGKILL");
  }
}

beforeAll(async () => {
  cluster = await TestCluster.up(["--control-plane-only"]);
  const api = Number(/server: .*:(\d+)/.exec(readFileSync(cluster.kubeconfig, "utf8"))![1]);
  ports = { api, etcd: await freePort(), closed: await freePort() };
  for (const name of ["etcd", "other"])
    await ok(
      `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=${name} -addext subjectAltName=IP:127.0.0.1 -keyout ${file(`${name}.key`)} -out ${file(`${name}.crt`)}`.split(
        " ",
      ),
    );
  writeFileSync(file("net.json"), '{"Network": "10.244.0.0/16", "Backend": {"Type": "host-gw"}}');
  driver = await TestCsiDriver.start(cluster.dir);
  const url = `https://127.0.0.1:${ports.etcd}`;
  servers = [
    start(
      `etcd --data-dir=$DIR/store --listen-client-urls=${url} --advertise-client-urls=${url} --cert-file=$DIR/etcd.crt --key-file=$DIR/etcd.key --trusted-ca-file=$DIR/etcd.crt --client-cert-auth`,
    ),
    start(
      "cri-runtime --root=$DIR/cri --state=$DIR/state --address=$DIR/cri.sock --cni-conf-dir=$DIR/cni",
    ),
  ];
});
afterAll(async () => {
  for (const server of servers) await server.end("SIGTERM");
  await driver?.[Symbol.asyncDispose]();
  await cluster?.[Symbol.asyncDispose]();
});

function writeKubeconfig(port: number, ca: string, user: object): void {
  const kubeconfig = {
    "current-context": "a",
    contexts: [{ name: "a", context: { cluster: "a", user: "a" } }],
    clusters: [
      { name: "a", cluster: { server: `https://127.0.0.1:${port}`, "certificate-authority": ca } },
    ],
    users: [{ name: "a", user }],
  };
  writeFileSync(file("wrong"), JSON.stringify(kubeconfig));
}

const KUBECONFIG = "--kubeconfig=$DIR/wrong";
const apiClients: readonly string[] = [
  `kube-controller-manager ${KUBECONFIG} --secure-port=0`,
  `kube-scheduler ${KUBECONFIG} --secure-port=0`,
  `kube-scheduler --leader-elect=false ${KUBECONFIG} --secure-port=0`,
  `kubelet ${KUBECONFIG} --root-dir=$DIR/kubelet --pod-logs-dir=$DIR/logs --container-runtime-endpoint=unix://$DIR/cri.sock`,
  `kube-proxy ${KUBECONFIG}`,
  `kube-dns ${KUBECONFIG} --listen=127.0.0.1:5353`,
  `gateway ${KUBECONFIG} --advertise-address=127.0.0.1`,
  "flannel --kube-subnet-mgr --kubeconfig-file=$DIR/wrong --net-config-path=$DIR/net.json",
  `kubun-provisioner ${KUBECONFIG}`,
  `csi-controller ${KUBECONFIG} --csi-address=$DIR/csi.sock`,
  `simulate ${KUBECONFIG}`,
  ...["node", "kube-controllers", "felix", "bgp"].map((name) => `calico ${name} ${KUBECONFIG}`),
];

const mistakes = ["port", "CA", "credential"] as const;
const causes = {
  port: /refused/i,
  CA: /unknown authority|self signed/,
  credential: /Unauthorized|client certificate/,
};

for (const mistake of mistakes) {
  for (const line of apiClients)
    test(`${line.split(/ --kubeconfig/)[0]} names a wrong ${mistake} of the API server`, async () => {
      const port = mistake === "port" ? ports.closed : ports.api;
      writeKubeconfig(port, mistake === "CA" ? file("other.crt") : pki("ca.crt"), {
        token: "wrong",
      });
      await expectLine(line, port, causes[mistake]);
    });

  for (const name of ["kube-apiserver", "flannel"])
    test(`${name} names a wrong ${mistake} of etcd`, async () => {
      const port = mistake === "port" ? ports.closed : ports.etcd;
      const ca = mistake === "CA" ? "other" : "etcd";
      const tls = `--etcd-cafile=$DIR/${ca}.crt --etcd-certfile=$DIR/other.crt --etcd-keyfile=$DIR/other.key`;
      const flags =
        name === "flannel"
          ? "--etcd-endpoints"
          : `--cert-dir=$DIR/certs --service-account-issuer=https://a --service-account-key-file=${pki("sa.pub")} --service-account-signing-key-file=${pki("sa.key")} --etcd-servers`;
      await expectLine(`${name} ${flags}=https://127.0.0.1:${port} ${tls}`, port, causes[mistake]);
    });
}

test("a client key that does not match its certificate is named", async () => {
  writeKubeconfig(ports.api, pki("ca.crt"), {
    "client-certificate": file("etcd.crt"),
    "client-key": file("other.key"),
  });
  await expectLine(
    `kube-scheduler ${KUBECONFIG} --secure-port=0`,
    ports.api,
    /private key does not match/,
  );
});
