import { expect, test } from "bun:test";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { resolveSpec } from "../../cluster/spec/resolve.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import type { Store } from "../../store/mod.ts";
import { etcdTlsOf } from "../kubeadm/etcd-tls.ts";
import { controlPlaneHost } from "../kubeadm/node.ts";
import { ManifestArguments } from "./manifest-arguments.ts";
import { checkEtcdArguments, serveEtcdPorts } from "./manifest-etcd.ts";

const spec = resolveSpec(undefined, {}, { path: "/none", state: "stopped", nodeName: "n1" });
const host = controlPlaneHost({ ...spec, id: "test", runDir: "/none" } as ClusterFile, 6443);

function argumentsWith(...flags: string[]): ManifestArguments {
  const container = { name: "etcd", command: ["etcd", "--data-dir=/var/lib/etcd", ...flags] };
  const pod = { metadata: {}, spec: { containers: [container] } };
  return new ManifestArguments({ component: "etcd", pod, container }, host);
}

test.each([
  ["--data-dir=/data", "--data-dir /data is in no hostPath volume"],
  ["--tls-min-version=TLS1.1", "must be TLS1.2 or TLS1.3"],
  ["--listen-client-urls=unix:///etcd", "for flag --listen-client-urls"],
  ["--listen-metrics-urls=http://127.0.0.1", "for flag --listen-metrics-urls"],
  ["--client-crl-file=/crl", "--client-crl-file is not supported"],
  ["--host-whitelist=a", "--host-whitelist is not supported"],
])("etcd.yaml is refused with %s", (flag, message) => {
  expect(() => checkEtcdArguments(argumentsWith("--snapshot-count=5"))).not.toThrow();
  expect(() => checkEtcdArguments(argumentsWith("--snapshot-count=5", flag))).toThrow(message);
});

test.each([
  [false, "TLS1.3", "only kubeadm's configuration sets --cipher-suites and the TLS versions"],
  [false, "TLS1.2", "--host-whitelist is not supported"],
  [true, "TLS1.3", "--host-whitelist is not supported"],
])(
  "no port opens without a restriction of etcd.yaml (only member: %p, minimum: %s)",
  async (servesClients, version, message) => {
    const extraArgs = [{ name: "tls-min-version", value: "TLS1.2" }];
    const ofMember = etcdTlsOf({ etcd: { local: { extraArgs } } });
    const args = argumentsWith(`--tls-min-version=${version}`, "--host-whitelist=a");
    const options = { store: {} as Store, servesClients, ofMember };
    await expect(serveEtcdPorts(args, options, new ComponentGroup())).rejects.toThrow(message);
  },
);
