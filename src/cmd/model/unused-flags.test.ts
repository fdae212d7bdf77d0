// What becomes of all the flags that the originals have.
import { describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { checkUnused, each, refuses, refusesOn, toggles, tunes } from "../../cluster/components/model/unused-flags.ts";
import { commands } from "../table.ts";
import { parseFlags } from "./flags.ts";

const upstream = readFileSync(join(import.meta.dir, "testdata/upstream-flags.txt"), "utf8");

describe("flags of Kubernetes 1.35", () => {
  for (const [, name, flags] of upstream.matchAll(/^\[(.+)\]\n([^[]+)/gm)) {
    test(`are all known to ${name}`, async () => {
      const found = await commands.find((c) => c.name === name)!.load();
      expect(
        flags!
          .trim()
          .split(/\s+/)
          .filter((flag) => !found.flags[flag]),
      ).toEqual([]);
    });
  }

  // As kubeadm writes them into its manifests, but for the files.
  const kubeadm: [name: string, flags: string][] = [
    [
      "apiserver",
      "--advertise-address=10.0.0.1 --allow-privileged=true --authorization-mode=Node,RBAC --enable-admission-plugins=NodeRestriction " +
        "--enable-bootstrap-token-auth=true --kubelet-preferred-address-types=InternalIP,ExternalIP,Hostname --secure-port=6443 " +
        "--requestheader-allowed-names=front-proxy-client --requestheader-extra-headers-prefix=X-Remote-Extra- " +
        "--requestheader-group-headers=X-Remote-Group --requestheader-username-headers=X-Remote-User --service-cluster-ip-range=10.96.0.0/12",
    ],
    [
      "controller-manager",
      "--allocate-node-cidrs=true --authentication-kubeconfig=f --authorization-kubeconfig=f --bind-address=127.0.0.1 --client-ca-file=f " +
        "--cluster-cidr=10.244.0.0/16 --cluster-name=kubernetes --cluster-signing-cert-file=f --cluster-signing-key-file=f " +
        "--controllers=*,bootstrapsigner,tokencleaner --kubeconfig=f --leader-elect=true --requestheader-client-ca-file=f --root-ca-file=f " +
        "--service-account-private-key-file=f --service-cluster-ip-range=10.96.0.0/12 --use-service-account-credentials=true",
    ],
    ["scheduler", "--authentication-kubeconfig=f --authorization-kubeconfig=f --bind-address=127.0.0.1 --kubeconfig=f --leader-elect=true"],
  ];
  for (const [name, line] of kubeadm) {
    test(`that kubeadm writes for ${name} are taken`, async () => {
      const found = await commands.find((c) => c.name === name)!.load();
      expect(parseFlags(found, line.split(" ")).given.size).toBe(line.split(" ").length);
    });
  }
});

test("a flag without use is passed over with a word, silently where it asks for nothing else, or refused", () => {
  const unused = {
    "a-period": tunes("it is always a minute", "1m"),
    ...each("b c", toggles("there is none", "false")),
    "audit-file": refuses("there is no audit log"),
    strict: refusesOn("it is never strict"),
  };
  const told = (given: Record<string, string>) => checkUnused(unused, (name) => given[name]);
  expect(told({ "a-period": "1m", b: "false", "audit-file": "", strict: "false" })).toEqual([]);
  expect(told({ "a-period": "2m", c: "true" })).toEqual(["--a-period is ignored: it is always a minute", "--c is ignored: there is none"]);
  expect(() => told({ "audit-file": "/x" })).toThrow("--audit-file=/x is not supported: there is no audit log");
  expect(() => told({ strict: "true" })).toThrow("--strict=true is not supported");
});
