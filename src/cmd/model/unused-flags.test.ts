// Checks how each of upstream's flags is handled.
//
// @integration
import { describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { flagsByField, type Options } from "../../api/options/settings.ts";
import { apiServerFlags } from "../../components/apiserver/flags.ts";
import { controllerManagerFlags } from "../../components/controller-manager/flags.ts";
import { unusedEtcdFlags as unusedByEtcd } from "../../components/etcd/unused.ts";
import { kubeletFlags } from "../../components/kubelet/flags.ts";
import { resolveArguments } from "../../components/model/arguments.ts";
import {
  checkUnused,
  forFlags,
  ignoredBoolean,
  ignoredFlag,
  rejectedFlag,
  rejectedIfTrue,
} from "../../components/model/unused-flags.ts";
import { proxyFlags } from "../../components/proxy/flags.ts";
import { schedulerFlags } from "../../components/scheduler/flags.ts";
import { flannelOptions } from "../../flannel/settings.ts";
import { etcdLeaseOptions, nodeLeaseOptions } from "../../flannel/subnets/settings.ts";
import { storeOptions } from "../../store/member/settings.ts";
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

  // The flags that kubeadm writes into its manifests, except for file paths.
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
    [
      "scheduler",
      "--authentication-kubeconfig=f --authorization-kubeconfig=f --bind-address=127.0.0.1 --kubeconfig=f --leader-elect=true",
    ],
  ];
  for (const [name, line] of kubeadm) {
    test(`that kubeadm writes for ${name} are accepted`, async () => {
      const found = await commands.find((c) => c.name === name)!.load();
      expect(parseFlags(found, line.split(" ")).given.size).toBe(line.split(" ").length);
    });
  }
});

test("an unimplemented flag causes a warning, is ignored if it has its default, or is rejected", () => {
  const unused = {
    "a-period": ignoredFlag("it is always a minute", "1m"),
    ...forFlags("b c", ignoredBoolean("there is none", "false")),
    "audit-file": rejectedFlag("there is no audit log"),
    strict: rejectedIfTrue("it is never strict"),
  };
  const warningsFor = (given: Record<string, string>) => checkUnused(unused, (name) => given[name]);
  expect(warningsFor({ "a-period": "1m", b: "false", "audit-file": "", strict: "false" })).toEqual(
    [],
  );
  expect(warningsFor({ "a-period": "2m", c: "true" })).toEqual([
    "--a-period is ignored: it is always a minute",
    "--c is ignored: there is none",
  ]);
  expect(() => warningsFor({ "audit-file": "/x" })).toThrow(
    "--audit-file=/x is not supported: there is no audit log",
  );
  expect(() => warningsFor({ strict: "true" })).toThrow("--strict=true is not supported");
});

describe("every flag has an effect or a warning", () => {
  const components = [
    apiServerFlags,
    controllerManagerFlags,
    schedulerFlags,
    kubeletFlags,
    proxyFlags,
  ];
  const flagsOfCommand = async (name: string) =>
    (await commands.find((c) => c.name === name)!.load()).flags;

  test.each([...components, { name: "store", unused: unusedByEtcd }])(
    "$name gives the reason for each that it lacks",
    async (component) => {
      const flags = await flagsOfCommand(component.name);
      for (const [name, { reason, boolean, acceptedValues }] of Object.entries(component.unused)) {
        expect(flags[name]!.help, `${name} is implemented, so its row is false`).toBe(reason);
        const value = boolean ? String(!acceptedValues.includes("true")) : "7";
        const logged: string[] = [];
        try {
          if ("managed" in component)
            await resolveArguments<Options, Options>(component, [`${name}=${value}`], {}, (text) =>
              logged.push(text),
            );
          else
            logged.push(
              ...checkUnused(component.unused, (flag) => (flag === name ? value : undefined)),
            );
        } catch (error) {
          logged.push((error as Error).message);
        }
        expect(logged, name).toEqual([expect.stringContaining(reason)]);
      }
    },
  );

  test("the code reads each of the others", async () => {
    const root = join(import.meta.dir, "../..");
    const files = [...new Bun.Glob("**/*.ts").scanSync(root)].filter(
      (file) => !/\.test\.ts$|\b(gen|testing|upstream)\/|kubelet\/configuration/.test(file),
    );
    const keyOf = (name: string): string => name.replaceAll("-", "").toLowerCase();
    // Count identifiers and whole strings, so that comments, help and messages do not match. One
    // match is the flag's declaration.
    const mentions = new Map<string, number>();
    for (const file of files)
      for (const [token] of readFileSync(join(root, file), "utf8").matchAll(
        /\/\/.*|\/\*\*[\s\S]*?\*\/|"[^"\n]*"|\w+/g,
      )) {
        const key = keyOf(token.replaceAll('"', ""));
        mentions.set(key, (mentions.get(key) ?? 0) + 1);
      }
    const tables: Options[] = [
      storeOptions,
      flannelOptions,
      etcdLeaseOptions,
      nodeLeaseOptions,
      ...components.map(({ settings }) => settings),
    ];
    const fields = new Map(
      tables.flatMap((table) =>
        Object.entries(flagsByField(table)).map(([field, flag]) => [flag, field] as const),
      ),
    );
    const unread: string[] = [];
    for (const name of [
      ...components.map((c) => c.name),
      "store",
      "dns",
      "flannel",
      "calico node",
      "calico felix",
      "calico bgp",
    ])
      for (const [flag, { hidden }] of Object.entries(await flagsOfCommand(name)))
        if (!hidden && (mentions.get(keyOf(fields.get(flag) ?? flag)) ?? 0) < 2)
          unread.push(`${name} --${flag}`);
    // The code composes the names of the first three groups, and the others have a single value.
    const exempt =
      /--cluster-signing-.*file$|--ip(tables|vs)-.*sync-period$|^store --(peer-)?((cert|key|trusted-ca)-file|client-cert-auth|auto-tls)$|--proxy-mode$|--audit-(log|webhook)-version$/;
    expect(unread.filter((flag) => !exempt.test(flag))).toEqual([]);
  });
});
