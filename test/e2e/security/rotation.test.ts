// `kubun rotate` on one machine and on several, with pods running, and killed on the way.
//
// @needs cpu
// @slow-variants containerd
import { describe, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { certificatesIn } from "../../../src/platform/crypto/certificate.ts";
import { containers, exhaustive, hosts, lacks } from "../../../src/testing/needs.ts";
import { until } from "../support/cluster.ts";
import {
  FAILOVER,
  killKubun,
  problemsOf,
  SETTLE,
  statusOf,
  untilHealthy,
} from "../support/control-plane-hosts.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { Admin, buildBoxOn, webPod } from "../support/joined.ts";

const TIMEOUT = 2_400_000;
const ROTATE = "kubun rotate --grace-period 1s";
const PKI = "/var/lib/kubun/clusters/dev/pki";
const ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";

const poll = <T>(what: string, probe: () => Promise<T | false>): Promise<T> =>
  until(what, probe, FAILOVER);
const rotate = (host: TestHost, flags = ""): Promise<string> =>
  host.sh(`${ROTATE} ${flags}`, { timeout: TIMEOUT / 2 });

async function refusal(host: TestHost, script: string): Promise<string> {
  const { code, stderr } = await host.run(["sh", "-c", script], { timeout: SETTLE });
  expect(code).toBe(2);
  return stderr;
}

/** Kills the command soon after it has printed this text. */
const killRotationAt = (host: TestHost, text: string): Promise<string> =>
  host.sh(
    `: >out; ${ROTATE} >out 2>&1 & until grep -q '${text}' out; do kill -0 $! || { cat out; exit 1; }; sleep 0.2; done; sleep 0.2; kill -KILL $!`,
    {
      timeout: TIMEOUT / 2,
    },
  );

/** The HTTP status for a client that has loaded the CA before the rotation. */
const statusFor = (host: TestHost, credentials: string, server = "127.0.0.1"): Promise<string> =>
  host.sh(
    `curl -sS --noproxy '*' -o /dev/null -w '%{http_code}' --cacert old/ca.crt ${credentials} https://${server}:6443/api`,
  );

const bearer = (token: string): string => `-H 'Authorization: Bearer ${token}'`;

/**
 * Creates pods, Secrets, credentials and a backup. Returns the check of what a rotation has to make
 * of them.
 */
async function populate(
  admin: Admin,
  nodes: readonly string[],
): Promise<(servers?: readonly string[]) => Promise<void>> {
  const { host } = admin;
  const annotations = { "kubernetes.io/service-account.name": "default" };
  await admin.apply(
    ...nodes.map((node) => webPod(node, node)),
    {
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name: "password" },
      immutable: true,
      stringData: { value: "swordfish" },
    },
    {
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name: "legacy", annotations },
      type: "kubernetes.io/service-account-token",
    },
  );
  await admin.untilPodsReady();
  const inPods = (file: string) =>
    Promise.all(nodes.map((pod) => admin.kubectl("exec", pod, "--", "cat", `${ACCOUNT}/${file}`)));
  const tokens = async () => [
    atob(await admin.kubectl("get", "secret/legacy", "-o=jsonpath={.data.token}")),
    ...(await inPods("token")),
  ];
  const containerIds = () =>
    admin.kubectl("get", "pods", "-o=jsonpath={..containerID} {..restartCount}");
  const joinToken = /--token (\w+\.\w+)/.exec(await admin.joinLine())![1]!;
  const old = [
    "--cert old/admin.crt --key old/admin.key",
    ...[joinToken, ...(await tokens())].map(bearer),
  ];
  const before = await containerIds();
  await host.sh(`cp -r ${PKI} old; kubun backup before.kubun`);
  for (const credentials of old) expect(await statusFor(host, credentials)).toBe("200");

  return async (servers = ["127.0.0.1"]) => {
    for (const server of servers)
      for (const credentials of old) expect(await statusFor(host, credentials, server)).toBe("401");
    const ca = (await host.sh(`cat ${PKI}/ca.crt`)).trim();
    expect(certificatesIn(ca)).toHaveLength(1);
    await poll("the new CA in pods", async () =>
      (await inPods("ca.crt")).every((text) => text === ca),
    );
    for (const token of await tokens()) expect(await statusFor(host, bearer(token))).toBe("200");
    expect(await admin.kubectl("--certificate-authority=old/ca.crt", "get", "--raw=/livez")).toBe(
      "ok",
    );
    expect(await containerIds()).toBe(before);
    expect(await admin.kubectl("get", "secrets", "-A", "-o=jsonpath={..data.value}")).toBe(
      btoa("swordfish"),
    );
    expect(
      await host.sh(
        `cd old; for file in $(find . -type f); do ! cmp -s $file ${PKI}/$file || echo $file; done`,
      ),
    ).toBe("");
    const published = await admin.kubectl("get", "configmaps", "-A", "-o=jsonpath={..data}");
    for (const line of (await host.sh("sed -sn 2p old/ca.crt old/front-proxy/ca.crt"))
      .trim()
      .split("\n"))
      expect(published).not.toContain(line);
    expect(published).not.toContain("rotation");
    await poll("a healthy cluster", async () => (await statusOf(host)).ready);
  };
}

async function expectBackupRestores(from: TestHost, to: TestHost): Promise<void> {
  await to.sh(
    `kubun restore ${from.home}/before.kubun --name earlier; kubun up --name earlier --detach --control-plane-only`,
  );
  expect(await new Admin(to).kubectl("get", "secret/password", "-o=jsonpath={.data.value}")).toBe(
    btoa("swordfish"),
  );
}

describe.skipIf(lacks(...containers, ...hosts, "kubectl", "curl", "nft"))("a rotation", () => {
  test(
    "on one machine replaces every key and keeps the containers, also after a kill",
    async () => {
      await using network = await TestNetwork.create();
      const one = await network.host("one");
      const admin = new Admin(one);
      await one.sh("kubun up --name dev --detach --secrets-encryption");
      await buildBoxOn(one);
      const check = await populate(admin, ["one"]);
      await killRotationAt(one, "switching");
      await killKubun(one);
      await one.sh("kubun up --name dev --detach");
      expect(await problemsOf(one)).toContain("RotationUnfinished");
      expect(await refusal(one, "kubun token create")).toContain("has not finished");
      await rotate(one);
      await check();
      expect(await one.sh("kubun history secret/legacy")).not.toContain("decrypted");

      // No Secret needs an old key.
      const file = join(one.dir, PKI.replace("/var", ""), "encryption.json");
      const configuration = JSON.parse(readFileSync(file, "utf8"));
      configuration.resources[0].providers[0].secretbox.keys.length = 1;
      expect(await one.sh("cat old/encryption.json")).not.toContain(
        configuration.resources[0].providers[0].secretbox.keys[0].secret,
      );
      writeFileSync(file, JSON.stringify(configuration));
      await one.sh("kubun down; kubun up --name dev --detach --control-plane-only");
      expect(await admin.kubectl("get", "secrets", "-A", "-o=jsonpath={..data.value}")).toBe(
        btoa("swordfish"),
      );
      await one.sh("kubun down --name dev --purge; ! grep -s kubun-dev .kube/config");
      await expectBackupRestores(one, one);
    },
    TIMEOUT,
  );

  describe.skipIf(lacks(exhaustive))("in other shapes of cluster", () => {
    test(
      "reaches three control plane machines and a worker, which are off or killed on the way",
      async () => {
        await using network = await TestNetwork.create();
        const [one, two, three] = [
          await network.host("one"),
          await network.host("two"),
          await network.host("three"),
        ];
        const [worker, spare] = [await network.host("worker"), await network.host("spare")];
        const planes = [one, two, three];
        const admin = new Admin(one);
        await one.sh("kubun up --name dev --detach --secrets-encryption");
        const [planeLine, workerLine] = [
          await admin.joinLine("--control-plane"),
          await admin.joinLine(),
        ];
        // As a service runs: in the foreground, and with its first token at every start.
        const serve = async (host: TestHost, line: string) => {
          await host.sh(
            `setsid ${line.replace("--detach", "--data-dir=/var/lib/kubun/join")} >service.log 2>&1 </dev/null &`,
          );
          await poll(`${host.name} to start`, async () =>
            readFileSync(join(host.home, "service.log"), "utf8").includes("Ctrl-C"),
          );
        };
        await two.sh(planeLine);
        await serve(three, planeLine);
        await serve(worker, workerLine);
        for (const host of [two, worker]) await buildBoxOn(host);
        const check = await populate(admin, ["two", "worker"]);
        await worker.sh(`cp /var/lib/kubun/join/node/pki/kubelet-client.pem ${one.home}`);

        await killKubun(worker);
        expect(await refusal(one, ROTATE)).toMatch(
          /no response from worker.*machines remove worker.*No key was changed/s,
        );
        await one.sh(`diff -r old ${PKI}`);
        await serve(worker, workerLine);

        await killRotationAt(one, "switching to the new keys on three");
        await killKubun(one);
        await one.sh("kubun up --name dev --detach");
        await untilHealthy(planes);
        const rotation = two.sh(`${ROTATE} >out`, { timeout: TIMEOUT / 2 });
        const isRetiring = () =>
          readFileSync(join(two.home, "out"), "utf8").includes("removing the old keys on one");
        await Promise.race([
          rotation,
          until("the last stage", isRetiring, { productDelay: TIMEOUT / 2 }),
        ]);
        await killKubun(worker);
        await serve(worker, workerLine);
        await rotation;

        await check(planes.map(({ address }) => address));
        await untilHealthy(planes);
        expect(await statusFor(one, "--cert kubelet-client.pem")).toBe("401");
        for (const { address } of planes) {
          const etcd = (pki: string) =>
            `curl -sf --noproxy '*' --cacert ${PKI}/etcd/ca.crt --cert ${pki}/etcd/client.crt --key ${pki}/etcd/client.key https://${address}:2379/version`;
          await one.sh(`${etcd(PKI)} && ! ${etcd("old")}`);
        }
        await spare.sh(`${await admin.joinLine()}; kubun leave`);
        await expectBackupRestores(one, spare);
      },
      TIMEOUT,
    );

    test(
      "reaches the control planes and nodes in network namespaces",
      async () => {
        await using network = await TestNetwork.create();
        const one = await network.host("one");
        const admin = new Admin(one);
        await one.sh(
          "kubun up --name dev --detach --secrets-encryption --control-planes 3 --nodes 2 --bind-address 0.0.0.0",
        );
        await buildBoxOn(one);
        const check = await populate(
          admin,
          (await statusOf(one)).nodes.map(({ name }) => name),
        );
        await rotate(one);
        await check();
      },
      TIMEOUT,
    );

    test(
      "leaves the user's own credentials only when told to",
      async () => {
        await using network = await TestNetwork.create();
        const one = await network.host("one");
        await one.sh(`echo secret,jane,1 >tokens.csv
          kubun up --name dev --detach --control-plane-only --apiserver-arg token-auth-file=tokens.csv; cp -r ${PKI} old`);
        const [, printed] =
          /cannot replace the keys of --apiserver-arg token-auth-file.*'(.*)'/.exec(
            await refusal(one, ROTATE),
          )!;
        expect(await one.sh(`diff -r old ${PKI}; ${printed}`)).toMatch(
          /Replace .*tokens.csv yourself/,
        );
        expect(await statusFor(one, "--cert old/admin.crt --key old/admin.key")).toBe("401");
        expect(await statusFor(one, bearer("secret"))).toBe("200");
      },
      TIMEOUT,
    );
  });
});
